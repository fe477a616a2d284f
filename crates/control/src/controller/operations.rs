//! Executes *operations*, each of which adds or moves one replica of a shard. Runs on the leader of the system group
//! (the Raft group for cluster-wide state).
//!
//! Each round queries the shard's leader, stores the operation's next state and requests the next membership change.
//! `baton_placement::operation` decides what comes next. Only status information is kept in memory, so a new leader
//! continues where the old one stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use baton_model::ids::{NodeId, ShardId};
use baton_placement::observed::{MoveTargetError, ObservedState};
use baton_placement::operation::{
    GroupView, MembershipStep, MoveAction, MoveOperation, MoveState, OperationId, SnapshotProgress, next_action,
};
use baton_placement::schedule::due_operations;
use baton_ports::errors::ClusterError;
use baton_rpc::peer::channels::PeerChannels;
use baton_rpc::peer::membership_step::{ShardReplicaReport, request_step};
use baton_storage::records::NodeRecord;
use futures::future::{BoxFuture, join_all};
use jiff::SignedDuration;
use tokio::time::Instant;

use crate::suppression::SuppressionList;
use crate::system::SystemGroup;
use crate::system::topology::Topology;
use crate::system::update::TopologyUpdate;

/// The pause between rounds. Each round costs a call to the shard's leader for every running operation.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// An operation that waits in one state for longer is stuck, and no longer counts towards the concurrency limits.
const STUCK_AFTER: SignedDuration = SignedDuration::from_secs(30);
/// How long a leadership transfer is attempted before the leader is removed from the voters anyway.
const LEADER_TRANSFER_TIMEOUT: SignedDuration = SignedDuration::from_secs(10);
/// How long a node may take to report its view of a shard.
pub(super) const STATUS_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a membership change may take to commit its log entries. A repeated request continues the change.
const STEP_TIMEOUT: Duration = Duration::from_secs(5);

/// The status of copying a shard's data to a new replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransferStatus {
    /// The bytes sent so far, and in total.
    pub progress: SnapshotProgress,
    /// The average transfer rate.
    pub bytes_per_second: u64,
}

/// Gives the controller the same access to this node's replicas that it has to other nodes' by RPC.
pub trait MembershipExecutor: Send + Sync {
    /// Executes one step of a shard's membership change if this node leads the shard, and returns this node's view of
    /// it.
    fn execute_step(
        &self,
        shard: ShardId,
        step: MembershipStep,
    ) -> BoxFuture<'_, Result<ShardReplicaReport, ClusterError>>;
}

/// What each operation is waiting for, for display to operators. Known only to the node that runs the controller.
#[derive(Default)]
pub struct OperationWaits {
    by_operation: Mutex<BTreeMap<OperationId, OperationWait>>,
}

#[derive(Default)]
struct OperationWait {
    /// `None` if the operation is not waiting.
    reason: Option<String>,
    samples: Option<TransferSamples>,
}

/// The first sample (in bytes sent) and the latest sample of a data transfer, each with its time.
#[derive(Clone, Copy)]
struct TransferSamples {
    first: (u64, Instant),
    last: (SnapshotProgress, Instant),
}

impl TransferSamples {
    /// Adds a sample to `before`. If the byte count has fallen, the transfer has restarted, and so does the sampling.
    fn with_sample(before: Option<Self>, progress: SnapshotProgress, now: Instant) -> Self {
        let before = before.filter(|before| before.last.0.sent <= progress.sent);
        Self { first: before.map_or((progress.sent, now), |before| before.first), last: (progress, now) }
    }

    fn transfer(&self) -> TransferStatus {
        let (sent, since) = self.first;
        let (progress, at) = self.last;
        let millis = u64::try_from(at.duration_since(since).as_millis()).unwrap_or(u64::MAX);
        let arrived = progress.sent.saturating_sub(sent);
        TransferStatus { progress, bytes_per_second: arrived.saturating_mul(1_000).checked_div(millis).unwrap_or(0) }
    }
}

impl OperationWaits {
    /// Returns what an operation is waiting for, and its data transfer. Both are empty if this node is not executing
    /// it.
    pub fn get(&self, operation: OperationId) -> (String, Option<TransferStatus>) {
        let waits = self.lock();
        let wait = waits.get(&operation);
        wait.map_or_default(|wait| (wait.reason.clone().unwrap_or_default(), wait.samples.map(|data| data.transfer())))
    }

    pub(super) fn set(&self, operation: OperationId, reason: Option<String>, progress: Option<SnapshotProgress>) {
        let mut waits = self.lock();
        let wait = waits.entry(operation).or_default();
        wait.reason = reason;
        wait.samples = progress.map(|progress| TransferSamples::with_sample(wait.samples, progress, Instant::now()));
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<OperationId, OperationWait>> {
        // A panic cannot leave the map half updated.
        self.by_operation.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Executes replica moves and shard splits.
#[derive(Clone)]
pub struct PlacementController {
    /// The system group.
    pub system: Arc<SystemGroup>,
    /// The suppression list.
    pub list: Arc<SuppressionList>,
    /// The connections to the other nodes.
    pub peers: PeerChannels,
    /// Handles the requests that are addressed to this node.
    pub local: Arc<dyn MembershipExecutor>,
    /// What each running operation waits for.
    pub waits: Arc<OperationWaits>,
}

impl PlacementController {
    /// Executes operations until the task is dropped. Must run on the leader of the system group.
    pub async fn run(self) {
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;

            let topology = self.system.topology();
            let is_idle = topology.operations.values().all(|operation| operation.state.is_finished());
            let observed = if is_idle { ObservedState::default() } else { self.system.observed(&topology) };
            let due =
                due_operations(topology.operations.values(), &topology.balancer, &observed, |it| self.is_stuck(it));
            let is_split = |id: &OperationId| topology.splits.get(id).is_some_and(|split| !split.state.is_finished());
            self.waits.lock().retain(|id, _| is_split(id) || due.iter().any(|operation| operation.id == *id));
            join_all(due.iter().map(|operation| self.drive(operation, &topology))).await;
        }
    }

    async fn drive(&self, operation: &MoveOperation, topology: &Topology) {
        let mut progress = None;
        let result = match operation.state {
            MoveState::Deleting => self.finish_deletion(operation, topology).await,
            _ => self.advance(operation, topology, &mut progress).await,
        };
        self.waits.set(operation.id, result.err(), progress);
    }

    /// Takes an operation's next step, and sets `progress` to that of its data transfer. The error says what the
    /// operation is waiting for.
    async fn advance(
        &self,
        operation: &MoveOperation,
        topology: &Topology,
        progress: &mut Option<SnapshotProgress>,
    ) -> Result<(), String> {
        let shard = operation.shard;
        let view = self.find_leader(shard, topology).await;
        let (leader, view) = view.ok_or_else(|| format!("shard {shard} has no leader"))?;
        *progress = view.snapshots.get(&operation.to.replica).copied();
        let no_successor =
            operation.state == MoveState::Transferring && self.time_in_state(operation) > LEADER_TRANSFER_TIMEOUT;
        match next_action(operation, &view, no_successor) {
            MoveAction::Request(state, step) => {
                // The disk may have filled up while the move was waiting for its turn.
                if let MembershipStep::AddLearner(location) = &step
                    && let Err(error @ MoveTargetError::NoSpace(..)) =
                        self.system.observed(topology).may_receive(location.node, shard)
                {
                    return Err(error.to_string());
                }
                if state == operation.state || self.write(|update| update.set_operation_state(operation, state)).await?
                {
                    self.request_step(leader, shard, step, STEP_TIMEOUT).await?;
                }
                Ok(())
            }
            MoveAction::Wait(state, reason) => {
                if state != operation.state {
                    self.write(|update| update.set_operation_state(operation, state)).await?;
                }
                Err(reason)
            }
            MoveAction::Commit => self.write(|update| update.commit_move(operation)).await.map(|_| ()),
            MoveAction::Abandon(ended) => {
                self.write(|update| update.abandon_operation(operation, ended)).await.map(|_| ())
            }
        }
    }

    fn time_in_state(&self, operation: &MoveOperation) -> SignedDuration {
        self.system.now().duration_since(operation.changed_at)
    }

    fn is_stuck(&self, operation: &MoveOperation) -> bool {
        let (waits_for, transfer) = self.waits.get(operation.id);
        let is_progressing = transfer.is_some_and(|transfer| transfer.bytes_per_second > 0);
        !waits_for.is_empty() && !is_progressing && self.time_in_state(operation) > STUCK_AFTER
    }

    /// Marks an operation as done if its old replica has been deleted. The error says what it is waiting for. A node
    /// that has become unreachable deletes the replica when it returns.
    async fn finish_deletion(&self, operation: &MoveOperation, topology: &Topology) -> Result<(), String> {
        let from = operation.from.filter(|from| !self.system.silent_nodes(topology).contains(&from.node));
        if let Some((from, node)) = from.and_then(|from| Some((from, topology.nodes.get(&from.node)?))) {
            let response = self.request_step(node, operation.shard, MembershipStep::Inspect, STATUS_TIMEOUT).await;
            let response = response.map_err(|reason| format!("node {} is not responding: {reason}", from.node))?;
            if response.replica == Some(from.replica) {
                return Err(format!(
                    "node {} is finishing its delivery attempts, and then deletes the old replica",
                    from.node
                ));
            }
        }
        self.write(|update| update.set_operation_state(operation, MoveState::Done)).await.map(|_| ())
    }

    /// Queries all nodes that may have a replica of a shard, and returns the leader with its view of the Raft group.
    async fn find_leader<'t>(&self, shard: ShardId, topology: &'t Topology) -> Option<(&'t NodeRecord, GroupView)> {
        let placed =
            topology.shards.get(&shard).into_iter().flat_map(|record| &record.replicas).map(|placed| placed.node);
        let arriving =
            topology.operations.values().filter(|operation| operation.shard == shard && !operation.state.is_finished());
        let nodes: BTreeSet<NodeId> = placed.chain(arriving.map(|operation| operation.to.node)).collect();
        let nodes = nodes.iter().filter_map(|node| topology.nodes.get(node));
        let requests = nodes.map(|node| async move {
            (node, self.request_step(node, shard, MembershipStep::Inspect, STATUS_TIMEOUT).await)
        });
        let responses = join_all(requests).await.into_iter();
        let leaders = responses.filter_map(|(node, response)| Some((node, response.ok()?.group?)));
        leaders.max_by_key(|(_, view)| view.term)
    }

    pub(super) async fn request_step(
        &self,
        node: &NodeRecord,
        shard: ShardId,
        step: MembershipStep,
        time_limit: Duration,
    ) -> Result<ShardReplicaReport, String> {
        if node.node != self.system.node() {
            return request_step(&self.peers, &node.peer_address, shard, step, time_limit)
                .await
                .map_err(|error| error.to_string());
        }
        let response = tokio::time::timeout(time_limit, self.local.execute_step(shard, step)).await;
        response.map_err(|_| format!("no response within {time_limit:?}"))?.map_err(|error| error.to_string())
    }

    async fn write(&self, change: impl FnOnce(&mut TopologyUpdate) -> bool + Send) -> Result<bool, String> {
        let written = self.system.update_topology(|update| Ok::<_, ClusterError>(change(update))).await;
        written.map_err(|error| error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transfer_rate_is_measured_from_the_first_sample() {
        let began = Instant::now();
        let progress = |sent| SnapshotProgress { sent, total: 100 };
        let at = |seconds| began + Duration::from_secs(seconds);
        let first = TransferSamples::with_sample(None, progress(40), at(0));
        assert_eq!(first.transfer().bytes_per_second, 0);
        let later = TransferSamples::with_sample(Some(first), progress(60), at(4));
        assert_eq!(later.transfer(), TransferStatus { progress: progress(60), bytes_per_second: 5 });
        let restarted = TransferSamples::with_sample(Some(later), progress(10), at(5));
        assert_eq!(restarted.transfer().bytes_per_second, 0);
    }
}
