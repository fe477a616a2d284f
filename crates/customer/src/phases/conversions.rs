//! Adds events and reports to the customer's [log of conversions](ConversionLog), and counts what that changes in their
//! [contribution](crate::contribution). Late events, refunds and merges all take this path.

mod recall;

use std::sync::Arc;

use baton_journey::goal::GoalTrigger;
use baton_journey::journey::Journey;
use baton_model::format::DataFormat;
use baton_model::history::{EventHistory, StoredEvent};
use baton_model::send::{MessageStatus, OutboundMessage};
use baton_model::time::saturating_add;
use baton_stats::{CounterKind, CounterValue};
use jiff::{SignedDuration, Timestamp};

use super::goals::{self, GoalCause, GoalSignal, Sighting};
use super::{experiments, participants, revenue};
use crate::turn::Turn;
use crate::{Conversion, ConversionLog, ConversionShare, Enrolments, ReachedGoal, Refunded};
pub(crate) use recall::recall;

/// The most conversions, and the most refunds, in a log. The history has no more events either.
const LOG_LEN_MAX: usize = EventHistory::LEN_MAX;

/// The most goals and touches of all conversions in a log. They have about 50 bytes each.
const GOALS_AND_TOUCHES_MAX: usize = 5_000;

/// Counts a new event.
pub(crate) fn observe(turn: &mut Turn<'_>, event: &StoredEvent) {
    if !recall::may_matter(turn) {
        return;
    }
    recall::before_event(turn, event);
    if add(turn, GoalSignal::new(turn, GoalCause::Event(event)), |_| {}) {
        count_changes(turn);
    }
}

/// Counts the statuses that a message has just reached.
pub(crate) fn observe_report(turn: &mut Turn<'_>, send: &OutboundMessage, statuses: &[MessageStatus]) {
    if add(turn, GoalSignal::new(turn, GoalCause::Statuses(send, statuses)), |_| {}) {
        count_changes(turn);
    }
}

/// Shows a new enrolment the events that have occurred after its entry event, but have arrived before it.
pub(super) fn observe_overtaking(turn: &mut Turn<'_>, entry: &StoredEvent, journey: &Journey) {
    let Some(GoalTrigger::Event(pattern)) = journey.goal.as_ref().map(|goal| &goal.trigger) else { return };
    if !turn.supports(DataFormat::CONTRIBUTIONS) {
        return;
    }
    // A window includes the second in which it begins, unless only their arrival orders the two events.
    let is_dated = |event: &StoredEvent| event.client_timestamp.is_some();
    let second = Timestamp::from_second(entry.occurred_at.as_second()).ok().filter(|_| is_dated(entry));
    let after = second.map_or(entry.occurred_at, |start| saturating_add(start, -SignedDuration::from_millis(1)));
    let is_wanted = |event: &&Arc<StoredEvent>| {
        let may_follow = entry.occurred_at < event.occurred_at || (is_dated(event) && event.number != entry.number);
        may_follow && turn.is_named_by(event, pattern) && !event.is_unsigned()
    };
    let events: Vec<_> = turn.log.later_than(after).filter(is_wanted).cloned().collect();
    if !events.is_empty() {
        recall(turn, |_| true);
        events.iter().rev().for_each(|event| observe_again(turn, event, &Enrolments::default()));
        count_changes(turn);
    }
}

/// Shows an event of the history to the windows that have not seen it. `other` has the windows that have. The caller
/// must [count the changes](count_changes).
pub(super) fn observe_again(turn: &mut Turn<'_>, event: &StoredEvent, other: &Enrolments) {
    let log = &turn.state.enrolments.analytics.conversions;
    if event.occurred_at < retained_since(turn) || Some(event.occurred_at) < log.final_before {
        return;
    }
    let mut signal = GoalSignal { sighting: Sighting::Missed, ..GoalSignal::new(turn, GoalCause::Event(event)) };
    if let Some(known) = log.position(signal.stamp().hash).map(|position| &log.conversions[position]) {
        (signal.known, signal.received_at, signal.version) = (Some(known.event), known.received_at, known.version);
    }
    let earlier = recall::journeys_that_counted(turn, signal, other);
    add(turn, signal, |goal| {
        if earlier.contains(&goal.enrolled.journey) {
            recall::leave_value_to_other_id(goal);
        }
    });
}

/// Adds a signal to the log and to the windows that it falls into, and returns whether there is anything to count.
fn add(turn: &mut Turn<'_>, signal: GoalSignal<'_>, adjust: impl Fn(&mut ReachedGoal)) -> bool {
    // A refund of the history has been read already, unless it has only now got the name of refunds.
    let is_unread = signal.sighting == Sighting::New || turn.renamed_since.is_some();
    let refund = is_unread.then(|| revenue::refund(turn, signal)).flatten();
    let refund = refund.filter(|refund| !turn.state.enrolments.analytics.conversions.refunds.contains(refund));
    if let Some(refund) = refund {
        log_mut(turn).insert_refund(refund);
    }
    let order = revenue::order(turn, signal);
    let log = &turn.state.enrolments.analytics.conversions;
    let position = signal.known.and_then(|known| log.position(known.hash));
    let counted_copy = log.position_of_order(order.and_then(|order| order.key));
    if counted_copy.is_some() && counted_copy != position {
        return false;
    }
    let mut reached = goals::reached_by(turn, signal);
    for (goal, _) in &mut reached {
        adjust(goal);
    }
    let is_observed = experiments::observe(turn, signal) | participants::observe(turn, signal);
    let has_converted = is_observed || !reached.is_empty();
    if !has_converted && order.is_none() {
        return refund.is_some();
    }
    if has_converted && order.is_some() {
        recall::remember_for_format_10(turn, signal, &reached);
    }
    let log = log_mut(turn);
    let mut conversion = position.map_or_else(
        || Conversion {
            event: signal.stamp(),
            received_at: signal.received_at,
            version: signal.version,
            order,
            goals: Vec::new(),
            refunded: Refunded::default(),
            is_repeated: false,
        },
        |position| Conversion::clone(&log.conversions[position]),
    );
    conversion.add_goals(reached);
    match position {
        Some(position) => log.conversions[position] = Arc::new(conversion),
        None => log.insert(Arc::new(conversion)),
    }
    true
}

/// Counts the difference between the stored results and those that follow from the log now.
pub(crate) fn count_changes(turn: &mut Turn<'_>) {
    let ConversionLog { conversions, refunds, .. } = &*turn.state.enrolments.analytics.conversions;
    if conversions.is_empty() && refunds.is_empty() {
        return;
    }
    for (position, next) in turn.state.enrolments.analytics.conversions.outdated() {
        let next = Arc::new(next);
        let stored = std::mem::replace(&mut log_mut(turn).conversions[position], Arc::clone(&next));
        count(turn, &stored, -1);
        count(turn, &next, 1);
    }
    experiments::count_changes(turn);
    participants::count_changes(turn);
    log_mut(turn).conversions.retain(|conversion| !conversion.is_repeated);
    limit(turn);
}

/// Keeps the log within its limits, by making the oldest conversions final or removing them.
fn limit(turn: &mut Turn<'_>) {
    let log = log_mut(turn);
    let after = |conversion: &Arc<Conversion>| saturating_add(conversion.event.at, SignedDuration::from_millis(1));
    let mut count = 0;
    let exceeds_limit = |conversion: &&Arc<Conversion>| {
        count += conversion.goals.iter().map(|goal| 1 + goal.touches.len()).sum::<usize>();
        count > GOALS_AND_TOUCHES_MAX
    };
    let final_before = log.conversions.iter().rev().find(exceeds_limit).map(after);
    let removed_before = log.conversions.iter().rev().nth(LOG_LEN_MAX).map(after);
    log.refunds.drain(..log.refunds.len().saturating_sub(LOG_LEN_MAX));
    if let Some(cutoff) = final_before {
        log.make_final_before(cutoff);
        experiments::absorb_before(turn, cutoff);
    }
    if let Some(cutoff) = removed_before {
        remove_before(turn, cutoff);
    }
}

fn count(turn: &mut Turn<'_>, conversion: &Conversion, sign: i8) {
    let at = conversion.event.at;
    let signed = |count: i64, value: f64| CounterValue {
        value: f64::from(sign) * value,
        ..CounterValue::from_count(i64::from(sign) * count)
    };
    for share in conversion.shares() {
        match share {
            ConversionShare::Goal { enrolled, is_first, value } => {
                let last_customer = (is_first && sign > 0).then(|| turn.id.clone());
                let amount = CounterValue { last_customer, ..signed(is_first.into(), value) };
                turn.count_enrolment(enrolled, at, CounterKind::Goal, amount);
            }
            ConversionShare::Unvalued(enrolled, reason, count) => {
                turn.count_enrolment(enrolled, at, CounterKind::Unvalued(reason), signed(count, 0.0));
            }
            ConversionShare::Credit { send, model, count, value } => {
                turn.count_message(send, at, CounterKind::Credited(model), signed(count, value));
            }
        }
    }
}

/// Removes the conversions and windows that are older than the history. What they have contributed stays counted.
pub(super) fn expire(turn: &mut Turn<'_>) {
    let cutoff = retained_since(turn);
    remove_before(turn, cutoff);
    experiments::close_before(turn, cutoff);
    if turn.state.enrolments.open_goals.iter().any(|goal| goal.until < cutoff) {
        Arc::make_mut(&mut turn.state.enrolments).open_goals.retain(|goal| cutoff <= goal.until);
    }
}

/// Ends a decision in data format 10, which cannot store the log.
pub(super) fn finish(turn: &mut Turn<'_>) {
    let log = &turn.state.enrolments.analytics.conversions;
    if !turn.supports(DataFormat::CONTRIBUTIONS) && **log != ConversionLog::default() {
        experiments::absorb_before(turn, Timestamp::MAX);
        *log_mut(turn) = ConversionLog::default();
    }
}

fn remove_before(turn: &mut Turn<'_>, cutoff: Timestamp) {
    let log = &turn.state.enrolments.analytics.conversions;
    let oldest = [log.conversions.first().map(|it| it.event.at), log.refunds.first().map(|it| it.event.at)];
    if oldest.into_iter().flatten().any(|at| at < cutoff) {
        log_mut(turn).remove_before(cutoff);
        experiments::absorb_before(turn, cutoff);
    }
}

/// The time of the oldest event that can still be accepted.
pub(super) fn retained_since(turn: &Turn<'_>) -> Timestamp {
    saturating_add(turn.at, -turn.environment.settings.history_retention)
}

pub(crate) fn log_mut<'t>(turn: &'t mut Turn<'_>) -> &'t mut ConversionLog {
    Arc::make_mut(&mut Arc::make_mut(&mut turn.state.enrolments).analytics.conversions)
}
