//! A node whose time stands still (SIGSTOP): its shards get other leaders, and when it resumes it does nothing under its old epoch.

use std::time::Duration;

use baton_providers::sink::{RefusedSend, ScriptedResponse};
use serde_json::Value;
use tests::waiting::eventually;

use crate::arena::{Arena, SERVING_MAX, shard_of};

/// Longer than the election timeout, and than a send that was turned away waits.
const STALL: Duration = Duration::from_secs(7);

/// Before time stops, one attempt in three is turned away and due again while it stands. Nodes that met more failures in a row
/// would leave the receiver alone instead. The wait is long, so that enough sends wait at a time however slow the machine is.
const SOME_TURNED_AWAY: [ScriptedResponse; 3] = [
    ScriptedResponse::Refuse(503, Some(6)),
    ScriptedResponse::AcceptAndStall(Duration::ZERO),
    ScriptedResponse::AcceptAndStall(Duration::ZERO),
];

/// So many sends at least wait for their next attempt on the node whose time stops: more than may be on the wire.
const WAITING_MIN: usize = 2 * ON_THE_WIRE_MAX;

/// Attempts that may have had their permit when time stopped, and go out when it resumes. The sink knows them by their id.
const ON_THE_WIRE_MAX: usize = 3;

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_stood_still_commits_nothing_under_its_old_epoch() {
    let mut arena = Arena::start().await;
    let outcome = arena.phase("pause of a leader", a_leader_stands_still).await;
    assert!(outcome.late <= ON_THE_WIRE_MAX, "{} attempts under an old epoch", outcome.late);
    arena.phase("short pause of a leader", a_leader_hesitates).await;
    arena.finish().await;
}

async fn a_leader_stands_still(arena: &mut Arena) {
    let before = arena.everybody_agrees().await;
    let (leader, shards) = before.busiest();
    // Sends wait for their next attempt when time stops, and are due when it resumes.
    arena.hook.script(SOME_TURNED_AWAY.repeat(200));
    eventually("sends wait", async || (waiting(arena, &shards) >= WAITING_MIN).then_some(())).await;
    pause(arena, leader).await;
    let waiting = waiting(arena, &shards);
    assert!(waiting >= WAITING_MIN, "only {waiting} sends wait on node {leader}");
    // Enough do. The more there are, the more often the last one would be turned away.
    arena.hook.script([]);
    tokio::time::sleep(STALL).await;
    arena.every_shard_takes_writes(SERVING_MAX).await;
    arena.cluster.node_mut(leader).resume().unwrap();
    let after = arena.everybody_agrees().await;
    for shard in shards {
        assert!(after.epoch(shard) > before.epoch(shard), "shard {shard} went to another node");
    }
}

/// How many sends of these shards were turned away and not taken yet.
fn waiting(arena: &Arena, shards: &[u32]) -> usize {
    let is_theirs = |refused: &RefusedSend| {
        let body: Value = serde_json::from_slice(&refused.body).unwrap();
        shards.contains(&shard_of(body["data"]["customer_id"].as_str().unwrap()))
    };
    arena.hook.receipts().refused().iter().filter(|refused| is_theirs(refused)).count()
}

/// Shorter than the election timeout: whether or not it stays the leader, nothing is lost.
async fn a_leader_hesitates(arena: &mut Arena) {
    let (leader, _) = arena.everybody_agrees().await.busiest();
    for _ in 0..4 {
        pause(arena, leader).await;
        tokio::time::sleep(Duration::from_millis(700)).await;
        arena.cluster.node_mut(leader).resume().unwrap();
        tokio::time::sleep(Duration::from_millis(300)).await;
    }
}

/// Stops it, and waits until it stands.
pub(crate) async fn pause(arena: &mut Arena, number: usize) {
    let node = arena.cluster.node_mut(number);
    node.pause().await.unwrap();
    let status = format!("/proc/{}/stat", node.process_id().unwrap());
    eventually("the node stands still", async || {
        let status = std::fs::read_to_string(&status).unwrap();
        let (_, state) = status.rsplit_once(") ").unwrap();
        state.starts_with('T').then_some(())
    })
    .await;
}
