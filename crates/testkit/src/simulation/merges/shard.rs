//! A shard: its committed rows, and a leader whose decisions are ahead of those rows.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;

use baton_customer::{
    CommandResponse, Customer, CustomerCommand, Decision, DecisionEnvironment, HistoryInput, MergeStep,
};
use baton_model::erasure::ErasureId;
use baton_model::ids::{Epoch, Slot, WorkspaceId};
use baton_model::text_id::CustomerId;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::{self, erasures};

use super::jobs::JobId;
use crate::simulation::rows::SimRows;

/// A shard. Only its rows outlive a leader.
#[derive(Default)]
pub(super) struct MergeShard {
    pub rows: SimRows,
    pub leader: LeaderMemory,
}

/// The state that is lost with a leader.
#[derive(Default)]
pub(super) struct LeaderMemory {
    pub epoch: u64,
    /// The batches that are not committed yet, in order.
    pub proposed: VecDeque<SimBatch>,
    /// The customers whose erasure is in progress.
    pub erasing: BTreeSet<CustomerId>,
    pub running: BTreeSet<JobId>,
    customers: BTreeMap<CustomerId, Customer>,
}

/// The rows of at most one decision, so that a leader can be killed between any two decisions.
pub(super) struct SimBatch {
    pub customer: CustomerId,
    pub writes: Vec<RowWrite>,
    pub decision: Option<Decision>,
    pub step: Option<ProtocolStep>,
    /// Whether the leader saw the batch committed. If it did not, the batch may be committed all the same.
    pub is_confirmed: Rc<OnceCell<bool>>,
}

/// What a batch does for a merge or an erasure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ProtocolStep {
    Claim,
    Refuse,
    Seal,
    AbsorbPiece,
    AbsorbState,
    Confirm,
    DeleteRequest,
    RecordErasure,
    Erase,
    DeleteHistory,
    EndErasure,
}

impl MergeShard {
    /// Replaces the leader. The batches that it has proposed are lost.
    pub fn elect(&mut self) {
        for batch in self.leader.proposed.drain(..) {
            batch.is_confirmed.get_or_init(|| false);
        }
        let erasing = erasures::pending(&self.rows).unwrap().into_keys().collect();
        self.leader = LeaderMemory { epoch: self.epoch().0, erasing, ..LeaderMemory::default() };
    }

    pub fn epoch(&self) -> Epoch {
        Epoch(self.leader.epoch + 1)
    }

    /// The customer as the leader's newest decision has left them.
    pub fn customer(&mut self, id: &CustomerId) -> &mut Customer {
        let load = || {
            let erased =
                || Some(Customer::erased(id.clone(), erasures::tombstone(&self.rows, erasure_id(id)).unwrap()?));
            let known = records::load_customer_lazily(&self.rows, id).unwrap();
            known.or_else(erased).unwrap_or_else(|| Customer::new(id.clone()))
        };
        self.leader.customers.entry(id.clone()).or_insert_with(load)
    }

    /// Applies a command to a customer. Returns the result, and the batch that must be committed before responding.
    pub fn decide(
        &mut self,
        id: &CustomerId,
        command: CustomerCommand,
        environment: &DecisionEnvironment<'_>,
    ) -> (CommandResponse, SimBatch) {
        let is_confirm = matches!(&command, CustomerCommand::Merge(step) if **step == MergeStep::Confirm);
        let mut decision = self.customer(id).apply(command.clone(), environment);
        if decision.response == CommandResponse::EventsNeeded {
            let inputs = self.customer(id).events_on_disk();
            let events = records::load_events(&self.rows, id, inputs).unwrap();
            self.customer(id).load_events(events).unwrap();
            decision = self.customer(id).apply(command, environment);
        }
        let writes = records::decision_writes(self.customer(id), &decision);
        let step = if is_confirm { Some(ProtocolStep::Confirm) } else { ProtocolStep::from_decision(&decision) }
            .filter(|_| !writes.is_empty());
        (decision.response.clone(), SimBatch { decision: Some(decision), ..SimBatch::from_rows(id, writes, step) })
    }
}

impl SimBatch {
    pub fn from_rows(customer: &CustomerId, writes: Vec<RowWrite>, step: Option<ProtocolStep>) -> Self {
        Self { customer: customer.clone(), writes, decision: None, step, is_confirmed: Rc::default() }
    }
}

impl ProtocolStep {
    fn from_decision(decision: &Decision) -> Option<Self> {
        let merge = decision.history.iter().find_map(|row| match &row.input {
            HistoryInput::Merge(step) => Some(match &**step {
                MergeStep::Claim { .. } => Self::Claim,
                MergeStep::Refuse { .. } => Self::Refuse,
                MergeStep::Seal { .. } => Self::Seal,
                MergeStep::Absorb(piece) if piece.state.is_none() => Self::AbsorbPiece,
                MergeStep::Absorb(_) => Self::AbsorbState,
                MergeStep::Confirm => Self::Confirm,
            }),
            _ => None,
        });
        merge.or(matches!(decision.response, CommandResponse::Erased(_)).then_some(Self::Erase))
    }
}

/// The shard of an id: its last digit is even or odd.
pub(super) fn shard_of(id: &CustomerId) -> usize {
    usize::from(id.as_str().bytes().last().unwrap() % 2)
}

/// Stands in for the keyed hash of an id.
pub(super) fn erasure_id(id: &CustomerId) -> ErasureId {
    let hash = id.as_str().bytes().fold(0, |hash: u128, byte| hash.wrapping_mul(31).wrapping_add(byte.into()));
    ErasureId { slot: Slot::for_customer(WorkspaceId(0), id), hash }
}
