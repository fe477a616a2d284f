//! Replicas that go from node to node under load: no call fails, nothing stays behind, whichever node dies meanwhile.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as Answered;
use baton_wire::pb::v1::event_service_client::EventServiceClient;
use serde_json::json;
use tests::events::identify;
use tests::waiting::eventually;
use tokio::time::{Instant, sleep};
use tonic::transport::Endpoint;

use crate::arena::{Arena, READY_MAX};
use crate::quorum::says;

/// One more than a shard has replicas.
const NODES: usize = 4;

/// How long all operations of a plan may take, also while nodes die.
const OPERATIONS_MAX: Duration = Duration::from_mins(2);

/// Between the restart of a node and the death of the next one.
const LIFE: Duration = Duration::from_secs(2);

#[tokio::test(flavor = "multi_thread")]
async fn replicas_move_whoever_asks_and_whoever_dies() {
    let mut arena = Arena::start_with(|config| config.nodes = NODES).await;
    let left = arena
        .phase("decommission", async |arena| {
            a_node_is_left(arena).await;
        })
        .await;
    assert!(left.failures.is_empty(), "calls failed: {:?}", left.failures);
    arena.phase("rebalance while nodes die", it_is_filled_again_while_nodes_die).await;
    arena.phase("a node is lost for a while", its_replicas_move_by_themselves).await;
    arena.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_grows_from_three_nodes_to_five_and_shrinks_again() {
    let mut arena = Arena::start_with(|config| (config.nodes, config.later) = (5, 2)).await;
    let grown = arena.phase("two nodes join", nodes_join).await;
    assert!(grown.failures.is_empty(), "calls failed: {:?}", grown.failures);
    let shrunk = arena.phase("two nodes leave", nodes_leave).await;
    assert!(shrunk.failures.is_empty(), "calls failed: {:?}", shrunk.failures);
    arena.finish().await;
}

/// Those that are to start later, and they get their part.
async fn nodes_join(arena: &mut Arena) {
    for node in arena.cluster.nodes_mut() {
        node.start().unwrap();
        node.wait_until_ready(READY_MAX).await.unwrap();
    }
    apply_plan(arena).await;
    wait_until_all_are_done(arena).await;
    replicas_become_even(arena, 5).await;
}

/// The newest two, one after the other.
async fn nodes_leave(arena: &mut Arena) {
    for number in [5, 4] {
        let node = a_node_is_left(arena).await;
        // The second one is away, and hears of it when it is back.
        let is_away = number == 4;
        if is_away {
            arena.cluster.node_mut(number).stop().await.unwrap();
        }
        let request = admin::RemoveNodeRequest { node, by: "a test".to_owned() };
        let call = async |node: baton_client::Node, request| node.cluster().remove_node(request).await;
        arena.client.ask(request, call).await.unwrap();
        if is_away {
            arena.cluster.node_mut(number).start().unwrap();
        }
        says(&arena.cluster, number, &["removed from the cluster"]).await;
        refuses_events(arena, number).await;
        arena.cluster.node_mut(number).stop().await.unwrap();
    }
    eventually("three nodes are listed", async || (cluster(arena).await.nodes.len() == 3).then_some(())).await;
    replicas_become_even(arena, 3).await;
}

/// A node takes no event, nor does it send one on.
async fn refuses_events(arena: &Arena, number: usize) {
    let channel = Endpoint::from_shared(arena.cluster.node(number).endpoint()).unwrap().connect_lazy();
    let events = vec![identify("ada", "to-a-removed-node", &json!({}))];
    let answer = EventServiceClient::new(channel)
        .ingest(pb::IngestRequest { workspace: 0, store_if_parked: false, events })
        .await
        .unwrap();
    let result = answer.into_inner().results.remove(0).result;
    assert!(matches!(&result, Some(Answered::Retry(retry)) if retry.reason == "no_leader"), "{result:?}");
}

/// The newest one that has replicas.
async fn a_node_is_left(arena: &mut Arena) -> u64 {
    let node = replicas(arena).await.into_keys().max().unwrap();
    let request = admin::DecommissionRequest { node, by: "a test".to_owned(), ..Default::default() };
    let call = async |node: baton_client::Node, request| node.cluster().decommission(request).await;
    let begun = arena.client.ask(request, call).await.unwrap().operations;
    assert!(!begun.is_empty(), "node {node} had replicas");
    wait_until_all_are_done(arena).await;
    assert_eq!(replicas(arena).await.get(&node), None, "nothing is left on node {node}");
    node
}

async fn it_is_filled_again_while_nodes_die(arena: &mut Arena) {
    let full = replicas(arena).await;
    let node = (1..=NODES as u64).find(|node| !full.contains_key(node)).unwrap();
    let request = admin::RecommissionRequest { node, by: "a test".to_owned() };
    let call = async |node: baton_client::Node, request| node.cluster().recommission(request).await;
    arena.client.ask(request, call).await.unwrap();
    let moves = apply_plan(arena).await;

    let began = Instant::now();
    let mut deaths = 0;
    while !all_are_done(arena).await || deaths == 0 {
        assert!(began.elapsed() < OPERATIONS_MAX, "not done after {deaths} deaths: {:?}", operations(arena).await);
        let number = deaths % NODES + 1;
        deaths += 1;
        let victim = arena.cluster.node_mut(number);
        victim.kill().await.unwrap();
        sleep(Duration::from_millis(500)).await;
        victim.start().unwrap();
        victim.wait_until_ready(READY_MAX).await.unwrap();
        sleep(LIFE).await;
    }
    println!("{deaths} nodes died while {moves} replicas moved, in {:.1} s", began.elapsed().as_secs_f32());
    replicas_become_even(arena, NODES).await;
}

/// Nobody asks for anything but less patience.
async fn its_replicas_move_by_themselves(arena: &mut Arena) {
    let request =
        admin::SetThrottlesRequest { by: "a test".to_owned(), patience_ms: Some(3_000), ..Default::default() };
    let call = async |node: baton_client::Node, request| node.cluster().set_throttles(request).await;
    arena.client.ask(request, call).await.unwrap();
    let number = 2;
    let address = arena.cluster.node(number).grpc().to_string();
    let lost = cluster(arena).await.nodes.into_iter().find(|node| node.address == address).unwrap().id;
    arena.cluster.node_mut(number).kill().await.unwrap();
    let began = Instant::now();
    while replicas(arena).await.contains_key(&lost) {
        assert!(began.elapsed() < OPERATIONS_MAX, "{:?}", operations(arena).await);
        sleep(Duration::from_millis(100)).await;
    }
    println!("node {lost} was replaced after {:.1} s", began.elapsed().as_secs_f32());
    let back = arena.cluster.node_mut(number);
    back.start().unwrap();
    back.wait_until_ready(READY_MAX).await.unwrap();
    while !all_are_done(arena).await || !are_even(&replicas(arena).await, NODES) {
        assert!(began.elapsed() < OPERATIONS_MAX, "{:?}", operations(arena).await);
        sleep(Duration::from_millis(100)).await;
    }
    let call = async |node: baton_client::Node, request| node.cluster().get_audit_log(request).await;
    let audit = arena.client.ask(admin::GetAuditLogRequest::default(), call).await.unwrap().entries;
    let by_itself = audit.iter().filter(|entry| entry.by == "balancer").map(|entry| entry.action.as_str());
    let by_itself: Vec<&str> = by_itself.collect();
    let replaced = format!("replace unreachable node {lost}");
    assert!(by_itself.contains(&replaced.as_str()) && by_itself.contains(&"rebalance"), "{by_itself:?}");
}

/// The controller says that a move is done, but the shard's leader lists its replicas, and may hear of it later.
async fn replicas_become_even(arena: &Arena, nodes: usize) {
    let what = format!("{nodes} nodes have equally many replicas");
    eventually(&what, async || are_even(&replicas(arena).await, nodes).then_some(())).await;
}

/// So many nodes have replicas, each as many as the others.
fn are_even(counts: &BTreeMap<u64, usize>, nodes: usize) -> bool {
    let most = counts.values().max();
    let fewest = counts.values().min();
    counts.len() == nodes && most.zip(fewest).is_some_and(|(most, fewest)| most - fewest <= 1)
}

/// How many replicas each node has that has any.
async fn replicas(arena: &Arena) -> BTreeMap<u64, usize> {
    let cluster = cluster(arena).await;
    let mut counts = BTreeMap::new();
    for node in cluster.shards.iter().flat_map(|shard| &shard.replicas) {
        *counts.entry(*node).or_default() += 1;
    }
    counts
}

async fn cluster(arena: &Arena) -> admin::Cluster {
    let call = async |node: baton_client::Node, request| node.cluster().get_cluster(request).await;
    arena.client.ask(admin::GetClusterRequest {}, call).await.unwrap()
}

/// Begins what is to even out the replicas; returns how many move.
async fn apply_plan(arena: &Arena) -> usize {
    let call = async |node: baton_client::Node, request| node.cluster().plan_rebalance(request).await;
    let plan = arena.client.ask(admin::PlanRebalanceRequest::default(), call).await.unwrap();
    assert!(!plan.moves.is_empty(), "an empty node gets replicas");
    assert!(plan.moves.iter().all(|change| !change.reason.is_empty()) && plan.nodes[0].disk_bytes > 0, "{plan:?}");
    let without =
        arena.client.ask(admin::PlanRebalanceRequest { without_node: plan.nodes[0].node }, call).await.unwrap();
    assert_eq!((without.version, without.nodes[0].replicas_after, without.nodes[0].leads_after), (0, 0, 0));
    let request = admin::ApplyPlanRequest { version: plan.version, by: "a test".to_owned() };
    let call = async |node: baton_client::Node, request| node.cluster().apply_plan(request).await;
    arena.client.ask(request, call).await.unwrap();
    plan.moves.len()
}

/// As soon as somebody can say.
async fn operations(arena: &Arena) -> Vec<admin::Operation> {
    let call = async |node: baton_client::Node, request| node.cluster().list_operations(request).await;
    eventually("operations are listed", async || {
        arena.client.ask(admin::ListOperationsRequest {}, call).await.ok().map(|listed| listed.operations)
    })
    .await
}

async fn wait_until_all_are_done(arena: &Arena) {
    let began = Instant::now();
    while !all_are_done(arena).await {
        assert!(began.elapsed() < OPERATIONS_MAX, "{:?}", operations(arena).await);
        sleep(Duration::from_millis(100)).await;
    }
}

async fn all_are_done(arena: &Arena) -> bool {
    operations(arena).await.iter().all(|operation| operation.state == "done")
}
