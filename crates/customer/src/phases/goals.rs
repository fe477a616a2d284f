//! Finds the enrolments whose goal an event or a delivery report reaches. It counts by the time at which it occurred,
//! so the window of an ended enrolment is kept for as long as a late event can arrive.

use std::collections::BTreeSet;
use std::sync::Arc;

use baton_journey::definitions::Definitions;
use baton_journey::goal::{Goal, GoalTrigger};
use baton_journey::journey::{EntryTrigger, Journey};
use baton_journey::step::call::CALL_CHANNEL;
use baton_model::decision::{DecisionOutcome, EnrolmentRef};
use baton_model::format::DataFormat;
use baton_model::history::StoredEvent;
use baton_model::ids::{DefinitionsVersion, EnrolmentId, SendId};
use baton_model::send::{MessageStatus, OutboundMessage};
use baton_model::text_id::{CorrelationKey, JourneyId};
use baton_model::time::saturating_add;
use baton_model::value::{EncodedFields, Value};
use baton_rules::Expression;
use baton_stats::UnvaluedReason;
use jiff::{SignedDuration, Timestamp};

use super::enrolments::in_priority_order;
use super::{experiments, patterns, revenue};
use crate::state::experiments::CONTEXTS_WEIGHT_MAX;
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::turn::record::check;
use crate::{
    Conversion, ConversionValue, Enrolment, Enrolments, EventStamp, GoalRole, Observation, OpenGoal, ReachedGoal,
};

/// The largest value of one conversion or observation. The sum of the squares of such values stays finite.
const AMOUNT_MAX: f64 = 1e15;

/// What may reach a goal.
#[derive(Clone, Copy)]
pub(super) enum GoalCause<'s> {
    Event(&'s StoredEvent),
    /// A message has just reached these statuses.
    Statuses(&'s OutboundMessage, &'s [MessageStatus]),
}

/// An event or a report, with the circumstances under which it was accepted.
#[derive(Clone, Copy)]
pub(super) struct GoalSignal<'s> {
    pub cause: GoalCause<'s>,
    /// When it occurred.
    pub at: Timestamp,
    pub received_at: Timestamp,
    pub version: DefinitionsVersion,
    /// The stamp under which the log has it already.
    pub known: Option<EventStamp>,
    pub sighting: Sighting,
}

/// Why a signal is shown to the goals.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Sighting {
    /// It has just arrived.
    New,
    /// It is an event of the history that some windows have not seen.
    Missed,
    /// It is an order from before the customer had a log, so it only concerns revenue that has been reached.
    Recalled {
        /// Data format 10 has listed the orders that it counted for goals with refunds, and this is none of them.
        is_unlisted: bool,
    },
}

impl<'s> GoalSignal<'s> {
    /// Creates the signal of something that is accepted now.
    pub(super) fn new(turn: &Turn<'_>, cause: GoalCause<'s>) -> Self {
        let (at, received_at) = match cause {
            GoalCause::Event(event) => (event.occurred_at, event.received_at),
            GoalCause::Statuses(..) => (turn.at, turn.at),
        };
        Self { cause, at, received_at, version: turn.current.version, known: None, sighting: Sighting::New }
    }

    pub(super) fn is_recalled(self) -> bool {
        matches!(self.sighting, Sighting::Recalled { .. })
    }

    pub(super) fn event(self) -> Option<&'s StoredEvent> {
        if let GoalCause::Event(event) = self.cause { Some(event) } else { None }
    }

    pub(super) fn stamp(self) -> EventStamp {
        self.known.unwrap_or_else(|| match self.cause {
            GoalCause::Event(event) => EventStamp::for_event(event),
            GoalCause::Statuses(send, _) => EventStamp::undated(self.at, &send.id.0.to_be_bytes()),
        })
    }

    /// The documents under which it counts.
    pub(super) fn definitions<'t>(self, turn: &Turn<'t>) -> &'t Definitions {
        let library = turn.environment.library;
        library.version(self.version).unwrap_or(library.current())
    }

    /// Whether the signal occurred within a window of a journey or policy. The start is compared in whole seconds,
    /// because timestamps often lack the fraction.
    pub(super) fn is_within(
        self,
        turn: &Turn<'_>,
        journey: Option<&JourneyId>,
        since: Timestamp,
        until: Timestamp,
    ) -> bool {
        // The event that opens a window is not in it. A new event is shown to the goals before it opens any.
        let may_have_opened = || {
            let journey = journey.and_then(|id| turn.current.journeys.get(id));
            journey.zip(self.event()).is_some_and(|(journey, event)| {
                matches!(journey.entry.on, EntryTrigger::Segment { .. }) || journey.entry.events.contains(&event.name)
            })
        };
        let is_earlier = self.sighting != Sighting::New
            && ((self.at < since && self.received_at <= since) || (self.at == since && may_have_opened()));
        since.as_second() <= self.at.as_second() && self.at <= until && !is_earlier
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

/// A goal that a signal matches.
pub(super) struct GoalMatch {
    /// The value to show in the decision record.
    shown: Option<Value>,
    pub value: ConversionValue,
    is_revenue: bool,
}

impl GoalMatch {
    /// Creates a match with the value of the goal's expression, if it has one.
    pub(super) fn from_expression(
        turn: &mut Turn<'_>,
        expression: Option<&Expression>,
        view: EvaluationView<'_>,
    ) -> Self {
        let shown = expression.and_then(|expression| turn.value(expression, view));
        let amount = goal_value(shown.as_ref()).map(ConversionValue::Known);
        let missing = expression.map(|_| ConversionValue::Unknown(UnvaluedReason::MissingValue));
        Self { value: amount.or(missing).unwrap_or(ConversionValue::Undefined), shown, is_revenue: false }
    }

    /// Returns it as an experiment observes it.
    pub(super) fn observation(&self, signal: GoalSignal<'_>) -> Observation {
        Observation { event: signal.stamp(), value: self.value, is_revenue: self.is_revenue, counted: None }
    }
}

/// The time in which an enrolment's goal counts.
struct GoalWindow {
    enrolled: EnrolmentRef,
    since: Timestamp,
    until: Timestamp,
    is_reached: bool,
}

/// Whether any enrolment or experiment may still convert.
pub(crate) fn is_watching(Enrolments { live, open_goals, experiments, .. }: &Enrolments) -> bool {
    !live.is_empty()
        || !open_goals.is_empty()
        || !experiments.participants.is_empty()
        || experiments.trials().next().is_some()
}

/// Returns the goals that a signal reaches, except those for which the log has it already. Each comes with whether the
/// signal is the earliest conversion of its enrolment.
pub(super) fn reached_by(turn: &mut Turn<'_>, signal: GoalSignal<'_>) -> Vec<(ReachedGoal, bool)> {
    let live = match signal.cause {
        GoalCause::Event(_) => in_priority_order(turn),
        GoalCause::Statuses(send, _) => vec![send.enrolment],
    };
    let mut reached: Vec<_> = live.into_iter().filter_map(|id| check_live(turn, id, signal)).collect();
    let ended = turn.state.enrolments.open_goals.iter().filter(|ended| signal.at <= ended.until);
    let has_begun = |ended: &&OpenGoal| ended.since.is_none_or(|since| since.as_second() <= signal.at.as_second());
    for ended in ended.filter(has_begun).cloned().collect::<Vec<_>>() {
        reached.extend(check_ended(turn, &ended, signal));
    }
    reached
}

fn check_live(turn: &mut Turn<'_>, id: EnrolmentId, signal: GoalSignal<'_>) -> Option<(ReachedGoal, bool)> {
    let enrolment = turn.enrolment(id)?;
    let journey = turn.journey_of(enrolment)?;
    let goal = journey.goal.as_ref().filter(|goal| concerns(turn, goal, signal))?;
    let window = GoalWindow {
        enrolled: enrolment.enrolled(),
        since: first_instant(enrolment),
        until: last_instant(turn, &journey, goal, enrolment.entered_at).unwrap_or(Timestamp::MAX),
        is_reached: enrolment.goal_reached,
    };
    let key = enrolment.key.clone();
    let view = EvaluationView::for_enrolment(&journey, id);
    let reached = reach(turn, window, GoalWatcher { view, enrolment: Some(id), key: key.as_ref() }, signal)?;
    turn.enrolment_mut(id)?.goal_reached = true;
    Some(reached)
}

fn check_ended(turn: &mut Turn<'_>, ended: &OpenGoal, signal: GoalSignal<'_>) -> Option<(ReachedGoal, bool)> {
    let journey = turn.environment.library.version(ended.version)?.journeys.get(&ended.journey)?;
    let goal = journey.goal.as_ref().filter(|goal| concerns(turn, goal, signal))?;
    let window = GoalWindow {
        enrolled: EnrolmentRef { enrolment: ended.enrolment, journey: ended.journey.clone(), version: ended.version },
        since: ended.since.or_else(|| Some(goal.within?.before(ended.until, &turn.zone_for(journey))))?,
        until: ended.until,
        is_reached: ended.is_reached,
    };
    let view = EvaluationView { journey: Some(journey), context: ended.context.as_ref(), ..EvaluationView::default() };
    let watcher = GoalWatcher { view, enrolment: Some(ended.enrolment), key: ended.key.as_ref() };
    let reached = reach(turn, window, watcher, signal)?;
    let stays_open = goal.revenue.is_some() || counts_late(turn, goal);
    if !ended.is_reached {
        Arc::make_mut(&mut turn.state.enrolments).open_goals.retain_mut(|open| {
            open.is_reached |= open.enrolment == ended.enrolment;
            stays_open || open.enrolment != ended.enrolment
        });
    }
    Some(reached)
}

/// Evaluates a goal, and writes the decision record if the enrolment had not reached it.
fn reach(
    turn: &mut Turn<'_>,
    window: GoalWindow,
    watcher: GoalWatcher<'_>,
    signal: GoalSignal<'_>,
) -> Option<(ReachedGoal, bool)> {
    let GoalWindow { enrolled, since, until, is_reached } = window;
    let id = enrolled.enrolment;
    let log = &turn.state.enrolments.analytics.conversions;
    let known = signal.known.and_then(|stamp| log.get(stamp));
    if !signal.is_within(turn, Some(&enrolled.journey), since, until)
        || (signal.is_recalled() && !is_reached)
        || known.is_some_and(|known| known.goals.iter().any(|goal| goal.enrolled.enrolment == id))
    {
        return None;
    }
    let first = is_reached.then(|| log.first_for(id, since)).flatten();
    let may_be_first = !is_reached || first.is_some() || signal.is_recalled();
    let precedes = |first: &Conversion| first.is_repeated || signal.stamp().place() < first.event.place();
    let is_earliest = may_be_first && first.is_none_or(precedes);
    if !is_earliest && watcher.view.journey?.revenue().is_none() {
        return None;
    }
    let GoalMatch { shown, value, is_revenue } = matches(turn, watcher, signal)?;
    if !is_reached {
        let cause = match signal.cause {
            GoalCause::Event(event) => format!("{} {}", event.name, event.message_id),
            GoalCause::Statuses(send, _) => format!("message {}", send.id),
        };
        experiments::convert_enrolment(turn, id);
        let outcome = DecisionOutcome::GoalReached { enrolled: enrolled.clone(), value: shown };
        turn.record(outcome, vec![check("goal", true, cause)], None);
    }
    let goal = ReachedGoal {
        enrolled,
        since,
        key: watcher.key.filter(|_| !is_revenue).cloned(),
        is_revenue,
        value,
        may_be_first,
        touches: signal.event().map_or_default(|_| touches(turn, id, signal)),
        role: GoalRole::Uncounted,
    };
    Some((goal, is_earliest))
}

/// Returns the messages of an enrolment that were sent before an event, and were not known to have failed when it
/// arrived. A message to several devices counts once.
fn touches(turn: &Turn<'_>, enrolment: EnrolmentId, event: GoalSignal<'_>) -> Vec<(Timestamp, SendId)> {
    let mut messages = BTreeSet::new();
    let touch = |send: OutboundMessage| {
        let at = send.counted_at()?;
        let is_reported = |status| send.reached_at(status).is_some_and(|at| at <= event.received_at);
        let is_undelivered = is_reported(MessageStatus::Undelivered) && !is_reported(MessageStatus::Delivered);
        let has_failed = (is_reported(MessageStatus::Bounced) || is_undelivered) && !is_reported(MessageStatus::Opened);
        let is_touch = at.as_second() <= event.at.as_second()
            && at <= event.received_at
            && send.kind.channel.as_str() != CALL_CHANNEL
            && send.kind.is_to_customer()
            && !has_failed
            && messages.insert((send.kind.step.clone(), send.visit, send.kind.channel.clone()));
        is_touch.then_some((at, send.id))
    };
    turn.state.ledger.sends().for_enrolment(enrolment).filter_map(touch).collect()
}

/// Keeps the window of an ended enrolment, unless nothing can count in it any more.
pub(crate) fn watch_after_exit(turn: &mut Turn<'_>, ended: &Enrolment, reached: bool) {
    let is_reached = reached || ended.goal_reached;
    let Some(journey) = turn.journey_of(ended) else { return };
    let Some(goal) = &journey.goal else { return };
    let counts_late = counts_late(turn, goal);
    let since = first_instant(ended);
    let log = &turn.state.enrolments.analytics.conversions;
    let can_be_preceded = || counts_late && log.first_for(ended.id, since).is_some();
    let until = last_instant(turn, &journey, goal, ended.entered_at).or(counts_late.then(|| just_before(turn.at)));
    let Some(until) = until.filter(|until| since <= *until) else { return };
    if is_reached && goal.revenue.is_none() && !can_be_preceded() {
        return;
    }
    let open_goals = &mut Arc::make_mut(&mut turn.state.enrolments).open_goals;
    open_goals.push(OpenGoal {
        enrolment: ended.id,
        journey: ended.journey.clone(),
        version: ended.version,
        key: ended.key.clone(),
        until,
        context: goal.reads_context().then(|| ended.context().clone()),
        since: Some(since),
        is_reached,
    });
    limit_windows(open_goals);
}

/// Removes the windows that end soonest, until the rest are within their limits.
pub(crate) fn limit_windows(open_goals: &mut Vec<OpenGoal>) {
    loop {
        let contexts: usize = open_goals.iter().flat_map(|goal| &goal.context).map(EncodedFields::weight).sum();
        let are_too_many = open_goals.len() > Enrolments::OPEN_GOALS_MAX;
        let is_surplus = |goal: &OpenGoal| are_too_many || (contexts > CONTEXTS_WEIGHT_MAX && goal.context.is_some());
        let surplus = open_goals.iter().enumerate().filter(|(_, goal)| is_surplus(goal));
        let Some((position, _)) = surplus.min_by_key(|(_, goal)| goal.until) else { return };
        open_goals.remove(position);
    }
}

/// Ends the window of an enrolment that has just ended, so that only earlier events count for it.
pub(crate) fn close_window(turn: &mut Turn<'_>, id: EnrolmentId) {
    for goal in Arc::make_mut(&mut turn.state.enrolments).open_goals.iter_mut().filter(|goal| goal.enrolment == id) {
        goal.until = goal.until.min(just_before(turn.at));
    }
}

/// Returns the match if the signal reaches the goal of the watcher's journey.
pub(super) fn matches(turn: &mut Turn<'_>, watcher: GoalWatcher<'_>, signal: GoalSignal<'_>) -> Option<GoalMatch> {
    let journey = watcher.view.journey?;
    let view = EvaluationView { event: signal.event(), ..watcher.view };
    let goal = journey.goal.as_ref().filter(|goal| concerns(turn, goal, signal))?;
    let is_reached = match (&goal.trigger, signal.cause) {
        (GoalTrigger::Event(pattern), GoalCause::Event(event)) => {
            patterns::matches_in(turn, pattern, journey, view, watcher.key, event)
        }
        (GoalTrigger::Status { step, .. }, GoalCause::Statuses(send, _)) => {
            watcher.enrolment == Some(send.enrolment) && step.as_ref().is_none_or(|step| *step == send.kind.step)
        }
        _ => false,
    };
    if !is_reached {
        return None;
    }
    let Some(revenue) = &goal.revenue else {
        return Some(GoalMatch::from_expression(turn, goal.value.as_ref(), view));
    };
    let value = revenue::order_value(turn, revenue, signal)?;
    Some(GoalMatch { shown: value.known().map(Value::Double), value, is_revenue: true })
}

/// Converts a value to a finite amount.
pub fn goal_value(value: Option<&Value>) -> Option<f64> {
    let number = value.and_then(Value::to_amount).and_then(|amount| amount.as_number());
    number.filter(|number| number.is_finite()).map(|number| number.clamp(-AMOUNT_MAX, AMOUNT_MAX))
}

pub(super) fn concerns(turn: &Turn<'_>, goal: &Goal, signal: GoalSignal<'_>) -> bool {
    let can_count = match signal.sighting {
        Sighting::New | Sighting::Missed => true,
        Sighting::Recalled { is_unlisted } => {
            goal.revenue.as_ref().is_some_and(|it| !is_unlisted || it.refund.is_none())
        }
    };
    match (&goal.trigger, signal.cause) {
        _ if !can_count => false,
        (GoalTrigger::Event(pattern), GoalCause::Event(event)) => turn.is_named_by(event, pattern),
        (GoalTrigger::Status { status, .. }, GoalCause::Statuses(_, new)) => new.contains(status),
        _ => false,
    }
}

/// Whether a late event can take the place of a later conversion, or count for an enrolment that has ended since.
fn counts_late(turn: &Turn<'_>, goal: &Goal) -> bool {
    turn.supports(DataFormat::CONTRIBUTIONS) && matches!(goal.trigger, GoalTrigger::Event(_))
}

fn first_instant(enrolment: &Enrolment) -> Timestamp {
    enrolment.entered_at.min(enrolment.event.occurred_at)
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

fn just_before(at: Timestamp) -> Timestamp {
    saturating_add(at, SignedDuration::from_millis(-1))
}
