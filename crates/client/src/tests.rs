//! Tests of the client against a `FakeCluster` over real sockets.

mod cluster;

use std::time::Duration;

use baton_model::ids::ShardId;
use baton_model::slots::initial_slots;
use baton_wire::pb::admin::v1 as admin;
use tokio::time::Instant;
use tonic::{Code, Status};

use crate::{Answer, Client, ClientConfig, Node};
use cluster::{FakeCluster, events};

/// Describes one of `count` shards that were never split, as a node reports it.
pub(crate) fn initial_shard(id: u32, count: usize) -> admin::Shard {
    let slots = initial_slots(ShardId(id), count.try_into().unwrap());
    let slot_count = (slots.end.0 - slots.start.0).into();
    admin::Shard { id, first_slot: slots.start.0.into(), slot_count, ..admin::Shard::default() }
}

fn client(endpoints: &[String]) -> Client {
    Client::connect(ClientConfig::to(endpoints)).unwrap()
}

fn accepted(answers: &[Answer]) -> usize {
    answers.iter().filter(|answer| matches!(answer, Answer::Accepted(_))).count()
}

async fn settings(
    node: Node,
    request: tonic::Request<admin::GetSettingsRequest>,
) -> Result<tonic::Response<admin::Settings>, Status> {
    node.cluster().get_settings(request).await
}

/// Sends events until none has to be forwarded between nodes.
async fn until_direct(client: &Client, cluster: &FakeCluster, set: &str) {
    for round in 0..200 {
        let detours = cluster.forwarded_events();
        let answers = client.ingest(events(&format!("{set}-{round}"), 60)).await;
        assert_eq!(accepted(&answers), 60, "{answers:?}");
        if cluster.forwarded_events() == detours {
            return;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("{} detours", cluster.forwarded_events());
}

#[tokio::test]
async fn events_go_to_their_leaders_once_the_cluster_named_them() {
    let cluster = FakeCluster::start(3).await;
    cluster.set(|state| state.gives_hints = false);
    let client = client(&[cluster.endpoint(1)]);
    until_direct(&client, &cluster, "learning").await;
    assert!(cluster.all_nodes_responded(), "each node leads some");
}

#[tokio::test]
async fn hints_route_events_before_the_cluster_reports_leaders() {
    let cluster = FakeCluster::start(3).await;
    cluster.set(|state| state.reports_leaders = false);
    let client = client(&[cluster.endpoint(2)]);
    until_direct(&client, &cluster, "learning").await;
    assert!(cluster.all_nodes_responded(), "each node leads some");
}

#[tokio::test]
async fn former_leader_gets_no_more_events() {
    let cluster = FakeCluster::start(3).await;
    let client = client(&[cluster.endpoint(1)]);
    until_direct(&client, &cluster, "learning").await;
    cluster.set(|state| state.lead_everything(3));
    let answers = client.ingest(events("moved", 200)).await;
    assert_eq!(accepted(&answers), 200, "{answers:?}");
    until_direct(&client, &cluster, "learning-again").await;
}

#[tokio::test]
async fn leader_crash_causes_a_retry_and_loses_no_event() {
    let mut cluster = FakeCluster::start(3).await;
    let client = client(&[cluster.endpoint(1), cluster.endpoint(2)]);
    until_direct(&client, &cluster, "learning").await;
    cluster.kill(1).await;
    let successor = async {
        tokio::time::sleep(Duration::from_millis(300)).await;
        cluster.set(|state| state.lead_everything(2));
    };
    let (answers, ()) = tokio::join!(client.ingest(events("failover", 500)), successor);
    assert_eq!(accepted(&answers), 500, "{answers:?}");
    let order = cluster.order_of("failover");
    assert_eq!(order.values().map(Vec::len).sum::<usize>(), 500, "each was taken once");
    for (customer, taken) in order {
        assert!(taken.is_sorted(), "{customer}: {taken:?}");
    }
}

#[tokio::test]
async fn node_that_is_shutting_down_is_avoided() {
    let cluster = FakeCluster::start(3).await;
    let client = client(&[cluster.endpoint(1), cluster.endpoint(2)]);
    until_direct(&client, &cluster, "learning").await;
    cluster.set(|state| state.shutting_down = Some(1));
    let answers = client.ingest(events("ending", 200)).await;
    assert_eq!(accepted(&answers), 200, "{answers:?}");
    let refused = cluster.refused_batches();
    assert!((1..=3).contains(&refused), "the node was asked {refused} times");
}

#[tokio::test]
async fn a_call_is_made_at_the_next_endpoint_if_one_is_gone() {
    baton_testkit::virtual_time::advance_while_idle();
    let mut cluster = FakeCluster::start(2).await;
    let client = client(&[cluster.endpoint(1), cluster.endpoint(2)]);
    cluster.kill(1).await;
    let began = Instant::now();
    assert_eq!(client.ask(admin::GetSettingsRequest {}, settings).await.unwrap().shard_count, 6);
    assert_eq!(client.tell(admin::GetSettingsRequest {}, settings).await.unwrap().shard_count, 6);
    assert!(began.elapsed() < Duration::from_secs(5), "{:?}", began.elapsed());
    client.reach(Duration::ZERO).await.unwrap();
    cluster.kill(2).await;
    let began = Instant::now();
    let unreachable = client.reach(Duration::from_millis(250)).await.unwrap_err();
    assert!((150..2_000).contains(&began.elapsed().as_millis()), "{:?}", began.elapsed());
    assert_eq!(unreachable.tried.len(), 2, "{unreachable}");
}

#[tokio::test]
async fn calls_are_retried_only_if_that_is_safe() {
    let check = async |fault: Status, expected_calls: u32, expected_tell_calls: u32| {
        let cluster = FakeCluster::start(1).await;
        let client = client(&[cluster.endpoint(1)]);
        cluster.fail_settings(2, &fault);
        let result = client.ask(admin::GetSettingsRequest {}, settings).await;
        assert_eq!((result.is_ok(), cluster.settings_calls()), (expected_calls == 3, expected_calls), "ask: {fault:?}");
        cluster.fail_settings(2, &fault);
        let result = client.tell(admin::GetSettingsRequest {}, settings).await;
        assert_eq!(
            (result.is_ok(), cluster.settings_calls()),
            (expected_tell_calls == 3, expected_tell_calls),
            "tell: {fault:?}"
        );
    };
    let by_baton = |code| Status::with_details(code, "said", vec![8, 1].into());
    check(by_baton(Code::Unavailable), 3, 3).await;
    check(by_baton(Code::Unknown), 3, 1).await;
    check(Status::unavailable("connection reset"), 3, 1).await;
    check(by_baton(Code::InvalidArgument), 1, 1).await;
}

#[tokio::test]
async fn deadline_is_met_when_no_node_responds() {
    baton_testkit::virtual_time::advance_while_idle();
    let mut cluster = FakeCluster::start(1).await;
    let endpoints = [cluster.endpoint(1)];
    let config = ClientConfig { give_up_after: Duration::from_millis(400), ..ClientConfig::to(&endpoints) };
    let client = Client::connect(config).unwrap();
    cluster.kill(1).await;
    let began = Instant::now();
    let answers = client.ingest(events("nobody", 5)).await;
    let status = client.ask(admin::GetSettingsRequest {}, settings).await.unwrap_err();
    assert!(began.elapsed() < Duration::from_secs(2), "{:?}", began.elapsed());
    assert!(answers.iter().all(|answer| matches!(answer, Answer::Unanswered(_))), "{answers:?}");
    assert_eq!(status.code(), Code::Unavailable);
}

#[test]
fn client_requires_an_endpoint() {
    let check = |config: ClientConfig, expected: &str| {
        assert_eq!(Client::connect(config).unwrap_err().to_string(), expected);
    };
    let none: [&str; 0] = [];
    check(ClientConfig::to(none), "`endpoints` is empty: specify at least one node, such as `http://127.0.0.1:7400`");
    let invalid = ClientConfig::to(["no place"]);
    check(invalid, "invalid endpoint `no place`: expected a URL such as `http://127.0.0.1:7400`");
    let exposed = ClientConfig { key: "baton_a".parse().ok(), ..ClientConfig::to(["http://a:1"]) };
    check(exposed, "the API key would be sent unencrypted to http://a:1: use `https://`");
    let no_calls = ClientConfig { calls_in_flight_max: 0, ..ClientConfig::to(["a:1"]) };
    check(no_calls, "`calls_in_flight_max` must be at least 1");
}
