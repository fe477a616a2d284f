//! Schedules *scrubs*, which remove the data of erased customers from the files of every node.
//!
//! A scrub starts when an erasure is halfway to its deadline. It has three stages: shards delete the index rows that
//! still name the customers (sweeping), nodes rewrite their files (rewriting), and shards store a receipt for each
//! erasure, as proof that the data is gone (confirming). Nodes read the stage from the topology and do the work
//! (`baton_worker::scrub`). The leader of the system group (the Raft group for cluster-wide state) polls them and
//! advances the stage.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_model::ids::{NodeId, ShardId};
use baton_ports::clock::Clock;
use baton_ports::errors::ClusterError;
use baton_rpc::peer::channels::PeerChannels;
use baton_rpc::peer::scrub;
use baton_storage::records::NodeRecord;
use baton_storage::records::scrubs::{
    NodeScrubReport, ScrubRun, ScrubSchedule, ScrubStage, ShardScrubReport, scrubs_write,
};
use futures::future::{BoxFuture, join_all};
use jiff::{SignedDuration, Timestamp};
use tokio::time::{Instant, sleep};

use crate::system::SystemGroup;
use crate::system::topology::Topology;

/// How often nodes are polled during a scrub.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How often nodes are polled between scrubs. Like the deadlines, this is in customer time, which tests can advance.
const IDLE_POLL_INTERVAL: SignedDuration = SignedDuration::from_mins(1);

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// A node that has been blocked for this long no longer delays the next zone.
const BLOCKED_AFTER: Duration = Duration::from_secs(10);

/// The most shards that are named as unfinished.
const SHARDS_NAMED_MAX: usize = 20;

/// The scrub progress of each node that responded.
type Reports = BTreeMap<NodeId, NodeScrubReport>;

/// Runs scrubs on the leader of the system group. `own` returns this node's report, and its argument says whether the
/// node must pause its rewrite.
pub async fn schedule(
    system: Arc<SystemGroup>,
    peers: PeerChannels,
    clock: Arc<dyn Clock>,
    own: impl Fn(bool) -> BoxFuture<'static, NodeScrubReport> + Sync,
) {
    let mut complete_at: Option<Timestamp> = None;
    let mut blocked_since = BTreeMap::<NodeId, Instant>::new();
    loop {
        sleep(POLL_INTERVAL).await;
        let topology = system.topology();
        let now = clock.now();
        let is_recent = complete_at.is_some_and(|at| now.duration_since(at).abs() < IDLE_POLL_INTERVAL);
        if is_recent && topology.scrubs.running().is_none() {
            continue;
        }
        let unreachable = system.silent_nodes(&topology);
        let is_blocked = |node| {
            unreachable.contains(&node)
                || blocked_since.get(&node).is_some_and(|since| since.elapsed() >= BLOCKED_AFTER)
        };
        let turn = zone_in_turn(&topology, is_blocked, now);
        let poll = async |NodeRecord { node, peer_address, zone, .. }: &NodeRecord| {
            let pause = turn.is_some_and(|turn| zone.as_str() > turn);
            if *node == system.node() {
                return Some((*node, own(pause).await));
            }
            Some((
                *node,
                NodeScrubReport::decode(
                    &scrub::fetch_report(&peers, *node, peer_address, pause, RESPONSE_TIMEOUT).await?,
                )
                .ok()?,
            ))
        };
        let reports: Reports = join_all(topology.nodes.values().map(poll)).await.into_iter().flatten().collect();
        let blocked =
            topology.nodes.keys().filter(|node| reports.get(node).is_none_or(|report| report.obstacle.is_some()));
        blocked_since =
            blocked.map(|node| (*node, blocked_since.get(node).copied().unwrap_or_else(Instant::now))).collect();
        match record(&system, &reports, clock.now()).await {
            Ok(()) => complete_at = shard_reports(&topology, &reports).values().all(Option::is_some).then_some(now),
            Err(error) => tracing::debug!(%error, "failed to record the progress of a scrub; will retry"),
        }
    }
}

/// Returns the failure zone whose turn it is to rewrite files. Zones go in order of name, so that two replicas of each
/// shard stay fast.
///
/// `None` means that all zones may rewrite at once: a scrub starts halfway to its deadline, and takes turns for at most
/// half of the rest.
fn zone_in_turn(topology: &Topology, is_blocked: impl Fn(NodeId) -> bool, now: Timestamp) -> Option<&str> {
    let turns_max = SignedDuration::from_hours(6 * i64::from(topology.scrubs.erase_days));
    let scrub = topology.scrubs.running().filter(|scrub| now.duration_since(scrub.started_at) < turns_max)?;
    let open =
        topology.nodes.values().filter(|node| !topology.has_rewritten(node.node, scrub) && !is_blocked(node.node));
    open.map(|node| node.zone.as_str()).min()
}

async fn record(system: &SystemGroup, reports: &Reports, now: Timestamp) -> Result<(), ClusterError> {
    let known = system.topology();
    if advance(&known, reports, now, system.now()) == known.scrubs {
        return Ok(());
    }
    // `update_topology` is not used, because it would invalidate operators' rebalancing plans.
    let mut writer = system.writer().await.map_err(ClusterError::unavailable)?;
    let topology = system.read_topology().await.map_err(ClusterError::unavailable)?;
    let scrubs = advance(&topology, reports, now, system.now());
    writer.write(vec![scrubs_write(&scrubs)], writer.version()).await.map_err(ClusterError::unavailable)?;
    let stage = |scrubs: &ScrubSchedule| scrubs.last.as_ref().map(|scrub| scrub.stage);
    match stage(&scrubs).filter(|now| Some(*now) != stage(&topology.scrubs)) {
        Some(ScrubStage::Sweeping) => {
            tracing::info!("started a scrub to remove the data of erased customers from disk");
        }
        Some(ScrubStage::Finished(_)) => tracing::info!("all nodes have finished the scrub"),
        _ => {}
    }
    system.refresh().await.map_err(ClusterError::unavailable)
}

/// Computes the next scrub state from the nodes' reports.
fn advance(topology: &Topology, reports: &Reports, now: Timestamp, wall_now: Timestamp) -> ScrubSchedule {
    let mut scrubs = topology.scrubs.clone();
    let shards = shard_reports(topology, reports);
    let oldest = |field: fn(&ShardScrubReport) -> Option<Timestamp>| {
        shards.values().flatten().filter_map(|report| field(report)).min()
    };
    let waiting = oldest(|shard| shard.waiting);
    let covered = oldest(|shard| shard.covered);
    let unreported = scrubs.oldest_erasure.filter(|_| shards.values().any(Option::is_none));
    scrubs.oldest_erasure = [waiting, covered, unreported].into_iter().flatten().min();
    let is_due = |erased_at: Option<Timestamp>| erased_at.is_some_and(|at| topology.scrubs.due(at) <= now);
    let starts = if let Some(mut scrub) = topology.scrubs.running().cloned() {
        advance_stage(&mut scrub, topology, reports, now);
        // One blocked node must not keep the others from removing newer erasures.
        let is_rewriting = |(node, report): (&NodeId, &NodeScrubReport)| {
            report.obstacle.is_none() && !topology.has_rewritten(*node, &scrub)
        };
        let is_blocked = scrub.stage == ScrubStage::Rewriting && !reports.iter().any(is_rewriting);
        scrubs.last = Some(scrub);
        is_blocked && is_due(waiting)
    } else {
        is_due(waiting) || is_due(covered)
    };
    if starts {
        scrubs.start(now, wall_now);
    }
    scrubs
}

fn advance_stage(scrub: &mut ScrubRun, topology: &Topology, reports: &Reports, now: Timestamp) {
    for (node, report) in reports {
        if let Some((_, newest)) = report.rewritten.filter(|(id, _)| *id == scrub.id) {
            scrub.rewritten.insert(*node, newest);
        }
    }
    let open_shards = |doing: &str, is_done: &dyn Fn(&ShardScrubReport) -> bool| {
        let open = shard_reports(topology, reports).into_iter().filter_map(|(shard, report)| match report {
            None => Some(format!("shard {shard} has no leader, or is being restored")),
            Some(report) if report.swept == scrub.id && is_done(report) => None,
            Some(ShardScrubReport { obstacle: Some(obstacle), .. }) => Some(format!("shard {shard}: {obstacle}")),
            Some(_) => Some(format!("shard {shard} is {doing}")),
        });
        open.take(SHARDS_NAMED_MAX).collect::<Vec<_>>()
    };
    let turn = zone_in_turn(topology, |node| reports.get(&node).is_none_or(|report| report.obstacle.is_some()), now);
    let open_nodes = topology.nodes.keys().filter(|node| !topology.has_rewritten(**node, scrub));
    let open_nodes = open_nodes.map(|node| match reports.get(node).map(|report| &report.obstacle) {
        None => format!("node {node} is unreachable: start it, or remove it from the cluster and wipe its disk"),
        Some(Some(obstacle)) => format!("node {node}: {obstacle}"),
        Some(None) if turn.is_some_and(|turn| topology.nodes[node].zone.as_str() > turn) => {
            format!("node {node} follows the nodes of another zone")
        }
        Some(None) => format!("node {node} is rewriting its files"),
    });
    let (waits_for, next) = match scrub.stage {
        ScrubStage::Sweeping => {
            (open_shards("deleting references to erased customers", &|_| true), ScrubStage::Rewriting)
        }
        ScrubStage::Rewriting => (open_nodes.collect(), ScrubStage::Confirming(now)),
        ScrubStage::Confirming(at) | ScrubStage::Finished(at) => {
            (open_shards("issuing receipts", &|shard| shard.covered.is_none()), ScrubStage::Finished(at))
        }
    };
    if waits_for.is_empty() {
        scrub.stage = next;
    }
    scrub.waits_for = waits_for;
}

/// Each shard, with the report of its leader if there is one.
fn shard_reports<'r>(topology: &Topology, reports: &'r Reports) -> BTreeMap<ShardId, Option<&'r ShardScrubReport>> {
    let report_for = |shard: &ShardId| reports.values().find_map(|node| node.shards.get(shard));
    topology.shards.keys().map(|shard| (*shard, report_for(shard))).collect()
}

#[cfg(test)]
mod tests;
