//! `baton cluster health --wait` outlasts a node that is down, but not its own limit.

use std::time::Duration;

use tests::caller::TestCaller;

use crate::harness::IngressFixture;

#[tokio::test(flavor = "multi_thread")]
async fn health_waits_for_a_node_that_starts_later_and_gives_up_on_one_that_hangs() {
    let mut shop = IngressFixture::start(1, "").await;
    let operator = TestCaller::new(shop.cluster.node(1).endpoint());
    let node = shop.cluster.node_mut(1);
    node.kill().await.unwrap();
    let start_later = async {
        // Longer than other commands try to reach a node.
        tokio::time::sleep(Duration::from_secs(3)).await;
        node.start().unwrap();
    };
    let (report, ()) = tokio::join!(operator.run("cluster health --wait=1m"), start_later);
    assert!(report.starts_with("healthy: 1 node is ready"), "{report}");

    node.pause().await.unwrap();
    let error = operator.try_run("cluster health --wait=1s").await.unwrap_err();
    node.resume().unwrap();
    assert!(error.contains("no node responded within 1s"), "{error}");
}
