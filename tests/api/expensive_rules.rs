//! A rule that is too expensive raises an alert that names its document, and blocks nothing else.

use baton_client::Answer;
use serde_json::json;

use crate::harness::{Shop, eventually, track};

fn segment(filter: &str) -> String {
    format!("{{kind: Segment, id: bulk, rule: {{did: {{event: Listed, where: '{filter}'}}}}}}")
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expensive_rule_is_reported_until_it_is_fixed() {
    let shop = Shop::start(1, "").await;
    shop.operator.applies(&segment("event.properties.list.all(a, event.properties.list.all(b, b >= 0))")).await;
    let list: Vec<u32> = (0..500).collect();
    let events = (0..5).map(|number| track("ada", &format!("m{number}"), "Listed", &json!({"list": list})));
    let answers = shop.operator.client().ingest(events.collect()).await;
    assert!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_))), "{answers:?}");

    let health = shop.operator.tries("cluster health").await.unwrap_err();
    assert!(health.contains("segment bulk: a rule is too expensive"), "{health}");
    assert!(shop.metrics().await.contains("baton_rule_failing{document=\"segment bulk\"} 1"));
    let timeline = shop.operator.does("customer timeline ada").await;
    assert!(timeline.contains("segment bulk: a rule is too expensive"), "{timeline}");
    let log = std::fs::read_to_string(shop.cluster.node(1).log()).unwrap();
    assert_eq!(log.lines().filter(|line| line.contains("too expensive") && line.contains("bulk")).count(), 1, "{log}");

    shop.operator.applies(&segment("event.properties.list.all(a, a >= 0)")).await;
    eventually("the cluster is healthy", async || shop.operator.tries("cluster health").await.ok()).await;
    assert!(!shop.metrics().await.contains("baton_rule_failing{"));
    let is_member = async || shop.operator.does("customer get ada").await.contains("bulk").then_some(());
    eventually("ada is in the segment", is_member).await;
}
