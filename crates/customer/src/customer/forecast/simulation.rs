//! Runs a customer's timers and messages, those of other journeys too, until a scheduled message has an outcome.

use std::sync::Arc;

use baton_governance::{Asked, AttemptOutcome};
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
use crate::customer::prospect::{self, Prospect};
use crate::phases::{entries, invitations};
use crate::{Answer, Command, Environment, PermitAnswer, Permitted};

/// After half of these, the clock jumps to the entry, and the timers before it fire late. After all of them, the
/// message counts as still waiting.
const DECISIONS_MAX: u32 = 400;

#[derive(Debug)]
pub(super) struct Simulation {
    journey: Arc<Journey>,
    /// Without one, the first message that the enrolment reaches sets it.
    step: Option<StepId>,
    at: Timestamp,
    /// When the customer is due to enter, until that time has been simulated.
    entry_at: Option<Timestamp>,
    enrolment: Option<EnrolmentId>,
    /// The reason if the customer does not enter.
    kept_out: &'static str,
    /// The first reason for which the message waited, and the first for which it was not sent.
    held: Option<String>,
    not_sent: Option<String>,
    is_sent: bool,
    decisions: u32,
    /// Whether the last attempt is of the message that is forecast.
    pub(super) is_observing: bool,
    /// What other messages of the journey have taken from its budget, and when.
    pub(super) other_charges: Vec<(Timestamp, BudgetCharge)>,
}

impl Simulation {
    pub(super) fn new(
        customer: &mut Customer,
        journey: &Arc<Journey>,
        step: Option<&StepId>,
        environment: &Environment<'_>,
    ) -> Self {
        let mut simulation = Self {
            journey: Arc::clone(journey),
            step: step.cloned(),
            at: environment.at,
            entry_at: None,
            enrolment: None,
            kept_out: ReasonCode::EntryWhere.as_str(),
            held: None,
            not_sent: None,
            is_sent: false,
            decisions: 0,
            is_observing: false,
            other_charges: Vec::new(),
        };
        simulation.decide(customer, Command::Adopt, environment);
        if simulation.enrolment.is_some() {
            return simulation;
        }
        let mut turn = customer.turn_for_now(environment);
        if turn.is_parked() {
            simulation.kept_out = "parked";
        } else if journey.entry.broadcast().is_some() && turn.state.enrolments.runs.has(&journey.id) {
            simulation.kept_out = "already_entered";
            let ledger = &turn.state.ledger;
            let is_over = |send: OutboundMessage| {
                step.is_none_or(|step| *step == send.kind.step) && (send.is_final() || ledger.may_have_left(&send))
            };
            let live = turn.state.enrolments.live.values().find(|enrolment| enrolment.journey == journey.id);
            simulation.enrolment =
                live.map(|enrolment| enrolment.id).filter(|id| !ledger.sends().for_enrolment(*id).any(is_over));
        } else if let Some(at) = invitations::upcoming(&mut turn, journey) {
            // An entry that is due already gets a timer just after the adoption.
            simulation.entry_at = Some(at.max(saturating_add(turn.at, SignedDuration::from_millis(1))));
        } else {
            let otherwise = if turn.current.is_cancelled(&journey.id) { "cancelled" } else { "time_passed" };
            simulation.kept_out = entries::standing_refusal(&mut turn, journey).map_or(otherwise, ReasonCode::as_str);
        }
        drop(turn);
        if simulation.enrolment.is_some() {
            // The caller may assume that a pause has ended.
            simulation.decide(customer, Command::Unhold, environment);
            let mut waiting = customer.state.ledger.pending().filter(|send| simulation.is_observed(send));
            let reason = waiting.find_map(|send| Some(send.state.reason()?.name().to_owned()));
            drop(waiting);
            simulation.held = reason;
        }
        simulation
    }

    pub(super) fn next_attempt(&mut self, customer: &mut Customer, environment: &Environment<'_>) -> Option<Permitted> {
        while self.decisions < DECISIONS_MAX && self.is_open(customer) {
            let is_in_outbox = |send: &&OutboundMessage| {
                matches!(send.state, SendState::Released { .. } | SendState::Attempting { hold: None, .. })
            };
            let Some(send) = customer.state.ledger.pending().find(is_in_outbox).cloned() else {
                self.advance_clock(customer, environment)?;
                continue;
            };
            let answer =
                self.decide(customer, Command::Permit { send: send.id, epoch: environment.epoch }, environment);
            let Answer::Permit(PermitAnswer::Given(attempt)) = answer else { continue };
            self.is_observing = self.is_observed(&send);
            // No service is asked for the sake of another step.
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
        attempt: &Permitted,
        outcome: AttemptOutcome,
        environment: &Environment<'_>,
    ) {
        if !self.is_observing && attempt.journey == self.journey.id && outcome.is_taken() {
            self.other_charges.extend(attempt.charge.clone().map(|charge| (attempt.at, charge)));
        }
        let send = attempt.send;
        self.decide(customer, Command::Settle { send, attempt: None, outcome, asked: Asked::default() }, environment);
    }

    pub(super) fn result(&self, customer: &Customer) -> Prospect {
        if self.is_sent {
            self.held.clone().map_or(Prospect::Sent, Prospect::Held)
        } else if self.is_open(customer) {
            Prospect::Held(self.held.clone().unwrap_or_else(|| "waiting".to_owned()))
        } else if self.enrolment.is_none() {
            Prospect::KeptOut(self.kept_out.to_owned())
        } else {
            Prospect::NotSent(self.not_sent.clone().unwrap_or_else(|| "step_not_reached".to_owned()))
        }
    }

    /// Whether the outcome is still to come.
    fn is_open(&self, customer: &Customer) -> bool {
        let Some(enrolment) = self.enrolment else { return self.entry_at.is_some() };
        let is_on_its_way =
            !self.is_sent && self.not_sent.is_none() && customer.state.enrolments.live.contains_key(&enrolment);
        is_on_its_way || customer.state.ledger.pending().any(|send| self.is_observed(send))
    }

    fn is_observed(&self, send: &OutboundMessage) -> bool {
        self.observes(send.enrolment, &send.kind.step)
    }

    fn observes(&self, enrolment: EnrolmentId, step: &StepId) -> bool {
        let is_message = || self.journey.find(step).is_none_or(|(_, step)| !matches!(step.kind, StepKind::Call(_)));
        self.enrolment == Some(enrolment) && self.step.as_ref().map_or_else(is_message, |observed| observed == step)
    }

    /// Fires the next timers. `None` if there are none.
    fn advance_clock(&mut self, customer: &mut Customer, environment: &Environment<'_>) -> Option<()> {
        let timer = customer.state.timers.armed.values().min().copied();
        let next = match self.entry_at {
            Some(entry) => timer.filter(|_| self.decisions < DECISIONS_MAX / 2).map_or(entry, |timer| timer.min(entry)),
            None => timer?,
        };
        self.at = self.at.max(next);
        self.decide(customer, Command::Wake, environment);
        self.entry_at = self.entry_at.filter(|entry| self.at < *entry);
        Some(())
    }

    fn decide(&mut self, customer: &mut Customer, command: Command, environment: &Environment<'_>) -> Answer {
        self.decisions += 1;
        let decision = customer.apply(command, &Environment { at: self.at, ..*environment });
        for record in &decision.records {
            self.observe(&record.verdict);
        }
        decision.answer
    }

    fn observe(&mut self, verdict: &DecisionOutcome) {
        match verdict {
            DecisionOutcome::Entered(enrolled) if enrolled.journey == self.journey.id => {
                self.enrolment.get_or_insert(enrolled.enrolment);
            }
            DecisionOutcome::EntryRefused { journey, reason } if *journey == self.journey.id => {
                self.kept_out = reason.code.as_str();
            }
            DecisionOutcome::Send { enrolled, step, .. } | DecisionOutcome::NoSend { enrolled, step, .. }
                if self.observes(enrolled.enrolment, step) =>
            {
                self.step = Some(step.clone());
                self.is_sent |= matches!(verdict, DecisionOutcome::Send { fate: SendStatusChange::Accepted, .. });
                match prospect::of(verdict) {
                    Some(Prospect::Held(reason)) if self.held.is_none() && !self.is_sent => self.held = Some(reason),
                    Some(Prospect::NotSent(reason)) if self.not_sent.is_none() => self.not_sent = Some(reason),
                    _ => {}
                }
            }
            _ => {}
        }
    }
}
