//! Timers that are due fire before the command, oldest first, each as an input of its own, all at one instant.
//!
//! Whoever is late finds that what an early timer led to is due as well, before a later one: the second of two delays, or a rule that
//! held for an hour. It fires in its turn, so lateness changes no way that anybody takes.

use std::collections::BTreeSet;

use baton_model::decision::{DecisionCause, DecisionOutcome};
use baton_model::profile::{Profile, SendingPause};
use jiff::Timestamp;

use super::{arm, pass};
use crate::stimulus::Stimulus;
use crate::turn::Turn;
use crate::{Input, TimerKey, Waiting};

/// The most timers that fire in one decision. The rest stay armed and fire in the next one.
const FIRED_MAX: usize = 1_000;

/// Fires what is due; whether anything was. Time has come to the instant of the decision after it.
pub(crate) fn due(turn: &mut Turn<'_>) -> bool {
    let armed = turn.state.timers.armed.iter().map(|(timer, due)| (*due, *timer));
    let mut waiting: BTreeSet<(Timestamp, TimerKey)> = armed.filter(|(due, _)| *due <= turn.at).collect();
    // A failure was noted since it was due, and fired nothing.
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
            // In time each instant would have had a decision of its own.
            turn.steps_taken.clear();
        }
        turn.open_input(DecisionCause::Timer(timer.instant(due)), |_| Input::Timer { timer, due });
        fire(turn, timer);
        fired += 1;
        if turn.due < turn.at {
            waiting.extend(arm::armed_since(turn));
        }
    }
    turn.due = turn.at;
    fired > 0
}

/// Whether no timer before it has changed what this one is for.
fn still_armed(turn: &Turn<'_>, timer: TimerKey, due: Timestamp) -> bool {
    let (TimerKey::Step(id) | TimerKey::WaitFlip(id) | TimerKey::ExitFlip(id) | TimerKey::MaxAge(id)) = timer else {
        return true;
    };
    turn.enrolment(id).is_some_and(|enrolment| arm::of_enrolment(enrolment).any(|armed| armed == (timer, due)))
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
            if let Some(Waiting::Conditions { flip, .. }) =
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
    // An alias only has rows that expire.
    if turn.state.identity.seal.is_none() {
        pass::react(turn, Stimulus::Timer(timer));
    }
}

/// The end of a pause has come: of the customer's own, or of one of a journey. What it held goes on in the rounds.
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
