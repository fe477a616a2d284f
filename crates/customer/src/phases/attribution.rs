//! Attribution: an event that reaches goals credits the messages of those enrolments. It counts once, however many
//! journeys it converts.
//!
//! A *touch* is a message that was sent before the event, and was not known to have failed by then. The first-touch,
//! last-touch and equal-shares models are all counted.

use std::collections::BTreeMap;
use std::collections::BTreeSet;

use baton_journey::goal::Goal;
use baton_journey::step::call::CALL_CHANNEL;
use baton_model::history::StoredEvent;
use baton_model::ids::{EnrolmentId, SendId};
use baton_model::send::{MessageStatus, OutboundMessage};
use baton_stats::{AttributionModel, CounterKind, CounterValue};
use jiff::Timestamp;

use super::goals::ReachedGoal;
use super::goals::{GoalSignal, concerns};
use super::revenue;
use crate::turn::Turn;

/// Credits the messages that went out before an event, and returns them. A refund is taken from those that its order
/// has credited.
pub(super) fn credit(turn: &mut Turn<'_>, signal: GoalSignal<'_>, reached: &[ReachedGoal]) -> Vec<SendId> {
    let Some(event) = signal.event().filter(|_| !reached.is_empty()) else { return Vec::new() };
    // An order is worth something even if the goal of the message's journey has no value.
    let known = reached.iter().find_map(|goal| goal.value);
    let fallback =
        known.or_else(|| revenue::order_value(turn, &*turn.current.revenue.clone()?, signal)?.ok()).unwrap_or_default();
    let mut values: BTreeMap<_, _> =
        reached.iter().map(|goal| (goal.enrolled.enrolment, goal.value.unwrap_or(fallback))).collect();
    if signal.is_refund() {
        let others = other_goals(turn, event, reached).filter(|(_, goal)| goal.revenue.is_none());
        values.extend(others.map(|(id, goal)| (id, if goal.value.is_some() { 0.0 } else { fallback })));
    }
    let credited = turn.state.enrolments.analytics.touches_of(event).filter(|_| signal.is_refund());
    let is_eligible = |send: &OutboundMessage| match &credited {
        Some(credited) => credited.contains(&send.id),
        None => !had_failed(send, event),
    };
    let mut touches = Vec::new();
    for (enrolment, value) in values {
        let mut messages = BTreeSet::new();
        for send in turn.state.ledger.sends().for_enrolment(enrolment) {
            // A message to several devices is one touch.
            if let Some(at) = sent_before(&send, event)
                .filter(|_| send.kind.channel.as_str() != CALL_CHANNEL && send.kind.is_to_customer())
                && is_eligible(&send)
                && messages.insert((send.kind.step.clone(), send.visit, send.kind.channel.clone()))
            {
                touches.push((at, send.id, value));
            }
        }
    }
    touches.sort_by_key(|(at, send, _)| (*at, *send));
    let (Some(first), Some(last), Ok(count)) = (touches.first(), touches.last(), u32::try_from(touches.len())) else {
        return Vec::new();
    };
    let conversion = if signal.is_refund() { 0 } else { AttributionModel::WHOLE };
    let whole =
        |&(_, send, value): &(_, _, f64)| (send, CounterValue { value, ..CounterValue::from_count(conversion) });
    let ends = [(AttributionModel::FirstTouch, whole(first)), (AttributionModel::LastTouch, whole(last))];
    let shares = touches.iter().zip(0..).map(|(&(_, send, value), index)| {
        // Adding the index distributes the remainder, so that the shares add up to exactly one conversion.
        let share = (conversion + index) / i64::from(count);
        (
            AttributionModel::EqualShares,
            (send, CounterValue { value: value / f64::from(count), ..CounterValue::from_count(share) }),
        )
    });
    for (attribution, (send, amount)) in ends.into_iter().chain(shares) {
        turn.count_message(send, event.occurred_at, CounterKind::Credited(attribution), amount);
    }
    touches.iter().map(|(_, send, _)| *send).collect()
}

/// Like `credit`, for an event that was sent under another id before a merge. Skips it if it may have credited a
/// message there.
pub(super) fn credit_missed(turn: &mut Turn<'_>, signal: GoalSignal<'_>, reached: &[ReachedGoal]) -> Vec<SendId> {
    if !reached.is_empty() && signal.event().is_some_and(|event| other_goals(turn, event, reached).next().is_none()) {
        credit(turn, signal, reached)
    } else {
        Vec::new()
    }
}

/// The other enrolments whose messages an event may have credited when it arrived.
fn other_goals<'a>(
    turn: &'a Turn<'_>,
    event: &'a StoredEvent,
    reached: &'a [ReachedGoal],
) -> impl Iterator<Item = (EnrolmentId, &'a Goal)> {
    let sends = turn
        .state
        .ledger
        .sends()
        .iter()
        .filter(|send| reached.iter().all(|goal| goal.enrolled.enrolment != send.enrolment));
    sends.filter_map(|send| {
        let journey = turn.current.journeys.get(&send.kind.journey)?;
        let goal = journey.goal.as_ref().filter(|goal| concerns(turn, goal, GoalSignal::Event(event)))?;
        let sent_at = sent_before(&send, event)?;
        let is_in_time =
            goal.within.is_none_or(|within| event.occurred_at <= within.after(sent_at, &turn.zone_for(journey)));
        is_in_time.then_some((send.enrolment, goal))
    })
}

fn sent_before(send: &OutboundMessage, event: &StoredEvent) -> Option<Timestamp> {
    send.counted_at().filter(|at| at.as_second() <= event.occurred_at.as_second() && *at <= event.received_at)
}

/// Whether the message had bounced or was undelivered when the event arrived.
fn had_failed(send: &OutboundMessage, event: &StoredEvent) -> bool {
    let is_reported = |status| send.reached_at(status).is_some_and(|at| at <= event.received_at);
    let is_undelivered = is_reported(MessageStatus::Undelivered) && !is_reported(MessageStatus::Delivered);
    (is_reported(MessageStatus::Bounced) || is_undelivered) && !is_reported(MessageStatus::Opened)
}
