//! The counted names of a cluster. `docs/guides/event-names.md` covers their output and the warnings.

use std::time::Duration;

use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use serde_json::{Value, json};
use tests::caller::TestCaller;

use crate::harness::{baton, eventually, track};

#[tokio::test(flavor = "multi_thread")]
async fn each_accepted_event_counts_once_on_any_node_and_is_stored() {
    let mut cluster = LocalCluster::start(LocalClusterConfig::new(baton(), 3)).await.unwrap();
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
    // Nothing shows when the counts are stored, which is every five seconds.
    tokio::time::sleep(Duration::from_secs(15)).await;
    cluster.node_mut(2).kill().await.unwrap();
    assert_eq!(eventually("the counts", counts).await, expected);
}
