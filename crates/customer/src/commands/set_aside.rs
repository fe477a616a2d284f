//! Records a command whose decision failed as a dead letter, without running it.
//!
//! A retry of its event is then a duplicate. If it has no event, the enrolments with due timers are marked as faulted.
//! Repeated failures *park* the customer, which suspends their decisions.

use std::sync::Arc;

use baton_model::decision::DecisionCause;
use baton_model::ids::EnrolmentId;
use baton_model::reason::{Reason, ReasonCode};

use super::ingest;
use crate::phases::scheduled_entries;
use crate::turn::Turn;
use crate::{CommandResponse, CustomerCommand, HistoryInput, TimerKey, WaitState};

/// Records the failure.
pub(super) fn run(turn: &mut Turn<'_>, failed: CustomerCommand, dead_letter: &str) -> CommandResponse {
    let number = turn.state.head.next_input;
    let event = match failed {
        CustomerCommand::Ingest(mut event) | CustomerCommand::Screen(mut event) => {
            turn.current.index.extract_sensitive(&mut event);
            let timing = ingest::failed_event_timing(turn.at);
            Some(Arc::new(ingest::to_stored_event(*event, timing, number, turn.at)))
        }
        _ => None,
    };
    let cause =
        event.as_ref().map_or(DecisionCause::Timer(turn.at), |event| DecisionCause::Event(event.message_id.clone()));
    turn.open_input(cause, HistoryInput::SetAside { event: event.clone(), dead_letter: dead_letter.to_owned() });
    let parked = turn.is_parked();
    let detail = if parked { format!("{dead_letter}; the customer is parked") } else { dead_letter.to_owned() };
    turn.record_limit_reached(Reason::new(ReasonCode::Internal, detail));
    match event {
        Some(event) => turn.log.insert_for_dedup(event),
        None => fault_due_enrolments(turn, dead_letter),
    }
    CommandResponse::SetAside { parked }
}

/// Marks the enrolments whose timers are due as faulted, and discards those timers.
fn fault_due_enrolments(turn: &mut Turn<'_>, dead_letter: &str) {
    let at = turn.at;
    // The rules that waited for these timers are evaluated with the next input.
    turn.due = at;
    turn.changed_facts.all = true;
    let due: Vec<TimerKey> =
        turn.state.timers.armed.iter().filter(|(_, due)| **due <= at).map(|(timer, _)| *timer).collect();
    for timer in due {
        match timer {
            TimerKey::Step(id) | TimerKey::WaitFlip(id) | TimerKey::ExitFlip(id) | TimerKey::MaxAge(id) => {
                fault_enrolment(turn, id, dead_letter);
            }
            TimerKey::Segments => Arc::make_mut(&mut turn.state.segments).flips.retain(|_, flip| *flip > at),
            TimerKey::Invitations => drop(scheduled_entries::take_due(turn)),
            TimerKey::PauseEnd | TimerKey::Sends | TimerKey::Retention => {}
        }
    }
}

fn fault_enrolment(turn: &mut Turn<'_>, id: EnrolmentId, dead_letter: &str) {
    if let Some(enrolment) = turn.enrolment_mut(id) {
        // A finishing enrolment has no step to retry.
        if !matches!(enrolment.position.waiting, WaitState::Finishing { .. }) {
            enrolment.position.waiting = WaitState::Faulted { dead_letter: dead_letter.to_owned() };
        }
        enrolment.exit_flip = None;
        enrolment.expires_at = None;
    }
}
