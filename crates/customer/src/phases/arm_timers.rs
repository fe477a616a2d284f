//! Derives a customer's timers from their state, and computes which timer rows must change.

use std::sync::Arc;

use baton_model::small_map::SmallMap;
use baton_model::time::saturating_add;
use jiff::{SignedDuration, Timestamp};

use super::retention::{ExpiredRows, next_sweep};
use crate::merge::seal;
use crate::turn::Turn;
use crate::{ArmedTimers, Enrolment, TimerChange, TimerKey, WaitState};

/// A step's timer fires this long after its deadline, so that an event in the same millisecond comes first. It is also
/// the delay before an immediate follow-up decision.
const AFTER_DEADLINE: SignedDuration = SignedDuration::from_millis(1);

/// Returns all timers that the customer needs, sorted by key.
fn needed_timers(turn: &mut Turn<'_>, removed: &ExpiredRows) -> Vec<(TimerKey, Timestamp)> {
    let sends = turn.state.ledger.pending().len() > 0 || !turn.state.ledger.cooldowns().is_empty();
    let sends = sends
        .then(|| turn.govern(|ledger, policy_context, _| baton_governance::next_wake(ledger, policy_context)))
        .flatten();
    let others = [(TimerKey::Sends, sends), (TimerKey::Retention, retention_due(turn, removed))];
    let others = others.into_iter().filter_map(|(timer, due)| Some((timer, due?)));
    let mut timers: Vec<_> = journey_timers(turn).chain(others).collect();
    timers.sort_unstable();
    timers
}

/// Returns the journey timers that are due in this decision, including those that earlier timers have just created.
pub(super) fn due_journey_timers(turn: &Turn<'_>) -> impl Iterator<Item = (Timestamp, TimerKey)> {
    journey_timers(turn).map(|(timer, due)| (due, timer)).filter(|(due, _)| *due <= turn.at)
}

/// Returns all timers except those for sends and retention.
fn journey_timers(turn: &Turn<'_>) -> impl Iterator<Item = (TimerKey, Timestamp)> {
    let next_entry = turn.state.enrolments.scheduled_entries.values().min().copied();
    let others = [
        (TimerKey::PauseEnd, pause_end(turn)),
        (TimerKey::Segments, turn.state.segments.flips.values().min().copied()),
        // A change of time zone can move a scheduled entry into the past. It is then due at once.
        (TimerKey::Invitations, next_entry.map(|due| due.max(saturating_add(turn.due, AFTER_DEADLINE)))),
    ];
    let of_enrolments = turn.state.enrolments.live.values().flat_map(enrolment_timers);
    of_enrolments.chain(others.into_iter().filter_map(|(timer, due)| Some((timer, due?))))
}

/// The timers of one enrolment.
pub(super) fn enrolment_timers(enrolment: &Enrolment) -> impl Iterator<Item = (TimerKey, Timestamp)> {
    let id = enrolment.id;
    let (deadline, flip) = match &enrolment.position.waiting {
        _ if enrolment.paused_departure.is_some() => (None, None),
        WaitState::Until { deadline } | WaitState::Retry { deadline } => (Some(*deadline), None),
        WaitState::Conditions { deadline, grace_until, flip, .. } => (grace_until.or(*deadline), *flip),
        WaitState::Sends { deadline } | WaitState::Approval { deadline, .. } => (*deadline, None),
        WaitState::Arriving | WaitState::Queued | WaitState::Finishing { .. } | WaitState::Faulted { .. } => {
            (None, None)
        }
    };
    let timers = [
        (TimerKey::Step(id), deadline.map(|deadline| saturating_add(deadline, AFTER_DEADLINE))),
        (TimerKey::WaitFlip(id), flip),
        (TimerKey::ExitFlip(id), enrolment.exit_flip),
        (TimerKey::MaxAge(id), enrolment.expires_at),
    ];
    timers.into_iter().filter_map(|(timer, due)| Some((timer, due?)))
}

/// Returns the end of the customer's pause, or the next check of a kill switch on one of their journeys.
fn pause_end(turn: &Turn<'_>) -> Option<Timestamp> {
    let journeys = turn.state.live_journeys.iter();
    let kill_switches = journeys.filter_map(|journey| turn.environment.settings.journey_pauses.get(journey));
    let checks = kill_switches.map(|switch| switch.next_check(turn.at));
    let ends = turn.state.profile.pause.iter().filter_map(|pause| pause.until).chain(checks);
    ends.filter(|end| *end > turn.due).min()
}

/// Returns when retention must run next, which is at once if this decision left work for it.
fn retention_due(turn: &Turn<'_>, removed: &ExpiredRows) -> Option<Timestamp> {
    if removed.needs_follow_up() {
        return Some(saturating_add(turn.at, AFTER_DEADLINE));
    }
    let sweep = next_sweep(turn, removed);
    seal::state_expires_at(turn).map(|expiry| sweep.map_or(expiry, |sweep| sweep.min(expiry))).or(sweep)
}

/// Updates the armed timers, and returns the rows to remove and to add.
pub(crate) fn rearm(turn: &mut Turn<'_>, removed: &ExpiredRows) -> Vec<TimerChange> {
    let needed = needed_timers(turn, removed);
    let before = &turn.state.timers.armed;
    if before.iter().map(|(timer, due)| (*timer, *due)).eq(needed.iter().copied()) {
        return Vec::new();
    }
    // Most customers have one timer, and a growing map would allocate room for four.
    let mut after = SmallMap::<TimerKey, Timestamp>::with_capacity(needed.len());
    after.extend(needed);
    let gone = before.iter().filter(|(timer, due)| after.get(timer) != Some(due));
    let new = after.iter().filter(|(timer, due)| before.get(timer) != Some(due));
    let disarm = gone.map(|(timer, due)| TimerChange::Disarm { due: *due, timer: *timer });
    let arm = new.map(|(timer, due)| TimerChange::Arm { due: *due, timer: *timer });
    let changes = disarm.chain(arm).collect();
    turn.state.timers = Arc::new(ArmedTimers { armed: after });
    changes
}
