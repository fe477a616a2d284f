//! The timers a customer needs, which follow from its state; and what changes when the state does.

use std::sync::Arc;

use baton_model::small_map::SmallMap;
use baton_model::time::saturating_add;
use jiff::{SignedDuration, Timestamp};

use super::retention::{Removed, next_visit};
use crate::merge::seal;
use crate::turn::Turn;
use crate::{Enrolment, TimerChange, TimerKey, Timers, Waiting};

/// A step's deadline is due that much later: an event of its very millisecond comes first. Also what lies between a decision and the
/// next one that it asks for.
const AFTER_DEADLINE: SignedDuration = SignedDuration::from_millis(1);

/// Every timer the customer needs, in their order.
fn needed(turn: &mut Turn<'_>, removed: &Removed) -> Vec<(TimerKey, Timestamp)> {
    let sends = turn.state.ledger.pending().len() > 0 || !turn.state.ledger.cooldowns().is_empty();
    let sends = sends.then(|| turn.govern(|ledger, world, _| baton_governance::next_wake(ledger, world))).flatten();
    let others = [(TimerKey::Sends, sends), (TimerKey::Retention, retention(turn, removed))];
    let others = others.into_iter().filter_map(|(timer, due)| Some((timer, due?)));
    let mut timers: Vec<_> = of_journeys(turn).chain(others).collect();
    timers.sort_unstable();
    timers
}

/// The timers that were armed by those that fired, and are due in the same decision.
pub(super) fn armed_since(turn: &Turn<'_>) -> impl Iterator<Item = (Timestamp, TimerKey)> {
    of_journeys(turn).map(|(timer, due)| (due, timer)).filter(|(due, _)| *due <= turn.at)
}

/// The timers of whatever waits for an instant, messages apart.
fn of_journeys(turn: &Turn<'_>) -> impl Iterator<Item = (TimerKey, Timestamp)> {
    let invitation = turn.state.enrolments.invitations.values().min().copied();
    let others = [
        (TimerKey::PauseEnd, pause_end(turn)),
        (TimerKey::Segments, turn.state.segments.flips.values().min().copied()),
        // One that a journey to another zone made up for is due at once.
        (TimerKey::Invitations, invitation.map(|due| due.max(saturating_add(turn.due, AFTER_DEADLINE)))),
    ];
    let of_enrolments = turn.state.enrolments.live.values().flat_map(of_enrolment);
    of_enrolments.chain(others.into_iter().filter_map(|(timer, due)| Some((timer, due?))))
}

/// The timers of one enrolment.
pub(super) fn of_enrolment(enrolment: &Enrolment) -> impl Iterator<Item = (TimerKey, Timestamp)> {
    let id = enrolment.id;
    let (deadline, flip) = match &enrolment.position.waiting {
        _ if enrolment.held.is_some() => (None, None),
        Waiting::Until { deadline } | Waiting::Retry { deadline } => (Some(*deadline), None),
        Waiting::Conditions { deadline, grace_until, flip, .. } => (grace_until.or(*deadline), *flip),
        Waiting::Sends { deadline } | Waiting::Approval { deadline, .. } => (*deadline, None),
        Waiting::Arriving | Waiting::Finishing { .. } | Waiting::Faulted { .. } => (None, None),
    };
    let timers = [
        (TimerKey::Step(id), deadline.map(|deadline| saturating_add(deadline, AFTER_DEADLINE))),
        (TimerKey::WaitFlip(id), flip),
        (TimerKey::ExitFlip(id), enrolment.exit_flip),
        (TimerKey::MaxAge(id), enrolment.expires_at),
    ];
    timers.into_iter().filter_map(|(timer, due)| Some((timer, due?)))
}

/// The next end of a pause that holds the customer, or a journey the customer is in.
fn pause_end(turn: &Turn<'_>) -> Option<Timestamp> {
    let journeys = turn.state.live_journeys.iter();
    let holds = journeys.filter_map(|journey| turn.environment.settings.journey_holds.get(journey));
    let ends = turn.state.profile.pause.iter().chain(holds).filter_map(|hold| hold.until);
    ends.filter(|end| *end > turn.due).min()
}

/// When rows are to be removed next; at once if what this decision removed asks for another one.
fn retention(turn: &Turn<'_>, removed: &Removed) -> Option<Timestamp> {
    if removed.asks_for_more() {
        return Some(saturating_add(turn.at, AFTER_DEADLINE));
    }
    let visit = next_visit(turn, removed);
    seal::state_expires_at(turn).map(|expiry| visit.map_or(expiry, |visit| visit.min(expiry))).or(visit)
}

/// Arms what is needed now; the rows to remove and to add.
pub(crate) fn rearm(turn: &mut Turn<'_>, removed: &Removed) -> Vec<TimerChange> {
    let needed = needed(turn, removed);
    let before = &turn.state.timers.armed;
    if before.iter().map(|(timer, due)| (*timer, *due)).eq(needed.iter().copied()) {
        return Vec::new();
    }
    // Most have one timer; without this there would be room for four.
    let mut after = SmallMap::<TimerKey, Timestamp>::with_capacity(needed.len());
    after.extend(needed);
    let gone = before.iter().filter(|(timer, due)| after.get(timer) != Some(due));
    let new = after.iter().filter(|(timer, due)| before.get(timer) != Some(due));
    let disarm = gone.map(|(timer, due)| TimerChange::Disarm { due: *due, timer: *timer });
    let arm = new.map(|(timer, due)| TimerChange::Arm { due: *due, timer: *timer });
    let changes = disarm.chain(arm).collect();
    turn.state.timers = Arc::new(Timers { armed: after });
    changes
}
