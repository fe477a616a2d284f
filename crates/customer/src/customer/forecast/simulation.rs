//! Runs a customer's timers and messages, those of other journeys too, until a scheduled message has an outcome.

use std::sync::Arc;

use baton_governance::{AttemptOutcome, ProviderReply};
use baton_journey::journey::Journey;
use baton_journey::step::StepKind;
use baton_model::budget::BudgetCharge;
use baton_model::decision::{DecisionOutcome, SendStatusChange};
use baton_model::ids::EnrolmentId;
use baton_model::reason::ReasonCode;
use baton_model::send::{OutboundMessage, SendState};
use baton_model::text_id::StepId;
use baton_model::time::saturating_add;
use jiff::{SignedDuration, Timestamp};

use crate::customer::Customer;
use crate::customer::prediction::{self, PredictedOutcome};
use crate::phases::{entries, scheduled_entries};
use crate::{CommandResponse, CustomerCommand, DecisionEnvironment, DeliveryPermit, PermitResponse};

/// The most decisions in one simulation. After half of them, the clock jumps to the entry, and earlier timers fire
/// late. After all of them, the message counts as still waiting.
const DECISIONS_MAX: u32 = 400;

/// The progress of one customer towards the message that is forecast.
#[derive(Debug)]
pub(super) struct ForecastSimulation {
    journey: Arc<Journey>,
    /// The message step to forecast. If `None`, it becomes the first one that the enrolment reaches.
    step: Option<StepId>,
    at: Timestamp,
    /// When the customer is due to enter, until that time has been simulated.
    entry_at: Option<Timestamp>,
    enrolment: Option<EnrolmentId>,
    /// The reason if the customer does not enter.
    entry_refusal: &'static str,
    /// The first reason for which the message waited.
    deferral_reason: Option<String>,
    not_sent_reason: Option<String>,
    is_sent: bool,
    decisions: u32,
    /// Whether the last attempt is of the message that is forecast.
    pub(super) is_observing: bool,
    /// What other messages of the journey have taken from its budget, and when.
    pub(super) other_charges: Vec<(Timestamp, BudgetCharge)>,
}

impl ForecastSimulation {
    pub(super) fn new(
        customer: &mut Customer,
        journey: &Arc<Journey>,
        step: Option<&StepId>,
        environment: &DecisionEnvironment<'_>,
    ) -> Self {
        let mut simulation = Self {
            journey: Arc::clone(journey),
            step: step.cloned(),
            at: environment.at,
            entry_at: None,
            enrolment: None,
            entry_refusal: ReasonCode::EntryWhere.as_str(),
            deferral_reason: None,
            not_sent_reason: None,
            is_sent: false,
            decisions: 0,
            is_observing: false,
            other_charges: Vec::new(),
        };
        simulation.decide(customer, CustomerCommand::Adopt, environment);
        if simulation.enrolment.is_some() {
            return simulation;
        }
        let mut turn = customer.dry_run_turn(environment);
        if turn.is_parked() {
            simulation.entry_refusal = "parked";
        } else if journey.entry.broadcast().is_some() && turn.state.enrolments.runs.contains_journey(&journey.id) {
            simulation.entry_refusal = "already_entered";
            let ledger = &turn.state.ledger;
            let is_over = |send: OutboundMessage| {
                step.is_none_or(|step| *step == send.kind.step) && (send.is_final() || ledger.may_have_been_sent(&send))
            };
            let live = turn.state.enrolments.live.values().find(|enrolment| enrolment.journey == journey.id);
            simulation.enrolment =
                live.map(|enrolment| enrolment.id).filter(|id| !ledger.sends().for_enrolment(*id).any(is_over));
        } else if let Some(at) = scheduled_entries::upcoming(&mut turn, journey) {
            // An entry that is already due gets a timer just after the customer adopts the documents.
            simulation.entry_at = Some(at.max(saturating_add(turn.at, SignedDuration::from_millis(1))));
        } else {
            let otherwise = if turn.current.is_cancelled(&journey.id) { "cancelled" } else { "time_passed" };
            simulation.entry_refusal =
                entries::event_independent_refusal(&mut turn, journey).map_or(otherwise, ReasonCode::as_str);
        }
        drop(turn);
        if simulation.enrolment.is_some() {
            // The caller's settings may omit a kill switch, so the messages that wait for one are checked again.
            simulation.decide(customer, CustomerCommand::Unhold, environment);
            let mut waiting = customer.state.ledger.pending().filter(|send| simulation.is_observed(send));
            let reason = waiting.find_map(|send| Some(send.state.reason()?.name().to_owned()));
            drop(waiting);
            simulation.deferral_reason = reason;
        }
        simulation
    }

    pub(super) fn next_attempt(
        &mut self,
        customer: &mut Customer,
        environment: &DecisionEnvironment<'_>,
    ) -> Option<DeliveryPermit> {
        while self.decisions < DECISIONS_MAX && self.is_undecided(customer) {
            let is_in_outbox = |send: &&OutboundMessage| {
                matches!(send.state, SendState::Released { .. } | SendState::Attempting { hold: None, .. })
            };
            let Some(send) = customer.state.ledger.pending().find(is_in_outbox).cloned() else {
                self.advance_clock(customer, environment)?;
                continue;
            };
            let response =
                self.decide(customer, CustomerCommand::Permit { send: send.id, epoch: environment.epoch }, environment);
            let CommandResponse::Permit(PermitResponse::Given(attempt)) = response else { continue };
            self.is_observing = self.is_observed(&send);
            // Other steps must not cause real HTTP requests, so their attempts are assumed to succeed.
            if self.is_observing || (attempt.call.is_none() && !attempt.lacks_items) {
                return Some(*attempt);
            }
            self.settle(customer, &attempt, AttemptOutcome::Accepted, environment);
        }
        None
    }

    pub(super) fn settle(
        &mut self,
        customer: &mut Customer,
        attempt: &DeliveryPermit,
        outcome: AttemptOutcome,
        environment: &DecisionEnvironment<'_>,
    ) {
        if !self.is_observing && attempt.journey == self.journey.id && outcome.is_accepted() {
            self.other_charges.extend(attempt.charge.clone().map(|charge| (attempt.at, charge)));
        }
        let send = attempt.send;
        self.decide(
            customer,
            CustomerCommand::Settle { send, attempt: None, outcome, provider_reply: ProviderReply::default() },
            environment,
        );
    }

    pub(super) fn result(&self, customer: &Customer) -> PredictedOutcome {
        if self.is_sent {
            self.deferral_reason.clone().map_or(PredictedOutcome::Sent, PredictedOutcome::Deferred)
        } else if self.is_undecided(customer) {
            PredictedOutcome::Deferred(self.deferral_reason.clone().unwrap_or_else(|| "waiting".to_owned()))
        } else if self.enrolment.is_none() {
            PredictedOutcome::NotEntered(self.entry_refusal.to_owned())
        } else {
            PredictedOutcome::NotSent(self.not_sent_reason.clone().unwrap_or_else(|| "step_not_reached".to_owned()))
        }
    }

    /// Whether the outcome is still to come.
    fn is_undecided(&self, customer: &Customer) -> bool {
        let Some(enrolment) = self.enrolment else { return self.entry_at.is_some() };
        let may_reach_step =
            !self.is_sent && self.not_sent_reason.is_none() && customer.state.enrolments.live.contains_key(&enrolment);
        may_reach_step || customer.state.ledger.pending().any(|send| self.is_observed(send))
    }

    fn is_observed(&self, send: &OutboundMessage) -> bool {
        self.observes(send.enrolment, &send.kind.step)
    }

    fn observes(&self, enrolment: EnrolmentId, step: &StepId) -> bool {
        let is_message = || self.journey.find(step).is_none_or(|(_, step)| !matches!(step.kind, StepKind::Call(_)));
        self.enrolment == Some(enrolment) && self.step.as_ref().map_or_else(is_message, |observed| observed == step)
    }

    /// Fires the next timers. `None` if there are none.
    fn advance_clock(&mut self, customer: &mut Customer, environment: &DecisionEnvironment<'_>) -> Option<()> {
        let timer = customer.state.timers.armed.values().min().copied();
        let next = match self.entry_at {
            Some(entry) => timer.filter(|_| self.decisions < DECISIONS_MAX / 2).map_or(entry, |timer| timer.min(entry)),
            None => timer?,
        };
        self.at = self.at.max(next);
        self.decide(customer, CustomerCommand::Wake, environment);
        self.entry_at = self.entry_at.filter(|entry| self.at < *entry);
        Some(())
    }

    fn decide(
        &mut self,
        customer: &mut Customer,
        command: CustomerCommand,
        environment: &DecisionEnvironment<'_>,
    ) -> CommandResponse {
        self.decisions += 1;
        let decision = customer.apply(command, &DecisionEnvironment { at: self.at, ..*environment });
        for record in &decision.records {
            self.observe(&record.verdict);
        }
        decision.response
    }

    fn observe(&mut self, verdict: &DecisionOutcome) {
        match verdict {
            DecisionOutcome::Entered(enrolled) if enrolled.journey == self.journey.id => {
                self.enrolment.get_or_insert(enrolled.enrolment);
            }
            DecisionOutcome::EntryRefused { journey, reason } if *journey == self.journey.id => {
                self.entry_refusal = reason.code.as_str();
            }
            DecisionOutcome::Send { enrolled, step, .. } | DecisionOutcome::NoSend { enrolled, step, .. }
                if self.observes(enrolled.enrolment, step) =>
            {
                self.step = Some(step.clone());
                self.is_sent |= matches!(verdict, DecisionOutcome::Send { fate: SendStatusChange::Accepted, .. });
                match prediction::outcome_from_verdict(verdict) {
                    Some(PredictedOutcome::Deferred(reason)) if self.deferral_reason.is_none() && !self.is_sent => {
                        self.deferral_reason = Some(reason);
                    }
                    Some(PredictedOutcome::NotSent(reason)) if self.not_sent_reason.is_none() => {
                        self.not_sent_reason = Some(reason);
                    }
                    _ => {}
                }
            }
            _ => {}
        }
    }
}
