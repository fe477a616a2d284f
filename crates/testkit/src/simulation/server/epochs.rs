//! From one epoch to the next, as the course says.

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

use super::{Alarm, BOUNDS, Heard, MOMENT, Proposal, Purpose, Reign, Server, Setting, Waiting};
use crate::simulation::fault::Fault;
use crate::simulation::said::{EventAnswer, Said};

/// More rows than a simulated shard has.
const ROWS_MAX: usize = 100_000;

impl Server {
    pub(super) fn hear_who_leads(&mut self, setting: &mut Setting<'_>) {
        let leads = setting.replica.raft.leads();
        self.heard = Heard::Leads(leads);
        self.end_epoch(setting);
        match leads {
            Some(_) => self.activate(setting),
            None => self.course.follow(),
        }
    }

    /// A change that was short is told late: soon after, who leads is told again.
    pub(super) fn hear_of_no_leader(&mut self, setting: &mut Setting<'_>) {
        self.heard = Heard::Leads(None);
        self.end_epoch(setting);
        self.course.follow();
    }

    pub(super) fn alarm(&mut self, place: usize, setting: &mut Setting<'_>) {
        match self.alarms.remove(place).1 {
            Alarm::Again(round) if self.course.is_still_activating(round) => self.activate(setting),
            Alarm::Open(round, epoch) if self.course.is_still_activating(round) => {
                self.open_with_documents(round, epoch, setting)
            }
            Alarm::Again(_) | Alarm::Open(..) => {}
        }
    }

    fn activate(&mut self, setting: &mut Setting<'_>) {
        let round = self.course.activate();
        let node = NodeId(setting.node as u64);
        let entry = GroupEntry::Activate(Activate { node, at: setting.at, above: Epoch(0) });
        let index = self.propose(Proposal::Activate(round), entry, setting);
        if let (Some(Fault::DecidesBeforeActivated), Some(index)) = (setting.fault, index) {
            self.open(Epoch(index), setting);
        }
    }

    pub(super) fn activated(&mut self, round: PhaseGeneration, outcome: &ProposalOutcome, setting: &mut Setting<'_>) {
        match self.course.on_activate_outcome(round, outcome) {
            ActivationStep::Nothing => {}
            ActivationStep::Open(epoch) => self.open_with_documents(round, epoch, setting),
            ActivationStep::Wait => self.alarms.push((setting.now + MOMENT, Alarm::Again(round))),
        }
    }

    fn open_with_documents(&mut self, round: PhaseGeneration, epoch: Epoch, setting: &mut Setting<'_>) {
        if self.course.may_open(round, &setting.replica.standing.gate, setting.newest.current().version) {
            self.open(epoch, setting);
        } else {
            self.alarms.push((setting.now + MOMENT, Alarm::Open(round, epoch)));
        }
    }

    fn open(&mut self, epoch: Epoch, setting: &mut Setting<'_>) {
        let standing = &setting.replica.standing;
        let read = || {
            let timers = records::timers_between(&standing.rows, Timestamp::MIN, latest(), ROWS_MAX)?;
            Ok::<_, records::ReadRowError>((timers, records::outbox(&standing.rows, ROWS_MAX)?))
        };
        let (timers, outbox) = match read() {
            Ok(rows) => rows,
            Err(error) => return setting.said.push(Said::Wrong(format!("rows cannot be read: {error}"))),
        };
        let from = |send| (!self.attempts.contains(send)).then_some(setting.now);
        let waiting = |(send, customer)| (send, Waiting { customer, from: from(send) });
        self.reign = Some(Reign {
            chain: BatchChain::new(epoch, BOUNDS),
            library: setting.newest.clone(),
            clock: setting.at.max(standing.gate.at),
            active_customers: self.kept.take().unwrap_or_default(),
            timers: timers.into_iter().collect(),
            waking: BTreeSet::new(),
            outbox: outbox.into_iter().map(waiting).collect(),
            lingered: false,
        });
        self.course.open(epoch);
        setting.said.push(Said::Opened { epoch });
    }

    /// Stops deciding, and tells whoever can be told.
    pub(super) fn end_epoch(&mut self, setting: &mut Setting<'_>) {
        let (Some(epoch), Some(reign)) = (self.course.stop(), self.reign.take()) else { return };
        let (told, past) = reign.chain.end();
        if !past.is_resolved() {
            self.past.insert(epoch, past);
        }
        if setting.fault == Some(Fault::ForgetsOutcomes) {
            self.attempts = AttemptTracker::default();
        }
        if setting.fault == Some(Fault::KeepsCustomers) {
            self.kept = Some(reign.active_customers);
        }
        self.tell(told, setting);
        let unplaced = |(number, command): (&u64, &super::InFlight)| {
            (command.epoch == epoch && command.placed.is_none()).then_some(*number)
        };
        for number in self.commands.iter().filter_map(unplaced).collect::<Vec<u64>>() {
            self.reply(number, EventAnswer::Retry, setting);
        }
        self.alarms.push((setting.now + MOMENT, Alarm::Again(self.course.generation())));
    }

    /// Takes over newer documents, and makes them part of the shard's order.
    pub(super) fn adopt(&mut self, setting: &mut Setting<'_>) {
        let Some(reign) = &mut self.reign else { return };
        reign.library = setting.newest.clone();
        let customer = crate::simulation::nobody();
        let number = self.begin(&customer, Purpose::Adopt);
        let item = super::Item {
            command: number,
            customer,
            timers: Vec::new(),
            outbox: Vec::new(),
            answer: baton_customer::CommandResponse::Done,
        };
        if let Some(reign) = &mut self.reign {
            reign.chain.push_barrier(item);
        }
    }

    /// Evicts customers that have no command in flight.
    pub(super) fn evict(&mut self, setting: &mut Setting<'_>) {
        let Some(reign) = &mut self.reign else { return };
        let epoch = reign.chain.epoch();
        let current = self.commands.values().filter(|command| command.epoch == epoch);
        let busy: BTreeSet<&CustomerId> = current.map(|command| &command.customer).collect();
        let careless = setting.fault == Some(Fault::EvictsBusyCustomers);
        reign.active_customers.retain(|id, active| {
            let is_busy = if careless { !active.mailbox.is_empty() } else { busy.contains(id) };
            is_busy || setting.seeded.once_in(2)
        });
    }
}

/// Later than any timer.
fn latest() -> Timestamp {
    Timestamp::MAX
}
