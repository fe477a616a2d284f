//! Dispatches a customer's commands to their handlers, one per file. A handler changes the `Turn` (the decision in
//! progress), then lets segments and journeys react. Most commands first *adopt* the newest published documents
//! (journeys, segments and policies), that is, move the customer to that version.

mod adopt;
mod agent_action;
pub(crate) mod approve;
mod end_journey;
pub(crate) mod ingest;
mod note_outcome;
mod overdue;
mod pause;
pub(crate) mod permit;
mod redeliver;
mod report;
mod resend;
mod resume;
mod returned;
mod set_aside;
mod settle;
mod unhold;

use baton_model::conversation::AgentAction;
use baton_model::erasure::RetainedState;

use crate::catch_up::waits_for_pause_end;
use crate::merge::{self, MergeStep};
use crate::phases::fire_timers;
use crate::turn::{AbortReason, Turn};
use crate::{CommandResponse, CustomerCommand};

/// Runs a command. Its handler fires due timers first. For the first command of a customer who returns after an
/// erasure, `retained` has the opt-outs that survived it.
pub(crate) fn run(
    turn: &mut Turn<'_>,
    command: CustomerCommand,
    retained: Option<RetainedState>,
) -> Result<CommandResponse, AbortReason> {
    // A sealed customer was merged into another, and is only an alias.
    if turn.state.identity.seal.is_some() {
        return merge::seal::run_as_alias(turn, &command);
    }
    // `Screen` only validates an event, so it always aborts the decision. For a valid event, `Parked` makes the shard
    // store it for later.
    if let CustomerCommand::Screen(event) = command {
        return Err(ingest::screen(turn, *event).err().unwrap_or(AbortReason::Parked));
    }
    // These commands only record a fact, so they also work for a parked customer, whose decisions are suspended after
    // repeated failures.
    let is_record_only = matches!(command, CustomerCommand::SetAside { .. } | CustomerCommand::NoteOutcome { .. })
        || matches!(&command, CustomerCommand::Merge(step) if matches!(**step, MergeStep::Seal { .. }))
        || (matches!(command, CustomerCommand::Report { .. }) && turn.is_parked());
    if turn.is_parked() && !is_record_only && !matches!(command, CustomerCommand::Resume { .. }) {
        return Err(abort_while_parked(turn, &command));
    }
    if !is_record_only {
        adopt::adopt_current_version(turn);
    }
    if let Some(retained) = retained {
        returned::run(turn, retained);
    }
    match command {
        CustomerCommand::Ingest(event) => match AgentAction::from_event(&event.name, &event.context) {
            Some(action) => agent_action::run(turn, action, *event),
            None => ingest::run(turn, *event),
        },
        CustomerCommand::Wake if fire_timers::fire_due(turn) || crate::phases::retention::sweep_early(turn) => {
            Ok(CommandResponse::Done)
        }
        // A `Wake` can find no timer due because the adoption above removed it. That adoption must still be recorded.
        CustomerCommand::Wake | CustomerCommand::Adopt => adopt::run(turn),
        CustomerCommand::Permit { send, epoch } => permit::run(turn, send, epoch),
        CustomerCommand::Settle { send, attempt, outcome, provider_reply } => {
            settle::run(turn, send, attempt, &outcome, provider_reply)
        }
        CustomerCommand::NoteOutcome { send, attempt, outcome, provider_reply } => {
            note_outcome::run(turn, send, attempt, &outcome, provider_reply)
        }
        CustomerCommand::Report { send, status, at, detail, attempted, provider, spares_profile, by_machine } => {
            report::run(
                turn,
                send,
                &report::ReportArgs { status, at, detail, attempted, provider, spares_profile, by_machine },
            )
        }
        CustomerCommand::Resend { send, new_send, enrolment_data, by, reason } => {
            resend::run(turn, send, new_send, enrolment_data, &resend::ResendArgs { by, reason })
        }
        CustomerCommand::EndJourney { journey, key, by, reason } => {
            end_journey::run(turn, &end_journey::EndJourneyArgs { journey, key, by, reason })
        }
        CustomerCommand::Redeliver { send, retry, by } => redeliver::run(turn, send, retry, by),
        CustomerCommand::Approve { enrolment, approved, by, reason, choice } => {
            approve::run(turn, enrolment, &approve::ApprovalResponse { approved, by, reason, choice })
        }
        CustomerCommand::Pause(pause) => Ok(pause::run(turn, pause)),
        CustomerCommand::Resume { by, reason } => resume::run(turn, by, reason),
        CustomerCommand::Merge(step) => merge::run(turn, *step),
        CustomerCommand::Load => Err(AbortReason::NoChange),
        CustomerCommand::Unhold => Ok(unhold::run(turn)),
        CustomerCommand::Overdue { send, drop } => Ok(overdue::run(turn, send, drop)),
        // After a restore, the shard repeats `CatchUp` to work off what is overdue. It gets here only when nothing is
        // left, which `Unknown` reports, as a response or as an abort. Sends and enrolments that wait for a pause or a
        // kill switch (an operator's stop on sending) are checked again, because it may no longer exist.
        CustomerCommand::CatchUp { .. } if waits_for_pause_end(&turn.state.ledger, &turn.state.enrolments) => {
            unhold::run(turn);
            Ok(CommandResponse::Unknown)
        }
        // `Screen`, `Erase` and `Allow` are handled before this point.
        CustomerCommand::Screen(_)
        | CustomerCommand::CatchUp { .. }
        | CustomerCommand::Erase(_)
        | CustomerCommand::Allow { .. } => Err(AbortReason::Unknown),
        CustomerCommand::SetAside { failed, dead_letter } => Ok(set_aside::run(turn, *failed, &dead_letter)),
    }
}

/// Returns why a parked customer does not run a command. Duplicate events are still recognised, because that needs no
/// decision.
fn abort_while_parked(turn: &Turn<'_>, command: &CustomerCommand) -> AbortReason {
    match command {
        CustomerCommand::Ingest(event) => ingest::check_new(turn, event).err().unwrap_or(AbortReason::Parked),
        _ => AbortReason::Parked,
    }
}
