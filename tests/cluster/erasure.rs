//! An erasure that was acknowledged holds on every node, whichever one leads.

use baton_client::{Answer, Client};
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::caller::Caller;
use tests::events::{identify, track};
use tonic::Code;

use crate::arena::{Arena, READY_MAX};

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
    let mut arena = Arena::start().await;
    arena.publish("patient.yaml", DOCUMENTS.to_owned()).await;
    let (leader, shards) = arena.everybody_agrees().await.busiest();
    let (erased, other) = (arena.customer_of(shards[0]), arena.customer_of(shards[0]));
    for customer in [&erased, &other] {
        let traits = json!({"email": format!("{customer}@example.org")});
        let events = vec![identify(customer, "traits", &traits), track(customer, "joined", "Joined", &json!({}))];
        let answers = arena.client.ingest(events).await;
        assert!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_) | Answer::Duplicate)), "{answers:?}");
    }

    let follower = Caller::to(arena.cluster.node(leader % 3 + 1).endpoint()).client();
    let (by, reason) = ("dpo".to_owned(), "ticket 7".to_owned());
    let request = pb::EraseCustomerRequest { customer_id: erased.clone(), by, reason, ..Default::default() };
    let response = follower.ask(request, async |node, request| node.customers().erase(request).await).await;
    assert!(response.unwrap().erasure.is_some());

    arena.cluster.node_mut(leader).kill().await.unwrap();
    arena.every_shard_takes_writes(READY_MAX).await;
    check(&arena.client, &erased, &other).await;

    arena.cluster.node_mut(leader).start().unwrap();
    arena.cluster.wait_until_ready(READY_MAX).await.unwrap();
    arena.leadership_is_even().await;
    arena.every_shard_takes_writes(READY_MAX).await;
    check(&arena.client, &erased, &other).await;
    // This also finds timers without a customer, and statistics that still count the erased one.
    arena.finish().await;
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
