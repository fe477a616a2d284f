//! Pauses a customer's sends and step changes. Events, profile changes, segments, exits and goals are still processed.

use baton_model::decision::{DecisionCause, DecisionOutcome};
use baton_model::profile::{Profile, SendingPause};

use crate::phases::{fire_timers, pass};
use crate::stimulus::Stimulus;
use crate::turn::Turn;
use crate::{CommandResponse, HistoryInput};

/// Pauses the customer, replacing any existing pause.
pub(super) fn run(turn: &mut Turn<'_>, pause: SendingPause) -> CommandResponse {
    fire_timers::fire_due(turn);
    let pause = SendingPause { since: turn.at, ..pause };
    turn.open_input(DecisionCause::Operator(pause.by.as_str().to_owned()), HistoryInput::Paused(pause.clone()));
    let reason = format!("{}: {}", pause.by, pause.reason);
    turn.record(DecisionOutcome::Paused { held: true, reason }, Vec::new(), pause.until);
    let mut profile = Profile::clone(&turn.state.profile);
    profile.pause = Some(pause);
    turn.state.set_profile(profile);
    pass::react(turn, Stimulus::FactsChanged);
    CommandResponse::Done
}
