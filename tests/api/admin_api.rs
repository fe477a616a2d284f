//! Tests what a program needs to operate a cluster: the codes and reasons of refusals, health, and the watch.

use std::time::Duration;

use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig};
use baton_wire::pb::admin::v1::cluster_service_client::ClusterServiceClient;
use baton_wire::pb::admin::v1::{self as admin, FindingKind, NodeState, OperationState};
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tonic::{Code, Streaming};

use crate::harness::{NodeProcess, apply, baton, eventually};

const NOT_FOUND: (Code, &str) = (Code::NotFound, "NOT_FOUND");
const INVALID_FIELD: (Code, &str) = (Code::InvalidArgument, "INVALID_FIELD");
const CLUSTER_STATE: (Code, &str) = (Code::FailedPrecondition, "CLUSTER_STATE");
const NOT_YET: (Code, &str) = (Code::FailedPrecondition, "NOT_YET");
const PLAN_OUTDATED: (Code, &str) = (Code::FailedPrecondition, "PLAN_OUTDATED");

/// Calls a method of `ClusterService` as `ada`, and returns its response or its status.
async fn try_call(caller: &TestCaller, method: &str, mut request: Value) -> Value {
    if method != "PlanRebalance" {
        request["by"] = "ada".into();
    }
    caller.post(&format!("/baton.admin.v1.ClusterService/{method}"), &request.to_string()).await.json()
}

async fn call(caller: &TestCaller, method: &str, request: Value) -> Value {
    let response = try_call(caller, method, request).await;
    assert!(response.get("code").is_none(), "{method}: {response}");
    response
}

async fn assert_refused(caller: &TestCaller, method: &str, request: Value, (code, reason): (Code, &str)) {
    let status = try_call(caller, method, request).await;
    let info = status["details"].as_array().and_then(|details| details.iter().find_map(|detail| detail.get("reason")));
    assert_eq!((&status["code"], info), (&json!(code as i32), Some(&json!(reason))), "{method}: {status}");
}

async fn wait_for_finding(caller: &TestCaller, kind: FindingKind) {
    let mut client = ClusterServiceClient::new(caller.channel().await);
    eventually(kind.as_str_name(), async || {
        let health = client.get_health(admin::GetHealthRequest {}).await.ok()?.into_inner();
        (!health.healthy && health.findings.iter().any(|finding| finding.kind() == kind)).then_some(())
    })
    .await;
}

struct ClusterWatch(Streaming<admin::ClusterUpdate>);

impl ClusterWatch {
    async fn open(caller: &TestCaller) -> Self {
        let mut client = ClusterServiceClient::new(caller.channel().await);
        Self(client.watch_cluster(admin::WatchClusterRequest {}).await.unwrap().into_inner())
    }

    /// Returns the next update that `is_wanted`.
    async fn until(&mut self, what: &str, is_wanted: impl Fn(&admin::ClusterUpdate) -> bool) -> admin::ClusterUpdate {
        let wanted = async {
            loop {
                if let Some(update) = Some(self.0.message().await.unwrap().unwrap()).filter(&is_wanted) {
                    return update;
                }
            }
        };
        tokio::time::timeout(Duration::from_mins(1), wanted).await.expect(what)
    }

    async fn until_done(&mut self, operation: &Value) -> admin::ClusterUpdate {
        let is_done = |one: &admin::Operation| one.id == operation["id"] && one.state_code() == OperationState::Done;
        self.until("the operation is done", |update| update.operations.iter().any(is_done)).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn refusals_have_distinct_codes_and_reasons() {
    let node = NodeProcess::start().await;
    apply(&node, "{kind: Channel, id: sms, type: sms}").await;
    let caller = TestCaller::new(node.endpoint().to_owned());
    for (method, request, expected) in [
        ("MoveReplica", json!({"shard": 9, "from": 1, "to": 1}), NOT_FOUND),
        ("MoveReplica", json!({"shard": 0, "from": 1, "to": 9}), NOT_FOUND),
        ("SplitShards", json!({"shard": 9}), NOT_FOUND),
        ("TransferLeader", json!({"shard": 0, "to": 9}), NOT_FOUND),
        ("CancelOperation", json!({"id": 9}), NOT_FOUND),
        ("PlanRebalance", json!({"without_node": 9}), NOT_FOUND),
        ("Drain", json!({"node": 9}), NOT_FOUND),
        ("SetMaintenance", json!({"node": 9, "on": true}), NOT_FOUND),
        ("Decommission", json!({"nodes": [1, 9]}), NOT_FOUND),
        ("Recommission", json!({"node": 9}), NOT_FOUND),
        ("RemoveNode", json!({"node": 9}), NOT_FOUND),
        ("RebuildShard", json!({"shard": 9}), NOT_FOUND),
        ("ApplyPlan", json!({"version": 9}), PLAN_OUTDATED),
        ("MoveReplica", json!({"shard": 0, "from": 1, "to": 1}), CLUSTER_STATE),
        ("Decommission", json!({"node": 1}), CLUSTER_STATE),
        ("RemoveNode", json!({"node": 1}), CLUSTER_STATE),
        ("RebuildSystem", json!({}), CLUSTER_STATE),
        ("RebuildSystem", json!({"confirmation": "remove-nodes-2"}), CLUSTER_STATE),
        ("Decommission", json!({}), INVALID_FIELD),
        ("Decommission", json!({"nodes": [0]}), INVALID_FIELD),
        ("SetThrottles", json!({"removal_grace_ms": 999}), INVALID_FIELD),
        ("SetThrottles", json!({"split_above_mib": 0}), INVALID_FIELD),
    ] {
        assert_refused(&caller, method, request, expected).await;
    }
    let status: Value = caller.run("cluster status -o json").await.parse().unwrap();
    assert_eq!(status["nodes"][0]["state"], "NODE_STATE_ACTIVE", "a refused decommission changes nothing");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_sends_only_the_changed_operations_and_ends_with_its_node() {
    let mut node = NodeProcess::start().await;
    apply(&node, "{kind: Channel, id: sms, type: sms}").await;
    let caller = TestCaller::new(node.endpoint().to_owned());
    let mut watch = ClusterWatch::open(&caller).await;
    for shard in [0, 1] {
        let split = call(&caller, "SplitShards", json!({"shard": shard})).await["operations"][0].take();
        assert_eq!((&split["state"], &split["state_code"]), (&json!("pending"), &json!("OPERATION_STATE_PENDING")));
        let update = watch.until_done(&split).await;
        assert_eq!((update.operations.len(), update.shards.len()), (1, 5 + shard));
    }
    assert_eq!(ClusterWatch::open(&caller).await.until("the first update", |_| true).await.operations.len(), 2);

    let end = async {
        loop {
            match watch.0.message().await {
                Ok(update) => assert!(update.is_some(), "the stream must not end without a status"),
                Err(status) => return status.code(),
            }
        }
    };
    assert_eq!(tokio::join!(node.stop(), end).1, Code::Unavailable);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_program_follows_maintenance_a_forced_move_a_decommission_and_a_lost_majority() {
    let mut config = LocalClusterConfig::temporary(baton(), 4);
    config.shard_count = 4;
    config.elections = Some(ElectionTimeouts::RELAXED);
    for (number, zone) in (1..).zip(["b", "c", "a", "a"]) {
        config.per_node.entry(number).or_default().settings = format!("node.zone = '{zone}'").parse().unwrap();
    }
    let mut cluster = LocalCluster::start(config).await.unwrap();
    let caller = TestCaller::new(cluster.node(1).endpoint());
    caller.until_settled().await;
    let mut client = ClusterServiceClient::new(caller.channel().await);
    assert!(client.get_health(admin::GetHealthRequest {}).await.unwrap().into_inner().healthy);
    let mut watch = ClusterWatch::open(&caller).await;
    let votes_in =
        |update: &admin::ClusterUpdate, zone| update.nodes.iter().filter(|it| it.zone == zone && it.voter).count();
    let first = watch
        .until("each zone has a vote", |update| ["a", "b", "c"].map(|zone| votes_in(update, zone)) == [1; 3])
        .await;
    assert!(first.nodes.iter().all(|node| node.state() == NodeState::Active && node.reachable), "{first:?}");
    let find = |zone: &str, voter| first.nodes.iter().find(|node| node.zone == zone && node.voter == voter).unwrap().id;
    let [voter, learner, in_zone_c] = [find("a", true), find("a", false), find("c", true)];

    // Maintenance passes the vote on, keeps other nodes from stopping, and invalidates plans.
    let plan = json!({"version": call(&caller, "PlanRebalance", json!({})).await["version"]});
    call(&caller, "SetMaintenance", json!({"node": voter, "on": true, "reason": "new kernel"})).await;
    let has = |update: &admin::ClusterUpdate, id, state, voter| {
        update.nodes.iter().any(|node| (node.id, node.state(), node.voter) == (id, state, voter))
    };
    let has_passed = |update: &admin::ClusterUpdate| {
        has(update, voter, NodeState::Maintenance, false) && has(update, learner, NodeState::Active, true)
    };
    watch.until("the vote has passed", has_passed).await;
    assert_refused(&caller, "SetMaintenance", json!({"node": in_zone_c, "on": true}), NOT_YET).await;
    assert_refused(&caller, "ApplyPlan", plan, PLAN_OUTDATED).await;
    call(&caller, "SetMaintenance", json!({"node": voter, "on": false})).await;

    let shard = first.shards.iter().find(|shard| shard.replicas.contains(&voter)).unwrap().id;
    let request = |force| json!({"shard": shard, "from": in_zone_c, "to": learner, "force": force});
    assert_refused(&caller, "MoveReplica", request(false), CLUSTER_STATE).await;
    let forced = call(&caller, "MoveReplica", request(true)).await;
    watch.until_done(&forced).await;
    let repeated = call(&caller, "MoveReplica", request(true)).await;
    assert_eq!((&repeated["id"], &repeated["state_code"]), (&forced["id"], &json!("OPERATION_STATE_DONE")));
    wait_for_finding(&caller, FindingKind::SharedZone).await;

    let decommission = async || {
        let moves = call(&caller, "Decommission", json!({"nodes": [voter]})).await["operations"].take();
        moves.as_array().unwrap().iter().map(|operation| operation["id"].clone()).collect::<Vec<_>>()
    };
    let moves = decommission().await;
    watch.until("the node is leaving", |update| has(update, voter, NodeState::Decommissioning, false)).await;
    watch.until("the node is removed", |update| update.nodes.len() == 3).await;
    assert!(!moves.is_empty() && decommission().await == moves, "{moves:?}");

    for node in &mut cluster.nodes_mut()[1..] {
        node.kill().await.unwrap();
    }
    wait_for_finding(&caller, FindingKind::MajorityLost).await;
    assert_refused(&caller, "RebuildSystem", json!({"confirmation": "remove-nodes-9"}), CLUSTER_STATE).await;
    let preview = call(&caller, "RebuildSystem", json!({})).await;
    assert_eq!((preview["lost_nodes"].as_array().unwrap().len(), &preview["started"]), (2, &json!(false)));
}
