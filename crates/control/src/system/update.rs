//! Transactions on the topology, the cluster state that the system group (the Raft group for cluster-wide state)
//! replicates. An update is computed from the stored rows and the latest node statuses, and never calls another node.
//!
//! An *operation* adds or moves one replica of a shard. It assigns the new replica to a node when it begins, and
//! substitutes it for the old one in the shard's record once the Raft membership has changed. Replica ids are never
//! reused, so an issued id that is no longer assigned is gone permanently. The first replica in a shard's record is its
//! *preferred leader*.

mod balancing;
mod decommissioning;
mod join_token;
mod keyring;
mod kill_switches;
pub(crate) mod link_key;
mod node_lifecycle;
mod planned_moves;
pub mod rebuilding;
mod replacing;
pub mod requests;
mod settings;
pub mod splitting;

use std::collections::BTreeSet;

use baton_model::audit::AuditRecord;
use baton_model::format::DataFormat;
use baton_model::identity::MergeMode;
use baton_model::ids::{NodeId, ReplicaId, ShardId};
use baton_placement::layout::ClusterLayout;
use baton_placement::observed::ObservedState;
use baton_placement::operation::{MoveOperation, MoveState, OperationId, ReplicaLocation};
use baton_placement::plan::{PlacementPlan, ReplicaMove};
use baton_placement::split::SplitState;
use baton_ports::errors::ClusterError;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::{
    LeaderPin, NodeRestriction, PlacedReplica, audit_write, cluster_write, operation_deletion, operation_write,
    placement_write, shard_write,
};
use baton_storage::records::{merges, suppression_list};
use jiff::Timestamp;

use super::audit::{AuditedCall, changes};
use super::replicas::replica_location;
use super::topology::Topology;
use super::{GroupWriteError, SystemGroup};

/// The most ended operations that stay listed. Older ones are deleted.
const ENDED_OPERATIONS_MAX: usize = 500;

impl SystemGroup {
    /// Runs `decide` on the latest topology, and commits its writes as one batch unless it returns an error. Fails
    /// unless this node leads the system group.
    pub async fn update_topology<T: Send>(
        &self,
        decide: impl FnOnce(&mut TopologyUpdate) -> Result<T, ClusterError> + Send,
    ) -> Result<T, ClusterError> {
        let unavailable = |reason: String| ClusterError::Unavailable { reason };
        let mut writer = self.writer.lock().await.map_err(|error| unavailable(error.to_string()))?;
        let mut update = self.begin_update().await?;
        let result = decide(&mut update);
        // Checked afterwards, because one update must pass: the one that raises the format.
        if update.topology.is_outdated() {
            return Err(unavailable(GroupWriteError::OutdatedFormat.to_string()));
        }
        if result.is_err() {
            update.discard_writes();
        }
        let rows = update.take_rows();
        if !rows.is_empty() {
            let version = writer.version();
            let written = writer.write(rows, version).await.map_err(|error| unavailable(error.to_string()));
            // Make the change visible to the next call. If this fails, the background task refreshes the topology
            // later.
            let _ = self.refresh().await;
            // A refusal takes precedence over a failure to write its audit entry.
            return result.and_then(|result| written.map(|()| result));
        }
        result
    }

    /// Like [`SystemGroup::update_topology`], but also audits the call with its changes, or with why it was refused.
    pub async fn administer<T: Send>(
        &self,
        call: AuditedCall,
        decide: impl FnOnce(&mut TopologyUpdate) -> Result<T, ClusterError> + Send,
    ) -> Result<T, ClusterError> {
        self.update_topology(|update| update.administer(call, decide)).await
    }

    /// Like [`SystemGroup::administer`], for a component that keeps trying. Only a change is audited.
    pub(crate) async fn administer_quietly<T: Send>(
        &self,
        call: AuditedCall,
        decide: impl FnOnce(&mut TopologyUpdate) -> Result<T, ClusterError> + Send,
    ) -> Result<T, ClusterError> {
        let decide = |update: &mut TopologyUpdate| {
            let result = update.administer(call, decide);
            update.audit_entry.take_if(|entry| entry.changes.is_empty());
            result
        };
        self.update_topology(decide).await
    }

    /// Reads the state that an update starts from. Nothing else may write until the update is committed.
    pub(super) async fn begin_update(&self) -> Result<TopologyUpdate, ClusterError> {
        let topology = self.read_topology().await.map_err(ClusterError::unavailable)?;
        let newest = self.audit_entries(None, 1).await.map_err(ClusterError::unavailable)?;
        let last_audit_number = newest.first().map_or(0, |entry| entry.number);
        let observed = self.observed(&topology);
        let stored = topology.clone();
        let at = self.now();
        Ok(TopologyUpdate { topology, stored, observed, writes: Vec::new(), at, last_audit_number, audit_entry: None })
    }
}

/// A transaction on the topology: a working copy, and the row writes that will persist its changes.
pub struct TopologyUpdate {
    /// The topology, including the changes made so far.
    pub topology: Topology,
    /// The topology without them.
    stored: Topology,
    observed: ObservedState,
    writes: Vec<RowWrite>,
    at: Timestamp,
    /// The number of the newest stored audit entry.
    last_audit_number: u64,
    audit_entry: Option<AuditRecord>,
}

impl TopologyUpdate {
    /// Takes the batch to commit. A change of the layout increments the placement version, which invalidates plans.
    pub(super) fn take_rows(&mut self) -> Vec<RowWrite> {
        let mut rows = std::mem::take(&mut self.writes);
        if self.topology.layout() != self.stored.layout() {
            self.topology.placement.version += 1;
        }
        if self.topology.placement != self.stored.placement {
            rows.push(placement_write(&self.topology.placement));
        }
        self.stored.clone_from(&self.topology);
        rows.extend(self.audit_entry.take().as_ref().map(audit_write));
        rows
    }

    pub(super) fn administer<T>(
        &mut self,
        call: AuditedCall,
        decide: impl FnOnce(&mut Self) -> Result<T, ClusterError>,
    ) -> Result<T, ClusterError> {
        let before = self.topology.clone();
        let result = decide(self);
        let AuditedCall { by, action } = call;
        let refused = result.as_ref().err().map(ToString::to_string);
        let changes = if refused.is_some() { Vec::new() } else { changes(&before, &self.topology) };
        let number = self.last_audit_number + 1;
        self.audit_entry = Some(AuditRecord { number, at: self.at, by, action, changes, refused });
        result
    }

    /// Returns the placement as it will be after all operations, with the nodes' current reachability and free space.
    fn layout(&self) -> ClusterLayout {
        self.topology.observed_layout(self.observed.clone())
    }

    fn start_plan(&mut self, plan: &PlacementPlan, by: &str) -> Result<Vec<MoveOperation>, ClusterError> {
        let begun = plan.moves.iter().map(|change| Ok(self.begin_operation(*change, by)?.id));
        let begun = begun.collect::<Result<Vec<OperationId>, ClusterError>>()?;
        for (shard, node) in &plan.leaders {
            self.prefer_leader(*shard, *node)?;
        }
        Ok(begun.iter().filter_map(|id| self.topology.operations.get(id).cloned()).collect())
    }

    fn begin_operation(&mut self, change: ReplicaMove, by: &str) -> Result<MoveOperation, ClusterError> {
        let ReplicaMove { shard, from, to } = change;
        // A repair or a decommission matters more than a split.
        self.abandon_split(shard, SplitState::may_be_cancelled);
        self.refuse_while_splitting(shard)?;
        let replicas = self.topology.planned_replicas(shard);
        let first = replicas.first().copied();
        let from = from.and_then(|from| replicas.into_iter().find(|location| location.node == from));
        let replica = self.new_replica_id()?;
        self.topology.placement.last_operation += 1;
        let operation = MoveOperation {
            id: OperationId(self.topology.placement.last_operation),
            shard,
            from,
            to: ReplicaLocation { replica, node: to },
            leads: from.is_some() && from == first,
            state: MoveState::Pending,
            cancelled: false,
            target_lost: false,
            by: by.to_owned(),
            begun_at: self.at,
            changed_at: self.at,
        };
        self.put_operation(operation.clone());
        self.prune_operations();
        Ok(operation)
    }

    fn new_replica_id(&mut self) -> Result<ReplicaId, ClusterError> {
        let cluster = self.topology.cluster.as_mut();
        let cluster = cluster.ok_or_else(|| refused("the cluster is still being initialised".to_owned()))?;
        cluster.next_replica += 1;
        self.writes.push(cluster_write(cluster));
        Ok(ReplicaId(cluster.next_replica - 1))
    }

    /// Sets a shard's preferred leader for an operator. Refuses a node that is down, in maintenance or being
    /// decommissioned.
    pub fn choose_leader(&mut self, shard: ShardId, node: NodeId) -> Result<(), ClusterError> {
        if !self.topology.nodes.contains_key(&node) {
            return Err(no_such_node(node));
        }
        let layout = self.layout();
        let may_lead = |node: &NodeId| layout.may_lead(*node);
        let replicas = layout.shards.get(&shard).map_or_default(Vec::as_slice);
        if replicas.contains(&node) && !may_lead(&node) {
            let eligible: Vec<String> =
                replicas.iter().filter(|node| may_lead(node)).map(ToString::to_string).collect();
            let instead =
                if eligible.is_empty() { String::new() } else { format!(", or choose node {}", eligible.join(" or ")) };
            return Err(refused(match self.topology.restrictions.get(&node).map(|record| record.restriction) {
                Some(NodeRestriction::Maintenance) => format!(
                    "node {node} cannot lead in maintenance: run `baton cluster maintenance {node} --off`{instead}"
                ),
                Some(NodeRestriction::Decommissioning) => format!(
                    "node {node} cannot lead while decommissioning: run `baton cluster recommission {node}`{instead}"
                ),
                None => format!("node {node} is down and cannot lead shard {shard}: bring it back first{instead}"),
            }));
        }
        self.prefer_leader(shard, node)
    }

    /// Makes a node the preferred leader of a shard. The current leader then transfers leadership to it.
    pub(crate) fn prefer_leader(&mut self, shard: ShardId, node: NodeId) -> Result<(), ClusterError> {
        // A replica that is still moving to the node becomes the preferred leader when the move is committed.
        let is_active =
            |operation: &&mut MoveOperation| operation.shard == shard && operation.state.may_change_membership();
        let mut operations: Vec<_> = self.topology.operations.values_mut().filter(is_active).collect();
        let is_arriving = operations.iter().any(|operation| operation.to.node == node);
        for operation in &mut operations {
            let leads = operation.to.node == node;
            if operation.leads != leads {
                operation.leads = leads;
                self.writes.push(operation_write(operation));
            }
        }
        let record = self.topology.shards.get_mut(&shard);
        let Some(record) = record else { return Err(no_such_shard(shard)) };
        match record.replicas.iter().position(|placed| placed.node == node) {
            Some(index) => record.replicas.swap(0, index),
            None if is_arriving => return Ok(()),
            None => return Err(refused(format!("node {node} has no replica of shard {shard}"))),
        }
        self.writes.push(shard_write(record));
        Ok(())
    }

    /// Pins the preferred leader of a shard, so that no plan changes it; `None` gives the choice back to the balancer.
    pub fn pin(&mut self, shard: ShardId, node: Option<NodeId>) -> Result<(), ClusterError> {
        if !self.topology.shards.contains_key(&shard) {
            return Err(no_such_shard(shard));
        }
        let pins = &mut self.topology.placement.pins;
        // A caller repeats the call if its node has failed, and must not be told that the pin is refused.
        let is_down = node.is_some_and(|node| self.observed.unreachable.contains(&node));
        if is_down && pins.iter().any(|pin| pin.shard == shard && Some(pin.node) == node) {
            return Ok(());
        }
        pins.retain(|pin| pin.shard != shard);
        let Some(node) = node else { return Ok(()) };
        pins.push(LeaderPin { shard, node });
        self.choose_leader(shard, node)
    }

    /// Sets an operation's state. Returns `false` and changes nothing if the stored operation differs from `expected`.
    pub fn set_operation_state(&mut self, expected: &MoveOperation, state: MoveState) -> bool {
        if self.topology.operations.get(&expected.id) != Some(expected) {
            return false;
        }
        if state == MoveState::Transferring
            && let Some(record) = self.topology.shards.get_mut(&expected.shard)
            && let Some(index) =
                record.replicas.iter().position(|placed| Some(replica_location(placed)) == expected.from)
        {
            // Move the leaving replica to the end, so that leadership does not return to it.
            let leaves = record.replicas.remove(index);
            record.replicas.push(leaves);
            self.writes.push(shard_write(record));
        }
        self.put_operation(MoveOperation { state, changed_at: self.at, ..expected.clone() });
        true
    }

    /// Substitutes the new replica for the old one after the Raft membership has changed. The old one's data is deleted
    /// next, or whenever its node returns. Returns `false` if the stored operation differs from `expected`.
    pub fn commit_move(&mut self, expected: &MoveOperation) -> bool {
        let is_repair = self.observed.is_repair(expected.from.map(|from| from.node));
        let state = if is_repair { MoveState::Done } else { MoveState::Deleting };
        if !self.set_operation_state(expected, state) {
            return false;
        }
        if let Some(record) = self.topology.shards.get_mut(&expected.shard) {
            let new = PlacedReplica { replica: expected.to.replica, node: expected.to.node };
            match record.replicas.iter_mut().find(|placed| Some(replica_location(placed)) == expected.from) {
                Some(old) => *old = new,
                None => record.replicas.push(new),
            }
            if expected.leads
                && let Some(index) = record.replicas.iter().position(|placed| *placed == new)
            {
                record.replicas.swap(0, index);
            }
            self.writes.push(shard_write(record));
        }
        let moved: BTreeSet<ShardId> = self.topology.placement.moved.iter().copied().chain([expected.shard]).collect();
        self.topology.placement.moved = moved.into_iter().collect();
        true
    }

    /// Ends an operation without effect, and restores the preferred leader. Returns `false` if the stored operation
    /// differs from `expected`.
    pub(crate) fn abandon_operation(&mut self, expected: &MoveOperation, state: MoveState) -> bool {
        let is_updated = self.set_operation_state(expected, state);
        let goes_elsewhere = |other: &MoveOperation| {
            other.shard == expected.shard
                && other.from == expected.from
                && other.state.may_change_membership()
                && !other.cancelled
        };
        if is_updated
            && expected.leads
            && let Some(from) = expected.from
            && !self.topology.operations.values().any(goes_elsewhere)
        {
            // The source node still has its replica, because the move had no effect.
            let _ = self.prefer_leader(expected.shard, from.node);
        }
        is_updated
    }

    /// Marks an operation as cancelled, so that the controller ends it without effect. Idempotent.
    pub fn cancel(&mut self, id: OperationId) -> Result<MoveOperation, ClusterError> {
        let Some(operation) = self.topology.operations.get(&id) else {
            return Err(ClusterError::NotFound { kind: "operation", id: id.0 });
        };
        let MoveOperation { shard, from, to, state, .. } = operation;
        if operation.cancelled && *state != MoveState::Done {
            return Ok(operation.clone());
        }
        if state.is_finished() {
            return Err(refused(format!("operation {id} has already ended: {}", state.as_str())));
        }
        if !state.may_be_cancelled() {
            let back = from.map_or_else(String::new, |from| {
                format!(", then run `baton cluster move {shard} --from {} --to {}` to undo it", to.node, from.node)
            });
            return Err(already_started(format!(
                "cannot cancel operation {id} ({}): the members of shard {shard} have changed or are about to. Let it \
                 finish{back}",
                state.as_str()
            )));
        }
        let operation = MoveOperation { cancelled: true, ..operation.clone() };
        self.put_operation(operation.clone());
        // Also cancel the later moves that need this one: those of the new replica, and those to the node or into the
        // zone that keeps the old one. They have not started, because a shard runs one operation at a time.
        let nodes = self.layout().nodes;
        let zone = |location: Option<ReplicaLocation>| Some(&nodes.get(&location?.node)?.zone);
        self.cancel_where_possible(|later| {
            let needs_zone = zone(Some(later.to)) == zone(operation.from) && zone(later.from) != zone(operation.from);
            let needs_source = operation.from.is_some_and(|from| from.node == later.to.node || needs_zone);
            later.shard == operation.shard && later.id > id && (later.from == Some(operation.to) || needs_source)
        })?;
        Ok(operation)
    }

    /// Raises the cluster's data format, provided that the members are still exactly the `polled` nodes, which support
    /// it.
    pub(crate) fn raise_format(&mut self, format: DataFormat, polled: &BTreeSet<NodeId>) -> Result<(), ClusterError> {
        if !self.topology.nodes.keys().eq(polled) {
            return Err(refused("the cluster's membership has changed".to_owned()));
        }
        let Some(cluster) = self.topology.cluster.as_mut().filter(|cluster| cluster.format < format.0) else {
            return Err(refused(format!("the cluster already uses data format {format}")));
        };
        let before = DataFormat(std::mem::replace(&mut cluster.format, format.0));
        self.writes.push(cluster_write(cluster));
        self.note_profiles_of(before);
        if format >= DataFormat::MERGING && self.topology.merge.mode == MergeMode::Off {
            self.topology.merge.mode = MergeMode::On;
            self.writes.push(merges::settings_write(&self.topology.merge));
        }
        Ok(())
    }

    /// Notes that the cluster has profiles that were written in `format`, whose opt-outs may not be listed.
    pub fn note_profiles_of(&mut self, format: DataFormat) {
        if format < DataFormat::LISTED_OPT_OUTS && self.topology.format() >= Some(DataFormat::LISTED_OPT_OUTS) {
            self.set_unlisted_opt_outs(true);
        }
    }

    /// Sets [`Topology::has_unlisted_opt_outs`].
    pub fn set_unlisted_opt_outs(&mut self, has_any: bool) {
        self.topology.has_unlisted_opt_outs = has_any;
        self.writes.push(suppression_list::unlisted_opt_outs_write(has_any));
    }

    /// Discards the changes, except for the audit entry.
    pub fn discard_writes(&mut self) {
        self.topology.clone_from(&self.stored);
        self.writes.clear();
    }

    fn put_operation(&mut self, operation: MoveOperation) {
        self.writes.push(operation_write(&operation));
        self.topology.operations.insert(operation.id, operation);
    }

    fn prune_operations(&mut self) {
        let finished = self.topology.operations.values().filter(|operation| operation.state.is_finished());
        let finished: Vec<OperationId> = finished.map(|operation| operation.id).collect();
        for id in finished.iter().take(finished.len().saturating_sub(ENDED_OPERATIONS_MAX)) {
            self.topology.operations.remove(id);
            self.writes.push(operation_deletion(*id));
        }
    }
}

fn no_such_shard(shard: ShardId) -> ClusterError {
    ClusterError::NotFound { kind: "shard", id: shard.0.into() }
}

fn no_such_node(node: NodeId) -> ClusterError {
    ClusterError::NotFound { kind: "node", id: node.0 }
}

fn already_started(reason: String) -> ClusterError {
    ClusterError::AlreadyStarted { reason }
}

fn refused(reason: String) -> ClusterError {
    ClusterError::Refused { reason }
}

#[cfg(test)]
mod tests;
