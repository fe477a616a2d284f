//! Runs *rounds*. In each, the runnable enrolments execute steps up to their next wait, and governance (consent and
//! policy checks) then decides all their messages together. That may make enrolments runnable again.

use baton_governance::{PolicyContext, RoundResult};
use baton_model::ids::EnrolmentId;
use baton_model::send::{OutboundMessage, SendState};

use super::enrolments::in_priority_order;
use super::{experiments, places, transitions, upcoming};
use crate::WaitState;
use crate::phases::pass::changed_facts::ChangedFacts;
use crate::steps;
use crate::turn::Turn;

/// Resumes enrolments whose pause has ended, then runs rounds until none can advance. The limit on each enrolment's
/// steps also limits the rounds.
pub(crate) fn run(turn: &mut Turn<'_>, changed_facts: &ChangedFacts) {
    transitions::resume_paused(turn);
    let mut sends_changed = changed_facts.affects_sends();
    loop {
        let ran = run_steps(turn);
        sends_changed |= govern(turn);

        let advanced = sends_changed && steps::message::advance_all(turn);
        sends_changed = false;
        if !ran && !advanced {
            return;
        }
    }
}

/// Runs every runnable enrolment to its next wait, and then the queued ones that have a place. Returns whether any ran.
fn run_steps(turn: &mut Turn<'_>) -> bool {
    let mut ran = false;
    for id in in_priority_order(turn) {
        while is_runnable(turn, id) {
            steps::run(turn, id);
            ran = true;
        }
    }
    while let Some(id) = places::start_next(turn) {
        ran = true;
        while is_runnable(turn, id) {
            steps::run(turn, id);
        }
    }
    ran
}

fn is_runnable(turn: &Turn<'_>, id: EnrolmentId) -> bool {
    let enrolment = turn.enrolment(id);
    enrolment.is_some_and(|enrolment| enrolment.position.waiting == WaitState::Arriving && !turn.is_paused(enrolment))
}

/// Decides the new messages and all pending sends. Returns whether an enrolment may be able to advance. It runs even
/// without sends, because governance tracks when suppression rules start and stop applying.
fn govern(turn: &mut Turn<'_>) -> bool {
    let intents = std::mem::take(&mut turn.intents);
    let is_deferred = |send: &OutboundMessage| matches!(send.state, SendState::Deferred { .. });
    let may_wait = !intents.is_empty() || turn.state.ledger.pending().any(is_deferred);
    let upcoming = if may_wait { upcoming::messages(turn) } else { Vec::new() };
    let RoundResult { decisions, triggered_trials } = turn.govern(|ledger, policy_context, budget| {
        baton_governance::decide(&intents, ledger, &PolicyContext { upcoming: &upcoming, ..*policy_context }, budget)
    });
    turn.record_send_decisions(decisions);
    for policy in &triggered_trials {
        experiments::join_trial(turn, policy);
    }
    !intents.is_empty() || turn.changed_facts.sends
}
