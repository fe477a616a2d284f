//! An erasure that was acknowledged holds on every node, whichever one leads, and a scrub removes its bytes from all of
//! them.

use baton_client::{Answer, Client};
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::caller::TestCaller;
use tests::events::{identify, track};
use tests::forensics::files_with;
use tests::waiting::eventually;
use tonic::Code;

use crate::fixture::{ClusterFixture, READY_MAX, shard_of};

/// Gives each customer a timer and a segment membership, and sends nothing.
const DOCUMENTS: &str = "
{kind: Segment, id: joined, rule: {did: {event: Joined}}}
---
kind: Journey
id: patient
category: transactional
entry: {event: Joined}
steps:
  - {id: wait, delay: {for: 1d}}
  - {id: done, exit: waited}
";

#[tokio::test(flavor = "multi_thread")]
async fn a_customer_who_was_erased_through_a_follower_stays_erased_after_the_leader_is_killed() {
    let mut fixture = ClusterFixture::start().await;
    fixture.publish("patient.yaml", DOCUMENTS.to_owned()).await;
    let (leader, shards) = fixture.wait_for_agreed_leaders().await.busiest();
    let erased = fixture.new_customer_on(shards[0]);
    let other = fixture.new_customer_on(shards[0]);
    for customer in [&erased, &other] {
        let traits = json!({"email": format!("{customer}@example.org")});
        let events = vec![identify(customer, "traits", &traits), track(customer, "joined", "Joined", &json!({}))];
        let answers = fixture.client.ingest(events).await;
        assert!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_) | Answer::Duplicate)), "{answers:?}");
    }

    let follower = TestCaller::new(fixture.cluster.node(leader % 3 + 1).endpoint()).client();
    let by = "dpo".to_owned();
    let reason = "ticket 7".to_owned();
    let request = pb::EraseCustomerRequest { customer_id: erased.clone(), by, reason, ..Default::default() };
    let response = follower.ask(request, async |node, request| node.customers().erase(request).await).await;
    assert!(response.unwrap().erasure.is_some());

    fixture.cluster.node_mut(leader).kill().await.unwrap();
    fixture.assert_all_shards_writable(READY_MAX).await;
    check(&fixture.client, &erased, &other).await;

    fixture.cluster.node_mut(leader).start().unwrap();
    fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();
    fixture.wait_for_even_leadership().await;
    fixture.assert_all_shards_writable(READY_MAX).await;
    check(&fixture.client, &erased, &other).await;
    // This also finds timers without a customer, and statistics that still count the erased one.
    fixture.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scrub_under_load_waits_for_an_absent_node_and_covers_a_replica_that_has_moved() {
    const MARKERS: [&str; 2] = ["Kq7Zx2Vw9Jm4Rb", "fy3hn8tc5ld1gp"];
    let [customer, address] = MARKERS;
    let mut fixture = ClusterFixture::start_with(|config| config.nodes = 4).await;
    fixture.publish("patient.yaml", DOCUMENTS.to_owned()).await;
    let traits = json!({"email": format!("{address}@example.org")});
    fixture
        .client
        .ingest(vec![identify(customer, "traits", &traits), track(customer, "j", "Joined", &json!({}))])
        .await;

    // The node that gives its replica away still has the customer in its log and its journal.
    let operator = TestCaller::new(fixture.cluster.node(1).endpoint());
    let view: serde_json::Value = operator.run("cluster status -o json").await.parse().unwrap();
    let shard = shard_of(customer);
    let replicas = view["shards"][shard as usize]["replicas"].to_string();
    let (holders, others): (Vec<u64>, _) = (1..=4).partition(|node| replicas.contains(&node.to_string()));
    operator.run(&format!("cluster move {shard} --from {} --to {} --wait", holders[0], others[0])).await;
    operator.run(&format!("customer erase {customer} --reason ticket-7")).await;
    let disks: Vec<_> = fixture.cluster.nodes().iter().map(|node| node.home().join("data")).collect();
    assert!(disks.iter().all(|disk| !files_with(disk, &MARKERS).is_empty()));

    let receipt = async || operator.run(&format!("erasure show {customer} -o json")).await.contains("removal_time");
    let scrub = async |fixture: &mut ClusterFixture| {
        fixture.cluster.node_mut(4).kill().await.unwrap();
        fixture.assert_all_shards_writable(READY_MAX).await;
        operator.run("cluster scrub").await;
        let is_named = async || operator.run("cluster scrub --status").await.contains("is unreachable").then_some(());
        eventually("the absent node is named", is_named).await;
        assert!(!receipt().await);
        fixture.cluster.node_mut(4).start().unwrap();
        // Each node in turn rewrites its files, which is slow while the load keeps the cores busy.
        operator.run("cluster scrub --status --wait=5m").await;
    };
    fixture.phase("scrub", scrub).await;
    assert!(receipt().await);
    for disk in &disks {
        assert_eq!(files_with(disk, &MARKERS), Vec::<std::path::PathBuf>::new(), "{}", disk.display());
    }
    let replicas = fixture.finish().await;
    let installed: u64 = replicas.snapshots.values().sum();
    assert!(installed <= 1, "only the replica that moved may need a snapshot: {replicas}");
}

/// The erased customer's events are rejected, and only the other customer is found.
async fn check(client: &Client, erased: &str, other: &str) {
    let answers = client.ingest(vec![track(erased, "again", "Joined", &json!({}))]).await;
    assert!(matches!(&answers[..], [Answer::Rejected(rejected)] if rejected.reason == "erased"), "{answers:?}");
    for (customer, expected) in [(erased, Some(Code::NotFound)), (other, None)] {
        let request = pb::GetCustomerRequest { customer_id: customer.to_owned(), ..Default::default() };
        let response = client.ask(request, async |node, request| node.customers().get(request).await).await;
        assert_eq!(response.err().map(|status| status.code()), expected, "{customer}");
    }
}
