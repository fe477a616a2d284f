//! The counted names of a cluster. `docs/guides/event-names.md` covers their output and the warnings.

use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::logs::logged;

use crate::harness::{baton, eventually, track};

#[tokio::test(flavor = "multi_thread")]
async fn each_accepted_event_counts_once_on_any_node_and_is_stored() {
    let mut config = LocalClusterConfig::temporary(baton(), 3);
    config.every_node.settings = "telemetry = {json = true, filter = 'baton_api::events=debug'}".parse().unwrap();
    let mut cluster = LocalCluster::start(config).await.unwrap();
    let caller = TestCaller::new(cluster.node(1).endpoint());
    let counts = async || {
        let listed: Value = caller.try_run("event names -o json").await.ok()?.parse().unwrap();
        Some(crate::statistics::columns(&listed["names"], &["event", "field", "count"]))
    };
    caller.until_settled().await;
    let events: Vec<_> =
        (0..30).map(|number| track(&format!("c{number}"), "1", "Paid", &json!({"total": 1}))).collect();
    for _ in 0..2 {
        caller.client().ingest(events.clone()).await;
    }
    let expected = json!([["Paid", null, 30], ["Paid", "total", 30]]);
    assert_eq!(eventually("the counts", counts).await, expected);
    let are_stored = async || {
        let stored = logged(&cluster, "stored the counts of event names");
        (stored.iter().filter_map(|entry| entry["count"].as_u64()).sum::<u64>() == 30).then_some(())
    };
    eventually("the counts are stored", are_stored).await;
    cluster.node_mut(2).kill().await.unwrap();
    assert_eq!(eventually("the counts", counts).await, expected);
}
