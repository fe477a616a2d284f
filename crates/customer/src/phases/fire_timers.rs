//! Fires due timers before a command, oldest first. Each is a separate input of the same decision.
//!
//! A late timer can create another that is due too, such as the second of two delays. That one also fires in due order,
//! so lateness does not change an enrolment's path.

use std::collections::BTreeSet;

use baton_model::decision::{DecisionCause, DecisionOutcome};
use baton_model::profile::{Profile, SendingPause};
use jiff::Timestamp;

use super::{arm_timers, pass};
use crate::stimulus::Stimulus;
use crate::turn::Turn;
use crate::{HistoryInput, TimerKey, WaitState};

/// The most timers that fire in one decision. The rest stay armed and fire in the next one.
const FIRED_MAX: usize = 1_000;

/// Fires the due timers, and returns whether there were any. Afterwards `turn.due` is the time of the decision.
pub(crate) fn fire_due(turn: &mut Turn<'_>) -> bool {
    let armed = turn.state.timers.armed.iter().map(|(timer, due)| (*due, *timer));
    let mut waiting: BTreeSet<(Timestamp, TimerKey)> = armed.filter(|(due, _)| *due <= turn.at).collect();
    // A timer can be older than the last decision, if that only recorded a failure.
    turn.due = waiting.first().map_or(turn.due, |(first, _)| turn.due.min(*first));
    let mut fired = 0;
    while let Some((due, timer)) = waiting.pop_first() {
        if fired == FIRED_MAX {
            break;
        }
        if !still_armed(turn, timer, due) {
            continue;
        }
        if turn.due < due {
            turn.due = due;
            // On time, each instant would have had its own decision, and so its own step limit.
            turn.steps_taken.clear();
        }
        turn.open_input(DecisionCause::Timer(timer.instant(due)), HistoryInput::Timer { timer, due });
        fire(turn, timer);
        fired += 1;
        if turn.due < turn.at {
            waiting.extend(arm_timers::due_journey_timers(turn));
        }
    }
    turn.due = turn.at;
    fired > 0
}

/// Whether the timer is still needed after the earlier ones have fired.
fn still_armed(turn: &Turn<'_>, timer: TimerKey, due: Timestamp) -> bool {
    let (TimerKey::Step(id) | TimerKey::WaitFlip(id) | TimerKey::ExitFlip(id) | TimerKey::MaxAge(id)) = timer else {
        return true;
    };
    turn.enrolment(id)
        .is_some_and(|enrolment| arm_timers::enrolment_timers(enrolment).any(|armed| armed == (timer, due)))
}

fn fire(turn: &mut Turn<'_>, timer: TimerKey) {
    match timer {
        TimerKey::PauseEnd => end_pause(turn),
        TimerKey::ExitFlip(id) => {
            if let Some(enrolment) = turn.enrolment_mut(id) {
                enrolment.exit_flip = None;
            }
        }
        TimerKey::WaitFlip(id) => {
            if let Some(WaitState::Conditions { flip, .. }) =
                turn.enrolment_mut(id).map(|enrolment| &mut enrolment.position.waiting)
            {
                *flip = None;
            }
        }
        TimerKey::Segments
        | TimerKey::Step(_)
        | TimerKey::MaxAge(_)
        | TimerKey::Sends
        | TimerKey::Retention
        | TimerKey::Invitations => {}
    }
    // A customer who was merged into another has no journeys, only rows that expire.
    if turn.state.identity.seal.is_none() {
        pass::react(turn, Stimulus::Timer(timer));
    }
}

/// Removes the customer's pause if it has expired. The timer may instead be for a journey's kill switch. Either way,
/// the pass that follows resumes the enrolments.
fn end_pause(turn: &mut Turn<'_>) {
    let ended = |pause: &SendingPause| pause.until.is_some_and(|until| until <= turn.due);
    if let Some(pause) = turn.state.profile.pause.as_ref().filter(|pause| ended(pause)) {
        let reason = format!("the pause set by {} expired", pause.by);
        let mut profile = Profile::clone(&turn.state.profile);
        profile.pause = None;
        turn.state.set_profile(profile);
        turn.record(DecisionOutcome::Paused { held: false, reason }, Vec::new(), None);
    }
}
