//! One view of the cluster out of those of all nodes.

use std::collections::BTreeMap;

use baton_rpc::forward::fan_out::{NodeResponse, unknown_as_unreachable};
use baton_rpc::status::RpcError;
use baton_wire::pb::admin::v1 as pb;
use baton_wire::pb::google;

/// The cluster as its nodes see themselves. The first part is that of the node that was asked: what it knows of nodes and
/// shards holds where no node knows better. A node knows itself, and the shards that it leads, best; how far it is behind, and since when
/// it is away, is for the others to say.
pub(super) fn views(parts: Vec<NodeResponse<pb::Cluster>>) -> Result<pb::Cluster, RpcError> {
    let told = SeenByOthers::in_parts(&parts);
    let mut parts = parts.into_iter();
    let Some(NodeResponse { node: this, result: answer }) = parts.next() else {
        return Ok(pb::Cluster::default());
    };
    let mut view = answer?;
    let mut nodes: BTreeMap<_, _> = view.nodes.into_iter().map(|node| (node.id, node)).collect();
    let mut shards: BTreeMap<_, _> = view.shards.into_iter().map(|shard| (shard.id, shard)).collect();
    // Around a split, nodes differ in which shards exist. This node's table counts if it has one.
    let has_table = shards.values().any(|shard| shard.slot_count > 0);
    for NodeResponse { node, result: answer } in parts {
        let id = node.node.0;
        match answer {
            Ok(theirs) => {
                view.definitions_version = view.definitions_version.max(theirs.definitions_version);
                view.archive = view.archive.or(theirs.archive);
                nodes.extend(theirs.nodes.into_iter().filter(|node| node.id == id).map(|node| (id, node)));
                let led = theirs.shards.into_iter().filter(|shard| shard.leader == id);
                for shard in led {
                    if has_table && !shards.contains_key(&shard.id) {
                        continue;
                    }

                    // Two nodes believe that they lead while one of them has not heard: the newer activation counts.
                    let known = shards.entry(shard.id).or_default();
                    if known.leader == 0 || known.leader == id || known.epoch <= shard.epoch {
                        *known = pb::Shard { id: shard.id, ..shard };
                    }
                }
            }
            Err(failure) => {
                let status = tonic::Status::from(unknown_as_unreachable(&node, failure));
                let node = nodes.entry(id).or_insert_with(|| pb::Node {
                    id,
                    address: node.grpc_address.clone(),
                    ..pb::Node::default()
                });
                node.ready = false;
                node.away_since_time = told.away_since(id);
                node.obstacles = vec![format!("unreachable from node {}: {}", this.node, status.message())];
            }
        }
    }
    for node in nodes.values_mut() {
        node.lag_entries = told.lag.get(&node.id).copied().unwrap_or(0);
    }
    view.nodes = nodes.into_values().collect();
    view.shards = shards.into_values().collect();
    Ok(view)
}

/// What nodes say of each other.
#[derive(Default)]
struct SeenByOthers {
    lag: BTreeMap<u64, u64>,
    /// Seconds and nanoseconds since 1970.
    away_since: BTreeMap<u64, (i64, i32)>,
}

impl SeenByOthers {
    fn in_parts(parts: &[NodeResponse<pb::Cluster>]) -> Self {
        let mut seen = Self::default();
        for node in parts.iter().filter_map(|part| part.result.as_ref().ok()).flat_map(|view| &view.nodes) {
            *seen.lag.entry(node.id).or_default() += node.lag_entries;
            if let Some(google::Timestamp { seconds, nanos }) = node.away_since_time {
                let since = seen.away_since.entry(node.id).or_insert((seconds, nanos));
                // Whoever was restarted since then knows a part of it.
                *since = (*since).min((seconds, nanos));
            }
        }
        seen
    }

    fn away_since(&self, node: u64) -> Option<google::Timestamp> {
        self.away_since.get(&node).map(|&(seconds, nanos)| google::Timestamp { seconds, nanos })
    }
}

#[cfg(test)]
mod tests {
    use baton_model::ids::NodeId;
    use baton_ports::routing::PeerNode;
    use baton_rpc::forward::PeerError;

    use super::*;

    fn peer(number: u64) -> PeerNode {
        PeerNode { node: NodeId(number), peer_address: "peer:7401".to_owned(), grpc_address: "grpc:7400".to_owned() }
    }

    fn node(id: u64, ready: bool) -> pb::Node {
        pb::Node { id, ready, zone: format!("zone-{id}"), ..Default::default() }
    }

    fn seen_by(number: u64, nodes: Vec<pb::Node>, shards: &[(u32, u64, u64)]) -> NodeResponse<pb::Cluster> {
        let shard =
            |&(id, leader, epoch)| pb::Shard { id, leader, epoch, replicas: vec![leader, 9], ..Default::default() };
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
    fn a_view_takes_from_each_node_what_it_knows_best() {
        let stale = seen_by(1, vec![node(1, true), node(2, false), node(3, true)], &[(0, 1, 5), (1, 1, 3), (2, 3, 8)]);
        let theirs = seen_by(2, vec![node(1, false), node(2, true)], &[(0, 1, 4), (1, 2, 6), (2, 3, 7)]);
        let view = views(vec![stale, theirs]).unwrap();
        assert_eq!(view.nodes, [node(1, true), node(2, true), node(3, true)]);
        let shards: Vec<_> = view.shards.iter().map(|shard| (shard.id, shard.leader, shard.epoch)).collect();
        assert_eq!(shards, [(0, 1, 5), (1, 2, 6), (2, 3, 8)]);
        assert_eq!(view.shards[1].replicas, [2, 9]);
    }

    #[test]
    fn a_node_that_does_not_answer_is_shown_so_and_the_others_are_shown_as_they_are() {
        let nodes =
            views(vec![seen_by(1, vec![node(1, true), node(2, true)], &[(0, 1, 5)]), unreachable(2)]).unwrap().nodes;
        assert_eq!(nodes.iter().map(|node| (node.id, node.ready)).collect::<Vec<_>>(), [(1, true), (2, false)]);
        assert_eq!(nodes[1].zone, "zone-2", "where it is stays known");
        assert!(nodes[1].obstacles[0].starts_with("unreachable from node 1: node 2 at "), "{:?}", nodes[1].obstacles);
    }

    #[test]
    fn how_far_a_node_is_behind_and_since_when_it_is_away_is_for_the_others_to_say() {
        let noticed = |id, lag_entries, away_since: Option<i64>| pb::Node {
            id,
            lag_entries,
            away_since_time: away_since.map(|seconds| google::Timestamp { seconds, nanos: 0 }),
            ..Default::default()
        };
        let own = |id| pb::Node { id, version: "1.2.3".to_owned(), ready: true, ..Default::default() };
        let part = |number, nodes| seen_by(number, nodes, &[]);
        // The first node was started after the third one went. The second answers, whatever was before.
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
}
