//! The test oracle of one Raft group: the committed log, and the rows that must result from it.
//!
//! The oracle shares no code with the replicas' epoch gate. It decides whether a batch is accepted by scanning the
//! whole log.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_customer::{Customer, DecisionEnvironment, DecisionSettings, HistoryRow, TimerKey};
use baton_journey::library::DefinitionsLibrary;
use baton_model::ids::{ClusterId, DefinitionsVersion, Epoch, SendId, Seq};
use baton_model::text_id::{CustomerId, MessageId};
use baton_shard_protocol::entry::{ApplyOutcome, GroupEntry, RowBatch};
use baton_storage::records;
use jiff::Timestamp;

use super::invariants;
use super::output::{NodeObservation, NodeOutput, SimAttempt};
use super::raft::{SimLogEntry, SimRaft, offset};
use super::rows::SimRows;

/// The expected state of one Raft group.
pub(super) struct ShardOracle {
    log: Vec<SimLogEntry>,
    /// The expected result of applying each entry, in log order. `None` for Raft's own blank entries.
    verdicts: Vec<Option<ApplyOutcome>>,
    pub rows: SimRows,
    pub customers: BTreeMap<CustomerId, CommittedCustomer>,
    pub accepted: BTreeSet<(Epoch, Seq)>,
    pub denied: BTreeSet<(Epoch, Seq)>,
    /// The process that leads each epoch, as `(node, boot number)`.
    pub epoch_leaders: BTreeMap<Epoch, (usize, u64)>,
    pub acknowledged: BTreeMap<CustomerId, BTreeSet<MessageId>>,
    pub attempts: Vec<SimAttempt>,
    pub settings: DecisionSettings,
}

/// A customer as stored in the committed rows.
pub(super) struct CommittedCustomer {
    pub customer: Customer,
    /// The inputs, oldest first. While a batch is being checked, only the new ones.
    pub inputs: Vec<HistoryRow>,
    pub timers: BTreeSet<(Timestamp, TimerKey)>,
    pub outbox: BTreeSet<SendId>,
}

impl ShardOracle {
    pub fn new(settings: DecisionSettings) -> Self {
        Self {
            log: Vec::new(),
            verdicts: Vec::new(),
            rows: SimRows::default(),
            customers: BTreeMap::new(),
            accepted: BTreeSet::new(),
            denied: BTreeSet::new(),
            epoch_leaders: BTreeMap::new(),
            acknowledged: BTreeMap::new(),
            attempts: Vec::new(),
            settings,
        }
    }

    /// Applies and checks the entries that a replica has newly committed.
    pub fn record_commits(
        &mut self,
        raft: &SimRaft,
        customers: &[CustomerId],
        library: &Arc<DefinitionsLibrary>,
    ) -> Result<(), String> {
        let known = self.log.len();
        let committed = &raft.log[..offset(raft.commit)];
        let (old, new) = committed.split_at(known.min(committed.len()));
        assert!(
            old.last() == old.len().checked_sub(1).and_then(|last| self.log.get(last)),
            "the simulated Raft is wrong"
        );
        for entry in new {
            self.log.push(entry.clone());
            let verdict = entry.entry.as_ref().map(|entry| self.verdict(entry));
            self.verdicts.push(verdict);
            let Some(GroupEntry::Batch(batch)) = entry.entry.as_deref() else { continue };
            if verdict == Some(ApplyOutcome::Accepted) {
                self.apply_batch(batch, customers, library)?;
            }
        }
        Ok(())
    }

    /// Records a node's output, and checks it.
    pub fn observe(&mut self, observation: &NodeObservation) -> Result<(), String> {
        match &observation.output {
            NodeOutput::Denied { epoch, seq } => drop(self.denied.insert((*epoch, *seq))),
            NodeOutput::EpochOpened { epoch } => {
                self.epoch_leaders.entry(*epoch).or_insert((observation.node, observation.boot));
            }
            NodeOutput::Attempted(attempt) => self.attempts.push(attempt.clone()),
            NodeOutput::Violation(violation) => return Err(violation.clone()),
            NodeOutput::EventResponse { .. }
            | NodeOutput::Read { .. }
            | NodeOutput::ReadRefused { .. }
            | NodeOutput::Applied { .. } => {}
        }
        invariants::check_observation(self, observation)
    }

    /// Returns the expected result of applying the entry at `index`.
    pub fn verdict_at(&self, index: u64) -> Option<ApplyOutcome> {
        self.verdicts.get(offset(index.checked_sub(1)?)).copied().flatten()
    }

    /// Returns the term in which an epoch was opened. An epoch's number is the index of its `Activate` entry.
    pub fn term_of(&self, epoch: Epoch) -> u64 {
        epoch.0.checked_sub(1).and_then(|index| self.log.get(offset(index))).map_or(0, |entry| entry.term)
    }

    /// Returns the expected results of all entries.
    pub fn verdicts(&self) -> impl Iterator<Item = ApplyOutcome> {
        self.verdicts.iter().copied().flatten()
    }

    fn verdict(&self, entry: &GroupEntry) -> ApplyOutcome {
        let batch = match entry {
            GroupEntry::Activate(_) => return ApplyOutcome::Activated(Epoch(self.log.len() as u64)),
            GroupEntry::Batch(batch) => batch,
            GroupEntry::Seal { .. } | GroupEntry::Unseal => unreachable!("splits are simulated together with merges"),
        };
        let activated = |verdict: &Option<ApplyOutcome>| match verdict {
            Some(ApplyOutcome::Activated(epoch)) => Some(*epoch),
            _ => None,
        };
        let current = self.verdicts.iter().rev().find_map(activated);
        let before = self.accepted.range((batch.epoch, Seq(0))..=(batch.epoch, Seq(u64::MAX))).count() as u64;
        let fits = current == Some(batch.epoch)
            && batch.seq.0 == before + 1
            && batch.definitions_version >= self.newest_version();
        if fits { ApplyOutcome::Accepted } else { ApplyOutcome::Refused }
    }

    /// Returns the newest version of the documents that an accepted batch has used.
    fn newest_version(&self) -> DefinitionsVersion {
        let taken =
            self.log.iter().zip(&self.verdicts).filter(|(_, verdict)| **verdict == Some(ApplyOutcome::Accepted));
        let versions = taken.filter_map(|(entry, _)| match entry.entry.as_deref() {
            Some(GroupEntry::Batch(batch)) => Some(batch.definitions_version),
            _ => None,
        });
        versions.max().unwrap_or_default()
    }

    fn apply_batch(
        &mut self,
        batch: &RowBatch,
        customers: &[CustomerId],
        library: &Arc<DefinitionsLibrary>,
    ) -> Result<(), String> {
        self.accepted.insert((batch.epoch, batch.seq));
        self.rows.write(&batch.writes);
        for customer in customers.iter().filter(|customer| touches(batch, customer)) {
            let before = self.customers.remove(customer);
            let known = before.as_ref().map_or(0, |before| before.inputs.len());
            let mut committed = CommittedCustomer::read(&self.rows, customer, known)?;
            let environment = DecisionEnvironment {
                library,
                cluster: ClusterId(1),
                settings: &self.settings,
                epoch: batch.epoch,
                at: batch.at,
            };
            invariants::check_customer(self, before.as_ref(), &mut committed, &environment)?;
            let earlier = before.map_or_default(|before| before.inputs);
            committed.inputs.splice(0..0, earlier);
            self.customers.insert(customer.clone(), committed);
        }
        Ok(())
    }
}

impl CommittedCustomer {
    /// Reads a customer from the rows, without the first `known` inputs.
    fn read(rows: &SimRows, id: &CustomerId, known: usize) -> Result<Self, String> {
        let read = || -> Result<Option<Self>, records::ReadRowError> {
            let Some(customer) = records::load_customer(rows, id)? else { return Ok(None) };
            let all = customer.sections().head.next_input.0 - 1;
            let mut inputs = records::inputs(rows, id, u64::MAX, offset(all).saturating_sub(known))?;
            inputs.reverse();
            let timers = records::timers_between(rows, Timestamp::MIN, Timestamp::MAX, usize::MAX)?;
            let outbox = records::outbox(rows, usize::MAX)?;
            Ok(Some(Self {
                customer,
                inputs,
                timers: timers
                    .into_iter()
                    .filter(|(_, who, _)| who == id)
                    .map(|(due, _, timer)| (due, timer))
                    .collect(),
                outbox: outbox.into_iter().filter(|(_, who)| who == id).map(|(send, _)| send).collect(),
            }))
        };
        match read() {
            Ok(Some(committed)) => Ok(committed),
            Ok(None) => Err(format!("{id} has rows and is not there")),
            Err(error) => Err(format!("the committed rows of {id} cannot be read: {error}")),
        }
    }

    /// Whether the rows still contain the inputs as they were first written.
    pub fn inputs_are_unchanged(&self, rows: &SimRows) -> bool {
        Self::read(rows, self.customer.id(), 0).is_ok_and(|read| read.inputs == self.inputs)
    }

    /// Returns the ids of the accepted events, oldest first.
    pub fn events(&self) -> impl Iterator<Item = &MessageId> {
        self.inputs.iter().filter_map(|row| match &row.input {
            baton_customer::HistoryInput::Event { event, .. } => Some(&event.message_id),
            _ => None,
        })
    }
}

/// Whether the batch may write a row of the customer. The keys of a customer's rows contain their id.
fn touches(batch: &RowBatch, customer: &CustomerId) -> bool {
    let id = customer.as_str().as_bytes();
    batch.writes.iter().any(|row| row.key.windows(id.len()).any(|part| part == id))
}
