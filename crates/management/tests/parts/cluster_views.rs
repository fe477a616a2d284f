//! Merging several nodes' views of the cluster.

use baton_management::cluster::merge::views;
use baton_model::ids::NodeId;
use baton_ports::routing::PeerNode;
use baton_rpc::forward::PeerError;
use baton_rpc::forward::fan_out::NodeResponse;
use baton_wire::pb::admin::v1 as pb;
use baton_wire::pb::google;

fn peer(number: u64) -> PeerNode {
    PeerNode { node: NodeId(number), peer_address: "peer:7401".to_owned(), grpc_address: "grpc:7400".to_owned() }
}

fn node(id: u64, ready: bool) -> pb::Node {
    pb::Node { id, ready, zone: format!("zone-{id}"), ..Default::default() }
}

fn response_from(number: u64, nodes: Vec<pb::Node>, shards: &[(u32, u64, u64)]) -> NodeResponse<pb::Cluster> {
    let shard = |&(id, leader, epoch)| pb::Shard { id, leader, epoch, replicas: vec![leader, 9], ..Default::default() };
    let shards = shards.iter().map(shard).collect();
    NodeResponse { node: peer(number), result: Ok(pb::Cluster { nodes, shards, ..Default::default() }) }
}

fn unreachable(number: u64) -> NodeResponse<pb::Cluster> {
    let address = "peer:7401".to_owned();
    let reason = "refused".to_owned();
    NodeResponse {
        node: peer(number),
        result: Err(PeerError::Unreachable { node: NodeId(number), address, reason }.into()),
    }
}

#[test]
fn each_node_is_authoritative_for_itself_and_its_shards() {
    let stale =
        response_from(1, vec![node(1, true), node(2, false), node(3, true)], &[(0, 1, 5), (1, 1, 3), (2, 3, 8)]);
    let theirs = response_from(2, vec![node(1, false), node(2, true)], &[(0, 1, 4), (1, 2, 6), (2, 3, 7)]);
    let view = views(vec![stale, theirs]).unwrap();
    assert_eq!(view.nodes, [node(1, true), node(2, true), node(3, true)]);
    let shards: Vec<_> = view.shards.iter().map(|shard| (shard.id, shard.leader, shard.epoch)).collect();
    assert_eq!(shards, [(0, 1, 5), (1, 2, 6), (2, 3, 8)]);
    assert_eq!(view.shards[1].replicas, [2, 9]);
}

#[test]
fn an_unreachable_node_does_not_hide_the_others() {
    let nodes =
        views(vec![response_from(1, vec![node(1, true), node(2, true)], &[(0, 1, 5)]), unreachable(2)]).unwrap().nodes;
    assert_eq!(nodes.iter().map(|node| (node.id, node.ready)).collect::<Vec<_>>(), [(1, true), (2, false)]);
    assert_eq!(nodes[1].zone, "zone-2", "an unreachable node keeps its zone");
    assert!(nodes[1].obstacles[0].starts_with("unreachable from node 1: node 2 at "), "{:?}", nodes[1].obstacles);
}

#[test]
fn lag_and_downtime_come_from_peers() {
    let noticed = |id, lag_entries, away_since: Option<i64>| pb::Node {
        id,
        lag_entries,
        away_since_time: away_since.map(|seconds| google::Timestamp { seconds, nanos: 0 }),
        ..Default::default()
    };
    let own = |id| pb::Node { id, version: "1.2.3".to_owned(), ready: true, ..Default::default() };
    let part = |number, nodes| response_from(number, nodes, &[]);
    // Node 1 started after node 3 went down. Node 2 responds now, so its earlier outage is ignored.
    let view = views(vec![
        part(1, vec![own(1), noticed(2, 5, Some(70)), noticed(3, 40, Some(90))]),
        part(2, vec![noticed(1, 0, None), own(2), noticed(3, 2, Some(80))]),
        unreachable(3),
    ]);
    let away = |node: &pb::Node| node.away_since_time.map(|since| since.seconds);
    let nodes = view.unwrap().nodes;
    let seen: Vec<_> = nodes.iter().map(|node| (&*node.version, node.lag_entries, away(node))).collect();
    assert_eq!(seen, [("1.2.3", 0, None), ("1.2.3", 5, None), ("", 42, Some(80))]);
}

#[test]
fn states_and_votes_come_from_the_node_that_was_asked() {
    let leaving = pb::Node { state: pb::NodeState::Decommissioning.into(), ..node(2, false) };
    let outdated = pb::Node { state: pb::NodeState::Active.into(), voter: true, ..node(2, true) };
    let view = views(vec![response_from(1, vec![node(1, true), leaving], &[]), response_from(2, vec![outdated], &[])]);
    let node = &view.unwrap().nodes[1];
    assert_eq!((node.state(), node.voter, node.ready), (pb::NodeState::Decommissioning, false, true));
}
