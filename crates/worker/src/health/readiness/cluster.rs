//! The readiness checks that concern the cluster: this node must be a member, and the system group and each of its
//! shards must have a leader.
//!
//! A leader that has lost its quorum, or that this node has lost contact with, does not count.

use std::collections::BTreeSet;

use baton_consensus::group::GroupHandle;
use baton_consensus::group::leadership::GroupLeadership;
use baton_control::system::topology::Topology;
use baton_control::system::{GroupWriteError, SystemGroup};
use baton_model::ids::{NodeId, ShardId};
use baton_model::plural::counted;
use baton_placement::observed::{ObservedState, RaftGroup};
use baton_ports::readiness::ReadinessBlocker;
use baton_storage::records::NodeRecord;

use crate::leadership::ShardLeadership;
use crate::shards::ServedShard;

/// Whether a Raft group has a leader, according to its replica on this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LeaderStatus {
    /// The group has an active leader.
    Led,
    Leaderless,
    /// The replica has stopped.
    Stopped,
}

/// Returns all cluster-related reasons why this node is not ready.
pub(super) fn obstacles(leadership: &ShardLeadership) -> Vec<ReadinessBlocker> {
    let ShardLeadership { system, shards, clocks, .. } = leadership;
    let topology = system.topology();
    if system.is_removed() {
        let detail = "this node was removed from the cluster and rejects all requests: stop it. To add it again, \
                      start it with an empty `storage.dir`";
        return vec![ReadinessBlocker { reason: "removed", detail: detail.to_owned() }];
    }
    if topology.is_outdated() {
        return vec![outdated_format(&clocks.borrow().unreachable)];
    }
    if topology.shards.is_empty() {
        let wanted = topology.cluster.as_ref().map_or(0, |cluster| cluster.nodes_wanted);
        let detail = format!("waiting for nodes {}/{wanted}", topology.nodes.len());
        return vec![ReadinessBlocker { reason: "waiting_for_nodes", detail }];
    }
    // Skip replicas that are moving to or from this node, which know no leader for a while.
    let placed = topology.shards.keys().filter(|shard| topology.replica_on(**shard, system.node()).is_some());
    let observed = system.observed(&topology);
    let status = |shard: &ShardId| {
        // A replica that is placed here but not running yet knows no leader.
        let status = shards.get(*shard).map_or(LeaderStatus::Leaderless, |served| shard_status(&served));
        // No other node could serve that shard either, and this one still serves the rest.
        let is_lost_elsewhere = system.group().has_quorum() && observed.has_lost_majority(RaftGroup::Shard(*shard));
        (status != LeaderStatus::Leaderless || !is_lost_elsewhere).then_some(status)
    };
    let standings: Vec<LeaderStatus> = placed.filter_map(status).collect();
    let of_groups = to_obstacles(group_status(system.group()), &standings, &clocks.borrow().unreachable);
    let copies_list = leadership.list.is_being_copied().then(|| ReadinessBlocker {
        reason: "suppression_list",
        detail: "this node is still receiving the suppression list".to_owned(),
    });
    let of_node = [replacing(system, &topology), copies_list, catching_up(system, &observed)];
    of_node.into_iter().flatten().chain(of_groups).collect()
}

fn outdated_format(unreachable: &BTreeSet<NodeId>) -> ReadinessBlocker {
    let advice = unreachable.first().map(|node| {
        format!(
            ": start node {node}. If it is lost, start the other nodes with the release that they ran before, and \
             replace it first"
        )
    });
    let detail = format!("{}{}", GroupWriteError::OutdatedFormat, advice.unwrap_or_default());
    ReadinessBlocker { reason: "data_format", detail }
}

/// A voter that lags would not keep a quorum alive, so a rolling restart must wait for it. A replica that is moving
/// here has no vote yet.
fn catching_up(system: &SystemGroup, observed: &ObservedState) -> Option<ReadinessBlocker> {
    let node = system.node();
    let led = system.local().groups.all().into_iter().filter(GroupHandle::has_quorum);
    let is_behind = |group: &RaftGroup| observed.votes_in(*group, node) && observed.is_behind(node, *group);
    let behind = led.map(|group| RaftGroup::from_number(group.id().0)).filter(is_behind);
    let behind: Vec<_> = behind.map(|group| group.to_string()).collect();
    let detail = format!("still catching up on {}", behind.join(", "));
    (!behind.is_empty()).then_some(ReadinessBlocker { reason: "catching_up", detail })
}

/// A replacement is not ready before it has its replicas, so that a rolling restart does not take the next node
/// meanwhile.
fn replacing(system: &SystemGroup, topology: &Topology) -> Option<ReadinessBlocker> {
    if !topology.nodes.contains_key(&system.node()) {
        return Some(ReadinessBlocker {
            reason: "starting",
            detail: "the node is reading the state of the cluster".to_owned(),
        });
    }
    let is_replaced = |old: &&NodeRecord| topology.replacement_of(old).is_some_and(|new| new.node == system.node());
    let left =
        |old: &NodeRecord| topology.shards.keys().filter_map(|shard| topology.replica_on(*shard, old.node)).count();
    let old = topology.nodes.values().filter(is_replaced).find(|old| left(old) > 0)?;
    let left = left(old);
    let old = old.node;
    let is_moving = topology.operations.values().any(|operation| {
        operation.state.may_change_membership()
            && !operation.cancelled
            && operation.from.is_some_and(|from| from.node == old)
    });
    let advice = match topology.balancer.paused_at(system.now()) {
        Some(_) => ", after `baton cluster resume-balancer`".to_owned(),
        None if is_moving => String::new(),
        None => format!(
            ", but no move has started. If this persists, run `baton cluster decommission {old} --dry-run` to see why"
        ),
    };
    let detail = format!("this node is replacing node {old}: {} still to be copied{advice}", counted(left, "replica"));
    Some(ReadinessBlocker { reason: "replacing", detail })
}

fn group_status(group: &GroupHandle) -> LeaderStatus {
    if *group.leadership().borrow() == GroupLeadership::Stopped {
        return LeaderStatus::Stopped;
    }
    if group.has_quorum() { LeaderStatus::Led } else { LeaderStatus::Leaderless }
}

fn shard_status(served: &ServedShard) -> LeaderStatus {
    let leads_here = matches!(*served.group.leadership().borrow(), GroupLeadership::Leading { .. });
    if leads_here && !served.handle.status().leading { LeaderStatus::Leaderless } else { group_status(&served.group) }
}

/// Describes the groups that are leaderless or stopped. `silent` are the unreachable nodes.
fn to_obstacles(system: LeaderStatus, shards: &[LeaderStatus], silent: &BTreeSet<NodeId>) -> Vec<ReadinessBlocker> {
    let mut obstacles = Vec::new();
    if system == LeaderStatus::Leaderless {
        let silent: Vec<String> = silent.iter().map(ToString::to_string).collect();
        let silent = match silent.len() {
            0 => String::new(),
            1 => format!(": node {} is unreachable", silent[0]),
            _ => format!(": nodes {} are unreachable", silent.join(", ")),
        };
        let detail = format!("no cluster leader with a quorum is reachable{silent}");
        obstacles.push(ReadinessBlocker { reason: "no_quorum", detail });
    }
    let count = |wanted| shards.iter().filter(|status| **status == wanted).count();
    let stopped = count(LeaderStatus::Stopped) + usize::from(system == LeaderStatus::Stopped);
    if stopped > 0 {
        let detail = format!("{} stopped on this node (see the log): restart the node", counted(stopped, "Raft group"));
        obstacles.push(ReadinessBlocker { reason: "groups_stopped", detail });
    }
    let leaderless = count(LeaderStatus::Leaderless);
    if leaderless > 0 {
        let detail = format!("no active leader for {leaderless} of {}", counted(shards.len(), "shard"));
        obstacles.push(ReadinessBlocker { reason: "shards_without_leader", detail });
    }
    obstacles
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_group_is_counted_once() {
        use LeaderStatus::{Leaderless, Led, Stopped};
        let check = |system, shards: &[LeaderStatus], silent: &[u64], expected: &[(&str, &str)]| {
            let silent = silent.iter().copied().map(NodeId).collect();
            let obstacles = to_obstacles(system, shards, &silent);
            let reported: Vec<_> = obstacles.iter().map(|found| (found.reason, found.detail.as_str())).collect();
            assert_eq!(reported, expected);
        };
        check(Led, &[Led, Led], &[3], &[]);
        check(
            Led,
            &[Led, Leaderless, Leaderless],
            &[],
            &[("shards_without_leader", "no active leader for 2 of 3 shards")],
        );
        check(
            Stopped,
            &[Stopped, Led],
            &[],
            &[("groups_stopped", "2 Raft groups stopped on this node (see the log): restart the node")],
        );
        check(
            Leaderless,
            &[Leaderless],
            &[2, 3],
            &[
                ("no_quorum", "no cluster leader with a quorum is reachable: nodes 2, 3 are unreachable"),
                ("shards_without_leader", "no active leader for 1 of 1 shard"),
            ],
        );
    }
}
