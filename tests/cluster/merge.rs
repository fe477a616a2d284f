//! Merges complete exactly once while the nodes that carry them out are killed.

use std::time::Duration;

use baton_client::{Answer, Client};
use baton_wire::pb::v1 as pb;
use serde_json::json;

use tests::events::{identify, track};
use tests::waiting::eventually;

use crate::fixture::{ClusterFixture, READY_MAX};

const DOCUMENTS: &str = "
kind: Journey
id: patient
category: transactional
entry: {event: Browsed}
steps:
- {id: wait, delay: {for: 1d}}
- {id: done, exit: waited}
";

/// The people who sign in while one node is killed.
const PEOPLE: usize = 60;

#[tokio::test(flavor = "multi_thread")]
async fn no_event_or_enrolment_is_lost_or_doubled_when_nodes_are_killed_during_merges() {
    let mut fixture = ClusterFixture::start().await;
    fixture.publish("patient.yaml", DOCUMENTS.to_owned()).await;
    let client = fixture.client.clone();
    for node in 1..=3 {
        let people: Vec<String> = (0..PEOPLE).map(|number| format!("person-{node}-{number}")).collect();
        let visitor = |id: &str, name: &str| track(&format!("anonymous:of-{id}"), name, name, &json!({}));
        send(&client, people.iter().map(|id| visitor(id, "Browsed")).collect()).await;
        let sign_in = async |(number, id): (u64, &String)| {
            tokio::time::sleep(Duration::from_millis(5 * number)).await;
            let event =
                pb::Event { anonymous_id: format!("of-{id}"), ..identify(id, "sign-in", &json!({"plan": "pro"})) };
            send(&client, vec![event]).await;
            send(&client, vec![visitor(id, "Browsed"), visitor(id, "Viewed")]).await;
        };
        let kill = async {
            tokio::time::sleep(Duration::from_millis(150)).await;
            fixture.cluster.node_mut(node).kill().await.unwrap();
        };
        tokio::join!(futures::future::join_all((0..).zip(&people).map(sign_in)), kill);
        fixture.cluster.node_mut(node).start().unwrap();
        fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();
        for id in &people {
            assert_merged(&client, id).await;
        }
    }
    fixture.finish().await;
}

async fn send(client: &Client, events: Vec<pb::Event>) {
    let answers = client.ingest(events).await;
    assert!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_) | Answer::Duplicate)), "{answers:?}");
}

async fn assert_merged(client: &Client, id: &str) {
    let request = pb::GetCustomerRequest { customer_id: format!("anonymous:of-{id}"), ..Default::default() };
    let get =
        async || client.ask(request.clone(), async |node, request| node.customers().get(request).await).await.ok();
    let customer = eventually("the merge", async || get().await.filter(|customer| customer.customer_id == id)).await;
    assert_eq!((customer.enrolments.len(), customer.aliases.len()), (1, 1), "{id}");
    let request = pb::TimelineRequest { customer_id: id.to_owned(), ..Default::default() };
    let timeline = client.ask(request, async |node, request| node.customers().timeline(request).await).await.unwrap();
    let mut names: Vec<_> = timeline.entries.into_iter().filter_map(|entry| Some(entry.event?.name)).collect();
    names.sort();
    assert_eq!(names, ["", "Browsed", "Customer Merged", "Viewed"], "{id}");
}
