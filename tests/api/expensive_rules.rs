//! A rule that is too expensive raises an alert that names its document, and blocks nothing else.

use baton_client::Answer;
use baton_wire::pb::v1 as pb;
use serde_json::json;

use crate::harness::{FILE_SINK, IngressFixture, NodeProcess, accepted, apply, eventually, track};
use tests::caller::TestCaller;

fn segment(filter: &str) -> String {
    format!("{{kind: Segment, id: bulk, rule: {{did: {{event: Listed, where: '{filter}'}}}}}}")
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expensive_rule_is_reported_until_it_is_fixed() {
    let shop = IngressFixture::start(1, "").await;
    shop.operator.apply(&segment("event.properties.list.all(a, event.properties.list.all(b, b >= 0))")).await;
    let list: Vec<u32> = (0..500).collect();
    let events = (0..5).map(|number| track("ada", &format!("m{number}"), "Listed", &json!({"list": list})));
    let answers = shop.operator.client().ingest(events.collect()).await;
    assert!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_))), "{answers:?}");

    let health = shop.operator.try_run("cluster health").await.unwrap_err();
    assert!(health.contains("segment bulk: a rule is too expensive"), "{health}");
    assert!(shop.metrics().await.contains("baton_rule_failing{document=\"segment bulk\"} 1"));
    let timeline = shop.operator.run("customer timeline ada").await;
    assert!(timeline.contains("segment bulk: a rule is too expensive"), "{timeline}");
    let log = std::fs::read_to_string(shop.cluster.node(1).log()).unwrap();
    assert_eq!(log.lines().filter(|line| line.contains("too expensive") && line.contains("bulk")).count(), 1, "{log}");

    shop.operator.apply(&segment("event.properties.list.all(a, a >= 0)")).await;
    eventually("the cluster is healthy", async || shop.operator.try_run("cluster health").await.ok()).await;
    assert!(!shop.metrics().await.contains("baton_rule_failing{"));
    let is_member = async || shop.operator.run("customer get ada").await.contains("bulk").then_some(());
    eventually("ada is in the segment", is_member).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resend_whose_variable_has_no_value_fails_alone() {
    let node = NodeProcess::start_with(FILE_SINK).await;
    let journey = "
{kind: Channel, id: app, type: webhook}
---
{kind: Template, id: receipt, text: '{{ vars.is_bulk }}', vars: {is_bulk: {}}}
---
kind: Journey
id: receipt
category: transactional
entry: {event: Ordered}
steps:
  - {id: tell, message: {channel: app, template: receipt, vars: {is_bulk: \"'bulk' in customer.segments\"}}}
  - {id: wait, delay: {for: 1d}}
";
    let expensive = segment("event.properties.list.all(a, event.properties.list.all(b, b >= 0))");
    apply(&node, &format!("{expensive}\n---{journey}")).await;
    let message = async |state: &str| {
        let request =
            pb::ListMessagesRequest { customer_id: "ada".to_owned(), state: state.to_owned(), ..Default::default() };
        let listed =
            async || node.connection().messages().list(request.clone()).await.unwrap().into_inner().messages.pop();
        eventually(state, listed).await.id
    };
    accepted(node.connection(), vec![track("ada", "order", "Ordered", &json!({}))]).await;
    let sent = message("accepted").await;
    let list: Vec<u32> = (0..500).collect();
    accepted(node.connection(), vec![track("ada", "list", "Listed", &json!({"list": list}))]).await;

    let operator = TestCaller::new(node.endpoint().to_owned());
    operator.run(&format!("message resend ada {sent} --reason asked")).await;
    message("cancelled").await;
    let stats = node.connection().journeys().get_stats(pb::GetStatsRequest::default()).await.unwrap().into_inner();
    assert_eq!(stats.steps.iter().map(|step| step.live).sum::<u64>(), 1, "the enrolment continues");
}
