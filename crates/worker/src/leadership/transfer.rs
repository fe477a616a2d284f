//! One leadership transfer: delivery attempts finish, the shard stops deciding, the batches in flight are applied, and
//! then the successor starts an election.

use std::time::Duration;

use baton_consensus::group::GroupHandle;
use baton_model::ids::{Epoch, ReplicaId};
use tokio::time::{Instant, sleep};

use crate::shards::ServedShard;

/// How long this node waits for its successor to activate the shard. The activation needs this node, so it must not
/// exit earlier.
const ACTIVATION_WAIT_MAX: Duration = Duration::from_millis(500);
const ACTIVATION_POLL_EVERY: Duration = Duration::from_millis(5);

/// Transfers the leadership of one shard, and waits for the new leader to activate it. Returns whether another node
/// leads.
///
/// The successor is chosen last, because only then have the replicas' logs reached their final length.
pub(super) async fn transfer(
    served: &ServedShard,
    attempts_end_within: Duration,
    successor: impl FnOnce() -> Option<ReplicaId>,
) -> bool {
    let shard = served.shard;
    if !served.handle.status().leading {
        return transfer_inactive(served, successor).await;
    }
    let Some(rest) = served.handle.pause_delivery(attempts_end_within).await else {
        tracing::info!(%shard, "leadership transfer skipped: the shard is too busy");
        return false;
    };
    let epoch = served.group.gate().epoch;
    let began = Instant::now();
    let transferred = served.handle.transfer_leadership(rest, async {
        let to = successor()?;
        Some((to, served.group.transfer_leadership(to).await))
    });
    match transferred.await {
        Some(Some((to, Ok(())))) => {
            wait_for_next_epoch(&served.group, epoch).await;
            let stood_ms = began.elapsed().as_millis();
            tracing::info!(%shard, replica = %to, stood_ms, "leadership of a shard was transferred");
            return true;
        }
        Some(Some((_, Err(error)))) => tracing::info!(%shard, %error, "leadership transfer failed"),
        Some(None) => tracing::info!(%shard, "leadership transfer skipped: no follower can take over"),
        None => tracing::info!(%shard, "leadership transfer skipped: the shard is too busy"),
    }
    false
}

/// Transfers a shard that is making no decisions, and so has nothing to drain.
async fn transfer_inactive(served: &ServedShard, successor: impl FnOnce() -> Option<ReplicaId>) -> bool {
    let (shard, Some(to)) = (served.shard, successor()) else { return false };
    let transferred = served.group.transfer_leadership(to).await;
    match &transferred {
        Ok(()) => {
            tracing::info!(%shard, replica = %to, "leadership of a stalled shard was transferred");
        }
        Err(error) => tracing::info!(%shard, %error, "leadership transfer failed"),
    }
    transferred.is_ok()
}

/// Waits until a leader has activated the shard with an epoch after `epoch`.
async fn wait_for_next_epoch(group: &GroupHandle, epoch: Epoch) {
    let began = Instant::now();
    while group.gate().epoch <= epoch && began.elapsed() < ACTIVATION_WAIT_MAX {
        sleep(ACTIVATION_POLL_EVERY).await;
    }
}
