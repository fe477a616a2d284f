//! Topology updates that request, advance and end shard splits. A split divides a parent shard's *slots* (the hash
//! buckets of customer ids) between two child shards.

use std::cmp::Reverse;

use baton_model::format::DataFormat;
use baton_model::ids::{ShardId, Slot};
use baton_model::slots::SlotTable;
use baton_placement::layout::ClusterLayout;
use baton_placement::observed::{MoveTargetError, ObservedState};
use baton_placement::operation::OperationId;
use baton_placement::split::{PlannedSplit, SplitState, next_split};
use baton_ports::errors::ClusterError;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::job_runs::job_run_write;
use baton_storage::records::splits::{SplitRecord, slot_table_write, split_write};
use baton_storage::records::{LeaderPin, PlacedReplica, ShardRecord, shard_write};

use super::{ENDED_OPERATIONS_MAX, TopologyUpdate, already_started, no_such_shard, refused};
use crate::system::SystemGroup;
use crate::system::topology::Topology;

/// What to split.
#[derive(Debug, Clone, Copy)]
pub enum SplitTarget {
    /// One shard.
    Shard(ShardId),
    /// The shards with the most slots, until the cluster has this many shards.
    Count(u32),
}

impl SystemGroup {
    /// Returns the shard that the cluster should split next, given its `layout`. Splits go one at a time.
    pub fn next_split(&self, topology: &Topology, layout: &ClusterLayout) -> Option<PlannedSplit> {
        let may_split = topology.format() >= Some(DataFormat::UNATTENDED)
            && self.has_documents()
            && topology.catch_up().is_none()
            && topology.shards.keys().all(|shard| topology.unreleased_rebuild(*shard).is_none())
            && topology.splits.values().all(|split| split.state.is_finished());
        let bytes_max = u64::from(topology.balancer.split_above_mib()) << 20;
        may_split.then(|| next_split(layout, &topology.slots, bytes_max))?
    }
}

impl Topology {
    /// Checks that a pending split can start. The error says what it is waiting for.
    pub(crate) fn check_split_can_begin(&self, split: &SplitRecord, observed: &ObservedState) -> Result<(), String> {
        let shard = split.shard;
        let parent = self.shards.get(&shard).ok_or_else(|| format!("shard {shard} is still being created"))?;
        let has_node = |placed: &PlacedReplica| self.replica_on(shard, placed.node).is_some();
        // A node takes part in one split at a time, so it needs room for only one copy.
        if self.running_splits().any(|other| other.first.replicas.iter().any(has_node))
            || self.running_splits().count() >= self.balancer.moves_at_once as usize
        {
            return Err("other splits are running".to_owned());
        }
        if self.operations.values().any(|operation| operation.shard == shard && operation.state.may_change_membership())
        {
            return Err(format!("a replica of shard {shard} is moving"));
        }
        if self.catch_up().is_some() || self.unreleased_rebuild(shard).is_some() {
            return Err(format!("shard {shard} must be released first: see `baton cluster release`"));
        }
        // A scrub (the removal of erased data from disk) waits for a node's running splits, so a series of them could
        // make it miss its deadline.
        if self
            .scrubs
            .running()
            .is_some_and(|scrub| parent.replicas.iter().any(|placed| !self.has_rewritten(placed.node, scrub)))
        {
            return Err("a scrub is running".to_owned());
        }
        check_nodes(parent, observed)
    }
}

impl TopologyUpdate {
    /// Queues the splits that `target` needs and returns them, including those of an earlier call. Idempotent.
    pub fn request_splits(&mut self, target: SplitTarget, by: &str) -> Result<Vec<SplitRecord>, ClusterError> {
        if self.topology.shards.is_empty() {
            return Err(ClusterError::not_yet(
                "a shard cannot be split before all nodes have joined: see `baton cluster status`",
            ));
        }
        let mut open: Vec<_> =
            self.topology.splits.values().filter(|split| !split.state.is_finished()).cloned().collect();
        let mut table = self.topology.slots.clone();
        for split in &open {
            table.split(split.shard, split.child_ids());
        }
        match target {
            SplitTarget::Shard(shard) => {
                open.retain(|split| split.shard == shard);
                open.extend(self.done_splits().filter(|split| split.shard == shard).cloned());
                if open.is_empty() {
                    open.push(self.queue_split(&mut table, shard, by)?);
                }
            }
            SplitTarget::Count(count) if !(table.count()..=Slot::COUNT.into()).contains(&count) => {
                return Err(refused(format!(
                    "the count must be from {} to {}: shards cannot be merged",
                    table.count(),
                    Slot::COUNT
                )));
            }
            SplitTarget::Count(count) if count == table.count() => {
                let last_call = self.topology.splits.values().rfind(|split| split.by == by).map(|split| split.begun_at);
                open.extend(self.done_splits().filter(|split| Some(split.begun_at) == last_call).cloned());
                open.sort_by_key(|split| split.id);
            }
            SplitTarget::Count(count) => {
                for _ in table.count()..count {
                    let widest =
                        table.ranges().map(|(shard, slots)| (Reverse(slots.end.0 - slots.start.0), shard)).min();
                    open.push(self.queue_split(&mut table, widest.unwrap_or_default().1, by)?);
                }
            }
        }
        Ok(open)
    }

    fn done_splits(&self) -> impl Iterator<Item = &SplitRecord> {
        self.topology.splits.values().filter(|split| split.state == SplitState::Done)
    }

    fn queue_split(&mut self, table: &mut SlotTable, shard: ShardId, by: &str) -> Result<SplitRecord, ClusterError> {
        table.slots(shard).ok_or_else(|| no_such_shard(shard))?;
        table.halves(shard).ok_or_else(|| refused(format!("shard {shard} has only one slot, and cannot be split")))?;
        if let Some(parent) = self.topology.shards.get(&shard) {
            check_nodes(parent, &self.observed).map_err(refused)?;
        }
        // The newest split is never pruned, so shard ids are never reused.
        let id = self.topology.splits.values().next_back().map_or(table.count(), |newest| newest.second.shard.0 + 1);
        let [first, second] = [id, id + 1].map(|id| ShardRecord { shard: ShardId(id), replicas: Vec::new() });
        self.topology.placement.last_operation += 1;
        let split = SplitRecord {
            id: OperationId(self.topology.placement.last_operation),
            shard,
            first,
            second,
            state: SplitState::Pending,
            by: by.to_owned(),
            begun_at: self.at,
            changed_at: self.at,
        };
        table.split(shard, split.child_ids());
        Ok(self.put_split(split, SplitState::Pending))
    }

    /// Takes a split to its next state, unless it has changed since the caller saw it.
    pub(crate) fn advance_split(&mut self, expected: &SplitRecord, state: SplitState) -> Result<(), ClusterError> {
        if self.topology.splits.get(&expected.id) != Some(expected) {
            return Ok(());
        }
        let mut split = expected.clone();
        let parent = self.topology.shards.get(&split.shard).cloned().ok_or_else(|| no_such_shard(split.shard))?;
        if state == SplitState::Copying {
            self.topology.check_split_can_begin(&split, &self.observed).map_err(refused)?;
            for placed in &parent.replicas {
                for child in [&mut split.first, &mut split.second] {
                    child.replicas.push(PlacedReplica { replica: self.new_replica_id()?, node: placed.node });
                }
            }
        } else if state == SplitState::Done {
            self.replace_by_children(&parent, &split);
        }
        self.put_split(split, state);
        Ok(())
    }

    fn replace_by_children(&mut self, parent: &ShardRecord, split: &SplitRecord) {
        let Topology { shards, slots, placement, job_runs, .. } = &mut self.topology;
        let pin = placement.pins.extract_if(.., |pin| pin.shard == parent.shard).next();
        for mut child in split.children().map(Clone::clone) {
            // The preferred leader may have changed during the copy.
            child.replicas.sort_by_key(|own| parent.replicas.iter().position(|placed| placed.node == own.node));
            placement.pins.extend(pin.map(|pin| LeaderPin { shard: child.shard, ..pin }));
            self.writes.push(shard_write(&child));
            shards.insert(child.shard, child);
        }
        slots.split(parent.shard, split.child_ids());
        self.writes.push(slot_table_write(slots));
        shards.remove(&parent.shard);
        placement.moved.retain(|shard| *shard != parent.shard);
        let runs = job_runs.iter().filter(|run| run.instance == format!("shard {}", parent.shard));
        self.writes
            .extend(runs.map(job_run_write).chain([shard_write(parent)]).map(|row| RowWrite { value: None, ..row }));
    }

    /// Cancels a split and the queued splits of its children. Returns `None` if `id` is not a split.
    pub fn cancel_split(&mut self, id: OperationId) -> Result<Option<SplitRecord>, ClusterError> {
        let Some(split) = self.topology.splits.get(&id).cloned() else { return Ok(None) };
        match split.state {
            SplitState::Cancelled => Ok(Some(split)),
            state if state.may_be_cancelled() => Ok(Some(self.end_split(split, SplitState::Cancelled))),
            state if state.is_finished() => {
                Err(refused(format!("operation {id} has already ended: {}", state.as_str())))
            }
            _ => Err(already_started(format!(
                "cannot cancel operation {id}: shard {} is copied, and may already be sealed",
                split.shard
            ))),
        }
    }

    /// Marks a shard's running split as failed, if `may_end` accepts its state.
    pub(super) fn abandon_split(&mut self, shard: ShardId, may_end: fn(SplitState) -> bool) {
        let running =
            self.topology.running_splits().find(|split| split.shard == shard && may_end(split.state)).cloned();
        if let Some(split) = running {
            self.end_split(split, SplitState::Failed);
        }
    }

    pub(super) fn refuse_while_splitting(&self, shard: ShardId) -> Result<(), ClusterError> {
        match self.topology.running_splits().find(|split| split.shard == shard) {
            Some(split) => {
                let or_cancel = if split.state.may_be_cancelled() { ", or cancel it" } else { "" };
                Err(already_started(format!(
                    "shard {shard} is being split: wait for operation {}{or_cancel}",
                    split.id
                )))
            }
            None => Ok(()),
        }
    }

    fn end_split(&mut self, split: SplitRecord, state: SplitState) -> SplitRecord {
        let dependent = self
            .topology
            .splits
            .values()
            .filter(|next| !next.state.is_finished() && split.child_ids().contains(&next.shard));
        for next in dependent.cloned().collect::<Vec<_>>() {
            self.end_split(next, state);
        }
        self.put_split(split, state)
    }

    fn put_split(&mut self, split: SplitRecord, state: SplitState) -> SplitRecord {
        let split = SplitRecord { state, changed_at: self.at, ..split };
        self.writes.push(split_write(&split));
        self.topology.splits.insert(split.id, split.clone());
        let oldest = self
            .topology
            .splits
            .values()
            .rev()
            .filter(|stored| stored.state.is_finished())
            .nth(ENDED_OPERATIONS_MAX)
            .map(|old| old.id);
        if let Some(oldest) = oldest.and_then(|id| self.topology.splits.remove(&id)) {
            self.writes.push(RowWrite { value: None, ..split_write(&oldest) });
        }
        split
    }
}

/// Checks that the parent's nodes, on which the children are created, are reachable and have room for a copy.
fn check_nodes(ShardRecord { shard, replicas }: &ShardRecord, observed: &ObservedState) -> Result<(), String> {
    replicas.iter().try_for_each(|placed| observed.may_receive(placed.node, *shard)).map_err(|error| match error {
        MoveTargetError::Unreachable(node) => {
            format!("node {node} has a replica of shard {shard}, and is down: bring it back first")
        }
        MoveTargetError::NoSpace(node, bytes) => format!(
            "node {node} has too little disk space for a copy of shard {shard}: it needs {} MiB more than \
             `storage.free_min_mib`",
            (bytes >> 20) + 1
        ),
    })
}
