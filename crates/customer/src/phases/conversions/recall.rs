//! Adds the orders and refunds of the history to a log that lacks them, without changing any statistic.
//!
//! A log lacks them when the `Revenue` document is new or has changed, and when they were counted before data format
//! 11. Format 10 stores no log, so there each order and refund recalls the earlier ones, and leaves a [`CountedOrder`].

use std::collections::BTreeSet;
use std::sync::Arc;

use baton_model::decision::EnrolmentRef;
use baton_model::format::DataFormat;
use baton_model::history::StoredEvent;
use baton_model::text_id::JourneyId;
use jiff::Timestamp;

use super::{add, count_changes, log_mut, retained_since};
use crate::phases::goals::{self, GoalCause, GoalMatch, GoalSignal, Sighting};
use crate::phases::{experiments, revenue};
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::{ConversionValue, CountedOrder, Enrolments, GoalRole, Order, ReachedGoal, Standing};

/// A smaller total is what rounding has left of a subtraction.
const TOTAL_MIN: f64 = 1e-6;

/// Recalls the events before a new one, if that needs them or they are all in memory.
pub(super) fn before_event(turn: &mut Turn<'_>, event: &StoredEvent) {
    let Some(revenue) = &turn.current.revenue else { return };
    let is_cheap = turn.supports(DataFormat::CONTRIBUTIONS) && turn.log.is_short();
    if is_cheap || revenue::concerns(turn, revenue, event) {
        recall(turn, |earlier| earlier.number < event.number);
    }
}

/// Completes the log with the events of the history that `is_own` selects.
pub(crate) fn recall(turn: &mut Turn<'_>, is_own: impl Fn(&StoredEvent) -> bool) {
    let Some(revenue) = turn.environment.library.current().revenue.as_deref() else { return };
    let digest = Some(revenue.digest.upper_half());
    let known_digest = turn.state.enrolments.analytics.conversions.revenue;
    if known_digest == digest {
        return;
    }
    let mut events = turn.log.trusted_events();
    let since = retained_since(turn).max(turn.state.enrolments.analytics.conversions.final_before.unwrap_or_default());
    events.retain(|event| since <= event.occurred_at && is_own(event) && revenue::concerns(turn, revenue, event));
    events.sort_by_key(|event| event.number);
    let counted = turn.output.counted.len();
    let totals = experiments::totals(turn);
    for event in &events {
        // A refund that an earlier `Revenue` document has not defined was never taken back.
        recall_event(turn, event, known_digest.is_none());
    }
    count_changes(turn);
    turn.output.counted.truncate(counted);
    experiments::rebase(turn, |index, Standing { total, .. }, now| {
        Some(total - (now - totals[index])).filter(|start| start.abs() > TOTAL_MIN).unwrap_or_default()
    });
    log_mut(turn).revenue = digest;
    if turn.supports(DataFormat::CONTRIBUTIONS) {
        Arc::make_mut(&mut turn.state.enrolments).analytics.orders = Vec::new();
    }
}

fn recall_event(turn: &mut Turn<'_>, event: &StoredEvent, adds_refund: bool) {
    let counted = turn.state.enrolments.analytics.counted_order(event);
    let is_unlisted = counted.is_none() && turn.state.enrolments.analytics.lists_all_orders();
    let sighting = Sighting::Recalled { is_unlisted };
    let new = GoalSignal::new(turn, GoalCause::Event(event));
    let signal = GoalSignal { version: counted.as_ref().map_or(new.version, |it| it.version), sighting, ..new };
    if let Some(refund) = revenue::refund(turn, signal) {
        let log = log_mut(turn);
        if let Some(known) = log.refunds.iter_mut().find(|known| known.event == refund.event) {
            // One without a key stays with the order that it was taken from.
            known.key = known.key.and(refund.key);
        } else if adds_refund {
            log.insert_refund(refund);
        }
        return;
    }
    let hash = signal.stamp().hash;
    if let Some(position) = turn.state.enrolments.analytics.conversions.position(hash) {
        let Some(order) = revenue::order(turn, signal) else { return };
        let log = log_mut(turn);
        // A new key does not take back an order that has been counted.
        let key = order.key.filter(|_| log.position_of_order(order.key).is_none_or(|other| other == position));
        let known = &mut Arc::make_mut(&mut log.conversions[position]).order;
        *known = Some(Order { key, refund_key: order.refund_key, ..known.unwrap_or_default() });
        return;
    }
    add(turn, signal, |goal| goal.touches.retain(|_| counted.is_none()));
    if let Some((counted, position)) = counted.zip(turn.state.enrolments.analytics.conversions.position(hash)) {
        recall_credits(turn, signal, &counted, position);
    }
}

/// Gives a recalled order the touches that it has credited, including those of enrolments whose windows are gone.
fn recall_credits(turn: &mut Turn<'_>, signal: GoalSignal<'_>, counted: &CountedOrder, position: usize) {
    let library = turn.environment.library;
    for id in &counted.touches {
        let Some(send) = turn.state.ledger.get(*id) else { continue };
        let journey = library.version(send.kind.version).and_then(|set| set.journeys.get(&send.kind.journey));
        let journey = journey.map(|journey| &**journey);
        let Some((goal, sent_at)) = journey.and_then(|it| it.goal.as_ref()).zip(send.counted_at()) else { continue };
        let value = if let Some(revenue) = &goal.revenue {
            revenue::order_value(turn, revenue, signal).unwrap_or(ConversionValue::Undefined)
        } else {
            let view = EvaluationView { journey, event: signal.event(), ..EvaluationView::default() };
            GoalMatch::from_expression(turn, goal.value.as_ref(), view).value
        };
        let goals = &mut Arc::make_mut(&mut log_mut(turn).conversions[position]).goals;
        if let Some(known) = goals.iter_mut().find(|known| known.enrolled.enrolment == send.enrolment) {
            known.touches.push((sent_at, send.id));
            continue;
        }
        goals.push(ReachedGoal {
            enrolled: EnrolmentRef {
                enrolment: send.enrolment,
                journey: send.kind.journey.clone(),
                version: send.kind.version,
            },
            since: Timestamp::MIN,
            key: None,
            is_revenue: goal.revenue.is_some(),
            value,
            may_be_first: true,
            touches: vec![(sent_at, send.id)],
            role: GoalRole::Uncounted,
        });
    }
}

/// Whether an event can change anything. Only data format 11 stores an order that reaches no goal.
pub(super) fn may_matter(turn: &Turn<'_>) -> bool {
    let enrolments = &turn.state.enrolments;
    turn.supports(DataFormat::CONTRIBUTIONS)
        || goals::is_watching(enrolments)
        || !enrolments.analytics.orders.is_empty()
}

/// In data format 10, stores what a refund needs to know about an order that has just converted.
pub(super) fn remember_for_format_10(turn: &mut Turn<'_>, signal: GoalSignal<'_>, reached: &[(ReachedGoal, bool)]) {
    let is_refundable = turn.current.revenue.as_ref().is_some_and(|revenue| revenue.refund.is_some());
    let is_needed = is_refundable && !signal.is_recalled() && !turn.supports(DataFormat::CONTRIBUTIONS);
    if let Some(order) = signal.event().filter(|_| is_needed) {
        let touches = reached.iter().flat_map(|(goal, _)| &goal.touches).map(|(_, send)| *send).collect();
        let order = CountedOrder::new(order, signal.version, touches);
        Arc::make_mut(&mut turn.state.enrolments).analytics.add_order(order);
    }
}

/// Returns the journeys in which a merged id may have counted an event that the log lacks, because that id had no log.
/// An enrolment that has ended with such a conversion has left only the time of its entry.
pub(super) fn journeys_that_counted(
    turn: &Turn<'_>,
    signal: GoalSignal<'_>,
    other: &Enrolments,
) -> BTreeSet<JourneyId> {
    let log = &turn.state.enrolments.analytics.conversions;
    let has_counted = |id: &JourneyId, entered_at: Timestamp| {
        let journey = turn.current.journeys.get(id)?;
        let goal =
            journey.goal.as_ref().filter(|goal| goal.revenue.is_none() && goals::concerns(turn, goal, signal))?;
        let until = goals::last_instant(turn, journey, goal, entered_at).unwrap_or(Timestamp::MAX);
        let mut logged = log.conversions.iter().flat_map(|conversion| &conversion.goals);
        let is_open = other.live.values().any(|live| live.journey == *id && !live.goal_reached)
            || other.open_goals.iter().any(|open| open.journey == *id && !open.is_reached);
        let is_unlogged = !is_open && !logged.any(|goal| goal.enrolled.journey == *id && goal.role == GoalRole::First);
        (signal.is_within(turn, Some(id), entered_at, until) && is_unlogged).then(|| id.clone())
    };
    other.runs.iter().filter_map(|(journey, _, run)| has_counted(journey, run.last_entry)).collect()
}

/// Lets an enrolment reach its goal without the value and the credit that another id has counted.
pub(super) fn leave_value_to_other_id(goal: &mut ReachedGoal) {
    goal.value = ConversionValue::Undefined;
    goal.touches.clear();
}
