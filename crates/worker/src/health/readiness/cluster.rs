//! What is missing of the cluster, as a node sees it: whether it belongs to it, hears a leader, and has one for each of its shards.
//!
//! A leader that nobody follows any more, and one that is not heard any more, are none.

use std::collections::BTreeSet;

use baton_consensus::group::GroupHandle;
use baton_consensus::group::leadership::GroupLeadership;
use baton_control::system::SystemGroup;
use baton_control::system::topology::Topology;
use baton_model::ids::{NodeId, ShardId};
use baton_model::plural::counted;
use baton_placement::observed::{ObservedState, RaftGroup};
use baton_ports::readiness::ReadinessBlocker;
use baton_storage::records::NodeRecord;

use crate::leadership::ShardLeadership;
use crate::shards::ServedShard;

/// How a group stands, as its replica on this node knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Standing {
    /// It has a leader that decides.
    Led,
    /// It has none.
    Leaderless,
    /// The replica has stopped.
    Stopped,
}

/// Everything that is missing.
pub(super) fn obstacles(known: &ShardLeadership) -> Vec<ReadinessBlocker> {
    let ShardLeadership { system, shards, clocks, .. } = known;
    let topology = system.topology();
    if system.is_removed() {
        let detail = "this node was removed from the cluster and rejects all requests: stop it. To add it again, \
                      start it with an empty `storage.dir`";
        return vec![ReadinessBlocker { reason: "removed", detail: detail.to_owned() }];
    }
    if topology.shards.is_empty() {
        let wanted = topology.cluster.as_ref().map_or(0, |cluster| cluster.nodes_wanted);
        let detail = format!("waiting for nodes {}/{wanted}", topology.nodes.len());
        return vec![ReadinessBlocker { reason: "waiting_for_nodes", detail }];
    }
    // One that moves here, or is about to go, knows no leader for a while.
    let placed = topology.shards.keys().filter(|shard| topology.replica_on(**shard, system.node()).is_some());
    let observed = system.observed(&topology);
    let standing = |shard: &ShardId| {
        // One that is placed here and does not run yet has nobody to ask.
        let standing = shards.get(*shard).map_or(Standing::Leaderless, |served| of_shard(&served));
        // No other node could serve that shard either, and this one still serves the rest.
        let is_lost_elsewhere = system.group().has_quorum() && observed.has_lost_majority(RaftGroup::Shard(*shard));
        (standing != Standing::Leaderless || !is_lost_elsewhere).then_some(standing)
    };
    let standings: Vec<Standing> = placed.filter_map(standing).collect();
    let of_groups = told(of_group(system.group()), &standings, &clocks.borrow().silent);
    let copies_list = known.list.is_being_copied().then(|| ReadinessBlocker {
        reason: "suppression_list",
        detail: "this node is still receiving the suppression list".to_owned(),
    });
    let of_node =
        [unreachable(known, &topology), replacing(system, &topology), copies_list, catching_up(system, &observed)];
    of_node.into_iter().flatten().chain(of_groups).collect()
}

/// A voter that lags would not keep a quorum alive, so a rolling restart must wait for it. A replica that is moving here has no vote yet.
fn catching_up(system: &SystemGroup, observed: &ObservedState) -> Option<ReadinessBlocker> {
    let node = system.node();
    let led = system.local().groups.all().into_iter().filter(GroupHandle::has_quorum);
    let is_behind = |group: &RaftGroup| {
        observed.voters.get(group).is_some_and(|voters| voters.contains(&node)) && observed.is_behind(node, *group)
    };
    let behind = led.map(|group| RaftGroup::from_number(group.id().0)).filter(is_behind);
    let behind: Vec<_> = behind.map(|group| group.to_string()).collect();
    let detail = format!("still catching up on {}", behind.join(", "));
    (!behind.is_empty()).then_some(ReadinessBlocker { reason: "catching_up", detail })
}

fn unreachable(known: &ShardLeadership, topology: &Topology) -> Option<ReadinessBlocker> {
    if !known.peers.is_unreachable_for_most() {
        return None;
    }
    let nodes: Vec<String> = known.peers.unreachable_from().iter().map(|node| format!("node {node}")).collect();
    let address = &topology.nodes.get(&known.system.node()).filter(|_| !nodes.is_empty())?.peer_address;
    let detail = format!(
        "{} cannot connect to this node at {address}, so it gives up its shards: check firewalls, DNS and node.peer",
        nodes.join(" and ")
    );
    Some(ReadinessBlocker { reason: "unreachable", detail })
}

/// A replacement is not ready before it has its replicas, so that a rolling restart does not take the next node meanwhile.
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
        // A leader of the previous release replaces no node.
        None => format!(
            ", but no move has started. If this persists, as it can during an upgrade, run \
             `baton cluster decommission {old} --wait` and `baton cluster remove {old}`"
        ),
    };
    let detail = format!("this node is replacing node {old}: {} still to be copied{advice}", counted(left, "replica"));
    Some(ReadinessBlocker { reason: "replacing", detail })
}

fn of_group(group: &GroupHandle) -> Standing {
    if *group.leadership().borrow() == GroupLeadership::Stopped {
        return Standing::Stopped;
    }
    if group.has_quorum() { Standing::Led } else { Standing::Leaderless }
}

fn of_shard(served: &ServedShard) -> Standing {
    let leads_here = matches!(*served.group.leadership().borrow(), GroupLeadership::Leading { .. });
    if leads_here && !served.handle.status().leading { Standing::Leaderless } else { of_group(&served.group) }
}

/// The same in words. `silent` are the nodes that do not answer.
fn told(system: Standing, shards: &[Standing], silent: &BTreeSet<NodeId>) -> Vec<ReadinessBlocker> {
    let mut obstacles = Vec::new();
    if system == Standing::Leaderless {
        let silent: Vec<String> = silent.iter().map(ToString::to_string).collect();
        let silent = match silent.len() {
            0 => String::new(),
            1 => format!(": node {} is unreachable", silent[0]),
            _ => format!(": nodes {} are unreachable", silent.join(", ")),
        };
        let detail = format!("no cluster leader with a quorum is reachable{silent}");
        obstacles.push(ReadinessBlocker { reason: "no_quorum", detail });
    }
    let count = |wanted| shards.iter().filter(|standing| **standing == wanted).count();
    let stopped = count(Standing::Stopped) + usize::from(system == Standing::Stopped);
    if stopped > 0 {
        let detail = format!("{} stopped on this node (see the log): restart the node", counted(stopped, "Raft group"));
        obstacles.push(ReadinessBlocker { reason: "groups_stopped", detail });
    }
    let leaderless = count(Standing::Leaderless);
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
        use Standing::{Leaderless, Led, Stopped};
        let check = |system, shards: &[Standing], silent: &[u64], expected: &[(&str, &str)]| {
            let silent = silent.iter().copied().map(NodeId).collect();
            let obstacles = told(system, shards, &silent);
            let told: Vec<_> = obstacles.iter().map(|found| (found.reason, found.detail.as_str())).collect();
            assert_eq!(told, expected);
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
