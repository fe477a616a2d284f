//! The network between the nodes breaks; clients reach all of them all the time.

use std::time::Duration;

use baton_client::{Answer, Client, ClientConfig};
use baton_local_cluster::{LocalCluster, RelayMode, get};
use baton_wire::pb::google::Kind;
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::events::identify;
use tests::logs::logged;
use tests::waiting::eventually;
use tokio::time::Instant;

use crate::control_plane;
use crate::fixture::{ClusterFixture, SERVING_MAX, SHARDS};
use crate::replacement::{number_of, view};

/// Longer than the election timeout.
const FAULT: Duration = Duration::from_secs(3);

/// The one-way delay of a slow link.
const SLOW: Duration = Duration::from_millis(120);

/// What is written on both sides of a partition.
const TRAIT: &str = "side";

/// How long a node that is cut off may take to refuse a read.
const READ_MAX: Duration = Duration::from_secs(2);

#[tokio::test(flavor = "multi_thread")]
async fn a_broken_network_loses_nothing_and_repeats_nothing_under_load() {
    let mut fixture = ClusterFixture::start().await;
    fixture.phase("symmetric partition", separate_two_nodes).await;
    fixture.phase("leader cut off", a_leader_is_cut_off).await;
    fixture.phase("one-way cut", silence_leader).await;
    fixture.phase("slow link", a_link_is_slow).await;
    fixture.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_others_cannot_connect_to_gives_up_its_shards_under_load() {
    let mut fixture = ClusterFixture::start().await;
    fixture.phase("all packets dropped", async |fixture| the_controller_is_unreachable(fixture, 2).await).await;
    fixture.wait_for_even_leadership().await;
    fixture.phase("those of one node", async |fixture| the_controller_is_unreachable(fixture, 1).await).await;
    fixture.finish().await;
}

/// So many nodes cannot open connections to the leader of the system group, while its own connections work.
async fn the_controller_is_unreachable(fixture: &mut ClusterFixture, callers: usize) {
    let leaders = fixture.wait_for_agreed_leaders().await;
    let cluster = &fixture.cluster;
    let seen = view(cluster, 1).await;
    let node = number_of(cluster, &seen, seen.controller);
    assert!(leaders.count_for(node) > 0, "node {node} leads no shard");
    // Every election starts a term, whether or not it has a winner.
    let highest_term = || {
        let wins = logged(cluster, "this node leads the shard");
        wins.iter().filter_map(|win| win["term"].as_u64()).max().unwrap()
    };
    let term_before = highest_term();
    cluster.links().towards(node).take(callers).for_each(|relay| relay.set_both(RelayMode::Drop));
    let began = Instant::now();
    eventually("the others lead all shards", async || {
        let mut led = 0;
        for other in others(node) {
            let metrics = get(cluster.node(other).http(), "/metrics").await.ok()?.body;
            led +=
                metrics.lines().filter(|line| line.starts_with("baton_shard_leader{") && line.ends_with(" 1")).count();
        }
        (led == SHARDS as usize).then_some(())
    })
    .await;
    println!("node {node} gave up its shards after {:?}", began.elapsed());
    let elections = highest_term() - term_before;
    assert!(elections <= 4, "moving a shard took {elections} elections");
    let blame = format!("cannot connect to this node at {}", cluster.node(node).peer());
    let is_blamed = async || get(cluster.node(node).http(), "/readyz").await.unwrap().body.contains(&blame);
    if callers == 2 {
        // The others may win their elections before the second of them has reported the node.
        eventually("the node says why it is not ready", async || is_blamed().await.then_some(())).await;
    } else {
        assert!(!is_blamed().await, "only most of the other nodes can make it unready");
    }
    control_plane::works_at(cluster.node(others(node)[0])).await;
    cluster.links().heal().unwrap();
}

/// The leader and another node no longer reach each other; the third reaches both.
async fn separate_two_nodes(fixture: &mut ClusterFixture) {
    let (leader, _) = fixture.wait_for_agreed_leaders().await.busiest();
    let other = others(leader)[0];
    fixture.cluster.links().separate(leader, other).await;
    fixture.assert_all_shards_writable(SERVING_MAX).await;
    tokio::time::sleep(FAULT).await;
    fixture.assert_all_shards_writable(SERVING_MAX).await;
    let links = fixture.cluster.links();
    let cut = links.relay(leader, other).counts().cut + links.relay(other, leader).counts().cut;
    assert!(cut > 0, "no connection was cut");
    links.heal().unwrap();
}

async fn a_leader_is_cut_off(fixture: &mut ClusterFixture) {
    let before = fixture.wait_for_agreed_leaders().await;
    let (leader, shards) = before.busiest();
    let cuts = |fixture: &ClusterFixture| -> u64 {
        others(leader).iter().map(|other| fixture.cluster.links().relay(leader, *other).counts().cut).sum()
    };
    let cuts_before = cuts(fixture);
    let customers: Vec<String> = shards.iter().map(|shard| fixture.new_customer_on(*shard)).collect();
    write(&fixture.cluster, &[leader], &customers, "before").await;
    fixture.cluster.links().isolate(leader).await;
    fixture.assert_all_shards_writable(SERVING_MAX).await;
    write(&fixture.cluster, &others(leader), &customers, "after").await;
    for customer in &customers {
        let seen = read(&fixture.cluster, leader, customer).await;
        assert_ne!(seen.as_deref(), Some("before"), "node {leader} knows nothing newer and says so of {customer}");
    }
    tokio::time::sleep(FAULT).await;
    assert!(cuts(fixture) > cuts_before, "no connection was cut");
    fixture.cluster.links().heal().unwrap();
    let after = fixture.wait_for_agreed_leaders().await;
    for shard in shards {
        assert!(after.epoch(shard) > before.epoch(shard), "shard {shard} went to the majority");
    }
}

/// Drops the leader's outgoing traffic, but not its incoming traffic.
async fn silence_leader(fixture: &mut ClusterFixture) {
    let (leader, _) = fixture.wait_for_agreed_leaders().await.busiest();
    for other in others(leader) {
        fixture.cluster.links().silence(leader, other);
    }
    fixture.assert_all_shards_writable(SERVING_MAX).await;
    tokio::time::sleep(FAULT).await;
    fixture.assert_all_shards_writable(SERVING_MAX).await;
    for other in others(leader) {
        let flow = fixture.cluster.links().one_way_flow(leader, other);
        assert!(flow.dropped > 0, "nothing from {leader} to {other} was lost: {flow:?}");
    }
    fixture.cluster.links().heal().unwrap();
}

/// Delayed messages must not be treated as lost.
async fn a_link_is_slow(fixture: &mut ClusterFixture) {
    let before = fixture.wait_for_agreed_leaders().await;
    let (leader, _) = before.busiest();
    let other = others(leader)[0];
    let links = fixture.cluster.links();
    links.one_way(leader, other, RelayMode::Delay(SLOW));
    links.one_way(other, leader, RelayMode::Delay(SLOW));
    fixture.assert_all_shards_writable(SERVING_MAX).await;
    tokio::time::sleep(FAULT).await;
    assert!(fixture.cluster.links().one_way_flow(leader, other).slowed > 0, "nothing was slow");
    fixture.cluster.links().heal().unwrap();
}

/// Sets a trait of each customer, through these nodes.
async fn write(cluster: &LocalCluster, nodes: &[usize], customers: &[String], value: &str) {
    let endpoints = nodes.iter().map(|node| cluster.node(*node).endpoint());
    let client = Client::connect(ClientConfig::to(endpoints)).unwrap();
    let set = |customer: &String| identify(customer, value, &json!({TRAIT: value}));
    for answer in client.ingest(customers.iter().map(set).collect()).await {
        assert!(matches!(answer, Answer::Accepted(_)), "{value}: {answer:?}");
    }
}

/// Reads the trait through this node, or returns `None` if the read fails.
async fn read(cluster: &LocalCluster, node: usize, customer: &str) -> Option<String> {
    let endpoints = [cluster.node(node).endpoint()];
    let config = ClientConfig { give_up_after: READ_MAX, ..ClientConfig::to(endpoints) };
    let request = pb::GetCustomerRequest { customer_id: customer.to_owned(), ..Default::default() };
    let client = Client::connect(config).unwrap();
    let get = client.ask(request, async |node, request| node.customers().get(request).await);
    match get.await.ok()?.traits?.fields.remove(TRAIT)?.kind? {
        Kind::StringValue(value) => Some(value),
        other => panic!("{other:?} was never written"),
    }
}

/// The two other nodes.
fn others(node: usize) -> Vec<usize> {
    (1..=3).filter(|other| *other != node).collect()
}
