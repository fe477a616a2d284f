//! `kill -9`: of the node that leads most, of two nodes one after the other, of all at once.

use std::time::Duration;

use crate::at_most_once::AtMostOnceLoad;
use crate::fixture::{ClusterFixture, SERVING_MAX};

/// How long a node stays dead: longer than the others need to elect leaders.
const DOWNTIME: Duration = Duration::from_secs(3);

#[tokio::test(flavor = "multi_thread")]
async fn killed_nodes_lose_nothing_and_repeat_nothing_under_load() {
    let mut once = AtMostOnceLoad::new().await;
    let mut fixture = ClusterFixture::start_with(|config| once.configure(config)).await;
    once.begin(&fixture).await;
    fixture.phase("kill of a leader", kill_leader).await;
    fixture.phase("kill of two in turn", kill_two_in_turn).await;
    fixture.phase("kill of all", kill_all).await;
    once.verify(&fixture).await;
    fixture.finish().await;
}

async fn kill_leader(fixture: &mut ClusterFixture) {
    let before = fixture.wait_for_agreed_leaders().await;
    let (leader, shards) = before.busiest();
    fixture.cluster.node_mut(leader).kill().await.unwrap();
    fixture.assert_all_shards_writable(SERVING_MAX).await;
    let after = fixture.wait_for_agreed_leaders().await;
    for shard in shards {
        assert!(after.epoch(shard) > before.epoch(shard), "shard {shard} has a new leader");
    }
    // Its shards are divided between the other two, so neither has to load all its customers.
    fixture.wait_for_even_leadership().await;
    fixture.cluster.node_mut(leader).restart().await.unwrap();
    fixture.assert_all_shards_writable(SERVING_MAX).await;
    // It gets back what it led.
    fixture.wait_for_even_leadership().await;
}

async fn kill_two_in_turn(fixture: &mut ClusterFixture) {
    let (first, _) = fixture.wait_for_agreed_leaders().await.busiest();
    fixture.cluster.node_mut(first).kill().await.unwrap();
    fixture.assert_all_shards_writable(SERVING_MAX).await;
    let (second, _) = fixture.wait_for_agreed_leaders().await.busiest();
    assert_ne!(first, second, "a dead node leads nothing");
    fixture.cluster.node_mut(second).kill().await.unwrap();
    // Without a majority, no write can be acknowledged.
    tokio::time::sleep(DOWNTIME).await;
    fixture.cluster.node_mut(first).restart().await.unwrap();
    fixture.assert_all_shards_writable(3 * SERVING_MAX).await;
    fixture.cluster.node_mut(second).restart().await.unwrap();
}

async fn kill_all(fixture: &mut ClusterFixture) {
    for node in fixture.cluster.nodes_mut() {
        node.kill().await.unwrap();
    }
    for node in fixture.cluster.nodes_mut() {
        assert!(!node.is_running());
        node.start().unwrap();
    }
    // Starting can take most of `SERVING_MAX` on a busy machine, so it has its own limit.
    for node in fixture.cluster.nodes() {
        fixture.wait_until_rejoined(node.number()).await;
    }
}
