//! Goals: what a journey is for, while an enrolment is live and for a while after its end. An event counts by the time at
//! which it occurred, and a refund by the time of its order.

use std::sync::Arc;

use baton_journey::goal::{Goal, GoalTrigger};
use baton_journey::journey::Journey;
use baton_journey::revenue::LATENESS_MAX;
use baton_model::decision::{DecisionOutcome, EnrolmentRef};
use baton_model::format::DataFormat;
use baton_model::history::StoredEvent;
use baton_model::ids::EnrolmentId;
use baton_model::send::{MessageStatus, OutboundMessage};
use baton_model::text_id::CorrelationKey;
use baton_model::value::{EncodedFields, Value};
use baton_rules::Expression;
use baton_stats::{Amount, Measure, Unvalued};
use jiff::Timestamp;

use super::enrolments::in_order;
use super::revenue::Refunded;
use super::{attribution, experiments, patterns};
use super::{participants, revenue};
use crate::state::experiments::CONTEXTS_WEIGHT_MAX;
use crate::turn::Turn;
use crate::turn::evaluate::View;
use crate::turn::record::check;
use crate::{Enrolment, Enrolments, OpenGoal};

/// The largest value of one conversion or observation. The sum of the squares of such values stays finite.
const WORTH_MAX: f64 = 1e15;

/// Something that may reach goals.
#[derive(Clone, Copy)]
pub(crate) enum Signal<'s> {
    /// An event.
    Event(&'s StoredEvent),
    /// A message has just reached these statuses.
    Statuses(&'s OutboundMessage, &'s [MessageStatus]),
    /// An order is refunded.
    Refund(&'s StoredEvent, Refunded),
}

impl<'s> Signal<'s> {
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

    /// Whether it belongs to a window, and has arrived in time. Timestamps often lack the fraction of a second.
    pub(super) fn is_within(self, turn: &Turn<'_>, since: Timestamp, until: Timestamp) -> bool {
        let at = self.occurred_at(turn);

        // The order that opens a window is not in it, so neither is its refund.
        let is_trigger = matches!(self, Self::Refund(order, _) if (order.received_at <= since || at == since) && !turn.current.index.triggered_by(order).is_empty());
        !is_trigger && since.as_second() <= at.as_second() && at <= until && earliest_end(turn) <= until
    }

    /// A total after this has added its value. A refund takes no more than was counted.
    pub(super) fn add(self, total: f64, value: f64) -> f64 {
        if self.is_refund() { (total + value).max(total.min(0.0)) } else { total + value }
    }
}

/// For whom a goal is watched.
#[derive(Clone, Copy)]
pub(super) struct Watcher<'w> {
    /// The journey, and the context that the goal reads.
    pub view: View<'w>,
    /// The enrolment whose messages count.
    pub enrolment: Option<EnrolmentId>,
    pub key: Option<&'w CorrelationKey>,
}

/// A goal that is reached.
pub(super) struct Conversion {
    /// For the record.
    pub value: Option<Value>,
    /// `None` if the goal has no value. It is negative for a refund.
    pub worth: Option<Result<f64, Unvalued>>,
}

impl Conversion {
    /// With what the expression of a goal gives, if it has one.
    pub(super) fn valued(turn: &mut Turn<'_>, expression: Option<&Expression>, view: View<'_>) -> Self {
        let value = expression.and_then(|expression| turn.value(expression, view));
        Self { worth: expression.map(|_| worth(value.as_ref()).ok_or(Unvalued::MissingValue)), value }
    }
}

/// An enrolment whose goal a signal has reached, with the value if there is one.
pub(crate) type Reached = (EnrolmentId, Option<f64>);

/// Shows a report about a message to every goal.
pub(crate) fn reach_by_report(turn: &mut Turn<'_>, send: &OutboundMessage, statuses: &[MessageStatus]) {
    let signal = Signal::Statuses(send, statuses);
    reach(turn, send.enrolment, signal);
    reach_others(turn, signal, Vec::new());
}

/// Shows a historical event to every goal.
pub(crate) fn reach_late(turn: &mut Turn<'_>, event: &StoredEvent) {
    let reached = reach_live(turn, Signal::Event(event));
    finish(turn, event, reached, attribution::credit);
}

/// Shows a signal to the goal of a live enrolment. Only revenue counts again after the first time.
pub(crate) fn reach(turn: &mut Turn<'_>, id: EnrolmentId, signal: Signal<'_>) -> Option<Reached> {
    let enrolment = turn.enrolment(id)?;
    let journey = turn.journey_of(enrolment)?;
    let is_reached = enrolment.goal_reached;
    let goal =
        journey.goal.as_ref().filter(|goal| concerns(goal, signal) && (!is_reached || goal.revenue.is_some()))?;
    let until = last_instant(turn, &journey, goal, enrolment.entered_at).unwrap_or(Timestamp::MAX);
    if !signal.is_within(turn, enrolment.entered_at.min(enrolment.event.occurred_at), until) {
        return None;
    }
    let key = enrolment.key.clone();
    let enrolled = enrolment.enrolled();
    let watcher = Watcher { view: View::of(&journey, id), enrolment: Some(id), key: key.as_ref() };
    let conversion = converts(turn, watcher, signal)?;
    let reached = count(turn, enrolled, conversion, signal, is_reached)?;
    turn.enrolment_mut(id)?.goal_reached = true;
    Some(reached)
}

/// After the live enrolments have `reached` their goals, shows the event to everything else, and applies any refund that follows from it.
pub(crate) fn finish(
    turn: &mut Turn<'_>,
    event: &StoredEvent,
    reached: Vec<Reached>,
    credit: fn(&mut Turn<'_>, Signal<'_>, &[Reached]),
) {
    let reached = reach_others(turn, Signal::Event(event), reached);
    credit(turn, Signal::Event(event), &reached);
    if is_watching(&turn.state.enrolments)
        && let Some((order, refunded)) = revenue::refunded(turn, event)
    {
        let signal = Signal::Refund(&order, refunded);
        let reached = reach_live(turn, signal);
        let reached = reach_others(turn, signal, reached);
        credit(turn, signal, &reached);
    }
}

/// Whether anything may count an event.
pub(crate) fn is_watching(Enrolments { live, open_goals, experiments, .. }: &Enrolments) -> bool {
    !live.is_empty()
        || !open_goals.is_empty()
        || !experiments.participants.is_empty()
        || experiments.trials().next().is_some()
}

/// Nothing counts any more for a window that ended before this.
pub(super) fn earliest_end(turn: &Turn<'_>) -> Timestamp {
    turn.at.checked_sub(LATENESS_MAX).unwrap_or(Timestamp::MIN)
}

fn reach_live(turn: &mut Turn<'_>, signal: Signal<'_>) -> Vec<Reached> {
    in_order(turn).into_iter().filter_map(|id| reach(turn, id, signal)).collect()
}

fn reach_others(turn: &mut Turn<'_>, signal: Signal<'_>, mut reached: Vec<Reached>) -> Vec<Reached> {
    let mut place = 0;
    while let Some(ended) = turn.state.enrolments.open_goals.get(place) {
        let mut stays = earliest_end(turn) <= ended.until;
        if signal.occurred_at(turn) <= ended.until
            && reached.iter().all(|(id, _)| *id != ended.enrolment)
            && let ended = ended.clone()
            && let Some((one, is_revenue)) = reach_ended(turn, &ended, signal)
        {
            reached.push(one);
            Arc::make_mut(&mut turn.state.enrolments).open_goals[place].is_reached = true;
            stays = is_revenue;
        }
        if stays {
            place += 1;
        } else {
            Arc::make_mut(&mut turn.state.enrolments).open_goals.remove(place);
        }
    }
    experiments::watch(turn, signal);
    participants::watch(turn, signal);
    reached
}

/// Watches the goal of an enrolment that has ended, for as long as it counts.
pub(crate) fn keep_open(turn: &mut Turn<'_>, ended: &Enrolment, reached: bool) {
    let is_reached = reached || ended.goal_reached;
    let Some(journey) = turn.journey_of(ended) else { return };
    let Some(goal) = journey.goal.as_ref().filter(|goal| !is_reached || goal.revenue.is_some()) else { return };
    let earliest = earliest_end(turn);
    let Some(until) = last_instant(turn, &journey, goal, ended.entered_at).filter(|until| earliest <= *until) else {
        return;
    };
    let is_earlier = ended.event.occurred_at.as_second() < ended.entered_at.as_second();
    let since =
        (is_earlier && turn.environment.settings.format >= DataFormat::REVENUE).then_some(ended.event.occurred_at);
    let keeps_context = goal.reads_context() && turn.environment.settings.format >= DataFormat::TRIALS;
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
        && let Some(soonest) = (0..open_goals.len()).min_by_key(|place| open_goals[*place].until)
    {
        open_goals.remove(soonest);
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
pub(super) fn converts(turn: &mut Turn<'_>, watcher: Watcher<'_>, signal: Signal<'_>) -> Option<Conversion> {
    let journey = watcher.view.journey?;
    let mut view = watcher.view;
    let goal = journey.goal.as_ref().filter(|goal| concerns(goal, signal))?;
    let is_reached = match (&goal.trigger, signal) {
        (GoalTrigger::Event(pattern), Signal::Event(event) | Signal::Refund(event, _)) => {
            view.event = Some(event);
            patterns::matches_in(turn, pattern, journey, view, watcher.key, event)
        }
        (GoalTrigger::Status { step, .. }, Signal::Statuses(send, _)) => {
            watcher.enrolment == Some(send.enrolment) && step.as_ref().is_none_or(|step| *step == send.kind.step)
        }
        _ => false,
    };
    if !is_reached {
        return None;
    }
    let Some(revenue) = &goal.revenue else { return Some(Conversion::valued(turn, goal.value.as_ref(), view)) };
    let mut worth = revenue::of_order(turn, revenue, signal.event()?)?;
    if let Signal::Refund(_, Refunded { share, .. }) = signal {
        worth = Ok(-share * worth.ok()?);
    }
    Some(Conversion { value: worth.ok().map(Value::Double), worth: Some(worth) })
}

/// The number in a value. Shops also send prices as text.
pub fn worth(value: Option<&Value>) -> Option<f64> {
    let number = value.and_then(|value| value.as_number().or_else(|| value.as_str()?.trim().parse().ok()));
    number.filter(|number| number.is_finite()).map(|number| number.clamp(-WORTH_MAX, WORTH_MAX))
}

pub(super) fn concerns(goal: &Goal, signal: Signal<'_>) -> bool {
    match (&goal.trigger, signal) {
        (GoalTrigger::Event(pattern), Signal::Event(event)) => pattern.event == event.name,
        (GoalTrigger::Status { status, .. }, Signal::Statuses(_, statuses)) => statuses.contains(status),
        (_, Signal::Refund(..)) => goal.revenue.is_some(),
        _ => false,
    }
}

/// Also returns whether the goal is revenue.
fn reach_ended(turn: &mut Turn<'_>, ended: &OpenGoal, signal: Signal<'_>) -> Option<(Reached, bool)> {
    let journey = turn.environment.library.version(ended.version)?.journeys.get(&ended.journey)?;
    let goal = journey.goal.as_ref().filter(|goal| concerns(goal, signal))?;
    let since = ended.since.or_else(|| Some(goal.within?.before(ended.until, &turn.zone_for(journey))))?;
    if !signal.is_within(turn, since, ended.until) {
        return None;
    }
    let view = View { journey: Some(journey), context: ended.context.as_ref(), ..View::default() };
    let conversion =
        converts(turn, Watcher { view, enrolment: Some(ended.enrolment), key: ended.key.as_ref() }, signal)?;
    let enrolled = EnrolmentRef { enrolment: ended.enrolment, journey: ended.journey.clone(), version: ended.version };
    Some((count(turn, enrolled, conversion, signal, ended.is_reached)?, goal.revenue.is_some()))
}

/// The last instant at which the goal counts; `None` without a limit, and then only while the enrolment is live.
fn last_instant(turn: &Turn<'_>, journey: &Journey, goal: &Goal, entered_at: Timestamp) -> Option<Timestamp> {
    let within = goal.within.as_ref()?;
    Some(within.after(entered_at, &turn.zone_for(journey)))
}

/// Counts the value, and the goal unless it `is_reached` already. An enrolment without an order has nothing to refund.
fn count(
    turn: &mut Turn<'_>,
    enrolled: EnrolmentRef,
    conversion: Conversion,
    signal: Signal<'_>,
    is_reached: bool,
) -> Option<Reached> {
    let Conversion { value, worth } = conversion;
    let cause = match signal {
        _ if is_reached => None,
        Signal::Event(event) => Some(format!("{} {}", event.name, event.message_id)),
        Signal::Statuses(send, _) => Some(format!("message {}", send.id)),
        Signal::Refund(..) => return None,
    };
    let at = signal.occurred_at(turn);
    let reached = (enrolled.enrolment, worth.and_then(Result::ok));
    let amount =
        Amount { count: (!is_reached).into(), value: reached.1.unwrap_or_default(), last: Some(turn.id.clone()) };
    turn.count_enrolment(&enrolled, at, Measure::Goal, amount);
    let lacks_value = matches!(signal, Signal::Refund(_, refunded) if refunded.lacks_value);
    if let Some(reason) = worth.and_then(Result::err).or(lacks_value.then_some(Unvalued::MissingValue)) {
        turn.count_enrolment(&enrolled, at, Measure::Unvalued(reason), Amount::of(1));
    }
    if let Some(cause) = cause {
        experiments::reach(turn, enrolled.enrolment);
        turn.record(DecisionOutcome::GoalReached { enrolled, value }, vec![check("goal", true, cause)], None);
    }
    Some(reached)
}
