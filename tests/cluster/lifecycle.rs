//! Follows a node that dies in maintenance: its vote moves on, its replicas are repaired, and it is removed.

use std::time::Duration;

use baton_local_cluster::LocalCluster;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_service_client::EventServiceClient;
use serde_json::json;
use tests::events::identify;
use tests::waiting::{eventually, eventually_within};
use tokio::time::sleep;
use tonic::Code;
use tonic::transport::Endpoint;
use tonic_types::StatusExt;

use crate::fixture::{ClusterFixture, READY_MAX, SETTLED_MAX};
use crate::minority::wait_for_voters;
use crate::quorum::wait_until_unready;
use crate::replacement::{number_of, view};

/// The balancer's delay. A node in maintenance gets 12 times as long.
const DELAY: Duration = Duration::from_secs(2);

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_dies_in_maintenance_is_repaired_and_removed_after_its_grace() {
    let mut fixture = ClusterFixture::start_with(|config| config.nodes = 4).await;
    // The controller is the hardest case, because it must also give up the leadership of the system group.
    let before = wait_for_voters(&mut fixture, 3).await;
    let id = before.controller;
    let number = number_of(&fixture.cluster, &before, id);
    let others: Vec<_> = (1..=4).filter(|other| *other != number).collect();
    let operator = fixture.operator(&others);
    let find = |view: admin::Cluster| view.nodes.into_iter().find(|node| node.id == id);

    operator.run(&format!("cluster maintenance {id} --wait")).await;
    let status = operator.run("cluster status").await;
    assert!(status.lines().any(|line| line.contains(" no ") && line.contains("maintenance")), "{status}");
    assert_eq!(status.matches(" yes ").count(), 3, "{status}");

    operator.run(&format!("cluster throttle --down-after {}s", DELAY.as_secs())).await;
    fixture.cluster.node_mut(number).kill().await.unwrap();
    // Longer than the wait for a whole zone, which this node is.
    sleep(6 * DELAY).await;
    assert!(!operator.run("cluster audit").await.contains("replace unreachable"), "it is expected back");
    let is_healthy = async || operator.try_run("cluster health").await.ok();
    let health = eventually_within(SETTLED_MAX, "its replicas are repaired", is_healthy).await;
    assert!(health.contains(&format!("node {id} is lost, and has no replicas")), "{health}");

    let lost = fixture.view().await;
    let controller = number_of(&fixture.cluster, &lost, lost.controller);
    let witness = *others.iter().find(|other| **other != controller).unwrap();
    fixture.cluster.node_mut(controller).kill().await.unwrap();
    let has_changed =
        async || (![0, lost.controller].contains(&view(&fixture.cluster, witness).await.controller)).then_some(());
    eventually("another node is the controller", has_changed).await;
    fixture.cluster.node_mut(controller).start().unwrap();
    fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();
    sleep(2 * DELAY).await;
    let removal_time = find(lost).unwrap().removal_time.unwrap();
    assert_eq!(find(fixture.view().await).unwrap().removal_time, Some(removal_time), "the grace period starts again");

    operator.run("cluster pause-balancer --reason test --for 1h").await;
    operator.run("cluster throttle --remove-after 20s").await;
    sleep(DELAY).await;
    assert!(find(fixture.view().await).is_some(), "a paused balancer has removed it");
    operator.run("cluster resume-balancer").await;
    eventually("it is removed", async || find(fixture.view().await).is_none().then_some(())).await;
    assert!(operator.run("cluster audit").await.contains(&format!("remove node {id}")));
    operator.run(&format!("cluster remove {id}")).await;

    fixture.cluster.node_mut(number).start().unwrap();
    assert_removed(&fixture.cluster, number).await;
    fixture.cluster.destroy(number).await.unwrap();
    fixture.assert_all_shards_writable(READY_MAX).await;
    fixture.wait_until_settled().await;
    fixture.finish().await;
}

/// Asserts that a node learns of its removal, says how to rejoin, and neither accepts nor forwards events.
pub(crate) async fn assert_removed(cluster: &LocalCluster, number: usize) {
    wait_until_unready(cluster, number, &["removed from the cluster", "empty"]).await;
    let channel = Endpoint::from_shared(cluster.node(number).endpoint()).unwrap().connect_lazy();
    let events = vec![identify("ada", "to-a-removed-node", &json!({}))];
    let request = pb::IngestRequest { events, ..Default::default() };
    let refusal = EventServiceClient::new(channel).ingest(request).await.unwrap_err();
    let reason = refusal.get_details_error_info().map(|info| info.reason);
    assert_eq!((refusal.code(), reason.as_deref()), (Code::Unavailable, Some("NODE_REMOVED")), "{refusal}");
}
