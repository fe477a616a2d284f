//! Detects conversions: signals that reach a journey's goal while an enrolment is live, or within the goal's window
//! after it has ended. An event counts by the time at which it occurred, and a refund by the time of its order.
//!
//! A repeated order reaches no goal, so callers check [`revenue::is_repeated_order`] first.

use std::collections::BTreeSet;
use std::sync::Arc;

use baton_journey::definitions::Definitions;
use baton_journey::goal::{Goal, GoalTrigger};
use baton_journey::journey::Journey;
use baton_journey::revenue::LATENESS_DEFAULT;
use baton_model::decision::{DecisionOutcome, EnrolmentRef};
use baton_model::history::StoredEvent;
use baton_model::ids::{EnrolmentId, SendId};
use baton_model::send::{MessageStatus, OutboundMessage};
use baton_model::text_id::CorrelationKey;
use baton_model::time::saturating_add;
use baton_model::value::{EncodedFields, Value};
use baton_rules::Expression;
use baton_stats::{CounterKind, CounterValue, UnvaluedReason};
use jiff::Timestamp;

use super::enrolments::in_priority_order;
use super::missed_events::MissedEvents;
use super::revenue::RefundShare;
use super::{attribution, experiments, patterns};
use super::{participants, revenue};
use crate::state::experiments::CONTEXTS_WEIGHT_MAX;
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::turn::record::check;
use crate::{Enrolment, Enrolments, OpenGoal};

/// The largest value of one conversion or observation. The sum of the squares of such values stays finite.
const AMOUNT_MAX: f64 = 1e15;

/// What a delivery report says about a message for the first time.
pub(crate) struct NewStatuses {
    pub statuses: Vec<MessageStatus>,
    /// A person has opened it. A machine may have done so before.
    pub is_opened_by_person: bool,
}

/// Something that may reach goals.
#[derive(Clone, Copy)]
pub(crate) enum GoalSignal<'s> {
    /// An event.
    Event(&'s StoredEvent),
    /// A message has just reached these statuses.
    Statuses(&'s OutboundMessage, &'s NewStatuses),
    /// This order is refunded.
    Refund(&'s StoredEvent, RefundShare),
}

impl<'s> GoalSignal<'s> {
    pub(super) fn event(self) -> Option<&'s StoredEvent> {
        match self {
            Self::Event(event) | Self::Refund(event, _) => Some(event),
            Self::Statuses(..) => None,
        }
    }

    pub(super) fn is_refund(self) -> bool {
        matches!(self, Self::Refund(..))
    }

    pub(super) fn occurred_at(self, turn: &Turn<'_>) -> Timestamp {
        self.event().map_or(turn.at, |event| event.occurred_at)
    }

    /// The documents under which it counts. For a refund, they are those under which its order was counted.
    pub(super) fn definitions<'t>(self, turn: &Turn<'t>) -> &'t Definitions {
        let library = turn.environment.library;
        let of_order = if let Self::Refund(_, refunded) = self { library.version(refunded.version) } else { None };
        of_order.unwrap_or(library.current())
    }

    /// Whether the signal occurred within a window, and has arrived in time. The start is compared in whole seconds,
    /// because timestamps often lack the fraction.
    pub(super) fn is_within(self, turn: &Turn<'_>, since: Timestamp, until: Timestamp) -> bool {
        let at = self.occurred_at(turn);

        // The order that opens a window is not in it, so neither is its refund.
        let is_trigger = matches!(
            self,
            Self::Refund(order, _)
                if (order.received_at <= since || at == since) && !turn.current.index.triggered_by(order).is_empty()
        );
        !is_trigger && since.as_second() <= at.as_second() && at <= until && earliest_end(turn) <= until
    }

    /// Adds `value` to `total`. A refund subtracts no more than was counted.
    pub(super) fn add_to_total(self, total: f64, value: f64) -> f64 {
        if self.is_refund() { (total + value).max(total.min(0.0)) } else { total + value }
    }
}

/// The enrolment or experiment participant for whom a goal is evaluated.
#[derive(Clone, Copy)]
pub(super) struct GoalWatcher<'w> {
    /// The journey, and the context that the goal reads.
    pub view: EvaluationView<'w>,
    /// The enrolment whose messages count.
    pub enrolment: Option<EnrolmentId>,
    pub key: Option<&'w CorrelationKey>,
}

/// A goal that is reached.
pub(super) struct GoalConversion {
    /// The value to show in the decision record.
    pub value: Option<Value>,
    /// The numeric value, or why it is unknown. It is `None` if the goal defines no value, and negative for a refund.
    pub amount: Option<Result<f64, UnvaluedReason>>,
}

impl GoalConversion {
    /// Creates a conversion with the value of the goal's expression, if it has one.
    pub(super) fn from_expression(
        turn: &mut Turn<'_>,
        expression: Option<&Expression>,
        view: EvaluationView<'_>,
    ) -> Self {
        let value = expression.and_then(|expression| turn.value(expression, view));
        Self { amount: expression.map(|_| goal_value(value.as_ref()).ok_or(UnvaluedReason::MissingValue)), value }
    }
}

/// An enrolment whose goal a signal has reached.
pub(super) struct ReachedGoal {
    pub enrolled: EnrolmentRef,
    /// The journey in the enrolment's version.
    pub journey: Arc<Journey>,
    pub key: Option<CorrelationKey>,
    /// The value, if there is one. It is negative for a refund.
    pub value: Option<f64>,
}

/// Checks a delivery report against the goals.
pub(crate) fn observe_report(turn: &mut Turn<'_>, send: &OutboundMessage, statuses: &NewStatuses) {
    let signal = GoalSignal::Statuses(send, statuses);
    let reached = check_enrolment(turn, send.enrolment, signal).into_iter().collect();
    settle(turn, signal, reached, None);
}

/// Checks a historical event against the goals.
pub(crate) fn observe_historical(turn: &mut Turn<'_>, event: &StoredEvent) {
    if !revenue::is_repeated_order(turn, event) {
        let reached = check_live(turn, GoalSignal::Event(event));
        finish(turn, event, reached, None);
    }
}

/// Checks a signal against the goal of a live enrolment. Only a revenue goal counts more than once.
pub(super) fn check_enrolment(turn: &mut Turn<'_>, id: EnrolmentId, signal: GoalSignal<'_>) -> Option<ReachedGoal> {
    let enrolment = turn.enrolment(id)?;
    let journey = turn.journey_of(enrolment)?;
    let is_reached = enrolment.goal_reached;
    let goal =
        journey.goal.as_ref().filter(|goal| concerns(turn, goal, signal) && (!is_reached || goal.revenue.is_some()))?;
    let until = last_instant(turn, &journey, goal, enrolment.entered_at).unwrap_or(Timestamp::MAX);
    if !signal.is_within(turn, enrolment.entered_at.min(enrolment.event.occurred_at), until) {
        return None;
    }
    let key = enrolment.key.clone();
    let enrolled = enrolment.enrolled();
    let watcher =
        GoalWatcher { view: EvaluationView::for_enrolment(&journey, id), enrolment: Some(id), key: key.as_ref() };
    let conversion = converts(turn, watcher, signal)?;
    let value = conversion.amount.and_then(Result::ok);
    count(turn, enrolled.clone(), conversion, signal, is_reached)?;
    turn.enrolment_mut(id)?.goal_reached = true;
    Some(ReachedGoal { enrolled, journey, key, value })
}

/// Checks the event against ended enrolments and experiments, credits messages, and applies any resulting refund.
/// `reached` has the conversions of the live enrolments. `missed` is set if the event comes from a merge.
pub(super) fn finish(
    turn: &mut Turn<'_>,
    event: &StoredEvent,
    reached: Vec<ReachedGoal>,
    missed: Option<&MissedEvents<'_>>,
) {
    let has_reached_live = !reached.is_empty();
    let counted_before = turn.output.counted.len();
    let touches = settle(turn, GoalSignal::Event(event), reached, missed);
    if has_reached_live || turn.output.counted.len() > counted_before {
        revenue::remember_order(turn, event, touches);
    }
    let known = |turn: &Turn<'_>| missed.map_or_else(|| revenue::events_up_to(turn, event), MissedEvents::known);
    if is_watching(&turn.state.enrolments)
        && turn.renamed_since.is_none()
        && let Some((order, refunded)) = revenue::find_refund(turn, event, known)
    {
        let signal = GoalSignal::Refund(&order, refunded);
        let reached = check_live(turn, signal);
        settle(turn, signal, reached, missed);
    }
}

/// Whether any enrolment or experiment may still convert.
pub(crate) fn is_watching(Enrolments { live, open_goals, experiments, .. }: &Enrolments) -> bool {
    !live.is_empty()
        || !open_goals.is_empty()
        || !experiments.participants.is_empty()
        || experiments.trials().next().is_some()
}

/// Returns the cut-off for late events: a window that ended before it is closed.
pub(super) fn earliest_end(turn: &Turn<'_>) -> Timestamp {
    let refund = turn.current.revenue.as_ref().and_then(|revenue| revenue.refund.as_ref());
    let lateness = refund.map_or(LATENESS_DEFAULT, |refund| refund.return_period.max(LATENESS_DEFAULT));
    turn.at.checked_sub(lateness).unwrap_or(Timestamp::MIN)
}

fn check_live(turn: &mut Turn<'_>, signal: GoalSignal<'_>) -> Vec<ReachedGoal> {
    in_priority_order(turn).into_iter().filter_map(|id| check_enrolment(turn, id, signal)).collect()
}

/// Checks a signal against ended enrolments and experiments, and then adds its value to journeys and their messages.
/// An order counts once in each journey, even if the windows of several enrolments contain it. Returns the credited
/// messages.
fn settle(
    turn: &mut Turn<'_>,
    signal: GoalSignal<'_>,
    reached: Vec<ReachedGoal>,
    missed: Option<&MissedEvents<'_>>,
) -> Vec<SendId> {
    let reached = check_others(turn, signal, reached);
    let at = signal.occurred_at(turn);
    let mut journeys = BTreeSet::new();
    for goal in &reached {
        let Some(value) = goal.value else { continue };
        let is_counted = missed.is_some_and(|missed| missed.was_counted(turn, goal, signal))
            || (goal.journey.revenue().is_some() && !journeys.insert(&goal.journey.id));
        if !is_counted {
            turn.count_enrolment(
                &goal.enrolled,
                at,
                CounterKind::Goal,
                CounterValue { value, ..CounterValue::default() },
            );
        }
    }
    if missed.is_some() {
        attribution::credit_missed(turn, signal, &reached)
    } else {
        attribution::credit(turn, signal, &reached)
    }
}

/// Checks a signal against ended enrolments and experiments. Returns `reached` with the converted enrolments added.
fn check_others(turn: &mut Turn<'_>, signal: GoalSignal<'_>, mut reached: Vec<ReachedGoal>) -> Vec<ReachedGoal> {
    let mut index = 0;
    while let Some(ended) = turn.state.enrolments.open_goals.get(index) {
        let mut stays_open = earliest_end(turn) <= ended.until;
        if signal.occurred_at(turn) <= ended.until
            && reached.iter().all(|goal| goal.enrolled.enrolment != ended.enrolment)
            && let ended = ended.clone()
            && let Some(reached_goal) = check_ended(turn, &ended, signal)
        {
            stays_open = reached_goal.journey.revenue().is_some();
            reached.push(reached_goal);
            Arc::make_mut(&mut turn.state.enrolments).open_goals[index].is_reached = true;
        }
        if stays_open {
            index += 1;
        } else {
            Arc::make_mut(&mut turn.state.enrolments).open_goals.remove(index);
        }
    }
    experiments::observe(turn, signal);
    participants::watch(turn, signal);
    reached
}

/// Keeps watching the goal of an ended enrolment until its window closes.
pub(crate) fn watch_after_exit(turn: &mut Turn<'_>, ended: &Enrolment, reached: bool) {
    let is_reached = reached || ended.goal_reached;
    let Some(journey) = turn.journey_of(ended) else { return };
    let Some(goal) = journey.goal.as_ref().filter(|goal| !is_reached || goal.revenue.is_some()) else { return };
    let earliest = earliest_end(turn);
    let Some(until) = last_instant(turn, &journey, goal, ended.entered_at).filter(|until| earliest <= *until) else {
        return;
    };
    let is_earlier = ended.event.occurred_at.as_second() < ended.entered_at.as_second();
    let since = is_earlier.then_some(ended.event.occurred_at);
    let keeps_context = goal.reads_context();
    // A long return period keeps windows that have had no order to refund. They must not displace the others.
    let late = saturating_add(turn.at, -LATENESS_DEFAULT);
    let importance = |goal: &OpenGoal| (goal.is_reached || late <= goal.until, goal.until);
    let open_goals = &mut Arc::make_mut(&mut turn.state.enrolments).open_goals;
    open_goals.push(OpenGoal {
        enrolment: ended.id,
        journey: ended.journey.clone(),
        version: ended.version,
        key: ended.key.clone(),
        until,
        context: keeps_context.then(|| ended.context().clone()),
        since,
        is_reached,
    });
    if open_goals.len() > Enrolments::OPEN_GOALS_MAX
        && let Some(least) = (0..open_goals.len()).min_by_key(|index| importance(&open_goals[*index]))
    {
        open_goals.remove(least);
    }
    let weight =
        |goals: &[OpenGoal]| goals.iter().flat_map(|goal| &goal.context).map(EncodedFields::weight).sum::<usize>();
    while weight(open_goals) > CONTEXTS_WEIGHT_MAX
        && let Some(oldest) = open_goals.iter().position(|goal| goal.context.is_some())
    {
        open_goals.remove(oldest);
    }
}

/// Whether the signal reaches the goal of the watcher's journey.
pub(super) fn converts(
    turn: &mut Turn<'_>,
    watcher: GoalWatcher<'_>,
    signal: GoalSignal<'_>,
) -> Option<GoalConversion> {
    let journey = watcher.view.journey?;
    let mut view = watcher.view;
    let goal = journey.goal.as_ref().filter(|goal| concerns(turn, goal, signal))?;
    let is_reached = match (&goal.trigger, signal) {
        (GoalTrigger::Event(pattern), GoalSignal::Event(event) | GoalSignal::Refund(event, _)) => {
            view.event = Some(event);
            patterns::matches_in(turn, pattern, journey, view, watcher.key, event)
        }
        (GoalTrigger::Status { step, .. }, GoalSignal::Statuses(send, _)) => {
            watcher.enrolment == Some(send.enrolment) && step.as_ref().is_none_or(|step| *step == send.kind.step)
        }
        _ => false,
    };
    if !is_reached {
        return None;
    }
    let Some(revenue) = &goal.revenue else {
        return Some(GoalConversion::from_expression(turn, goal.value.as_ref(), view));
    };
    let mut conversion_value = revenue::order_value(turn, revenue, signal)?;
    if let GoalSignal::Refund(_, RefundShare { share, .. }) = signal {
        conversion_value = Ok(-share * conversion_value.ok()?);
    }
    Some(GoalConversion { value: conversion_value.ok().map(Value::Double), amount: Some(conversion_value) })
}

/// Converts a value to a finite amount.
pub fn goal_value(value: Option<&Value>) -> Option<f64> {
    let number = value.and_then(Value::to_amount).and_then(|amount| amount.as_number());
    number.filter(|number| number.is_finite()).map(|number| number.clamp(-AMOUNT_MAX, AMOUNT_MAX))
}

pub(super) fn concerns(turn: &Turn<'_>, goal: &Goal, signal: GoalSignal<'_>) -> bool {
    match (&goal.trigger, signal) {
        (GoalTrigger::Event(pattern), GoalSignal::Event(event)) => turn.is_named_by(event, pattern),
        (GoalTrigger::Status { ignores_machines: true, .. }, GoalSignal::Statuses(_, new)) => new.is_opened_by_person,
        (GoalTrigger::Status { status, .. }, GoalSignal::Statuses(_, new)) => new.statuses.contains(status),
        (_, GoalSignal::Refund(..)) => goal.revenue.is_some(),
        _ => false,
    }
}

/// Checks a signal against an ended enrolment's goal.
fn check_ended(turn: &mut Turn<'_>, ended: &OpenGoal, signal: GoalSignal<'_>) -> Option<ReachedGoal> {
    let journey = turn.environment.library.version(ended.version)?.journeys.get(&ended.journey)?;
    let goal = journey.goal.as_ref().filter(|goal| concerns(turn, goal, signal))?;
    if !signal.is_within(turn, first_instant(turn, journey, goal, ended)?, ended.until) {
        return None;
    }
    let view = EvaluationView { journey: Some(journey), context: ended.context.as_ref(), ..EvaluationView::default() };
    let conversion =
        converts(turn, GoalWatcher { view, enrolment: Some(ended.enrolment), key: ended.key.as_ref() }, signal)?;
    let enrolled = EnrolmentRef { enrolment: ended.enrolment, journey: ended.journey.clone(), version: ended.version };
    let value = conversion.amount.and_then(Result::ok);
    count(turn, enrolled.clone(), conversion, signal, ended.is_reached)?;
    Some(ReachedGoal { enrolled, journey: Arc::clone(journey), key: ended.key.clone(), value })
}

/// The first instant at which the goal of an ended enrolment counts.
pub(super) fn first_instant(turn: &Turn<'_>, journey: &Journey, goal: &Goal, ended: &OpenGoal) -> Option<Timestamp> {
    ended.since.or_else(|| Some(goal.within?.before(ended.until, &turn.zone_for(journey))))
}

/// The last instant at which the goal counts; `None` without a limit, and then only while the enrolment is live.
pub(super) fn last_instant(
    turn: &Turn<'_>,
    journey: &Journey,
    goal: &Goal,
    entered_at: Timestamp,
) -> Option<Timestamp> {
    let within = goal.within.as_ref()?;
    Some(within.after(entered_at, &turn.zone_for(journey)))
}

/// Counts the goal unless it `is_reached` already. Returns `None` for a refund if the enrolment has had no order.
fn count(
    turn: &mut Turn<'_>,
    enrolled: EnrolmentRef,
    conversion: GoalConversion,
    signal: GoalSignal<'_>,
    is_reached: bool,
) -> Option<()> {
    let GoalConversion { value, amount: conversion_value } = conversion;
    let cause = match signal {
        _ if is_reached => None,
        GoalSignal::Event(event) => Some(format!("{} {}", event.name, event.message_id)),
        GoalSignal::Statuses(send, _) => Some(format!("message {}", send.id)),
        GoalSignal::Refund(..) => return None,
    };
    let at = signal.occurred_at(turn);
    let lacks_value = matches!(signal, GoalSignal::Refund(_, refunded) if refunded.lacks_value);
    if let Some(reason) = conversion_value.and_then(Result::err).or(lacks_value.then_some(UnvaluedReason::MissingValue))
    {
        turn.count_enrolment(&enrolled, at, CounterKind::Unvalued(reason), CounterValue::from_count(1));
    }
    if let Some(cause) = cause {
        let amount = CounterValue { last_customer: Some(turn.id.clone()), ..CounterValue::from_count(1) };
        turn.count_enrolment(&enrolled, at, CounterKind::Goal, amount);
        experiments::convert_enrolment(turn, enrolled.enrolment);
        turn.record(DecisionOutcome::GoalReached { enrolled, value }, vec![check("goal", true, cause)], None);
    }
    Some(())
}
