//! Resumes a customer who was paused, or parked (suspended after failed decisions). Timers that became due meanwhile
//! fire in order.

use baton_model::decision::{DecisionCause, DecisionOutcome};
use baton_model::profile::Profile;
use baton_model::text_id::Owner;

use super::adopt;
use crate::phases::{fire_timers, pass};
use crate::stimulus::Stimulus;
use crate::turn::{AbortReason, Turn};
use crate::{CommandResponse, HistoryInput};

/// Ends the pause, unparks the customer, and retries faulted enrolments.
pub(super) fn run(turn: &mut Turn<'_>, by: Owner, reason: String) -> Result<CommandResponse, AbortReason> {
    let has_failures = turn.is_parked() || adopt::is_any_faulted(turn);
    if turn.state.profile.pause.is_none() && !has_failures {
        return Err(AbortReason::Unknown);
    }
    fire_timers::fire_due(turn);
    let detail = format!("{by}: {reason}");
    turn.open_input(DecisionCause::Operator(by.as_str().to_owned()), HistoryInput::Resumed { by, reason });
    turn.record(DecisionOutcome::Paused { held: false, reason: detail }, Vec::new(), None);
    let mut profile = Profile::clone(&turn.state.profile);
    profile.pause = None;
    turn.state.set_profile(profile);
    adopt::retry_faulted(turn);
    // A timer whose decision failed was discarded. Evaluating all rules arms it again.
    turn.changed_facts.all |= has_failures;
    pass::react(turn, Stimulus::FactsChanged);
    Ok(CommandResponse::Done)
}
