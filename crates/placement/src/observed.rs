//! The observed state of a cluster: reachability, replication lag, disk space and load. Readiness, health checks,
//! maintenance and planning are all based on it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use baton_model::ids::{NodeId, ReplicaId, ShardId};
use jiff::Timestamp;

use crate::fitness::{Fitness, NodeCondition};

/// A replica that lags by more counts as absent, because writes would stall if a quorum needed it.
pub const LAG_MAX: Duration = Duration::from_secs(5);

/// One of a cluster's Raft groups.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RaftGroup {
    /// The group that stores the cluster's topology and documents.
    System,
    /// The group that stores the addresses which must not get messages.
    SuppressionList,
    /// The group of a shard.
    Shard(ShardId),
}

/// What a node reports about itself.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NodeStatus {
    /// The free disk space above the minimum that the node keeps.
    pub spare_bytes: u64,
    /// The replicas that run on the node.
    pub replicas: BTreeMap<RaftGroup, ReplicaStatus>,
    /// The lowest valid replica id of each shard that the node knows to have been rebuilt. Lower ids predate the
    /// rebuild.
    pub fences: BTreeMap<ShardId, ReplicaId>,
    /// How suitable the node finds itself as a leader.
    pub fitness: Fitness,
    /// The measurements with which its peers compare their own.
    pub condition: NodeCondition,
}

/// What a node reports about one replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ReplicaStatus {
    /// How far back acknowledged writes may be missing from the replica. `None` if it has not caught up since it
    /// started.
    pub lag: Option<Duration>,
    /// Whether the replica is the leader, and a quorum follows it.
    pub leads: bool,
    /// Its approximate size on disk.
    pub bytes: u64,
    /// The microseconds per second that the replica has spent on customers' decisions, averaged over about ten minutes.
    pub load: u64,
    /// The time of the last applied write, if any. It is customer time, the clock of rules and timers, which tests can
    /// advance.
    pub applied_at: Option<Timestamp>,
}

/// What one node knows about all nodes.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ObservedState {
    /// The nodes that do not respond.
    pub unreachable: BTreeSet<NodeId>,
    /// The nodes that an operator may stop at any moment.
    pub in_maintenance: BTreeSet<NodeId>,
    /// The latest reports. A node that has sent none is assumed to be current and to have space.
    pub statuses: BTreeMap<NodeId, NodeStatus>,
    /// The nodes that vote in each group.
    pub voters: BTreeMap<RaftGroup, BTreeSet<NodeId>>,
    /// The voters that a move may already have given to a shard. Joint consensus needs a majority of these too.
    pub next_voters: BTreeMap<RaftGroup, BTreeSet<NodeId>>,
}

/// Why a node must not stop.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct QuorumAtRisk {
    /// The groups that would lose their quorum.
    pub groups: Vec<RaftGroup>,
    /// Their other voters that are unreachable, unfit or in maintenance.
    pub absent: BTreeSet<NodeId>,
    /// Their other voters that are still catching up.
    pub behind: BTreeSet<NodeId>,
    /// Their other voters, if broken links keep those from forming a quorum.
    pub separated: BTreeSet<NodeId>,
}

/// Why a node cannot receive a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MoveTargetError {
    /// The node does not respond.
    Unreachable(NodeId),
    /// The node needs more than this many spare bytes.
    NoSpace(NodeId, u64),
}

impl NodeStatus {
    fn has_link_to(&self, node: NodeId) -> bool {
        self.condition.links.contains_key(&node)
    }
}

impl ObservedState {
    /// Checks that every group keeps its quorum without the node. Groups of one or two voters are ignored: they always
    /// need every voter, so waiting would not help the operator.
    pub fn may_stop(&self, node: NodeId) -> Result<(), QuorumAtRisk> {
        let is_unfit = |other: &NodeId| self.statuses.get(other).is_some_and(|status| status.fitness == Fitness::Unfit);
        let is_absent =
            |other: &NodeId| self.unreachable.contains(other) || is_unfit(other) || self.in_maintenance.contains(other);
        let mut risk = QuorumAtRisk::default();
        for (group, voters) in self.voters.iter().filter(|(_, voters)| voters.len() > 2 && voters.contains(&node)) {
            let others = voters.iter().copied().filter(|other| *other != node);
            let (missing, present): (Vec<_>, Vec<_>) =
                others.partition(|other| is_absent(other) || self.is_behind(*other, *group));
            if !is_majority(present.len(), voters) {
                risk.groups.push(*group);
                risk.absent.extend(missing.iter().copied().filter(is_absent));
                risk.behind.extend(missing.into_iter().filter(|other| !is_absent(other)));
            } else if !present.iter().any(|leader| is_majority(self.count_linked(*leader, &present), voters)) {
                risk.groups.push(*group);
                risk.separated.extend(present);
            }
        }
        if risk.groups.is_empty() { Ok(()) } else { Err(risk) }
    }

    /// Counts those of `nodes` that `from` reaches, including itself. A link counts as broken only once that has
    /// degraded the node, because a report may predate a peer's restart.
    fn count_linked(&self, from: NodeId, nodes: &[NodeId]) -> usize {
        let degraded = self.statuses.get(&from).filter(|status| status.fitness == Fitness::Degraded);
        nodes.iter().filter(|node| **node == from || degraded.is_none_or(|status| status.has_link_to(**node))).count()
    }

    /// Checks that the node can receive a replica of the shard. It needs space for both the snapshot file and the
    /// installed rows.
    pub fn may_receive(&self, node: NodeId, shard: ShardId) -> Result<(), MoveTargetError> {
        if self.unreachable.contains(&node) {
            return Err(MoveTargetError::Unreachable(node));
        }
        let needed_bytes = self.shard_bytes(shard).saturating_mul(2);
        match self.statuses.get(&node) {
            Some(status) if status.spare_bytes <= needed_bytes => Err(MoveTargetError::NoSpace(node, needed_bytes)),
            _ => Ok(()),
        }
    }

    /// Reserves the space that an incoming replica of the shard still needs on the node.
    pub fn reserve(&mut self, node: NodeId, shard: ShardId) {
        let arrived_bytes = self.replica(node, RaftGroup::Shard(shard)).map_or(0, |replica| replica.bytes);
        let missing_bytes = self.shard_bytes(shard) - arrived_bytes;
        if let Some(status) = self.statuses.get_mut(&node) {
            status.spare_bytes = status.spare_bytes.saturating_sub(missing_bytes);
            status.replicas.entry(RaftGroup::Shard(shard)).or_default().bytes += missing_bytes;
        }
    }

    /// Whether the node's replica lags too far to count towards a quorum.
    pub fn is_behind(&self, node: NodeId, group: RaftGroup) -> bool {
        self.statuses.contains_key(&node)
            && self.replica(node, group).and_then(|replica| replica.lag).is_none_or(|lag| lag > LAG_MAX)
    }

    /// Returns whether too few voters are alive to elect a leader. This node's own links may be at fault, so a voter
    /// is alive if any node reaches it. The voter list may be stale during a move, so a group never counts as lost
    /// while a replica leads, nor a shard while one is current. The other groups have learners, which a leader without
    /// a quorum keeps current.
    pub fn has_lost_majority(&self, group: RaftGroup) -> bool {
        let reports = || self.statuses.iter().filter(|(node, _)| !self.unreachable.contains(node));
        let is_alive = |voter: &&NodeId| {
            !self.unreachable.contains(voter) || reports().any(|(_, status)| status.has_link_to(**voter))
        };
        let mut replicas = reports().filter_map(|(_, status)| status.replicas.get(&group));
        let mut configurations = self.voters.get(&group).into_iter().chain(self.next_voters.get(&group));
        configurations.any(|voters| !is_majority(voters.iter().filter(is_alive).count(), voters))
            && !replicas
                .any(|replica| replica.leads || (group.shard().is_some() && replica.lag == Some(Duration::ZERO)))
    }

    /// The latest report about a replica.
    pub fn replica(&self, node: NodeId, group: RaftGroup) -> Option<&ReplicaStatus> {
        self.statuses.get(&node)?.replicas.get(&group)
    }

    /// Whether a node votes in a group.
    pub fn votes_in(&self, group: RaftGroup, node: NodeId) -> bool {
        self.voters.get(&group).is_some_and(|voters| voters.contains(&node))
    }

    /// The reachable node that reports that it leads a shard.
    pub fn leader(&self, shard: ShardId) -> Option<NodeId> {
        let leads = |node: &NodeId| self.replica(*node, RaftGroup::Shard(shard)).is_some_and(|replica| replica.leads);
        self.statuses.keys().copied().find(|node| leads(node) && !self.unreachable.contains(node))
    }

    /// Whether a move from this node, or from none, restores a replica that the shard lacks.
    pub fn is_repair(&self, from: Option<NodeId>) -> bool {
        from.is_none_or(|node| self.unreachable.contains(&node))
    }

    /// The load of a shard. After a leader change one replica's average falls as another's rises, so they are added up.
    pub fn shard_load(&self, shard: ShardId) -> u64 {
        let reachable = self.statuses.keys().filter(|node| !self.unreachable.contains(node));
        reachable.filter_map(|node| self.replica(*node, RaftGroup::Shard(shard))).map(|replica| replica.load).sum()
    }

    /// Returns the node's total space for shards, used or free. It excludes space that other programs use.
    pub fn disk_bytes(&self, node: NodeId) -> Option<u64> {
        let status = self.statuses.get(&node)?;
        let shards = status.replicas.iter().filter(|(group, _)| group.shard().is_some());
        Some(status.spare_bytes.saturating_add(shards.map(|(_, replica)| replica.bytes).sum()))
    }

    /// The size of the largest replica of a shard.
    pub fn shard_bytes(&self, shard: ShardId) -> u64 {
        let replicas = self.statuses.values().filter_map(|status| status.replicas.get(&RaftGroup::Shard(shard)));
        replicas.map(|replica| replica.bytes).max().unwrap_or(0)
    }
}

/// Returns whether `count` voters are a majority of `voters`.
pub fn is_majority(count: usize, voters: &BTreeSet<NodeId>) -> bool {
    2 * count > voters.len()
}

impl RaftGroup {
    /// Returns the number that identifies the group in the Raft log.
    pub const fn number(self) -> u32 {
        match self {
            Self::System => 0,
            Self::SuppressionList => u32::MAX,
            Self::Shard(shard) => shard.0 + 1,
        }
    }

    /// The inverse of [`Self::number`].
    pub fn from_number(number: u32) -> Self {
        match number {
            0 => Self::System,
            u32::MAX => Self::SuppressionList,
            _ => Self::Shard(ShardId(number - 1)),
        }
    }

    /// Returns the shard, if this is a shard's group.
    pub fn shard(self) -> Option<ShardId> {
        if let Self::Shard(shard) = self { Some(shard) } else { None }
    }
}

impl fmt::Display for RaftGroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::System => f.write_str("the system group"),
            Self::SuppressionList => f.write_str("the suppression list"),
            Self::Shard(shard) => write!(f, "shard {shard}"),
        }
    }
}

impl fmt::Display for MoveTargetError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreachable(node) => {
                write!(f, "node {node} is down and cannot receive a replica: bring it back first")
            }
            Self::NoSpace(node, bytes) => write!(
                f,
                "node {node} has too little disk space for the replica: it needs {} MiB more than `storage.free_min_mib`",
                (bytes >> 20) + 1
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHARD: RaftGroup = RaftGroup::Shard(ShardId(0));

    /// Three voters with these lags in seconds. Their shard takes 100 bytes, and node 4 has 350 to spare.
    fn observed(lags: [Option<u64>; 3]) -> ObservedState {
        let status = |lag: Option<u64>| {
            let replica = ReplicaStatus { lag: lag.map(Duration::from_secs), bytes: 100, ..ReplicaStatus::default() };
            NodeStatus { replicas: [(SHARD, replica)].into(), ..NodeStatus::default() }
        };
        let empty = NodeStatus { spare_bytes: 350, ..NodeStatus::default() };
        ObservedState {
            statuses: (1..).map(NodeId).zip(lags.map(status).into_iter().chain([empty])).collect(),
            voters: [(SHARD, (1..=3).map(NodeId).collect())].into(),
            ..ObservedState::default()
        }
    }

    #[test]
    fn a_voter_that_lags_counts_as_absent() {
        assert_eq!(observed([Some(0), Some(0), Some(1)]).may_stop(NodeId(1)), Ok(()));
        for lag in [None, Some(6)] {
            let observed = observed([Some(0), Some(0), lag]);
            assert_eq!(observed.may_stop(NodeId(1)).unwrap_err().behind, [NodeId(3)].into());
            assert_eq!(observed.may_stop(NodeId(3)), Ok(()));
            assert_eq!(observed.may_stop(NodeId(4)), Ok(()));
        }
    }

    #[test]
    fn only_the_unfit_node_may_stop() {
        let mut observed = observed([Some(0); 3]);
        observed.statuses.get_mut(&NodeId(3)).unwrap().fitness = Fitness::Unfit;
        assert_eq!(observed.may_stop(NodeId(1)).unwrap_err().absent, [NodeId(3)].into());
        assert_eq!(observed.may_stop(NodeId(3)), Ok(()));
    }

    #[test]
    fn a_majority_is_lost_only_if_no_node_has_evidence_of_it() {
        let without_two =
            |lag| ObservedState { unreachable: [NodeId(1), NodeId(2)].into(), ..observed([None, None, lag]) };
        assert!(!without_two(Some(0)).has_lost_majority(SHARD), "the survivor follows a leader");
        let mut observed = without_two(Some(1));
        assert!(observed.has_lost_majority(SHARD));
        observed.statuses.get_mut(&NodeId(4)).unwrap().condition.links.insert(NodeId(2), Duration::ZERO);
        assert!(!observed.has_lost_majority(SHARD), "another node reaches a second voter");
    }

    #[test]
    fn incoming_replicas_reserve_space() {
        let mut observed = observed([Some(0); 3]);
        observed.statuses.get_mut(&NodeId(4)).unwrap().spare_bytes = 250;
        assert_eq!(observed.may_receive(NodeId(4), ShardId(0)), Ok(()));
        observed.reserve(NodeId(4), ShardId(0));
        assert_eq!(observed.disk_bytes(NodeId(4)), Some(250));
        assert_eq!(observed.may_receive(NodeId(4), ShardId(0)), Err(MoveTargetError::NoSpace(NodeId(4), 200)));
    }
}
