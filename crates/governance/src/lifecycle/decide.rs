//! Decides about a customer's new message requests (intents) and pending sends, highest priority first.
//!
//! A *send* is one message to one customer on one channel. While it is in the outbox (the delivery queue), it holds a
//! *reservation* under the frequency caps. A send of higher priority can *displace* it by taking that reservation. One
//! call of [`decide`], a *round*, has three parts:
//!
//! * Sends in the outbox are rechecked for pauses, reachability, permission and suppression rules. A send that fails
//!   loses its reservation, has its attempts suspended, or ends.
//! * New, deferred and displaced sends go through the whole pipeline of checks, in one queue.
//! * After a displacement, sends that wait for a minimum gap are queued again. This terminates, because reservations
//!   only move to higher priorities.
//!
//! Every deferred send is checked in every round, whatever it waits for. An unchanged refusal is not recorded again.

mod evaluate;
mod queue;
mod recheck;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_model::decision::{CheckRecord, DecisionOutcome, EnrolmentRef};
use baton_model::format::DataFormat;
use baton_model::ids::SendId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{Category, OutboundMessage, SendState};
use baton_model::text_id::JourneyId;
use baton_model::text_id::PolicyId;
use baton_rules::DecisionBudget;

use queue::SendQueue;

use super::alternate;
use crate::context::PolicyContext;
use crate::intent::SendIntent;
use crate::ledger::SendLedger;
use crate::message::{ChannelStrategy, MessageSpec};
use crate::pipeline::reachability::ranked_channels;
use crate::pipeline::{SendCandidate, passed, policy_check_name, suppression, trials};
use crate::send_decision::SendDecision;

/// The result of [`decide`].
#[derive(Debug, Clone, PartialEq)]
pub struct RoundResult {
    /// One decision for each change to a send, and for each intent that produced no send.
    pub decisions: Vec<SendDecision>,
    /// The policies under trial that blocked a message, or would have if they were not waived for this customer. A
    /// *trial* waives a policy for some customers, to measure its effect.
    pub triggered_trials: BTreeSet<PolicyId>,
}

/// Re-checks every pending send and runs the pipeline for new intents and deferred sends together. Only what changed is
/// returned.
pub fn decide(
    intents: &[SendIntent],
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
    budget: &mut DecisionBudget,
) -> RoundResult {
    suppression::update_cooldowns(ledger, context, budget);
    let mut round = DecisionRound {
        context,
        budget,
        ledger,
        queue: SendQueue::new(context.cluster),
        original_states: BTreeMap::new(),
        any_displaced: false,
        new_sends: Vec::new(),
        decisions: Vec::new(),
        triggered_trials: BTreeSet::new(),
    };
    let pending: Vec<_> = round.ledger.pending().map(|send| send.id).collect();
    for id in pending {
        round.recheck(id);
    }
    for intent in intents {
        round.enqueue_intent(intent);
    }
    while round.requeue_unblocked() {
        while let Some(send) = round.queue.pop() {
            round.evaluate(send);
        }
    }
    RoundResult { decisions: round.decisions, triggered_trials: round.triggered_trials }
}

/// The working state of one call of [`decide`].
struct DecisionRound<'r, 'w> {
    context: &'r PolicyContext<'w>,
    budget: &'r mut DecisionBudget,
    ledger: &'r mut Arc<SendLedger>,
    /// The sends that still have to go through the pipeline.
    queue: SendQueue,
    /// For each send that lost its reservation in this round, its earlier state, which the outbox still reflects.
    original_states: BTreeMap<SendId, SendState>,
    /// Whether a send was displaced since the sends that wait for a gap were last queued.
    any_displaced: bool,
    /// The category and journey of each send that this round's intents made.
    new_sends: Vec<(Category, JourneyId)>,
    decisions: Vec<SendDecision>,
    triggered_trials: BTreeSet<PolicyId>,
}

impl DecisionRound<'_, '_> {
    /// Records the policies under trial that block the send. Returns a passed check for each one that is waived for the
    /// customer.
    fn record_trials(&mut self, send: &OutboundMessage, message: &MessageSpec<'_>) -> Vec<CheckRecord> {
        let candidate = SendCandidate { send, message, ledger: self.ledger, context: self.context };
        let mut checks = Vec::new();
        for policy in trials::blocking_policies(&candidate, self.budget) {
            self.triggered_trials.insert(policy.id.clone());
            if policy.trial.as_ref().is_some_and(|trial| trial.waives(self.context.customer)) {
                checks.push(passed(
                    policy_check_name("trial", &policy.id),
                    "the policy would block this, but is waived for the customer",
                ));
            }
        }
        checks
    }

    /// Creates and queues the sends of an intent. Does nothing if this visit to the step already has sends.
    fn enqueue_intent(&mut self, intent: &SendIntent) {
        if self.ledger.visit_sends(intent.enrolment, &intent.step, intent.visit).next().is_some() {
            return;
        }
        let messages = self.context.messages;
        let Some(message) = messages.message(intent.version, &intent.journey, &intent.step) else {
            let reason = Reason::new(ReasonCode::Internal, "its step is not in any version in use");
            self.record_no_send(intent, reason, Vec::new());
            return;
        };
        // Only messages that are at least as urgent count towards the limit on pending sends.
        let counts = |category: &Category| *category >= message.category;
        // A message to several devices counts once.
        let is_first = |send: &&OutboundMessage| {
            self.ledger.sibling_sends(send).all(|other| other.is_final() || send.id < other.id)
        };
        let pending = self.ledger.pending().filter(is_first).map(|send| send.kind.category);
        let waiting = pending.chain(self.new_sends.iter().map(|(category, _)| *category)).filter(counts).count();
        let channels = match message.strategy {
            ChannelStrategy::All => message.channels.iter().collect(),
            ChannelStrategy::FirstReachable | ChannelStrategy::Preferred | ChannelStrategy::Affinity => {
                let provenance = (self.context.provenance)(intent.enrolment);
                let first = ranked_channels(&message, &provenance, self.ledger, self.context).first().copied();
                // If no channel is reachable, use the first, so that the pipeline reports why.
                first.or(message.channels.first()).into_iter().collect::<Vec<_>>()
            }
        };
        let format = self.context.format;
        let has_place = || {
            let pending = self.ledger.pending().filter(is_first).map(|send| &send.kind.journey);
            let new =
                self.new_sends.iter().map(|(_, journey)| journey).filter(|_| format >= DataFormat::QUEUED_ENROLMENTS);
            let own = pending.chain(new).filter(|journey| **journey == intent.journey).count();
            crate::has_place(message.category, waiting + channels.len().saturating_sub(1), own, format)
        };
        // The step of a more urgent message has waited until there was a place.
        let has_waited = message.category != Category::Marketing && format >= DataFormat::QUEUED_ENROLMENTS;
        if !has_waited && !has_place() {
            let detail = format!("{waiting} messages are pending");
            self.record_no_send(intent, Reason::new(ReasonCode::PendingSends, detail), Vec::new());
            return;
        }
        for channel in channels {
            let reason = Reason::new(ReasonCode::Internal, "not decided yet");
            let send = alternate::new_send(intent, channel, &message, reason, self.context);
            self.queue.push(send, Some(&message));
            self.new_sends.push((message.category, intent.journey.clone()));
        }
    }

    /// After a displacement, queues the sends that wait for a gap, because their blocker may be gone. Returns whether
    /// the queue has any sends.
    fn requeue_unblocked(&mut self) -> bool {
        if std::mem::take(&mut self.any_displaced) {
            let blocked = |send: &&OutboundMessage| {
                matches!(
                    &send.state,
                    SendState::Deferred { reason, .. } if reason.code == ReasonCode::MinGap
                )
            };
            for send in self.ledger.pending().filter(blocked).cloned() {
                let message = self.context.message(&send);
                self.queue.push(send, message.as_ref());
            }
        }
        !self.queue.is_empty()
    }

    /// Records that no send was created for the intent.
    fn record_no_send(&mut self, intent: &SendIntent, reason: Reason, checks: Vec<CheckRecord>) {
        self.decisions.push(SendDecision {
            blocked_by: Vec::new(),
            enrolment: intent.enrolment,
            step: intent.step.clone(),
            visit: intent.visit,
            verdict: DecisionOutcome::NoSend {
                enrolled: EnrolmentRef {
                    enrolment: intent.enrolment,
                    journey: intent.journey.clone(),
                    version: intent.version,
                },
                step: intent.step.clone(),
                reason,
            },
            checks,
            next_wake: None,
            outbox: None,
        });
    }
}
