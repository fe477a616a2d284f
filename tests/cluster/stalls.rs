//! Tests a suspended node (SIGSTOP). Its shards get new leaders, and after resuming it does nothing under its old epoch
//! (period of leadership).

use std::time::Duration;

use baton_providers::sink::{RefusedSend, ScriptedResponse};
use serde_json::Value;
use tests::waiting::eventually;

use crate::fixture::{ClusterFixture, SERVING_MAX, shard_of};

/// Longer than the election timeout, and than the retry delay of a refused send.
const STALL: Duration = Duration::from_secs(7);

/// Refuses one attempt in three, so that retries become due during the suspension. More failures in a row would make
/// nodes pause the provider. The retry delay is long, so that enough sends are waiting even on a slow machine.
const ONE_IN_THREE_REFUSED: [ScriptedResponse; 3] = [
    ScriptedResponse::Refuse(503, Some(6)),
    ScriptedResponse::AcceptAndStall(Duration::ZERO),
    ScriptedResponse::AcceptAndStall(Duration::ZERO),
];

/// The minimum number of sends that await a retry on the suspended node: more than can be in flight.
const WAITING_MIN: usize = 2 * IN_FLIGHT_MAX;

/// Attempts that may be permitted before the suspension and go out after it. The sink recognises them by their ids.
const IN_FLIGHT_MAX: usize = 3;

#[tokio::test(flavor = "multi_thread")]
async fn suspended_leader_commits_nothing_under_its_old_epoch_under_load() {
    let mut fixture = ClusterFixture::start().await;
    let outcome = fixture.phase("pause of a leader", suspend_leader).await;
    assert!(outcome.late <= IN_FLIGHT_MAX, "{} attempts under an old epoch", outcome.late);
    fixture.phase("short pause of a leader", suspend_leader_briefly).await;
    fixture.finish().await;
}

async fn suspend_leader(fixture: &mut ClusterFixture) {
    let before = fixture.wait_for_agreed_leaders().await;
    let (leader, shards) = before.busiest();
    // These retries are pending at the suspension, and due when the node resumes.
    fixture.webhook.script(ONE_IN_THREE_REFUSED.repeat(200));
    eventually("sends wait", async || (waiting(fixture, &shards) >= WAITING_MIN).then_some(())).await;
    pause(fixture, leader).await;
    let waiting = waiting(fixture, &shards);
    assert!(waiting >= WAITING_MIN, "only {waiting} sends wait on node {leader}");
    // Enough sends are waiting. Further refusals could hit the same send repeatedly.
    fixture.webhook.script([]);
    tokio::time::sleep(STALL).await;
    fixture.assert_all_shards_writable(SERVING_MAX).await;
    fixture.cluster.node_mut(leader).resume().unwrap();
    let after = fixture.wait_for_agreed_leaders().await;
    for shard in shards {
        assert!(after.epoch(shard) > before.epoch(shard), "shard {shard} went to another node");
    }
}

/// Counts the sends of these shards that were refused and not yet accepted.
fn waiting(fixture: &ClusterFixture, shards: &[u32]) -> usize {
    let is_theirs = |refused: &RefusedSend| {
        let body: Value = serde_json::from_slice(&refused.body).unwrap();
        shards.contains(&shard_of(body["data"]["customer_id"].as_str().unwrap()))
    };
    fixture.webhook.receipts().refused().iter().filter(|refused| is_theirs(refused)).count()
}

/// Shorter than the election timeout: whether or not it stays the leader, nothing is lost.
async fn suspend_leader_briefly(fixture: &mut ClusterFixture) {
    let (leader, _) = fixture.wait_for_agreed_leaders().await.busiest();
    for _ in 0..4 {
        pause(fixture, leader).await;
        tokio::time::sleep(Duration::from_millis(700)).await;
        fixture.cluster.node_mut(leader).resume().unwrap();
        tokio::time::sleep(Duration::from_millis(300)).await;
    }
}

/// Suspends the node, and waits until it has stopped.
pub(crate) async fn pause(fixture: &mut ClusterFixture, number: usize) {
    let node = fixture.cluster.node_mut(number);
    node.pause().await.unwrap();
    let status = format!("/proc/{}/stat", node.process_id().unwrap());
    eventually("the node stalls", async || {
        let status = std::fs::read_to_string(&status).unwrap();
        let (_, state) = status.rsplit_once(") ").unwrap();
        state.starts_with('T').then_some(())
    })
    .await;
}
