//! Whether a customer would get a message of a journey, if they came to its step now. Nothing is decided, and nothing changes.

use std::sync::Arc;

use baton_governance::Intent;
use baton_journey::journey::Journey;
use baton_journey::step::{Step, StepKind};
use baton_model::decision::{DecisionOutcome, SendStatusChange};
use baton_model::ids::{EnrolmentId, Run, Visit};
use baton_model::reason::ReasonCode;
use baton_model::send::{OutboundMessage, SendAttributes};
use jiff::Timestamp;

use super::Customer;
use crate::commands::permit;
use crate::phases::{entries, invitations};
use crate::turn::Turn;
use crate::turn::evaluate::View;
use crate::{Environment, Permitted};

/// What would become of a message, the best first. Reasons are the words of decision records.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Prospect {
    /// It would go out.
    Sent,
    /// It would wait.
    Held(String),
    /// It would not go out.
    NotSent(String),
    /// The customer would not enter the journey.
    KeptOut(String),
}

impl Customer {
    /// Whether a journey of the newest documents would admit the customer, by the rules that do not depend on an event.
    pub fn is_eligible(&mut self, journey: &Journey, environment: &Environment<'_>) -> bool {
        entries::standing_refusal(&mut self.turn_for_now(environment), journey).is_none()
    }

    /// When a scheduled journey is next due for the customer, unless that is outside its validity.
    pub fn next_entry(&mut self, journey: &Journey, environment: &Environment<'_>) -> Option<Timestamp> {
        let mut turn = self.turn_for_now(environment);
        invitations::upcoming(&mut turn, journey).filter(|at| journey.valid.contains(*at, &turn.zone_for(journey)))
    }

    /// What a permit would contain on each channel that reaches the customer, in the order in which they would be tried.
    pub(super) fn outlooks(&mut self, journey: &Journey, step: &Step, environment: &Environment<'_>) -> Vec<Permitted> {
        let mut turn = self.turn_for_now(environment);
        let intents = [intent(&turn, journey, step)];
        let channels = turn.govern(|ledger, world, _| baton_governance::reachable_channels(&intents[0], ledger, world));
        turn.govern(|ledger, world, budget| baton_governance::decide(&intents, ledger, world, budget));
        let Some(send) = turn.state.ledger.pending().find(|send| send.enrolment == intents[0].enrolment).cloned()
        else {
            return Vec::new();
        };
        let outlook = |channel| {
            let kind = Arc::new(SendAttributes { channel, ..SendAttributes::clone(&send.kind) });
            Arc::make_mut(&mut turn.state.ledger).put(OutboundMessage { kind, ..send.clone() });
            permit::outlook(&mut turn, send.id)
        };
        channels.into_iter().filter_map(outlook).collect()
    }

    /// For a message step of a journey of the newest documents; of several channels the best counts. All events must be in memory.
    pub(super) fn prospect(&mut self, journey: &Journey, step: &Step, environment: &Environment<'_>) -> Prospect {
        let mut turn = self.turn_for_now(environment);

        if let Some(code) = entries::standing_refusal(&mut turn, journey) {
            return Prospect::KeptOut(code.as_str().to_owned());
        }

        let intents = [intent(&turn, journey, step)];
        let enrolment = intents[0].enrolment;
        let decided = turn.govern(|ledger, world, budget| baton_governance::decide(&intents, ledger, world, budget));
        let own = decided.decided.iter().filter(|decided| decided.enrolment == enrolment);
        let best = own.filter_map(|decided| of(&decided.verdict)).min();
        let best = best.unwrap_or_else(|| Prospect::NotSent(ReasonCode::Unreachable.as_str().to_owned()));
        let guard = if let StepKind::Message(message) = &step.kind { message.guard.as_ref() } else { None };
        let guard = guard.filter(|guard| !guard.reads().event && !guard.reads().context && !guard.reads().vars);
        let view = View { journey: Some(journey), ..View::default() };
        if !matches!(best, Prospect::NotSent(_)) && guard.is_some_and(|guard| !turn.evaluate(guard, view).value) {
            return Prospect::NotSent(ReasonCode::Guard.as_str().to_owned());
        }
        best
    }
}

pub(super) fn of(verdict: &DecisionOutcome) -> Option<Prospect> {
    match verdict {
        DecisionOutcome::Send { fate: SendStatusChange::Released, .. } => Some(Prospect::Sent),
        DecisionOutcome::Send { fate: SendStatusChange::Deferred(reason) | SendStatusChange::Held(reason), .. } => {
            Some(Prospect::Held(reason.name().to_owned()))
        }
        DecisionOutcome::Send {
            fate:
                SendStatusChange::Dropped(reason)
                | SendStatusChange::Cancelled(reason)
                | SendStatusChange::Failed(reason)
                | SendStatusChange::RenderError(reason),
            ..
        }
        | DecisionOutcome::NoSend { reason, .. } => Some(Prospect::NotSent(reason.name().to_owned())),
        DecisionOutcome::Send { fate: SendStatusChange::Expired, .. } => {
            Some(Prospect::NotSent(ReasonCode::MaxDefer.as_str().to_owned()))
        }
        DecisionOutcome::Send { fate: SendStatusChange::GuardFalse, .. } => {
            Some(Prospect::NotSent(ReasonCode::Guard.as_str().to_owned()))
        }
        _ => None,
    }
}

fn intent(turn: &Turn<'_>, journey: &Journey, step: &Step) -> Intent {
    // No enrolment has this run.
    let enrolment = EnrolmentId::derive(turn.id, &journey.id, None, Run(u32::MAX));
    Intent {
        enrolment,
        journey: journey.id.clone(),
        version: turn.current.version,
        step: step.id.clone(),
        visit: Visit(1),
    }
}
