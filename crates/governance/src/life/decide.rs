//! Decide: new intents and every pending send, highest priority first.
//!
//! 1. A send that is released or attempting and that rows 1, 3–5 now refuse loses its place, is held, or ends.
//! 2. Everything that waits runs the whole pipeline in one queue: new intents, deferred sends whatever they wait for, and the
//!    sends that a higher one displaces on the way.
//! 3. A send that kept its distance from one that was then displaced has another turn. Each time around a higher priority has
//!    taken a lower one's place and none is ever given back, so this ends.
//!
//! A deferred send is asked in every decision and not only in those that change its row: the answer is the same unless
//! something changed, and a "no" that stays the same is not recorded again.

mod queue;
mod recheck;
mod turn;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_model::decision::{CheckRecord, DecisionOutcome, EnrolmentRef};
use baton_model::ids::SendId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{Category, OutboundMessage, SendState};
use baton_model::text_id::PolicyId;
use baton_rules::DecisionBudget;

use queue::Queue;

use super::alternate;
use crate::decided::Decided;
use crate::intent::Intent;
use crate::ledger::Ledger;
use crate::message::{Message, Strategy};
use crate::pipeline::reachability::reachable;
use crate::pipeline::{Subject, named, passed, suppression, trials};
use crate::world::World;

/// What [`decide`] has found.
#[derive(Debug, Clone, PartialEq)]
pub struct Decisions {
    /// What has changed.
    pub decided: Vec<Decided>,
    /// The policies with a trial that have blocked a message, or would have if they were not waived for the customer.
    pub tried: BTreeSet<PolicyId>,
}

/// Re-checks every pending send and runs the pipeline for new intents and deferred sends together. Only what changed is
/// returned.
pub fn decide(
    intents: &[Intent],
    ledger: &mut Arc<Ledger>,
    world: &World<'_>,
    budget: &mut DecisionBudget,
) -> Decisions {
    suppression::watch(ledger, world, budget);
    let mut round = Round {
        world,
        budget,
        ledger,
        queue: Queue::new(world.cluster),
        before: BTreeMap::new(),
        displaced: false,
        new_sends: Vec::new(),
        decided: Vec::new(),
        tried: BTreeSet::new(),
    };
    let pending: Vec<_> = round.ledger.pending().map(|send| send.id).collect();
    for id in pending {
        round.recheck(id);
    }
    for intent in intents {
        round.ask_for(intent);
    }
    while round.queue_unblocked() {
        while let Some(send) = round.queue.pop() {
            round.take_turn(send);
        }
    }
    Decisions { decided: round.decided, tried: round.tried }
}

/// One run through everything that is pending.
struct Round<'r, 'w> {
    world: &'r World<'w>,
    budget: &'r mut DecisionBudget,
    ledger: &'r mut Arc<Ledger>,
    /// What waits for its turn.
    queue: Queue,
    /// The states of sends that lost their place in this round, as senders still know them.
    before: BTreeMap<SendId, SendState>,
    /// Somebody was displaced since blocked sends had their last turn.
    displaced: bool,
    /// The categories of the sends that this round's intents made.
    new_sends: Vec<Category>,
    decided: Vec<Decided>,
    tried: BTreeSet<PolicyId>,
}

impl Round<'_, '_> {
    /// Notes the trials whose policies stand in the way of a send. Gives a check for each policy that is waived.
    fn note_trials(&mut self, send: &OutboundMessage, message: &Message<'_>) -> Vec<CheckRecord> {
        let subject = Subject { send, message, ledger: self.ledger, world: self.world };
        let mut checks = Vec::new();
        for policy in trials::blocking(&subject, self.budget) {
            self.tried.insert(policy.id.clone());
            if policy.trial.as_ref().is_some_and(|trial| trial.waives(self.world.customer)) {
                checks.push(passed(
                    named("trial", &policy.id),
                    "the policy would block this, but is waived for the customer",
                ));
            }
        }
        checks
    }

    /// Queues the sends of a new intent. A visit that has sends was asked for before; their decisions stand.
    fn ask_for(&mut self, intent: &Intent) {
        if self.ledger.visit(intent.enrolment, &intent.step, intent.visit).next().is_some() {
            return;
        }
        let messages = self.world.messages;
        let Some(message) = messages.message(intent.version, &intent.journey, &intent.step) else {
            let reason = Reason::new(ReasonCode::Internal, "its step is not in any version in use");
            self.no_send(intent, reason, Vec::new());
            return;
        };
        let counts = |category: &Category| *category >= message.category;
        // A message to several devices counts once.
        let is_first = |send: &&OutboundMessage| {
            self.ledger.to_other_devices(send).all(|other| other.is_final() || send.id < other.id)
        };
        let pending = self.ledger.pending().filter(is_first).map(|send| send.kind.category);
        let waiting = pending.chain(self.new_sends.iter().copied()).filter(counts).count();
        let channels = match message.strategy {
            Strategy::All => message.channels.iter().collect(),
            Strategy::FirstReachable | Strategy::Preferred | Strategy::Affinity => {
                let provenance = (self.world.provenance)(intent.enrolment);
                let first = reachable(&message, &provenance, self.ledger, self.world).first().copied();
                first.or(message.channels.first()).into_iter().collect::<Vec<_>>()
            }
        };
        if waiting + channels.len() > Ledger::PENDING_MAX {
            let detail = format!("{waiting} of at most {} messages are pending", Ledger::PENDING_MAX);
            self.no_send(intent, Reason::new(ReasonCode::PendingSends, detail), Vec::new());
            return;
        }
        for channel in channels {
            let reason = Reason::new(ReasonCode::Internal, "not decided yet");
            let send = alternate::first(intent, channel, &message, reason, self.world);
            self.queue.push(send, Some(&message));
            self.new_sends.push(message.category);
        }
    }

    /// Queues what may have been blocked by a send that is gone; whether anybody waits for a turn.
    fn queue_unblocked(&mut self) -> bool {
        if std::mem::take(&mut self.displaced) {
            let blocked = |send: &&OutboundMessage| matches!(&send.state, SendState::Deferred { reason, .. } if reason.code == ReasonCode::MinGap);
            for send in self.ledger.pending().filter(blocked).cloned() {
                let message = self.world.message(&send);
                self.queue.push(send, message.as_ref());
            }
        }
        !self.queue.is_empty()
    }

    /// Records that a message found no send to make.
    fn no_send(&mut self, intent: &Intent, reason: Reason, checks: Vec<CheckRecord>) {
        self.decided.push(Decided {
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
            next: None,
            outbox: None,
        });
    }
}
