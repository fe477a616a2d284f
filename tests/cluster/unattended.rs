//! An operator only starts and destroys machines, and decommissions once. The cluster does the rest under load.

use baton_local_cluster::{ElectionTimeouts, LocalClusterConfig};
use baton_wire::pb::admin::v1 as admin;

use crate::fixture::{ClusterFixture, READY_MAX};

/// Node `n + 3` replaces node `n`, in the same zone.
const REPLACEMENTS: usize = 10;

/// The nodes that join the last three replacements. The first three addresses have long been free by then.
const ADDED: [usize; 6] = [14, 15, 16, 1, 2, 3];

/// The three nodes of one zone.
const LOST: [usize; 3] = [1, 13, 16];

/// Both remaining zones keep a node.
const DECOMMISSIONED: [usize; 3] = [11, 12, 14];

const THROTTLE: &str = "cluster throttle --down-after 4s --remove-after 20s --split-above-mib 16";

#[tokio::test(flavor = "multi_thread")]
async fn long_sweep_of_replacing_growing_and_shrinking_without_an_operator_under_load() {
    let mut fixture = ClusterFixture::start_with(configure).await;
    fixture.probed_ranges = 24;
    fixture.operator(&[1]).run(THROTTLE).await;
    for old in 1..=REPLACEMENTS {
        fixture.phase(&format!("replacement {old}"), async |fixture| replace(fixture, old).await).await;
    }
    fixture.phase("growth", grow).await;
    fixture.phase("lost zone", lose_zone).await;
    fixture.phase("shrinking", shrink).await;
    fixture.phase("rolling restart", restart_each).await;

    let call = async |node: baton_client::Node, request| node.cluster().get_audit_log(request).await;
    let request = admin::GetAuditLogRequest { page_size: 1_000, ..Default::default() };
    let audit = fixture.client.ask(request, call).await.unwrap().entries;
    let by = |name: &str| Vec::from_iter(audit.iter().filter(|entry| entry.by == name).map(|entry| &entry.action));
    assert_eq!(by("ada"), ["decommission", "throttle"]);
    let count = |start: &str| by("balancer").iter().filter(|action| action.starts_with(start)).count();
    assert_eq!(count("remove node"), REPLACEMENTS + LOST.len() + DECOMMISSIONED.len(), "{:?}", by("balancer"));
    assert!(count("split shard") >= 6, "{:?}", by("balancer"));
    fixture.wait_until_settled().await;
    fixture.finish().await;
}

fn configure(config: &mut LocalClusterConfig) {
    (config.nodes, config.late_nodes) = (16, 13);
    config.shard_count = 3;
    config.relays = false;
    config.elections = Some(ElectionTimeouts::DISTANT);
    config.every_node.settings["storage"].as_table_mut().unwrap().remove("checkpoint_seconds");
    for number in 1..=config.nodes {
        let zone = format!("node.zone = 'zone-{}'", number % 3);
        config.per_node.entry(number).or_default().settings = zone.parse().unwrap();
    }
}

async fn replace(fixture: &mut ClusterFixture, old: usize) {
    fixture.cluster.destroy(old).await.unwrap();
    fixture.cluster.node_mut(old + 3).start().unwrap();
    fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();
    fixture.wait_until_settled().await;
}

async fn grow(fixture: &mut ClusterFixture) {
    for number in ADDED {
        fixture.cluster.node_mut(number).start().unwrap();
    }
    fixture.cluster.wait_until_ready(2 * READY_MAX).await.unwrap();
    let view = fixture.wait_until_settled().await;
    let has_replica = |node: &admin::Node| view.shards.iter().any(|shard| shard.replicas.contains(&node.id));
    assert!(view.shards.len() >= 9 && view.nodes.iter().all(has_replica), "{view:?}");
}

async fn lose_zone(fixture: &mut ClusterFixture) {
    for number in LOST {
        fixture.cluster.destroy(number).await.unwrap();
    }
    fixture.wait_until_settled().await;
}

async fn shrink(fixture: &mut ClusterFixture) {
    let running = fixture.running();
    let addresses = DECOMMISSIONED.map(|number| fixture.cluster.node(number).grpc().to_string());
    fixture.operator(&running).run(&format!("cluster decommission {} --wait", addresses.join(" "))).await;
    for number in DECOMMISSIONED {
        fixture.cluster.destroy(number).await.unwrap();
    }
    assert_eq!(fixture.wait_until_settled().await.nodes.len(), 3);
}

async fn restart_each(fixture: &mut ClusterFixture) {
    for number in fixture.running() {
        fixture.cluster.node_mut(number).stop().await.unwrap();
        fixture.cluster.node_mut(number).start().unwrap();
        fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();
    }
}
