//! Opens and ends the epochs of the simulated server as leadership changes. An epoch is one activation of a shard by a
//! leader.

use std::collections::BTreeSet;

use baton_model::ids::{Epoch, NodeId};
use baton_model::text_id::CustomerId;
use baton_shard_protocol::attempts::AttemptTracker;
use baton_shard_protocol::chain::BatchChain;
use baton_shard_protocol::entry::{Activate, GroupEntry};
use baton_shard_protocol::leadership::{ActivationStep, PhaseGeneration};
use baton_shard_protocol::outcome::ProposalOutcome;
use baton_storage::records;
use jiff::Timestamp;

use super::{
    Alarm, BATCH_LIMITS, CommandPurpose, KnownLeadership, OpenEpoch, OutboxEntry, Proposal, RETRY_WAIT_MS,
    ServerContext, SimServer,
};
use crate::simulation::fault::ProtocolBug;
use crate::simulation::output::{NodeOutput, SimEventStatus};

/// More rows than a simulated shard has.
const ROWS_MAX: usize = 100_000;

impl SimServer {
    pub(super) fn observe_leadership(&mut self, context: &mut ServerContext<'_>) {
        let leads = context.replica.raft.leader_term();
        self.known_leadership = KnownLeadership::Term(leads);
        self.end_epoch(context);
        match leads {
            Some(_) => self.activate(context),
            None => self.leadership.follow(),
        }
    }

    /// Simulates the late notification of a brief loss of leadership. A notification of the current leadership follows
    /// soon.
    pub(super) fn observe_brief_leader_loss(&mut self, context: &mut ServerContext<'_>) {
        self.known_leadership = KnownLeadership::Term(None);
        self.end_epoch(context);
        self.leadership.follow();
    }

    pub(super) fn fire_alarm(&mut self, index: usize, context: &mut ServerContext<'_>) {
        match self.alarms.remove(index).1 {
            Alarm::Reactivate(round) if self.leadership.is_still_activating(round) => self.activate(context),
            Alarm::Open(round, epoch) if self.leadership.is_still_activating(round) => {
                self.open_with_documents(round, epoch, context);
            }
            Alarm::Reactivate(_) | Alarm::Open(..) => {}
        }
    }

    fn activate(&mut self, context: &mut ServerContext<'_>) {
        let round = self.leadership.activate();
        let node = NodeId(context.node as u64);
        let entry = GroupEntry::Activate(Activate { node, at: context.at, above: Epoch(0) });
        let index = self.propose(Proposal::Activate(round), entry, context);
        if let (Some(ProtocolBug::DecidesBeforeActivated), Some(index)) = (context.fault, index) {
            self.open(Epoch(index), context);
        }
    }

    pub(super) fn on_activate_outcome(
        &mut self,
        round: PhaseGeneration,
        outcome: &ProposalOutcome,
        context: &mut ServerContext<'_>,
    ) {
        match self.leadership.on_activate_outcome(round, outcome) {
            ActivationStep::Nothing => {}
            ActivationStep::Open(epoch) => self.open_with_documents(round, epoch, context),
            ActivationStep::Wait => self.alarms.push((context.now + RETRY_WAIT_MS, Alarm::Reactivate(round))),
        }
    }

    fn open_with_documents(&mut self, round: PhaseGeneration, epoch: Epoch, context: &mut ServerContext<'_>) {
        if self.leadership.may_open(round, &context.replica.state.gate, context.newest_library.current().version) {
            self.open(epoch, context);
        } else {
            self.alarms.push((context.now + RETRY_WAIT_MS, Alarm::Open(round, epoch)));
        }
    }

    fn open(&mut self, epoch: Epoch, context: &mut ServerContext<'_>) {
        let state = &context.replica.state;
        let read = || {
            let timers = records::timers_between(&state.rows, Timestamp::MIN, latest(), ROWS_MAX)?;
            Ok::<_, records::ReadRowError>((timers, records::outbox(&state.rows, ROWS_MAX)?))
        };
        let (timers, outbox) = match read() {
            Ok(rows) => rows,
            Err(error) => return context.outputs.push(NodeOutput::Violation(format!("rows cannot be read: {error}"))),
        };
        let from = |send| (!self.attempts.contains(send)).then_some(context.now);
        let waiting = |(send, customer)| (send, OutboxEntry { customer, ready_at: from(send) });
        self.open_epoch = Some(OpenEpoch {
            chain: BatchChain::new(epoch, BATCH_LIMITS),
            library: context.newest_library.clone(),
            clock: context.at.max(state.gate.at),
            active_customers: self.stale_customers.take().unwrap_or_default(),
            timers: timers.into_iter().collect(),
            waking: BTreeSet::new(),
            outbox: outbox.into_iter().map(waiting).collect(),
            lingered: false,
        });
        self.leadership.open(epoch);
        context.outputs.push(NodeOutput::EpochOpened { epoch });
    }

    /// Stops making decisions, and responds to the commands whose status is already known.
    pub(super) fn end_epoch(&mut self, context: &mut ServerContext<'_>) {
        let (Some(epoch), Some(open_epoch)) = (self.leadership.stop(), self.open_epoch.take()) else { return };
        let (resolved, past) = open_epoch.chain.end();
        if !past.is_resolved() {
            self.ended_chains.insert(epoch, past);
        }
        if context.fault == Some(ProtocolBug::ForgetsOutcomes) {
            self.attempts = AttemptTracker::default();
        }
        if context.fault == Some(ProtocolBug::KeepsCustomers) {
            self.stale_customers = Some(open_epoch.active_customers);
        }
        self.respond_without_effects(resolved, context);
        let unplaced = |(number, command): (&u64, &super::PendingCommand)| {
            (command.epoch == epoch && command.batch.is_none()).then_some(*number)
        };
        for number in self.commands.iter().filter_map(unplaced).collect::<Vec<u64>>() {
            self.reply(number, SimEventStatus::Retry, context);
        }
        self.alarms.push((context.now + RETRY_WAIT_MS, Alarm::Reactivate(self.leadership.generation())));
    }

    /// Adopts newer documents, and queues a barrier so that the change has a position in the shard's order.
    pub(super) fn adopt(&mut self, context: &mut ServerContext<'_>) {
        let Some(open_epoch) = &mut self.open_epoch else { return };
        open_epoch.library = context.newest_library.clone();
        let customer = crate::simulation::placeholder_customer();
        let number = self.begin(&customer, CommandPurpose::Adopt);
        let item = super::PendingDecision {
            command: number,
            customer,
            timers: Vec::new(),
            outbox: Vec::new(),
            response: baton_customer::CommandResponse::Done,
        };
        if let Some(open_epoch) = &mut self.open_epoch {
            open_epoch.chain.push_barrier(item);
        }
    }

    /// Evicts customers that have no command in flight.
    pub(super) fn evict(&mut self, context: &mut ServerContext<'_>) {
        let Some(open_epoch) = &mut self.open_epoch else { return };
        let epoch = open_epoch.chain.epoch();
        let current = self.commands.values().filter(|command| command.epoch == epoch);
        let busy: BTreeSet<&CustomerId> = current.map(|command| &command.customer).collect();
        let careless = context.fault == Some(ProtocolBug::EvictsBusyCustomers);
        open_epoch.active_customers.retain(|id, active| {
            let is_busy = if careless { !active.mailbox.is_empty() } else { busy.contains(id) };
            is_busy || context.rng.once_in(2)
        });
    }
}

/// Later than any timer.
fn latest() -> Timestamp {
    Timestamp::MAX
}
