//! An in-memory replica for tests. Entries are applied in proposal order through the real `EpochGate`, which rejects
//! batches of earlier leaders. Tests can pause the replica and inject faults.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Instant;

use baton_model::ids::{Epoch, NodeId};
use baton_ports::replica::{ApplyListener, ProposeError, ReadJob, ReplicaLeadership, ReplicaPort, ReplicaReadError};
use baton_shard_protocol::entry::{Activate, ApplyOutcome, GroupEntry, RowBatch, RowWrite};
use baton_shard_protocol::gate::EpochGate;
use bytes::Bytes;
use futures::channel::{mpsc, oneshot};
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt};

/// The fault to inject into one proposed batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BatchFault {
    /// No fault: the gate accepts or refuses the batch.
    Healthy,
    /// The batch is never appended, and the proposer learns that.
    NotAppended,
    /// The batch is applied, but the proposer gets an unknown outcome.
    AppliedUnconfirmed,
    /// The batch is lost, and the proposer gets an unknown outcome.
    LostUnconfirmed,
}

/// More changes of leadership than any test makes at once.
const CHANGES_MAX: usize = 64;

/// A replica without Raft or a disk. It starts as the leader.
#[derive(Default)]
pub(super) struct FakeReplica {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    gate: EpochGate,
    index: u64,
    rows: BTreeMap<Bytes, Bytes>,
    batches: Vec<RowBatch>,
    faults: VecDeque<BatchFault>,
    buffered: Option<VecDeque<(GroupEntry, ResultSender)>>,
    proposals: usize,
    unreadable: bool,
    buffered_reads: Option<Vec<(ReadJob, oneshot::Sender<()>)>>,
    leadership: Vec<mpsc::Sender<ReplicaLeadership>>,
    is_in_succession: bool,
    listener: Option<Arc<dyn ApplyListener>>,
}

type ResultSender = oneshot::Sender<Result<ApplyOutcome, ProposeError>>;

impl State {
    fn apply(&mut self, entry: GroupEntry) -> Result<ApplyOutcome, ProposeError> {
        self.index += 1;
        match entry {
            GroupEntry::Activate(_) | GroupEntry::Seal { .. } | GroupEntry::Unseal => {
                Ok(self.gate.apply(self.index, &entry))
            }
            GroupEntry::Batch(batch) => match self.faults.pop_front().unwrap_or(BatchFault::Healthy) {
                BatchFault::Healthy => Ok(self.admit(batch)),
                BatchFault::NotAppended => Err(ProposeError::NotLeading { leader: None }),
                BatchFault::AppliedUnconfirmed => {
                    self.admit(batch);
                    Err(outcome_unknown())
                }
                BatchFault::LostUnconfirmed => Err(outcome_unknown()),
            },
        }
    }

    fn admit(&mut self, batch: RowBatch) -> ApplyOutcome {
        let applied = self.gate.admit(&batch);
        if applied == ApplyOutcome::Accepted {
            self.write(&batch.writes);
            self.batches.push(batch);
        }
        applied
    }

    fn write(&mut self, rows: &[RowWrite]) {
        if let Some(listener) = &self.listener {
            listener.applied(rows);
        }
        for row in rows {
            match &row.value {
                Some(value) => self.rows.insert(row.key.clone(), value.clone()),
                None => self.rows.remove(&row.key),
            };
        }
    }
}

fn outcome_unknown() -> ProposeError {
    ProposeError::Unknown { reason: "the response was lost".to_owned() }
}

impl FakeReplica {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// Queues one fault for each of the next batches.
    pub(super) fn inject_faults(&self, faults: impl IntoIterator<Item = BatchFault>) {
        self.state().faults.extend(faults);
    }

    /// Buffers proposals from now on, instead of applying them.
    pub(super) fn pause_applying(&self) {
        self.state().buffered.get_or_insert_default();
    }

    /// Applies the buffered proposals, and stays paused.
    pub(super) fn apply_buffered(&self) {
        let state = &mut *self.state();
        for (entry, sender) in state.buffered.replace(VecDeque::new()).unwrap_or_default() {
            let _ = sender.send(state.apply(entry));
        }
    }

    /// Applies the buffered proposals, and ends the pause.
    pub(super) fn resume_applying(&self) {
        let state = &mut *self.state();
        for (entry, sender) in state.buffered.take().unwrap_or_default() {
            let _ = sender.send(state.apply(entry));
        }
    }

    /// Notifies the shard of a leadership change.
    pub(super) fn set_leadership(&self, leadership: ReplicaLeadership) {
        self.state().leadership.retain_mut(|sender| sender.try_send(leadership).is_ok());
    }

    /// Makes this replica the preferred leader or the next in line, so that it caches customers while it follows.
    pub(super) fn become_leader_candidate(&self) {
        self.state().is_in_succession = true;
    }

    /// Makes this replica a follower that is next in line to lead.
    pub(super) fn become_standby(&self) {
        self.become_leader_candidate();
        self.set_leadership(ReplicaLeadership::Following { leader: None });
    }

    /// Applies another leader's activation, without notifying the shard.
    pub(super) fn activate_other_leader(&self) {
        let state = &mut *self.state();
        let activate = Activate { node: NodeId(2), at: state.gate.at, above: Epoch(0) };
        state.apply(GroupEntry::Activate(activate)).unwrap();
    }

    /// Applies rows as if another leader had written them.
    pub(super) fn write(&self, rows: &[RowWrite]) {
        self.state().write(rows);
    }

    /// Buffers reads from now on, instead of running them.
    pub(super) fn pause_reads(&self) {
        self.state().buffered_reads.get_or_insert_default();
    }

    /// Runs the buffered reads, and ends the pause.
    pub(super) fn resume_reads(&self) {
        let buffered = self.state().buffered_reads.take().unwrap_or_default();
        for (job, sender) in buffered {
            job(&self.rows());
            let _ = sender.send(());
        }
    }

    /// Sets whether reads fail.
    pub(super) fn set_unreadable(&self, unreadable: bool) {
        self.state().unreadable = unreadable;
    }

    /// Returns the number of entries proposed so far, including activations.
    pub(super) fn proposals(&self) -> usize {
        self.state().proposals
    }

    /// Returns the batches that the gate accepted.
    pub(super) fn batches(&self) -> Vec<RowBatch> {
        self.state().batches.clone()
    }

    /// Returns a copy of the current rows.
    pub(super) fn rows(&self) -> BTreeMap<Bytes, Bytes> {
        self.state().rows.clone()
    }
}

impl ReplicaPort for FakeReplica {
    fn propose(&self, entry: GroupEntry) -> BoxFuture<'static, Result<ApplyOutcome, ProposeError>> {
        let state = &mut *self.state();
        state.proposals += 1;
        if state.buffered.is_none() {
            return futures::future::ready(state.apply(entry)).boxed();
        }
        let (sender, result) = oneshot::channel();
        state.buffered.as_mut().unwrap().push_back((entry, sender));
        result.map(|result| result.unwrap_or_else(|_| Err(outcome_unknown()))).boxed()
    }

    fn leadership(&self) -> BoxStream<'static, ReplicaLeadership> {
        let (mut sender, changes) = mpsc::channel(CHANGES_MAX);
        sender.try_send(ReplicaLeadership::Leading { term: 1 }).unwrap();
        self.state().leadership.push(sender);
        changes.boxed()
    }

    fn confirm_leadership(&self) -> BoxFuture<'static, Result<(), ProposeError>> {
        futures::future::ready(Ok(())).boxed()
    }

    fn fresh_as_of(&self) -> BoxFuture<'static, Option<Instant>> {
        futures::future::ready(Some(Instant::now())).boxed()
    }

    fn read(&self, job: ReadJob) -> BoxFuture<'static, Result<(), ReplicaReadError>> {
        if self.state().unreadable {
            let failed = ReplicaReadError { reason: "the disk is gone".to_owned() };
            return futures::future::ready(Err(failed)).boxed();
        }
        if let Some(buffered) = &mut self.state().buffered_reads {
            let (sender, result) = oneshot::channel();
            buffered.push((job, sender));
            return result
                .map(|result| result.map_err(|_| ReplicaReadError { reason: "the read was dropped".to_owned() }))
                .boxed();
        }
        job(&self.rows());
        futures::future::ready(Ok(())).boxed()
    }

    fn read_ahead(&self, job: ReadJob) -> BoxFuture<'static, Result<(), ReplicaReadError>> {
        self.read(job)
    }

    fn scan(&self, job: ReadJob) -> BoxFuture<'static, Result<(), ReplicaReadError>> {
        self.read(job)
    }

    fn gate(&self) -> EpochGate {
        self.state().gate
    }

    fn is_in_succession(&self) -> bool {
        self.state().is_in_succession
    }

    fn is_preferred_leader(&self) -> bool {
        false
    }

    fn set_apply_listener(&self, listener: Arc<dyn ApplyListener>) {
        self.state().listener = Some(listener);
    }
}
