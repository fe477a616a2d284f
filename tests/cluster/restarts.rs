//! Tests that a rolling restart under load fails no call, because each node shuts down gracefully.

use std::time::Duration;

use baton_providers::sink::ScriptedResponse;
use tests::caller::TestCaller;
use tests::waiting::eventually;

use crate::fixture::{ClusterFixture, READY_MAX, SHARDS};
use crate::replacement::id_of;

/// The receiver delays its responses, so that some attempts are in flight whenever a node stops.
const RESPONSE_DELAY: Duration = Duration::from_millis(300);

/// More attempts than there are.
const ATTEMPTS_MAX: usize = 100_000;

#[tokio::test(flavor = "multi_thread")]
async fn a_rolling_restart_fails_no_call_under_load() {
    let mut fixture = ClusterFixture::start().await;
    fixture.webhook.script(std::iter::repeat_n(ScriptedResponse::AcceptAndStall(RESPONSE_DELAY), ATTEMPTS_MAX));
    let outcome = fixture.phase("rolling restart", rolling_restart).await;
    assert!(outcome.failures.is_empty(), "calls failed: {:?}", outcome.failures);
    no_message_came_twice(&fixture);
    fixture.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_is_left_alone_stops_without_transfers() {
    // It would not end in time if it waited for a successor of each shard.
    let mut fixture = ClusterFixture::start_with(|config| config.shard_count = 64).await;
    for number in 2..=3 {
        fixture.cluster.node_mut(number).kill().await.unwrap();
    }
    let status = fixture.cluster.node_mut(1).stop().await.unwrap();
    assert!(status.success(), "it ended with {status}");
}

/// A stopping node waits for the receiver's responses, so the next leader repeats no message.
fn no_message_came_twice(fixture: &ClusterFixture) {
    let receipts = fixture.webhook.receipts();
    assert!(receipts.sends() > 0, "messages were sent");
    for send in receipts.send_ids() {
        let permits = receipts.get(send).unwrap().permits;
        assert_eq!(permits.len(), 1, "{send} was attempted again: {permits:?}");
    }
}

async fn rolling_restart(fixture: &mut ClusterFixture) {
    for number in 1..=3 {
        let node = fixture.cluster.node_mut(number);
        let before = node.process_id();
        let status = node.stop().await.unwrap();
        assert!(status.success(), "node {number} ended with {status}");
        // What it led went to both others.
        fixture.wait_for_even_leadership().await;
        let node = fixture.cluster.node_mut(number);
        node.start().unwrap();
        node.wait_until_ready(READY_MAX).await.unwrap();
        assert_ne!(node.process_id(), before, "node {number} is another process");
        fixture.wait_for_agreed_leaders().await;
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopping_node_waits_for_a_successor_that_has_only_just_become_ready() {
    let mut fixture = ClusterFixture::start().await;
    let operator = TestCaller::new(fixture.cluster.node(1).endpoint());
    let third = id_of(&fixture.cluster, 3).await;
    operator.run(&format!("cluster maintenance {third} --reason test --wait=1m")).await;
    fixture.cluster.node_mut(2).stop().await.unwrap();
    let leads_all = async || (fixture.wait_for_agreed_leaders().await.count_for(1) == SHARDS as usize).then_some(());
    eventually("node 1 leads every shard", leads_all).await;
    // The outage lasts long enough for node 1 to notice it.
    tokio::time::sleep(Duration::from_secs(2)).await;

    let log = fixture.cluster.node(1).log().to_owned();
    let transfers = || std::fs::read_to_string(&log).unwrap().matches("leadership of a shard was transferred").count();
    let before = transfers();
    fixture.cluster.node_mut(2).start().unwrap();
    fixture.cluster.node_mut(2).wait_until_ready(READY_MAX).await.unwrap();
    fixture.cluster.node_mut(1).stop().await.unwrap();
    assert!(transfers() > before, "node 1 left all its shards to an election");
}
