//! What is written when replicas, preferred leaders and the duties of nodes change. Rows follow from rows: nothing here asks another node.
//!
//! An operation gives its new replica a place on a node as soon as it is begun, and the old one's place in the shard once its group
//! has changed. A replica that has no place in a shard, and whose id was given out before, is gone for good: ids are never used again.

mod balancing;
mod duties;
mod join_token;
mod keyring;
pub(crate) mod link_key;
pub mod rebuilding;
mod replacing;
pub mod requests;
mod settings;
pub mod splitting;
mod switches;

use std::cmp::Reverse;
use std::collections::BTreeSet;

use baton_model::audit::AuditRecord;
use baton_model::format::DataFormat;
use baton_model::ids::{NodeId, ReplicaId, ShardId};
use baton_placement::layout::Layout;
use baton_placement::observed::ObservedState;
use baton_placement::operation::{Operation, OperationId, Seat, State};
use baton_placement::plan::{Move, Plan, REPLICAS, plan};
use baton_placement::split::SplitState;
use baton_ports::errors::ClusterError;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::{
    LeaderPin, NodeRestriction, PlacedReplica, audit_write, cluster_write, operation_deletion, operation_write,
    placement_write, shard_write,
};
use jiff::Timestamp;

use self::requests::MoveRequest;
use super::SystemGroup;
use super::audit::{Call, changes};
use super::seats::seat;
use super::topology::Topology;

/// Operations that are over and still listed. Older ones are forgotten.
const ENDED_MAX: usize = 500;

impl SystemGroup {
    /// Writes what `decide` makes of the newest rows. Only the leader can.
    pub async fn place<T: Send>(
        &self,
        decide: impl FnOnce(&mut Placing) -> Result<T, ClusterError> + Send,
    ) -> Result<T, ClusterError> {
        let unavailable = |reason: String| ClusterError::Unavailable { reason };
        let mut writer = self.writer().await.map_err(|error| unavailable(error.to_string()))?;
        let topology = self.read_topology().await.map_err(|error| unavailable(error.to_string()))?;
        let newest = self.audit(None, 1).await.map_err(|error| unavailable(error.to_string()))?;
        let last_entry = newest.first().map_or(0, |entry| entry.number);
        let observed = self.observed(&topology);
        let at = self.now();
        let mut placing = Placing { topology, observed, writes: Vec::new(), at, last_entry, entry: None };
        let answer = decide(&mut placing);
        if answer.is_err() {
            placing.forget();
        }
        let rows = placing.rows();
        if !rows.is_empty() {
            let version = writer.version();
            let written = writer.write(rows, version).await.map_err(|error| unavailable(error.to_string()));
            // The next call sees it. If it cannot be read now, it will be when it is followed.
            let _ = self.refresh().await;
            // What was refused is refused, also if the audit log does not get it.
            return answer.and_then(|answer| written.map(|()| answer));
        }
        answer
    }

    /// As [`SystemGroup::place`], for the audit log: the call is kept with what it changed, or with why it was refused.
    pub async fn administer<T: Send>(
        &self,
        call: Call,
        decide: impl FnOnce(&mut Placing) -> Result<T, ClusterError> + Send,
    ) -> Result<T, ClusterError> {
        self.place(|placing| placing.administer(call, decide)).await
    }
}

/// Rows that are being changed.
pub struct Placing {
    /// The topology that the change is based on.
    pub topology: Topology,
    observed: ObservedState,
    writes: Vec<RowWrite>,
    at: Timestamp,
    /// The last entry of the audit log, and the one that comes with these rows.
    last_entry: u64,
    entry: Option<AuditRecord>,
}

impl Placing {
    /// What to write, as one batch.
    fn rows(&mut self) -> Vec<RowWrite> {
        let mut rows = std::mem::take(&mut self.writes);
        if !rows.is_empty() {
            self.topology.placement.version += 1;
            rows.push(placement_write(&self.topology.placement));
        }
        rows.extend(self.entry.take().as_ref().map(audit_write));
        rows
    }

    fn administer<T>(
        &mut self,
        call: Call,
        decide: impl FnOnce(&mut Self) -> Result<T, ClusterError>,
    ) -> Result<T, ClusterError> {
        let before = self.topology.clone();
        let answer = decide(self);
        let Call { by, action } = call;
        let refused = answer.as_ref().err().map(ToString::to_string);
        let changes = if refused.is_some() { Vec::new() } else { changes(&before, &self.topology) };
        let number = self.last_entry + 1;
        self.entry = Some(AuditRecord { number, at: self.at, by, action, changes, refused });
        answer
    }

    /// Starts the moves of the plan with that version. Measurements change all the time, so a plan that was `shown` is only checked.
    pub fn apply_plan(&mut self, version: u64, shown: Option<Plan>, by: &str) -> Result<Vec<Operation>, ClusterError> {
        let mut layout = self.layout();
        let plan = shown.unwrap_or_else(|| plan(&layout));
        let fits = |change: &Move| {
            let fits = layout.observed.may_take(change.to, change.shard).is_ok();
            layout.observed.reserve(change.to, change.shard);
            fits
        };
        // The largest first, because each needs room for its snapshot too.
        let mut moves = plan.moves.clone();
        moves.sort_by_cached_key(|change| Reverse(self.observed.shard_bytes(change.shard)));
        let is_possible = moves.iter().all(fits) && plan.leaders.iter().all(|(_, node)| layout.may_lead(*node));
        if version != self.topology.plan_version(&plan) || !is_possible {
            return Err(refused(format!("the cluster has changed since plan {version} was made: create a new plan")));
        }
        plan.moves.iter().try_for_each(|change| self.refuse_while_splitting(change.shard))?;
        self.carry_out(&plan, by)
    }

    /// The nodes and replicas as they will be, and who may get something now.
    fn layout(&self) -> Layout {
        self.topology.observed_layout(self.observed.clone())
    }

    fn carry_out(&mut self, plan: &Plan, by: &str) -> Result<Vec<Operation>, ClusterError> {
        let begun = plan.moves.iter().map(|change| Ok(self.begin(*change, by)?.id));
        let begun = begun.collect::<Result<Vec<OperationId>, ClusterError>>()?;
        for (shard, node) in &plan.leaders {
            self.prefer_leader(*shard, *node)?;
        }
        Ok(begun.iter().filter_map(|id| self.topology.operations.get(id).cloned()).collect())
    }

    /// Begins what one person asks for.
    pub fn begin_move(&mut self, request: &MoveRequest) -> Result<Operation, ClusterError> {
        let MoveRequest { shard, from, to, by } = request;
        let layout = self.layout();
        let Some(nodes) = layout.shards.get(shard) else {
            return Err(no_such_shard(*shard));
        };
        self.refuse_while_splitting(*shard)?;
        let names = nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        if nodes.contains(to) {
            return Err(refused(format!("node {to} already has, or is receiving, a replica of shard {shard}")));
        }
        match layout.nodes.get(to) {
            None => return Err(refused(format!("node {to} does not exist"))),
            Some(place) if !place.takes_replicas => {
                return Err(refused(format!("node {to} is being decommissioned: recommission it first")));
            }
            Some(_) => layout.observed.may_take(*to, *shard).map_err(|error| refused(error.to_string()))?,
        }
        match from {
            Some(from) if !nodes.contains(from) => {
                return Err(refused(format!("node {from} has no replica of shard {shard} (replica nodes: {names})")));
            }
            None if nodes.len() >= REPLICAS => {
                return Err(refused(format!("shard {shard} has {} replicas: specify which one to move", nodes.len())));
            }
            _ => {}
        }
        self.begin(Move { shard: *shard, from: *from, to: *to }, by)
    }

    fn begin(&mut self, change: Move, by: &str) -> Result<Operation, ClusterError> {
        let Move { shard, from, to } = change;
        // A repair or a decommission matters more than a split.
        self.abandon_split(shard, SplitState::may_be_cancelled);
        self.refuse_while_splitting(shard)?;
        let seats = self.topology.seats(shard);
        let first = seats.first().copied();
        let from = from.and_then(|from| seats.into_iter().find(|seat| seat.node == from));
        let replica = self.new_replica_id()?;
        self.topology.placement.last_operation += 1;
        let operation = Operation {
            id: OperationId(self.topology.placement.last_operation),
            shard,
            from,
            to: Seat { replica, node: to },
            leads: from.is_some() && from == first,
            state: State::Pending,
            cancelled: false,
            target_lost: false,
            by: by.to_owned(),
            begun_at: self.at,
            changed_at: self.at,
        };
        self.put(operation.clone());
        self.forget_old();
        Ok(operation)
    }

    fn new_replica_id(&mut self) -> Result<ReplicaId, ClusterError> {
        let cluster = self.topology.cluster.as_mut();
        let cluster = cluster.ok_or_else(|| refused("the cluster is still being initialised".to_owned()))?;
        cluster.next_replica += 1;
        self.writes.push(cluster_write(cluster));
        Ok(ReplicaId(cluster.next_replica - 1))
    }

    /// Has a node lead a shard because an operator says so. One that is away, or kept from leading, is no choice.
    pub fn choose_leader(&mut self, shard: ShardId, node: NodeId) -> Result<(), ClusterError> {
        let layout = self.layout();
        let may_lead = |node: &NodeId| layout.may_lead(*node);
        let replicas = layout.shards.get(&shard).map(Vec::as_slice).unwrap_or_default();
        if replicas.contains(&node) && !may_lead(&node) {
            let able: Vec<String> = replicas.iter().filter(|node| may_lead(node)).map(ToString::to_string).collect();
            let instead =
                if able.is_empty() { String::new() } else { format!(", or choose node {}", able.join(" or ")) };
            return Err(refused(match self.topology.duties.get(&node).map(|record| record.duty) {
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

    /// Makes a node the preferred leader of a shard. Its leader transfers leadership to it.
    pub(crate) fn prefer_leader(&mut self, shard: ShardId, node: NodeId) -> Result<(), ClusterError> {
        // A replica that is moving there leads once it has its place.
        let arrives = |operation: &&mut Operation| operation.shard == shard && operation.state.holds_group();
        let mut operations: Vec<_> = self.topology.operations.values_mut().filter(arrives).collect();
        let coming = operations.iter().any(|operation| operation.to.node == node);
        for operation in &mut operations {
            let leads = operation.to.node == node;
            if operation.leads != leads {
                operation.leads = leads;
                self.writes.push(operation_write(operation));
            }
        }
        let record = self.topology.shards.get_mut(&shard);
        let Some(record) = record else { return Err(refused(format!("shard {shard} does not exist"))) };
        match record.replicas.iter().position(|placed| placed.node == node) {
            Some(at) => record.replicas.swap(0, at),
            None if coming => return Ok(()),
            None => return Err(refused(format!("node {node} has no replica of shard {shard}"))),
        }
        self.writes.push(shard_write(record));
        Ok(())
    }

    /// Pins the preferred leader of a shard, so that no plan changes it; `None` gives the choice back to the balancer.
    pub fn pin(&mut self, shard: ShardId, node: Option<NodeId>) -> Result<(), ClusterError> {
        let Some(record) = self.topology.shards.get(&shard) else {
            return Err(refused(format!("shard {shard} does not exist")));
        };
        // As it is: what is known of all placing is written with any row.
        self.writes.push(shard_write(record));
        let pins = &mut self.topology.placement.pins;
        pins.retain(|pin| pin.shard != shard);
        let Some(node) = node else { return Ok(()) };
        pins.push(LeaderPin { shard, node });
        self.choose_leader(shard, node)
    }

    /// An operation comes to a state. Says whether it was as the caller knows it; otherwise nothing changes.
    pub fn note(&mut self, known: &Operation, state: State) -> bool {
        if self.topology.operations.get(&known.id) != Some(known) {
            return false;
        }
        if state == State::Transferring
            && let Some(record) = self.topology.shards.get_mut(&known.shard)
            && let Some(at) = record.replicas.iter().position(|placed| Some(seat(placed)) == known.from)
        {
            // Leadership does not return to a replica that leaves.
            let leaves = record.replicas.remove(at);
            record.replicas.push(leaves);
            self.writes.push(shard_write(record));
        }
        self.put(Operation { state, changed_at: self.at, ..known.clone() });
        true
    }

    /// The group has changed: the new replica gets the place of the old one, whose data is deleted.
    pub fn settle(&mut self, known: &Operation) -> bool {
        let state = if known.from.is_some() { State::Deleting } else { State::Done };
        if !self.note(known, state) {
            return false;
        }
        if let Some(record) = self.topology.shards.get_mut(&known.shard) {
            let new = PlacedReplica { replica: known.to.replica, node: known.to.node };
            match record.replicas.iter_mut().find(|placed| Some(seat(placed)) == known.from) {
                Some(old) => *old = new,
                None => record.replicas.push(new),
            }
            if known.leads
                && let Some(at) = record.replicas.iter().position(|placed| *placed == new)
            {
                record.replicas.swap(0, at);
            }
            self.writes.push(shard_write(record));
        }
        let moved: BTreeSet<ShardId> = self.topology.placement.moved.iter().copied().chain([known.shard]).collect();
        self.topology.placement.moved = moved.into_iter().collect();
        true
    }

    /// The operation ends without effect.
    pub(crate) fn give_up(&mut self, known: &Operation, state: State) -> bool {
        let noted = self.note(known, state);
        let goes_elsewhere = |other: &Operation| {
            other.shard == known.shard && other.from == known.from && other.state.holds_group() && !other.cancelled
        };
        if noted
            && known.leads
            && let Some(from) = known.from
            && !self.topology.operations.values().any(goes_elsewhere)
        {
            // It is there: nothing has changed.
            let _ = self.prefer_leader(known.shard, from.node);
        }
        noted
    }

    /// Asks for an operation to end without effect.
    pub fn cancel(&mut self, id: OperationId) -> Result<Operation, ClusterError> {
        let Some(operation) = self.topology.operations.get(&id) else {
            return Err(refused(format!("operation {id} does not exist")));
        };
        let Operation { shard, from, to, state, .. } = operation;
        if state.is_over() {
            return Err(refused(format!("operation {id} has already ended: {}", state.as_str())));
        }
        if !state.may_be_cancelled() {
            let back = from.map_or_else(String::new, |from| {
                format!(", then run `baton cluster move {shard} --from {} --to {}` to undo it", to.node, from.node)
            });
            return Err(refused(format!(
                "cannot cancel operation {id} ({}): the members of shard {shard} have changed or are about to. Let it \
                 finish{back}",
                state.as_str()
            )));
        }
        let operation = Operation { cancelled: true, ..operation.clone() };
        self.put(operation.clone());
        // The move after this one has nothing to move: it has not begun, because operations of a shard take turns.
        let is_after =
            |next: &&Operation| next.from == Some(operation.to) && !next.cancelled && next.state.may_be_cancelled();
        let next = self.topology.operations.values().find(is_after).map(|next| next.id);
        if let Some(next) = next {
            self.cancel(next)?;
        }
        Ok(operation)
    }

    /// From now on nodes write this for each other, if `asked` are still all there are.
    pub(crate) fn raise_format(&mut self, format: DataFormat, asked: &BTreeSet<NodeId>) -> Result<(), ClusterError> {
        if !self.topology.nodes.keys().eq(asked) {
            return Err(refused("the cluster's membership has changed".to_owned()));
        }
        let Some(cluster) = self.topology.cluster.as_mut().filter(|cluster| cluster.format < format.0) else {
            return Err(refused(format!("the cluster already uses data format {format}")));
        };
        cluster.format = format.0;
        self.writes.push(cluster_write(cluster));
        Ok(())
    }

    /// Writes nothing of all that was decided.
    pub fn forget(&mut self) {
        self.writes.clear();
    }

    fn put(&mut self, operation: Operation) {
        self.writes.push(operation_write(&operation));
        self.topology.operations.insert(operation.id, operation);
    }

    fn forget_old(&mut self) {
        let over = self.topology.operations.values().filter(|operation| operation.state.is_over());
        let over: Vec<OperationId> = over.map(|operation| operation.id).collect();
        for id in over.iter().take(over.len().saturating_sub(ENDED_MAX)) {
            self.topology.operations.remove(id);
            self.writes.push(operation_deletion(*id));
        }
    }
}

fn no_such_shard(shard: ShardId) -> ClusterError {
    refused(format!("shard {shard} does not exist: `baton cluster status` lists the shards"))
}

fn refused(reason: String) -> ClusterError {
    ClusterError::Refused { reason }
}

#[cfg(test)]
mod tests;
