//! Commands: what each does before everything else reacts to it. One command per file.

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

use crate::catch_up::waits_for_hold;
use crate::merge::{self, MergeStep};
use crate::phases::fire;
use crate::turn::{GivenUp, Turn};
use crate::{Answer, Command};

/// Carries a command out; due timers come first. `kept` is set for the first command of a customer who returns after an erasure.
pub(crate) fn run(turn: &mut Turn<'_>, command: Command, kept: Option<RetainedState>) -> Result<Answer, GivenUp> {
    if turn.state.identity.seal.is_some() {
        return merge::seal::as_alias(turn, &command);
    }
    if let Command::Screen(event) = command {
        return Err(ingest::screen(turn, *event).err().unwrap_or(GivenUp::Parked));
    }
    // These decide nothing, so they succeed where decisions fail. A report about a parked customer is only noted, too.
    let only_notes = matches!(command, Command::SetAside { .. } | Command::NoteOutcome { .. })
        || matches!(&command, Command::Merge(step) if matches!(**step, MergeStep::Seal { .. }))
        || (matches!(command, Command::Report { .. }) && turn.is_parked());
    if turn.is_parked() && !only_notes && !matches!(command, Command::Resume { .. }) {
        return Err(while_parked(turn, &command));
    }
    if !only_notes {
        adopt::follow(turn);
    }
    if let Some(kept) = kept {
        returned::run(turn, kept);
    }
    match command {
        Command::Ingest(event) => match AgentAction::from_event(&event.name, &event.context) {
            Some(action) => agent_action::run(turn, action, *event),
            None => ingest::run(turn, *event),
        },
        Command::Wake if fire::due(turn) => Ok(Answer::Done),
        // New documents may have taken away what a timer was for.
        Command::Wake | Command::Adopt => adopt::run(turn),
        Command::Permit { send, epoch } => permit::run(turn, send, epoch),
        Command::Settle { send, attempt, outcome, asked } => settle::run(turn, send, attempt, &outcome, asked),
        Command::NoteOutcome { send, attempt, outcome, asked } => {
            note_outcome::run(turn, send, attempt, &outcome, asked)
        }
        Command::Report { send, status, at, detail, attempted } => {
            report::run(turn, send, &report::Said { status, at, detail, attempted })
        }
        Command::Resend { send, again, carried, by, reason } => {
            resend::run(turn, (send, again), carried, &resend::Wish { by, reason })
        }
        Command::EndJourney { journey, key, by, reason } => {
            end_journey::run(turn, &end_journey::Wish { journey, key, by, reason })
        }
        Command::Redeliver { send, retry, by } => redeliver::run(turn, send, retry, by),
        Command::Approve { enrolment, approved, by, reason, choice } => {
            approve::run(turn, enrolment, &approve::Said { approved, by, reason, choice })
        }
        Command::Pause(pause) => Ok(pause::run(turn, pause)),
        Command::Resume { by, reason } => resume::run(turn, by, reason),
        Command::Merge(step) => merge::run(turn, *step),
        Command::Load => Err(GivenUp::Nothing),
        Command::Unhold => Ok(unhold::run(turn)),
        Command::Overdue { send, drop } => Ok(overdue::run(turn, send, drop)),
        // The last step of a catch-up. The hold may have been the old cluster's, or have been turned off since.
        Command::CatchUp { .. } if waits_for_hold(&turn.state.ledger, &turn.state.enrolments) => {
            unhold::run(turn);
            Ok(Answer::Unknown)
        }
        Command::Screen(_) | Command::CatchUp { .. } | Command::Erase(_) | Command::Allow { .. } => {
            Err(GivenUp::Unknown)
        }
        Command::SetAside { failed, dead_letter } => Ok(set_aside::run(turn, *failed, &dead_letter)),
    }
}

/// What a parked customer answers. What was taken before needs no decision.
fn while_parked(turn: &Turn<'_>, command: &Command) -> GivenUp {
    match command {
        Command::Ingest(event) if ingest::is_repeat(turn, event) => GivenUp::Repeat,
        _ => GivenUp::Parked,
    }
}
