//! Carries operations out, on the leader of the system group: looks at each shard, writes what comes next, asks for it.
//!
//! Nothing is remembered between two looks but what people are told, so that the next leader continues where this one died. What is
//! next is for `baton_placement::operation` to say.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use baton_model::ids::{NodeId, ShardId};
use baton_placement::observed::TargetError;
use baton_placement::operation::{Next, Operation, OperationId, Seen, Sending, State, Step, next};
use baton_ports::errors::ClusterError;
use baton_rpc::peer::channels::PeerChannels;
use baton_rpc::peer::membership_step::{ShardReplicaReport, request_step};
use baton_storage::records::{NodeRecord, NodeRestriction};
use futures::future::{BoxFuture, join_all};
use jiff::SignedDuration;
use tokio::time::Instant;

use crate::suppression::SuppressionList;
use crate::system::SystemGroup;
use crate::system::placing::Placing;
use crate::system::topology::Topology;

/// How often operations are looked after. Each look at one costs a call to its shard's leader.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// An operation that is in the same state for longer waits for something, and keeps no other from beginning.
const STUCK_AFTER: SignedDuration = SignedDuration::from_secs(30);
/// How long a transfer of leadership is tried before the leader is voted out.
const TRANSFER_MAX: SignedDuration = SignedDuration::from_secs(10);
/// How long a node may take to say what it sees.
pub(super) const LOOK_MAX: Duration = Duration::from_secs(1);
/// How long a step may take: some entries that a quorum must have. Asked again, it continues.
const STEP_MAX: Duration = Duration::from_secs(5);

/// Data on its way.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Transfer {
    /// How much.
    pub sending: Sending,
    /// How much arrives in a second.
    pub bytes_per_second: u64,
}

/// The replicas on this node, which the controller asks as it asks those of other nodes.
pub trait Steer: Send + Sync {
    /// Makes a step towards other members of a shard, if this node leads it, and tells what this node has and sees of it.
    fn steer(&self, shard: ShardId, step: Step) -> BoxFuture<'_, Result<ShardReplicaReport, ClusterError>>;
}

/// What operations wait for, for people. Known to the node that looks after them.
#[derive(Default)]
pub struct Waits {
    by_operation: Mutex<BTreeMap<OperationId, Wait>>,
}

#[derive(Default)]
struct Wait {
    /// Empty if for nothing.
    reason: String,
    arriving: Option<Arriving>,
}

/// Data on its way, as it was first seen and as it was seen last.
#[derive(Clone, Copy)]
struct Arriving {
    first: (u64, Instant),
    last: (Sending, Instant),
}

impl Arriving {
    /// Another look at what may be another transfer.
    fn look(before: Option<Self>, sending: Sending, now: Instant) -> Self {
        let before = before.filter(|before| before.last.0.sent <= sending.sent);
        Self { first: before.map_or((sending.sent, now), |before| before.first), last: (sending, now) }
    }

    fn transfer(&self) -> Transfer {
        let (sent, since) = self.first;
        let (sending, at) = self.last;
        let millis = u64::try_from(at.duration_since(since).as_millis()).unwrap_or(u64::MAX);
        let arrived = sending.sent.saturating_sub(sent);
        Transfer { sending, bytes_per_second: arrived.saturating_mul(1_000).checked_div(millis).unwrap_or(0) }
    }
}

impl Waits {
    /// What an operation waits for, and what is on its way for it; nothing if this node does not look after it.
    pub fn of(&self, operation: OperationId) -> (String, Option<Transfer>) {
        let waits = self.lock();
        let wait = waits.get(&operation);
        wait.map(|wait| (wait.reason.clone(), wait.arriving.map(|data| data.transfer()))).unwrap_or_default()
    }

    pub(super) fn note(&self, operation: OperationId, reason: String, sending: Option<Sending>) {
        let mut waits = self.lock();
        let wait = waits.entry(operation).or_default();
        wait.reason = reason;
        wait.arriving = sending.map(|sending| Arriving::look(wait.arriving, sending, Instant::now()));
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<OperationId, Wait>> {
        // Nothing is half done when it panics.
        self.by_operation.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Looks after operations.
#[derive(Clone)]
pub struct Controller {
    /// The system group.
    pub system: Arc<SystemGroup>,
    /// The suppression list.
    pub list: Arc<SuppressionList>,
    /// The connections to the other nodes.
    pub peers: PeerChannels,
    /// This node as it answers others.
    pub here: Arc<dyn Steer>,
    /// What each running operation waits for.
    pub waits: Arc<Waits>,
}

impl Controller {
    /// Runs on the leader of the system group.
    pub async fn run(self) {
        loop {
            tokio::time::sleep(LOOK_EVERY).await;

            let topology = self.system.topology();
            let due = due(&topology, |operation| self.is_stuck(operation));
            let is_split = |id: &OperationId| topology.splits.get(id).is_some_and(|split| !split.state.is_over());
            self.waits.lock().retain(|id, _| is_split(id) || due.iter().any(|operation| operation.id == *id));
            join_all(due.iter().map(|operation| self.look_after(operation, &topology))).await;
        }
    }

    async fn look_after(&self, operation: &Operation, topology: &Topology) {
        let mut sending = None;
        let looked = match operation.state {
            State::Deleting => self.see_deleted(operation, topology).await,
            _ => self.advance(operation, topology, &mut sending).await,
        };
        self.waits.note(operation.id, looked.err().unwrap_or_default(), sending);
    }

    /// Does what is next, and notes what is on its way to the new replica. An error says what it waits for.
    async fn advance(
        &self,
        operation: &Operation,
        topology: &Topology,
        sending: &mut Option<Sending>,
    ) -> Result<(), String> {
        let shard = operation.shard;
        let seen = self.find_leader(shard, topology).await;
        let (leader, seen) = seen.ok_or_else(|| format!("shard {shard} has no leader"))?;
        *sending = seen.sending.get(&operation.to.replica).copied();
        let no_successor = operation.state == State::Transferring && self.since(operation) > TRANSFER_MAX;
        match next(operation, &seen, no_successor) {
            Next::Ask(state, step) => {
                // The disk may have filled up while the move was waiting for its turn.
                if let Step::Add(seat) = &step
                    && let Err(error @ TargetError::NoSpace(..)) =
                        self.system.observed(topology).may_take(seat.node, shard)
                {
                    return Err(error.to_string());
                }
                if state == operation.state || self.write(|placing| placing.note(operation, state)).await? {
                    self.ask(leader, shard, step, STEP_MAX).await?;
                }
                Ok(())
            }
            Next::Wait(state, reason) => {
                if state != operation.state {
                    self.write(|placing| placing.note(operation, state)).await?;
                }
                Err(reason)
            }
            Next::Place => self.write(|placing| placing.settle(operation)).await.map(|_| ()),
            Next::GiveUp(ended) => self.write(|placing| placing.give_up(operation, ended)).await.map(|_| ()),
        }
    }

    /// For how long it is in its state.
    fn since(&self, operation: &Operation) -> SignedDuration {
        self.system.now().duration_since(operation.changed_at)
    }

    fn is_stuck(&self, operation: &Operation) -> bool {
        let (waits_for, transfer) = self.waits.of(operation.id);
        let arrives = transfer.is_some_and(|transfer| transfer.bytes_per_second > 0);
        !waits_for.is_empty() && !arrives && self.since(operation) > STUCK_AFTER
    }

    /// Waits until the old replica is gone from its node. For a node that is decommissioned, `done` means that it can be removed: its data
    /// is not waited for if it is away, but the other nodes must have the suppression list.
    async fn see_deleted(&self, operation: &Operation, topology: &Topology) -> Result<(), String> {
        let from = operation.from.and_then(|from| Some((from, topology.nodes.get(&from.node)?)));
        if let Some((from, node)) = from {
            let leaves =
                topology.duties.get(&from.node).is_some_and(|record| record.duty == NodeRestriction::Decommissioning);
            if !leaves || !self.system.away(topology).contains(&from.node) {
                let there = self.ask(node, operation.shard, Step::Look, LOOK_MAX).await;
                let there = there.map_err(|reason| {
                    format!("the old replica will be deleted when node {} is reachable again: {reason}", from.node)
                })?;
                if there.replica == Some(from.replica) {
                    return Err(format!("node {} is deleting the old replica", from.node));
                }
            }
            if leaves && let Some(other) = self.list.nodes_behind().await.iter().find(|other| **other != from.node) {
                return Err(format!("node {other} does not have an up-to-date copy of the suppression list yet"));
            }
        }
        self.write(|placing| placing.note(operation, State::Done)).await.map(|_| ())
    }

    /// The leader of a shard, among all nodes that may have a replica of it.
    async fn find_leader<'t>(&self, shard: ShardId, topology: &'t Topology) -> Option<(&'t NodeRecord, Seen)> {
        let placed =
            topology.shards.get(&shard).into_iter().flat_map(|record| &record.replicas).map(|placed| placed.node);
        let arriving =
            topology.operations.values().filter(|operation| operation.shard == shard && !operation.state.is_over());
        let nodes: BTreeSet<NodeId> = placed.chain(arriving.map(|operation| operation.to.node)).collect();
        let nodes = nodes.iter().filter_map(|node| topology.nodes.get(node));
        let looks = nodes.map(|node| async move { (node, self.ask(node, shard, Step::Look, LOOK_MAX).await) });
        let answers = join_all(looks).await.into_iter();
        let leaders = answers.filter_map(|(node, answer)| Some((node, answer.ok()?.group?)));
        leaders.max_by_key(|(_, seen)| seen.term)
    }

    pub(super) async fn ask(
        &self,
        node: &NodeRecord,
        shard: ShardId,
        step: Step,
        max: Duration,
    ) -> Result<ShardReplicaReport, String> {
        if node.node != self.system.node() {
            return request_step(&self.peers, &node.peer_address, shard, step, max)
                .await
                .map_err(|error| error.to_string());
        }
        let steered = tokio::time::timeout(max, self.here.steer(shard, step)).await;
        steered.map_err(|_| format!("no response within {max:?}"))?.map_err(|error| error.to_string())
    }

    async fn write(&self, change: impl FnOnce(&mut Placing) -> bool + Send) -> Result<bool, String> {
        let written = self.system.place(|placing| Ok::<_, ClusterError>(change(placing))).await;
        written.map_err(|error| error.to_string())
    }
}

/// The operations to look after: of each shard the first whose group may change, as many as may at a time, in the cluster and on each
/// node; and all that only wait for old data to go, or for something that may never come.
fn due(topology: &Topology, is_stuck: impl Fn(&Operation) -> bool) -> Vec<Operation> {
    let busy_max = topology.balancer.moves_at_once;
    let busy_on_node_max = topology.balancer.moves_per_node;
    let mut shards = BTreeSet::new();
    let mut busy = 0;
    let mut busy_on = BTreeMap::<NodeId, u32>::new();
    let mut open: Vec<_> = topology.operations.values().filter(|operation| !operation.state.is_over()).collect();
    // What has begun continues, whatever else has room.
    open.sort_by_key(|operation| operation.state == State::Pending);
    open.retain(|operation| {
        if !operation.state.holds_group() {
            return true;
        }
        let is_stuck = is_stuck(operation);
        let nodes = || operation.from.map(|from| from.node).into_iter().chain([operation.to.node]);
        let has_room =
            busy < busy_max && nodes().all(|node| busy_on.get(&node).is_none_or(|on| *on < busy_on_node_max));
        // Also one that has no room keeps those behind it waiting: they begin where it ends.
        let is_due = shards.insert(operation.shard) && (is_stuck || has_room);
        if is_due && !is_stuck {
            busy += 1;
            nodes().for_each(|node| *busy_on.entry(node).or_default() += 1);
        }
        is_due
    });
    open.into_iter().cloned().collect()
}

#[cfg(test)]
mod tests {
    use baton_model::ids::ReplicaId;
    use baton_placement::balancer::Balancer;
    use baton_placement::operation::Seat;
    use jiff::Timestamp;

    use super::*;

    fn operation(id: u64, shard: u32, state: State) -> Operation {
        Operation {
            id: OperationId(id),
            shard: ShardId(shard),
            from: None,
            to: Seat { replica: ReplicaId(id), node: NodeId(id) },
            leads: false,
            state,
            cancelled: false,
            target_lost: false,
            by: String::new(),
            begun_at: Timestamp::UNIX_EPOCH,
            changed_at: Timestamp::UNIX_EPOCH,
        }
    }

    #[test]
    fn operations_of_a_shard_take_turns_and_those_that_only_wait_take_no_place() {
        let mut operations = vec![operation(1, 0, State::CatchingUp), operation(2, 0, State::Pending)];
        operations.extend((3..9).map(|id| operation(id, u32::try_from(id).unwrap(), State::Pending)));
        operations.extend([operation(9, 20, State::Deleting), operation(10, 21, State::Done)]);
        let operations = operations.into_iter().map(|operation| (operation.id, operation)).collect();
        let topology = Topology { operations, ..Topology::default() };
        let ids = |due: Vec<Operation>| due.iter().map(|operation| operation.id.0).collect::<Vec<_>>();
        assert_eq!(ids(due(&topology, |_| false)), [1, 9, 3, 4, 5]);
        assert_eq!(ids(due(&topology, |operation| operation.id.0 < 4)), [1, 9, 3, 4, 5, 6, 7]);
        let throttled = Topology { balancer: Balancer { moves_at_once: 1, ..Balancer::default() }, ..topology };
        assert_eq!(ids(due(&throttled, |_| false)), [1, 9]);
    }

    #[test]
    fn a_node_takes_part_in_few_operations_and_what_has_begun_continues() {
        let to = |node: u64, operation: Operation| Operation {
            to: Seat { node: NodeId(node), ..operation.to },
            ..operation
        };
        let operations = [
            to(8, operation(1, 0, State::Pending)),
            to(8, operation(2, 1, State::Pending)),
            to(9, operation(3, 2, State::Pending)),
            to(8, operation(4, 3, State::CatchingUp)),
            // There is room for it, but not for the one before it.
            to(7, operation(5, 1, State::Pending)),
        ];
        let operations = operations.into_iter().map(|operation| (operation.id, operation)).collect();
        let balancer = Balancer { moves_per_node: 2, ..Balancer::default() };
        let topology = Topology { operations, balancer, ..Topology::default() };
        let ids = due(&topology, |_| false).iter().map(|operation| operation.id.0).collect::<Vec<_>>();
        assert_eq!(ids, [4, 1, 3]);
    }

    #[test]
    fn a_rate_counts_from_the_first_look_at_a_transfer() {
        let began = Instant::now();
        let sending = |sent| Sending { sent, total: 100 };
        let at = |seconds| began + Duration::from_secs(seconds);
        let first = Arriving::look(None, sending(40), at(0));
        assert_eq!(first.transfer().bytes_per_second, 0);
        let later = Arriving::look(Some(first), sending(60), at(4));
        assert_eq!(later.transfer(), Transfer { sending: sending(60), bytes_per_second: 5 });
        let anew = Arriving::look(Some(later), sending(10), at(5));
        assert_eq!(anew.transfer().bytes_per_second, 0);
    }
}
