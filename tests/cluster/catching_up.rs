//! Tests that a node which was down for several checkpoints catches up under load: from the log, or from snapshots if
//! the log was purged.

use std::time::Duration;

use crate::fixture::{CHECKPOINT_INTERVAL, ClusterFixture, SERVING_MAX, SHARDS};

/// Long enough for a purge: nodes drop the log up to the second-last checkpoint, unless they retain it for an absent
/// replica.
const DOWNTIME: Duration = CHECKPOINT_INTERVAL.saturating_mul(4);

/// The node that goes down.
const NODE: usize = 2;

#[tokio::test(flavor = "multi_thread")]
async fn returning_node_catches_up_from_the_log_under_load() {
    // Only leaders retain the log, so a shard whose leader changes late in the downtime may need a snapshot.
    assert!(snapshots_after_downtime(1_024).await <= u64::from(SHARDS / 2));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_whose_log_is_gone_catches_up_by_snapshots_under_load() {
    assert!(snapshots_after_downtime(0).await > 0);
}

/// How many snapshots the node installs if others keep that much log for it.
async fn snapshots_after_downtime(log_for_absent_mib: i64) -> u64 {
    let starting = ClusterFixture::start_with(|config| {
        let storage = config.every_node.settings["storage"].as_table_mut().unwrap();
        storage.insert("log_for_absent_mib".to_owned(), log_for_absent_mib.into());
    });
    let mut fixture = starting.await;
    fixture.phase("away for long", take_node_down).await;
    fixture.finish().await.snapshots[&NODE]
}

async fn take_node_down(fixture: &mut ClusterFixture) {
    fixture.cluster.node_mut(NODE).kill().await.unwrap();
    tokio::time::sleep(DOWNTIME).await;
    fixture.assert_all_shards_writable(SERVING_MAX).await;
    fixture.cluster.node_mut(NODE).restart().await.unwrap();
}
