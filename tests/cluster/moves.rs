//! Tests replica moves under load and node failures: no call fails, and no data is left behind.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_wire::pb::admin::v1 as admin;
use serde_json::Value;
use tests::caller::TestCaller;
use tests::waiting::eventually;
use tokio::time::{Instant, sleep};

use crate::fixture::{ClusterFixture, READY_MAX};
use crate::lifecycle::assert_removed;
use crate::replacement::number_of;

/// One more than a shard has replicas.
const NODES: usize = 4;

/// How long all operations of a plan may take, also while nodes die.
const OPERATIONS_MAX: Duration = Duration::from_mins(2);

/// Between the restart of a node and the death of the next one.
const KILL_PAUSE: Duration = Duration::from_secs(2);

#[tokio::test(flavor = "multi_thread")]
async fn manual_and_automatic_moves_survive_node_failures_under_load() {
    let mut fixture = ClusterFixture::start_with(|config| config.nodes = NODES).await;
    let mut number = 0;
    let decommission = async |fixture: &mut ClusterFixture| {
        number = remove_newest_node(fixture).await;
        fixture.cluster.node_mut(number).stop().await.unwrap();
    };
    let left = fixture.phase("decommission", decommission).await;
    assert!(left.failures.is_empty(), "calls failed: {:?}", left.failures);
    fixture.cluster.replace_disk(number).await.unwrap();
    fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();
    fixture.phase("rebalance while nodes die", refill_while_killing_nodes).await;
    fixture.phase("a node is lost for a while", expect_automatic_moves).await;
    fixture.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_made_right_after_a_restart_in_another_zone_stays_valid() {
    let mut fixture = ClusterFixture::start().await;
    let operator = TestCaller::new(fixture.cluster.endpoints().join(","));
    for number in 1..=3 {
        let zone = format!("rack-{number}");
        let file = fixture.cluster.directory().join(format!("node-{number}.toml"));
        let config = std::fs::read_to_string(&file).unwrap();
        std::fs::write(&file, config.replace(&format!("zone-{number}"), &zone)).unwrap();
        fixture.cluster.node_mut(number).restart().await.unwrap();
        fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();

        let plan: Value = operator.run("cluster plan -o json").await.parse().unwrap();
        eventually("the zone is stored", async || operator.run("cluster audit").await.find(&zone)).await;
        operator.run(&format!("cluster apply-plan --version {}", plan["version"])).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_grows_from_three_nodes_to_five_and_shrinks_again_under_load() {
    let mut fixture = ClusterFixture::start_with(|config| (config.nodes, config.late_nodes) = (5, 2)).await;
    let grown = fixture.phase("two nodes join", nodes_join).await;
    assert!(grown.failures.is_empty(), "calls failed: {:?}", grown.failures);
    let shrunk = fixture.phase("two nodes leave", nodes_leave).await;
    assert!(shrunk.failures.is_empty(), "calls failed: {:?}", shrunk.failures);
    fixture.finish().await;
}

/// Starts the remaining nodes, which get their share of the replicas.
async fn nodes_join(fixture: &mut ClusterFixture) {
    for node in fixture.cluster.nodes_mut() {
        node.start().unwrap();
        node.wait_until_ready(READY_MAX).await.unwrap();
    }
    apply_plan(fixture).await;
    wait_until_all_are_done(fixture).await;
    replicas_become_even(fixture, 5).await;
}

/// Removes the two newest nodes in turn.
async fn nodes_leave(fixture: &mut ClusterFixture) {
    for number in [5, 4] {
        // The second node is down, and learns of its removal when it returns.
        let is_away = number == 4;
        if is_away {
            fixture.cluster.node_mut(number).stop().await.unwrap();
        }
        assert_eq!(remove_newest_node(fixture).await, number);
        fixture.cluster.node_mut(number).start().unwrap();
        assert_removed(&fixture.cluster, number).await;
        fixture.cluster.node_mut(number).stop().await.unwrap();
        if is_away {
            fixture.cluster.destroy(number).await.unwrap();
        }
    }
    eventually("three nodes are listed", async || (fixture.view().await.nodes.len() == 3).then_some(())).await;
    replicas_become_even(fixture, 3).await;
}

/// Decommissions the newest node, waits until the cluster has removed it, and returns its number.
async fn remove_newest_node(fixture: &mut ClusterFixture) -> usize {
    let node = replicas(fixture).await.into_keys().max().unwrap();
    let number = number_of(&fixture.cluster, &fixture.view().await, node);
    let request = admin::DecommissionRequest { node, by: "a test".to_owned(), ..Default::default() };
    let call = async |node: baton_client::Node, request| node.cluster().decommission(request).await;
    let begun = fixture.client.ask(request, call).await.unwrap().operations;
    assert!(!begun.is_empty(), "node {node} had replicas");
    wait_until_all_are_done(fixture).await;
    let is_removed = async || fixture.view().await.nodes.iter().all(|other| other.id != node).then_some(());
    eventually("the empty node is removed", is_removed).await;
    assert_eq!(replicas(fixture).await.get(&node), None, "nothing is left on node {node}");
    number
}

async fn refill_while_killing_nodes(fixture: &mut ClusterFixture) {
    let moves = apply_plan(fixture).await;

    let began = Instant::now();
    let mut deaths = 0;
    while !all_are_done(fixture).await || deaths == 0 {
        assert!(began.elapsed() < OPERATIONS_MAX, "not done after {deaths} deaths: {:?}", operations(fixture).await);
        let number = deaths % NODES + 1;
        deaths += 1;
        let victim = fixture.cluster.node_mut(number);
        victim.kill().await.unwrap();
        sleep(Duration::from_millis(500)).await;
        victim.start().unwrap();
        victim.wait_until_ready(READY_MAX).await.unwrap();
        sleep(KILL_PAUSE).await;
    }
    println!("{deaths} nodes died while {moves} replicas moved, in {:.1} s", began.elapsed().as_secs_f32());
    replicas_become_even(fixture, NODES).await;
}

/// Shortens the balancer's wait and kills a node. Its replicas must move without an operator's request.
async fn expect_automatic_moves(fixture: &mut ClusterFixture) {
    let request =
        admin::SetThrottlesRequest { by: "a test".to_owned(), patience_ms: Some(3_000), ..Default::default() };
    let call = async |node: baton_client::Node, request| node.cluster().set_throttles(request).await;
    fixture.client.ask(request, call).await.unwrap();
    let number = 2;
    let address = fixture.cluster.node(number).grpc().to_string();
    let lost = fixture.view().await.nodes.into_iter().find(|node| node.address == address).unwrap().id;
    fixture.cluster.node_mut(number).kill().await.unwrap();
    let began = Instant::now();
    while replicas(fixture).await.contains_key(&lost) {
        assert!(began.elapsed() < OPERATIONS_MAX, "{:?}", operations(fixture).await);
        sleep(Duration::from_millis(100)).await;
    }
    println!("node {lost} was replaced after {:.1} s", began.elapsed().as_secs_f32());
    let back = fixture.cluster.node_mut(number);
    back.start().unwrap();
    back.wait_until_ready(READY_MAX).await.unwrap();
    while !all_are_done(fixture).await || !are_even(&replicas(fixture).await, NODES) {
        assert!(began.elapsed() < OPERATIONS_MAX, "{:?}", operations(fixture).await);
        sleep(Duration::from_millis(100)).await;
    }
    let call = async |node: baton_client::Node, request| node.cluster().get_audit_log(request).await;
    let audit = fixture.client.ask(admin::GetAuditLogRequest::default(), call).await.unwrap().entries;
    let by_itself = audit.iter().filter(|entry| entry.by == "balancer").map(|entry| entry.action.as_str());
    let by_itself: Vec<&str> = by_itself.collect();
    let replaced = format!("replace unreachable node {lost}");
    assert!(by_itself.contains(&replaced.as_str()) && by_itself.contains(&"rebalance"), "{by_itself:?}");
}

/// Waits for even replica counts. A shard's leader lists the replicas, and may learn of a finished move later than the
/// controller.
async fn replicas_become_even(fixture: &ClusterFixture, nodes: usize) {
    let what = format!("{nodes} nodes have equally many replicas");
    eventually(&what, async || are_even(&replicas(fixture).await, nodes).then_some(())).await;
}

/// So many nodes have replicas, each as many as the others.
fn are_even(counts: &BTreeMap<u64, usize>, nodes: usize) -> bool {
    let most = counts.values().max();
    let fewest = counts.values().min();
    counts.len() == nodes && most.zip(fewest).is_some_and(|(most, fewest)| most - fewest <= 1)
}

/// How many replicas each node has that has any.
async fn replicas(fixture: &ClusterFixture) -> BTreeMap<u64, usize> {
    let cluster = fixture.view().await;
    let mut counts = BTreeMap::new();
    for node in cluster.shards.iter().flat_map(|shard| &shard.replicas) {
        *counts.entry(*node).or_default() += 1;
    }
    counts
}

/// Starts the rebalancing plan, and returns the number of moves.
async fn apply_plan(fixture: &ClusterFixture) -> usize {
    let call = async |node: baton_client::Node, request| node.cluster().plan_rebalance(request).await;
    let plan = fixture.client.ask(admin::PlanRebalanceRequest::default(), call).await.unwrap();
    assert!(!plan.moves.is_empty(), "an empty node gets replicas");
    assert!(plan.moves.iter().all(|change| !change.reason.is_empty()) && plan.nodes[0].disk_bytes > 0, "{plan:?}");
    let without =
        fixture.client.ask(admin::PlanRebalanceRequest { without_node: plan.nodes[0].node }, call).await.unwrap();
    assert_eq!((without.version, without.nodes[0].replicas_after, without.nodes[0].leads_after), (0, 0, 0));
    let request = admin::ApplyPlanRequest { version: plan.version, by: "a test".to_owned() };
    let call = async |node: baton_client::Node, request| node.cluster().apply_plan(request).await;
    fixture.client.ask(request, call).await.unwrap();
    plan.moves.len()
}

/// Lists the operations, retrying until a node responds.
async fn operations(fixture: &ClusterFixture) -> Vec<admin::Operation> {
    let call = async |node: baton_client::Node, request| node.cluster().list_operations(request).await;
    eventually("operations are listed", async || {
        fixture.client.ask(admin::ListOperationsRequest {}, call).await.ok().map(|listed| listed.operations)
    })
    .await
}

async fn wait_until_all_are_done(fixture: &ClusterFixture) {
    let began = Instant::now();
    while !all_are_done(fixture).await {
        assert!(began.elapsed() < OPERATIONS_MAX, "{:?}", operations(fixture).await);
        sleep(Duration::from_millis(100)).await;
    }
}

async fn all_are_done(fixture: &ClusterFixture) -> bool {
    operations(fixture).await.iter().all(|operation| operation.state == "done")
}
