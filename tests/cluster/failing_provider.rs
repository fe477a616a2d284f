//! Tests that a node which cannot reach a provider gives its shards to the nodes that can.

use baton_local_cluster::ReservedPort;
use serde_json::json;
use tests::events::track;
use tests::waiting::eventually;

use crate::fixture::{ClusterFixture, EVENT, SHARDS};

#[tokio::test(flavor = "multi_thread")]
async fn a_node_whose_provider_fails_yields_its_shards() {
    let closed = ReservedPort::reserve().unwrap();
    let mut fixture = ClusterFixture::start_with(|config| {
        let settings = format!("delivery.providers.hook.url = 'http://{}/'", closed.address());
        config.per_node.entry(2).or_default().settings = settings.parse().unwrap();
    })
    .await;
    let mut sent = 0;
    eventually("node 2 leads no shard", async || {
        let event = |shard| track(&fixture.new_customer_on(shard), "1", EVENT, &json!({"note": 1}));
        let events = (0..SHARDS).map(event).collect();
        sent += fixture.client.ingest(events).await.len();
        (fixture.wait_for_agreed_leaders().await.count_for(2) == 0).then_some(())
    })
    .await;
    assert!(fixture.cluster.node(2).is_ready().await, "it can still forward events");
    let health = fixture.operator(&[1]).try_run("cluster health").await.unwrap_err();
    assert!(health.contains("fails to use provider hook, although another node can"), "{health}");
    eventually("every message arrives", async || (fixture.webhook.receipts().sends() == sent).then_some(())).await;
}
