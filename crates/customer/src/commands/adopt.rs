//! Adoption: moves a customer to the newest published documents. Commands do this before they decide anything.

use baton_model::decision::DecisionCause;
use baton_model::ids::EnrolmentId;
use baton_model::reason::ReasonCode;
use jiff::Timestamp;

use crate::phases::exits::{self, EnrolmentExit};
use crate::phases::{fire_timers, migration, missed_events, pass, scheduled_entries, segments, withdrawal};
use crate::stimulus::Stimulus;
use crate::turn::{AbortReason, Turn};
use crate::{CommandResponse, CustomerHead, Enrolment, HistoryInput, WaitState};

/// Handles the `Adopt` command: records the adoption, and lets journeys react. Aborts if the version is unchanged and
/// no timer is due.
pub(super) fn run(turn: &mut Turn<'_>) -> Result<CommandResponse, AbortReason> {
    let version = turn.current.version;
    if !fire_timers::fire_due(turn) && !turn.adopted {
        return Err(AbortReason::NoChange);
    }
    turn.open_input(DecisionCause::Publish(version), HistoryInput::Adopted(version));
    pass::react(turn, Stimulus::FactsChanged);
    Ok(CommandResponse::Done)
}

/// Adopts the newest documents if the last decision used another version. Segment memberships are updated without
/// triggering journeys: a member of a new segment counts as having been in it already. A new customer has no
/// memberships to update.
pub(super) fn adopt_current_version(turn: &mut Turn<'_>) {
    if turn.state.head.version == turn.current.version {
        return;
    }
    turn.adopted = true;
    let previous = turn.state.head.version;
    let before = turn.environment.library.version(previous).cloned();
    turn.state.head.version = turn.current.version;
    turn.cause = DecisionCause::Publish(turn.current.version);
    turn.input = turn.state.head.next_input;
    let is_new = turn.state.head.next_input == CustomerHead::default().next_input;
    turn.changed_facts.all = true;
    if !is_new {
        segments::adopt(turn, before.as_ref());
    }
    let withdrawn = withdrawal::withdraw_entries(turn);
    scheduled_entries::adopt(turn, before.as_ref().filter(|_| !is_new));
    if let Some(before) = &before {
        missed_events::apply_renamed(turn, before);
    }
    migration::migrate_enrolments(turn, previous, &withdrawn);
    // This comes last, so that the exits of these enrolments are checked with the current input before their steps run.
    retry_faulted(turn);
}

/// Whether an enrolment is faulted, which means that its step could not be run.
pub(super) fn is_any_faulted(turn: &Turn<'_>) -> bool {
    turn.state.enrolments.live.values().any(is_faulted)
}

/// Makes faulted enrolments runnable, and has their exits checked again. Ends those that have passed `max_age`.
pub(super) fn retry_faulted(turn: &mut Turn<'_>) {
    let live = turn.state.enrolments.live.values();
    let faulted: Vec<EnrolmentId> =
        live.filter(|enrolment| is_faulted(enrolment)).map(|enrolment| enrolment.id).collect();
    for id in faulted {
        let Some(expires) = turn.enrolment(id).map(|enrolment| expiry_time(turn, enrolment)) else { continue };
        if expires.is_some_and(|expires| expires <= turn.due) {
            exits::exit(turn, id, EnrolmentExit::from_code(ReasonCode::MaxAge, ""));
            continue;
        }
        let due = turn.due;
        if let Some(enrolment) = turn.enrolment_mut(id) {
            enrolment.position.waiting = WaitState::Arriving;
            enrolment.expires_at = expires;
            // Marks the exit rules as due for evaluation.
            enrolment.exit_flip = Some(due);
        }
    }
}

/// Returns when an enrolment reaches `max_age`. A failed timer clears `expires_at`, so it may have to be computed
/// again.
fn expiry_time(turn: &Turn<'_>, enrolment: &Enrolment) -> Option<Timestamp> {
    let from_max_age = || {
        let journey = turn.journey_of(enrolment)?;
        Some(journey.limits.max_age.as_ref()?.after(enrolment.entered_at, &turn.zone_for(&journey)))
    };
    enrolment.expires_at.or_else(from_max_age)
}

fn is_faulted(enrolment: &Enrolment) -> bool {
    matches!(enrolment.position.waiting, WaitState::Faulted { .. })
}
