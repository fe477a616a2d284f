//! Advances shard splits as their nodes report progress.
//!
//! A split copies a shard into two *children*, and then *seals* the shard against further writes. The nodes read the
//! state from the topology and do the work (`baton_worker::split`).

use std::time::Duration;

use baton_model::ids::{NodeId, ShardId};
use baton_placement::observed::ObservedState;
use baton_placement::operation::{MembershipStep, SnapshotProgress};
use baton_placement::split::SplitState;
use baton_rpc::peer::membership_step::ShardReplicaReport;
use baton_storage::records::splits::SplitRecord;
use futures::StreamExt;
use futures::future::{join_all, ready};
use futures::stream::FuturesUnordered;
use jiff::SignedDuration;
use tokio::time::sleep;

use super::operations::{PlacementController, STATUS_TIMEOUT};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Short, because a sealed shard accepts no events until the controller has noticed the seal.
const SEALING_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A split does not wait for the archive (the continuous backup) if that lags by more than this, or once the split has
/// been copying for this long.
const ARCHIVE_WAIT_MAX: SignedDuration = SignedDuration::from_mins(1);

impl PlacementController {
    /// Executes splits until the task is dropped. Must run on the leader of the system group.
    pub async fn run_splits(self) {
        loop {
            let topology = self.system.topology();
            let open: Vec<_> = topology.splits.values().filter(|split| !split.state.is_finished()).collect();
            if !open.is_empty() {
                let observed = self.system.observed(&topology);
                join_all(topology.running_splits().map(async |split| {
                    let waits_for = self.advance_split(split).await.err();
                    self.waits.set(split.id, waits_for, Some(progress(split, &observed)));
                }))
                .await;
                for split in open.iter().filter(|split| split.state == SplitState::Pending) {
                    self.waits.set(split.id, self.begin_split(split, &observed).await.err(), None);
                }
            }
            let is_sealing = self.system.topology().running_splits().any(|split| split.state == SplitState::Sealing);
            sleep(if is_sealing { SEALING_POLL_INTERVAL } else { POLL_INTERVAL }).await;
        }
    }

    async fn begin_split(&self, split: &SplitRecord, observed: &ObservedState) -> Result<(), String> {
        self.system.topology().check_split_can_begin(split, observed)?;
        self.set_state(split, SplitState::Copying).await
    }

    /// Moves a running split to its next state if it is ready. The error says what the split is waiting for.
    async fn advance_split(&self, split: &SplitRecord) -> Result<(), String> {
        let nodes: Vec<_> = split.first.replicas.iter().map(|placed| placed.node).collect();
        let next = if split.state == SplitState::Copying {
            self.check_archive(split)?;
            let replicas =
                nodes.iter().flat_map(|node| split.child_ids().map(|child| self.replica_status(*node, child)));
            let replicas = join_all(replicas).await.into_iter().collect::<Result<Vec<_>, _>>()?;
            split.state.next(replicas.iter().all(|replica| replica.is_copied), false)
        } else {
            let replicas: FuturesUnordered<_> =
                nodes.iter().map(|node| self.replica_status(*node, split.shard)).collect();
            let is_sealed = replicas.any(|replica| ready(replica.is_ok_and(|replica| replica.is_sealed))).await;
            Some(
                split
                    .state
                    .next(true, is_sealed)
                    .ok_or("the shard's leader is finishing its delivery attempts and its last writes")?,
            )
        };
        let Some(next) = next else { return Ok(()) };
        self.set_state(split, next).await
    }

    /// Checks that a working archive has base snapshots of both children. Without them, their writes cannot be
    /// restored.
    fn check_archive(&self, split: &SplitRecord) -> Result<(), &'static str> {
        let is_recent = |at| self.system.now().duration_since(at) < ARCHIVE_WAIT_MAX;
        let topology = self.system.topology();
        let working = topology
            .archive
            .as_ref()
            .filter(|archive| archive.restorable_at.is_some_and(is_recent) && is_recent(split.changed_at));
        let has_both =
            working.is_none_or(|archive| split.child_ids().iter().all(|child| archive.children.contains(child)));
        has_both.then_some(()).ok_or("the archive has no base of the new shards yet")
    }

    async fn replica_status(&self, node: NodeId, shard: ShardId) -> Result<ShardReplicaReport, String> {
        let topology = self.system.topology();
        let record = topology.nodes.get(&node).ok_or_else(|| format!("node {node} was removed"))?;
        self.request_step(record, shard, MembershipStep::Inspect, STATUS_TIMEOUT)
            .await
            .map_err(|reason| format!("node {node} is not responding: {reason}"))
    }

    async fn set_state(&self, split: &SplitRecord, state: SplitState) -> Result<(), String> {
        self.system
            .update_topology(|update| update.advance_split(split, state))
            .await
            .map_err(|error| error.to_string())
    }
}

/// Estimates the progress of the copy from the shards' sizes on disk.
fn progress(split: &SplitRecord, observed: &ObservedState) -> SnapshotProgress {
    let sent = split.child_ids().map(|child| observed.shard_bytes(child)).iter().sum();
    SnapshotProgress { sent, total: observed.shard_bytes(split.shard).max(sent) }
}
