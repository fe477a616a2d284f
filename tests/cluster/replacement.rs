//! Tests node replacement: with an empty disk at the old address, or by a new node next to a dead one.

use std::time::Duration;

use baton_client::{Answer, Client, ClientConfig};
use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig, LocalNode};
use baton_wire::pb::admin::v1 as admin;
use serde_json::json;
use tests::binary::baton;
use tests::caller::TestCaller;
use tests::events::identify;
use tests::waiting::eventually;

use crate::control_plane;
use crate::fixture::{ClusterFixture, READY_MAX, SERVING_MAX, lock_cluster_tests};

/// How long the replicas of all shards may take to reach a new disk, under load on a busy machine.
const REPLACED_MAX: Duration = Duration::from_mins(3);

/// Longer than a move tries to transfer leadership before it changes the voters anyway.
const TRANSFER_GIVEN_UP: Duration = Duration::from_secs(13);

/// Longer than the leader of the system group takes to give the vote of a silent node to another.
const NOTICED_AS_ABSENT: Duration = Duration::from_secs(8);

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_an_empty_disk_replaces_its_predecessor_under_load() {
    let mut fixture = ClusterFixture::start().await;
    fixture.phase("disk replaced twice", the_controller_loses_its_disk_twice).await;
    let audit = TestCaller::new(fixture.cluster.node(1).endpoint()).run("cluster audit").await;
    assert!(audit.contains("replace node 4 with node 5") && !audit.contains("refused"), "{audit}");
    fixture.finish().await;
}

/// The second loss happens while replicas are being copied. Afterwards the cluster must survive losing another node.
async fn the_controller_loses_its_disk_twice(fixture: &mut ClusterFixture) {
    let before = view(&fixture.cluster, 1).await;
    let number = number_of(&fixture.cluster, &before, before.controller);
    let other = number % 3 + 1;
    let third = (number + 1) % 3 + 1;
    let operator = TestCaller::new(fixture.cluster.node(other).endpoint());
    fixture.cluster.replace_disk(number).await.unwrap();
    let is_moving =
        async || operator.try_run("cluster operations").await.ok().filter(|output| output.contains("replacement"));
    eventually("replicas move", is_moving).await;
    fixture.cluster.replace_disk(number).await.unwrap();
    fixture.cluster.node_mut(number).wait_until_ready(REPLACED_MAX).await.unwrap();

    let after = view(&fixture.cluster, number).await;
    assert!(after.shards.iter().all(|shard| shard.replicas.contains(&5)), "it is ready without replicas: {after:?}");
    wait_until_replaced(&mut fixture.cluster, number).await;
    fixture.cluster.node_mut(third).kill().await.unwrap();
    fixture.assert_all_shards_writable(SERVING_MAX).await;
    control_plane::works_at(fixture.cluster.node(other)).await;
    fixture.cluster.node_mut(third).start().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn removing_a_replaced_node_succeeds_while_another_node_lags() {
    let mut fixture = ClusterFixture::start().await;
    fixture.cluster.replace_disk(1).await.unwrap();
    wait_until_replaced(&mut fixture.cluster, 1).await;
    let status = view(&fixture.cluster, 1).await;
    let controller = number_of(&fixture.cluster, &status, status.controller);
    let operator = TestCaller::new(fixture.cluster.node(controller).endpoint());

    // This node still responds, but cannot call any leader to confirm its suppression list.
    let lagging = controller % 3 + 1;
    for other in (1..=3).filter(|other| *other != lagging) {
        fixture.cluster.links().relay(lagging, other).cut().await;
    }
    eventually("the lagging node blocks the removal of a member", async || {
        operator.try_run(&format!("cluster remove {}", status.controller)).await.unwrap_err().find("suppression list")
    })
    .await;
    operator.run("cluster remove 1").await;
}

/// Waits until a node with a new disk is ready, and its predecessors are removed.
pub(crate) async fn wait_until_replaced(cluster: &mut LocalCluster, number: usize) {
    cluster.node_mut(number).wait_until_ready(REPLACED_MAX).await.unwrap();
    let running = cluster.nodes_mut().iter_mut().filter_map(LocalNode::process_id).count();
    let is_alone = async || (view(cluster, number).await.nodes.len() == running).then_some(());
    eventually("the old node is removed", is_alone).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_only_claims_the_address_of_another_does_not_join() {
    let _turn = lock_cluster_tests().await;
    let mut cluster = start(4, 1).await;
    let file = cluster.directory().join("node-4.toml");
    let [taken, own] = [2, 4].map(|number| format!("advertise_peer = \"{}\"", cluster.node(number).peer()));
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap().replace(&own, &taken)).unwrap();
    cluster.node_mut(4).start().unwrap();
    let is_logged = async || cluster.node(4).log_tail().contains("is still running at").then_some(());
    eventually("it is told who has the address", is_logged).await;
    cluster.node_mut(2).stop().await.unwrap();
    let is_logged = async || cluster.node(4).log_tail().contains("do not reach this node").then_some(());
    eventually("it is refused while the other node is down, too", is_logged).await;
    assert!(cluster.node(4).log_tail().contains("delete cluster.join_token"), "its cluster might be gone");
    cluster.node_mut(2).start().unwrap();
    cluster.node_mut(2).wait_until_ready(READY_MAX).await.unwrap();
    assert_eq!(view(&cluster, 1).await.nodes.len(), 3);
}

/// A host boots once without its volume, and then with it again.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_gets_its_disk_back_replaces_its_replacement() {
    let _turn = lock_cluster_tests().await;
    let mut cluster = start(3, 0).await;
    let old = id_of(&cluster, 3).await;
    let operator = TestCaller::new(cluster.node(1).endpoint());
    // Keeps the old node from being removed.
    operator.run("cluster pause-balancer --reason test --for 1h").await;
    cluster.node_mut(3).stop().await.unwrap();
    let [data, volume] = ["data", "volume"].map(|name| cluster.node(3).home().join(name));
    std::fs::rename(&data, &volume).unwrap();
    cluster.node_mut(3).start().unwrap();
    let says = async |text: &str| operator.try_run("cluster status").await.ok().filter(|output| output.contains(text));
    eventually("the new node has joined", async || says("replaced by node 4, which now has").await).await;

    cluster.node_mut(3).kill().await.unwrap();
    std::fs::remove_dir_all(&data).unwrap();
    std::fs::rename(&volume, &data).unwrap();
    cluster.node_mut(3).start().unwrap();
    let is_named = async || says(&format!("replaced by node {old}, which now has")).await;
    eventually("the old node counts again", is_named).await;
    operator.run("cluster resume-balancer").await;
    wait_until_replaced(&mut cluster, 3).await;
    assert_eq!(id_of(&cluster, 3).await, old);
    operator.run("cluster maintenance 4 --off").await;
    cluster.node_mut(2).kill().await.unwrap();
    control_plane::works_at(cluster.node(3)).await;
    assert!(operator.run("cluster token --renew --env").await.contains("\n# The old token no longer works"));
}

/// Node 3 is restarted, and meanwhile nodes 1 and 4 fail, which share a zone.
#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_node_keeps_a_vote_that_its_zone_needs() {
    let _turn = lock_cluster_tests().await;
    for is_in_maintenance in [false, true] {
        let mut cluster = start(4, 1).await;
        let file = cluster.directory().join("node-4.toml");
        std::fs::write(&file, std::fs::read_to_string(&file).unwrap().replace("zone-4", "zone-1")).unwrap();
        cluster.node_mut(4).start().unwrap();
        cluster.node_mut(4).wait_until_ready(READY_MAX).await.unwrap();
        if is_in_maintenance {
            let command = format!("cluster maintenance {}", id_of(&cluster, 3).await);
            TestCaller::new(cluster.node(1).endpoint()).run(&command).await;
        }
        cluster.node_mut(3).stop().await.unwrap();
        tokio::time::sleep(NOTICED_AS_ABSENT).await;
        for number in [1, 4] {
            cluster.node_mut(number).kill().await.unwrap();
        }
        cluster.node_mut(3).start().unwrap();
        control_plane::works_at(cluster.node(2)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_node_that_dies_beside_a_dead_one_costs_no_quorum() {
    let _turn = lock_cluster_tests().await;
    let mut cluster = start(4, 1).await;
    let dead = view(&cluster, 1).await.nodes.iter().find(|node| node.zone == "zone-3").unwrap().id;
    cluster.node_mut(3).kill().await.unwrap();
    cluster.node_mut(4).start().unwrap();
    cluster.node_mut(4).wait_until_ready(READY_MAX).await.unwrap();
    let operator = TestCaller::new(cluster.node(1).endpoint());
    // The dead node's data is not waited for.
    operator.run(&format!("cluster decommission {dead} --wait=30s")).await;
    cluster.node_mut(4).kill().await.unwrap();
    control_plane::works_at(cluster.node(1)).await;
}

/// The replica that leads is moved while neither follower can take over, so the move waits with a target that has
/// caught up.
#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_died_after_catching_up_gets_no_vote() {
    let _turn = lock_cluster_tests().await;
    let mut cluster = start(5, 0).await;
    let seen = view(&cluster, 1).await;
    let [leader, resting, dead] = seen.shards[0].replicas[..] else { panic!("{seen:?}") };
    let target = seen.nodes.iter().map(|node| node.id).find(|id| !seen.shards[0].replicas.contains(id)).unwrap();
    let [at_leader, at_dead, at_target] = [leader, dead, target].map(|id| number_of(&cluster, &seen, id));
    let operator = TestCaller::new(cluster.node(at_leader).endpoint());
    operator.run(&format!("cluster transfer 0 --to {leader} --wait=60s")).await;
    operator.run(&format!("cluster maintenance {resting}")).await;
    cluster.node_mut(at_dead).kill().await.unwrap();
    let is_silent = async || view(&cluster, at_leader).await.nodes.iter().find_map(|node| node.away_since_time);
    eventually("the leader misses the dead node", is_silent).await;
    let begin = format!("cluster move 0 --from {leader} --to {target}");
    eventually("the move begins", async || operator.try_run(&begin).await.ok()).await;
    let waits =
        async || operator.try_run("cluster operations").await.ok().filter(|output| output.contains("transferring"));
    eventually("the target has caught up", waits).await;

    cluster.node_mut(at_target).kill().await.unwrap();
    tokio::time::sleep(TRANSFER_GIVEN_UP).await;
    let config = ClientConfig { give_up_after: SERVING_MAX, ..ClientConfig::to([operator.endpoint.clone()]) };
    let answers = Client::connect(config).unwrap().ingest(vec![identify("ada", "1", &json!({}))]).await;
    assert!(matches!(answers[..], [Answer::Accepted(_)]), "{answers:?}");
}

/// A cluster with one shard and no load, of which the last nodes are not started yet.
async fn start(nodes: usize, later: usize) -> LocalCluster {
    let mut config = LocalClusterConfig::temporary(baton(), nodes);
    config.shard_count = 1;
    config.late_nodes = later;
    config.elections = Some(ElectionTimeouts::RELAXED);
    LocalCluster::start(config).await.unwrap()
}

/// The cluster as a node sees it.
pub(crate) async fn view(cluster: &LocalCluster, number: usize) -> admin::Cluster {
    let client = TestCaller::new(cluster.node(number).endpoint()).client();
    let call = async |node: baton_client::Node, request| node.cluster().get_cluster(request).await;
    client.ask(admin::GetClusterRequest {}, call).await.unwrap()
}

/// The id of the node with this number of the launcher.
pub(crate) async fn id_of(cluster: &LocalCluster, number: usize) -> u64 {
    let address = cluster.node(number).grpc().to_string();
    view(cluster, 1).await.nodes.iter().find(|node| node.address == address).unwrap().id
}

/// The launcher's number of the node with this id.
pub(crate) fn number_of(cluster: &LocalCluster, view: &admin::Cluster, id: u64) -> usize {
    let address = &view.nodes.iter().find(|node| node.id == id).unwrap().address;
    cluster.nodes().iter().find(|node| node.grpc().to_string() == *address).unwrap().number()
}
