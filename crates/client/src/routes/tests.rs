//! Tests of which node `ClientRoutes` chooses after cluster descriptions, hints and failures.

use baton_model::ids::{Slot, WorkspaceId};

use super::*;
use crate::tests::initial_shard;

const MS: Duration = Duration::from_millis(1);

fn node_address(name: &str) -> Address {
    Address::parse(name).unwrap()
}

/// Describes a cluster with nodes 1 to 3 at `n1` to `n3`. `leaders` has the leading node of each shard.
fn cluster(leaders: &[u64], epoch: u64) -> admin::Cluster {
    let node = |id| admin::Node { id, address: format!("n{id}"), ready: true, ..admin::Node::default() };
    let shard = |(id, leader): (u32, &u64)| admin::Shard { leader: *leader, epoch, ..initial_shard(id, leaders.len()) };
    admin::Cluster {
        nodes: (1..=3).map(node).collect(),
        shards: (0..).zip(leaders).map(shard).collect(),
        ..admin::Cluster::default()
    }
}

fn routes() -> ClientRoutes {
    ClientRoutes::new(vec![node_address("e1"), node_address("e2")])
}

fn shard_of(customer: &str, count: u32) -> u32 {
    Slot::for_customer(WorkspaceId(0), &CustomerId::new(customer).unwrap()).initial_shard(count).0
}

fn hint(shard: u32, address: &str, epoch: u64) -> ShardLeaderHint {
    ShardLeaderHint { shard: ShardId(shard), address: node_address(address), epoch: Epoch(epoch) }
}

fn no_leader() -> pb::EventResult {
    let retry = pb::Retry { reason: NO_LEADER.to_owned(), after: None };
    pb::EventResult { result: Some(Answered::Retry(retry)) }
}

fn check(routes: &ClientRoutes, customer: &str, now: Duration, expected: &str) {
    assert_eq!(routes.node_for_customer(customer, now), node_address(expected), "{routes:?}");
}

#[test]
fn each_customer_goes_to_the_leader_of_the_shard() {
    let mut routes = routes();
    check(&routes, "ada", MS, "e1");
    let leaders = [3, 1, 2, 3];
    routes.learn_cluster(&cluster(&leaders, 5));
    for customer in ["ada", "grace", "edsger", "barbara", "tony", "leslie"] {
        let leader = leaders[shard_of(customer, 4) as usize];
        check(&routes, customer, MS, &format!("n{leader}"));
    }
    check(&routes, "no valid\ncustomer", MS, "e1");
}

#[test]
fn a_hint_counts_unless_it_is_older() {
    let mut routes = routes();
    routes.learn_cluster(&cluster(&[1], 5));
    routes.learn(hint(0, "n2", 4));
    check(&routes, "ada", MS, "n1");
    routes.learn(hint(0, "n2", 6));
    check(&routes, "ada", MS, "n2");
    routes.learn_cluster(&cluster(&[1], 5));
    check(&routes, "ada", MS, "n2");
    routes.learn(hint(0, "n3", 0));
    check(&routes, "ada", MS, "n3");
}

#[test]
fn former_leader_is_forgotten_until_a_leader_is_reported() {
    let mut routes = routes();
    routes.learn_cluster(&cluster(&[1], 5));
    assert_eq!(routes.begin_refresh(MS), None, "everything is known");
    routes.record_result(&node_address("n2"), "ada", &no_leader());
    check(&routes, "ada", MS, "n1");
    routes.record_result(&node_address("n1"), "ada", &no_leader());
    check(&routes, "ada", MS, "n2");
    assert!(routes.begin_refresh(MS).is_some());
    routes.learn_cluster(&cluster(&[2], 6));
    check(&routes, "ada", MS, "n2");
}

#[test]
fn routes_are_refreshed_at_most_every_half_second() {
    let mut routes = routes();
    let refresh_ticks: Vec<u32> = (0..20).filter(|tenth| routes.begin_refresh(*tenth * 100 * MS).is_some()).collect();
    assert_eq!(refresh_ticks, [0, 5, 10, 15]);
    routes.learn_cluster(&cluster(&[1, 0], 5));
    assert!(routes.begin_refresh(3_000 * MS).is_some(), "a shard has no leader");
    routes.learn_cluster(&cluster(&[1, 2], 5));
    assert_eq!(routes.begin_refresh(9_000 * MS), None);
}

#[test]
fn unresponsive_node_is_avoided_for_longer_each_time() {
    let mut routes = routes();
    routes.learn_cluster(&cluster(&[1], 5));
    routes.record_failure(&node_address("n1"), CallFailure::ConnectionLost, 1_000 * MS);
    routes.record_failure(&node_address("n1"), CallFailure::ConnectionLost, 1_001 * MS);
    routes.learn_cluster(&cluster(&[1], 5));
    check(&routes, "ada", 1_499 * MS, "e1");
    check(&routes, "ada", 1_502 * MS, "n1");
    routes.record_failure(&node_address("n1"), CallFailure::NotSent, 2_000 * MS);
    routes.learn_cluster(&cluster(&[1], 5));
    check(&routes, "ada", 2_999 * MS, "e1");
    check(&routes, "ada", 3_000 * MS, "n1");
    for second in 4..40 {
        routes.record_failure(&node_address("n1"), CallFailure::NotSent, second * 1_000 * MS);
    }
    routes.learn_cluster(&cluster(&[1], 5));
    check(&routes, "ada", 68_999 * MS, "e1");
    check(&routes, "ada", 69_000 * MS, "n1");
    routes.record_failure(&node_address("n1"), CallFailure::NotSent, 69_000 * MS);
    routes.mark_reachable(&node_address("n1"));
    routes.learn_cluster(&cluster(&[1], 5));
    check(&routes, "ada", 69_001 * MS, "n1");
}

#[test]
fn next_call_goes_to_another_node() {
    let mut routes = routes();
    routes.learn_cluster(&cluster(&[1], 5));
    let mut last = None;
    let mut called = Vec::new();
    for _ in 0..6 {
        let next = routes.any_node(MS, last.as_ref()).clone();
        called.push(next.to_string().replace("http://", ""));
        last = Some(next);
    }
    assert_eq!(called, ["e1", "e2", "n1", "n2", "n3", "e1"]);
    for name in ["e1", "e2", "n1", "n2", "n3"] {
        routes.record_failure(&node_address(name), CallFailure::NotSent, MS);
    }
    routes.record_failure(&node_address("n2"), CallFailure::NotSent, 400 * MS);
    assert_eq!(
        *routes.any_node(450 * MS, None),
        node_address("e1"),
        "all are suspect: the one that was so the longest"
    );
}

#[test]
fn addresses_that_are_no_longer_advertised_are_forgotten() {
    let mut routes = routes();
    routes.learn_cluster(&cluster(&[1], 5));
    assert!(routes.is_known(&node_address("e2")) && routes.is_known(&node_address("n3")));
    assert!(!routes.is_known(&node_address("n4")));
    routes.learn(hint(0, "n4", 0));
    assert!(routes.is_known(&node_address("n4")));
    let mut smaller = cluster(&[1], 6);
    smaller.nodes.truncate(2);
    routes.learn_cluster(&smaller);
    assert!(!routes.is_known(&node_address("n3")) && !routes.is_known(&node_address("n4")));
}

#[test]
fn node_without_a_route_is_skipped_until_the_leader_is_known() {
    let mut routes = routes();
    routes.learn_cluster(&cluster(&[0], 5));
    check(&routes, "ada", MS, "e1");
    for next in ["e2", "n1", "n2", "n3", "e1"] {
        let called = routes.node_for_customer("ada", MS);
        routes.record_result(&called, "ada", &no_leader());
        check(&routes, "ada", MS, next);
    }
    routes.learn(hint(0, "n3", 6));
    check(&routes, "ada", MS, "n3");
    routes.record_result(&node_address("e2"), "ada", &no_leader());
    check(&routes, "ada", MS, "n3");
}

#[test]
fn each_refresh_queries_another_node() {
    let mut routes = routes();
    let called: Vec<Option<Address>> = (0..3).map(|second| routes.begin_refresh(second * 1_000 * MS)).collect();
    assert_eq!(called, ["e1", "e2", "e1"].map(|name| Some(node_address(name))));
}

#[test]
fn unknown_outcome_triggers_a_refresh() {
    let mut routes = routes();
    routes.learn_cluster(&cluster(&[1], 5));
    assert_eq!(routes.begin_refresh(MS), None);
    let unknown = pb::EventResult { result: Some(Answered::Unknown(pb::Unknown::default())) };
    routes.record_result(&node_address("n1"), "ada", &unknown);
    check(&routes, "ada", MS, "n1");
    assert!(routes.begin_refresh(MS).is_some());
    routes.learn_cluster(&cluster(&[2], 6));
    check(&routes, "ada", MS, "n2");
}
