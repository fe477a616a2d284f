//! The findings and warnings about leaders, nodes and replicas.

use std::collections::BTreeSet;

use baton_model::plural::{agreeing, counted};

use super::format_time;
use crate::pb::admin::v1::{self as admin, Finding, FindingKind, NodeState};

/// The expected number of replicas of a shard, given enough nodes.
const REPLICAS: usize = 3;

/// A shard that has grown to this percentage of the size for a split is overdue for one.
const SPLIT_OVERDUE_PERCENT: u64 = 120;

pub(super) fn of_leaders(cluster: &admin::Cluster) -> Vec<Finding> {
    let no_leader = |text: String| Finding::new(FindingKind::NoLeader, text, None);
    let majority_lost = |text: String| Finding::new(FindingKind::MajorityLost, text, None);
    let mut findings = Vec::new();
    let leaderless: Vec<_> = cluster.shards.iter().filter(|shard| shard.leader == 0).map(|shard| shard.id).collect();
    if !leaderless.is_empty() {
        let ready = cluster.nodes.iter().filter(|node| node.ready).count();
        if cluster.controller == 0 && 2 * ready < cluster.nodes.len() && cluster.nodes.len() > 2 {
            let text = "the node that responded may be cut off from the others, so ask another with `--endpoint` too";
            findings.push(no_leader(text.to_owned()));
        }
        findings.push(no_leader(match leaderless[..] {
            [shard] => format!("shard {shard} has no leader, so its customers are not being processed"),
            _ => format!("shards {} have no leader, so their customers are not being processed", list(leaderless)),
        }));
    }
    if cluster.majority_lost {
        findings.push(majority_lost(format!(
            "the system group or the suppression list cannot reach a majority of its voters (nodes {}), so no \
             message is sent: bring back those that are down. If their disks are gone, run `baton cluster rebuild system`",
            list(cluster.nodes.iter().filter(|node| node.voter).map(|node| node.id))
        )));
    }
    for shard in cluster.shards.iter().filter(|shard| shard.majority_lost && cluster.controller != 0) {
        findings.push(majority_lost(format!(
            "shard {0} has lost the majority of its replicas: bring their nodes back. If their disks are gone, run \
             `baton cluster rebuild {0}`",
            shard.id
        )));
    }
    if cluster.shards.is_empty() {
        findings.push(no_leader("there are no shards yet: not all nodes have joined".to_owned()));
    }
    findings
}

pub(super) fn of_nodes(cluster: &admin::Cluster) -> impl Iterator<Item = Finding> {
    cluster.nodes.iter().filter(|node| !node.ready && !awaits_removal(cluster, node)).map(|node| {
        let mut text = format!("node {} is not ready: {}", node.id, node.obstacles.join("; "));
        if node.state() == NodeState::Lost {
            text += ". It is lost: if `baton cluster operations` shows no repair, add a node or disk space";
        }
        Finding::new(FindingKind::NodeNotReady, text, node.away_since_time)
    })
}

pub(super) fn of_replicas(cluster: &admin::Cluster) -> Vec<Finding> {
    let members =
        |shard: &admin::Shard| Vec::from_iter(cluster.nodes.iter().filter(|node| shard.replicas.contains(&node.id)));
    let mut findings = Vec::new();
    let wanted = REPLICAS.min(cluster.nodes.iter().filter(|node| !awaits_removal(cluster, node)).count());
    // A rebuild of the system group removes nodes that still have replicas.
    let few = cluster.shards.iter().filter(|shard| members(shard).len() < wanted.max(shard.replicas.len())).count();
    if few > 0 {
        let have = agreeing(few, "has", "have");
        let wanted = cluster.shards.iter().map(|shard| shard.replicas.len()).fold(wanted, usize::max);
        let text = format!(
            "{} {have} fewer than {}: run `baton cluster plan`",
            counted(few, "shard"),
            counted(wanted, "replica")
        );
        findings.push(Finding::new(FindingKind::UnderReplicated, text, None));
    }
    let zones = |nodes: &[&admin::Node]| nodes.iter().map(|node| &node.zone).collect::<BTreeSet<_>>().len();
    let working =
        Vec::from_iter(cluster.nodes.iter().filter(|node| node.ready && node.state() != NodeState::Decommissioning));
    let shares_zone = |shard: &&admin::Shard| {
        let nodes = members(shard);
        zones(&nodes) < nodes.len().min(zones(&working))
    };
    let crowded: Vec<_> = cluster.shards.iter().filter(shares_zone).map(|shard| shard.id).collect();
    if !crowded.is_empty() {
        let shards = agreeing(crowded.len(), "shard", "shards");
        let have = agreeing(crowded.len(), "has", "have");
        let text = format!(
            "{shards} {} {have} two replicas in one failure zone, although another zone has none: wait for the balancer, \
             or run `baton cluster plan`",
            list(crowded)
        );
        findings.push(Finding::new(FindingKind::SharedZone, text, None));
    }
    findings
}

pub(super) fn warnings(cluster: &admin::Cluster) -> Vec<String> {
    let gone = cluster.nodes.iter().filter(|node| awaits_removal(cluster, node));
    let mut warnings = Vec::from_iter(gone.map(|node| {
        format!(
            "node {0} is lost, and has no replicas any more. Unless it returns, it is removed at {1}, or now with \
             `baton cluster remove {0}`",
            node.id,
            format_time(node.removal_time)
        )
    }));
    let mib_max = cluster.balancer.as_ref().map_or(0, |balancer| u64::from(balancer.split_above_mib));
    let is_overdue = |shard: &&admin::Shard| mib_max > 0 && shard.bytes > (mib_max << 20) / 100 * SPLIT_OVERDUE_PERCENT;
    let large = cluster.shards.iter().filter(is_overdue).count();
    warnings.extend((large > 0).then(|| {
        format!(
            "{} {} far more than {mib_max} MiB, which makes repairs slow: if `baton cluster operations` shows no split, \
             check that the balancer runs, and that all nodes are up and have room for a copy",
            counted(large, "shard"),
            agreeing(large, "has", "have"),
        )
    }));
    warnings
}

/// Whether a node is lost, and the cluster works as well without it.
fn awaits_removal(cluster: &admin::Cluster, node: &admin::Node) -> bool {
    node.state() == NodeState::Lost
        && !node.voter
        && cluster.shards.iter().all(|shard| !shard.replicas.contains(&node.id))
}

fn list<T: ToString>(ids: impl IntoIterator<Item = T>) -> String {
    Vec::from_iter(ids.into_iter().map(|id| id.to_string())).join(", ")
}

#[cfg(test)]
mod tests;
