//! One leadership transfer: attempts at messages end, the shard stops deciding, what is in flight is applied, and then the successor
//! stands for election.

use std::time::Duration;

use baton_consensus::group::GroupHandle;
use baton_model::ids::{Epoch, ReplicaId};
use tokio::time::{Instant, sleep};

use crate::shards::ServedShard;

/// How long this node waits to hear that its successor decides: it is needed for that, so it does not end before.
const ACTIVATION_WAIT_MAX: Duration = Duration::from_millis(500);
const ACTIVATION_LOOK_EVERY: Duration = Duration::from_millis(5);

/// Transfers the leadership of one shard. The successor is chosen last: only then all logs are as long as they will be. Returns
/// whether another node leads, once that one decides.
pub(super) async fn transfer(
    served: &ServedShard,
    attempts_end_within: Duration,
    successor: impl FnOnce() -> Option<ReplicaId>,
) -> bool {
    let shard = served.shard;
    if !served.handle.status().leading {
        return transfer_undecided(served, successor).await;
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
            activated_elsewhere(&served.group, epoch).await;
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

/// Where nothing is decided, nothing has to end before.
async fn transfer_undecided(served: &ServedShard, successor: impl FnOnce() -> Option<ReplicaId>) -> bool {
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

/// Waits until an epoch after that one has begun.
async fn activated_elsewhere(group: &GroupHandle, epoch: Epoch) {
    let began = Instant::now();
    while group.gate().epoch <= epoch && began.elapsed() < ACTIVATION_WAIT_MAX {
        sleep(ACTIVATION_LOOK_EVERY).await;
    }
}
