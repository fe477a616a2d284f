//! Streams the states of nodes, shards and operations from this node's copy of the topology, so that a watch outlasts a
//! change of the controller.

use std::sync::Arc;
use std::time::Duration;

use baton_control::system::SystemGroup;
use baton_control::system::topology::Topology;
use baton_placement::observed::RaftGroup;
use baton_ports::errors::ClusterError;
use baton_rpc::request::RequestError;
use baton_rpc::status::RpcError;
use baton_wire::pb::admin::v1 as pb;
use futures::stream::{self, BoxStream, StreamExt, TryStreamExt};
use tokio::sync::watch;
use tokio::time::timeout;
use tonic::Status;

use super::nodes::node_state;
use super::placement::stored_operations;

/// Reachability and leadership are not stored, and the nodes report them to each other this often.
const OBSERVE_EVERY: Duration = Duration::from_secs(1);

/// A copy that may be older than this ends the stream. It is longer than several elections.
const LAG_MAX: Duration = Duration::from_secs(15);

struct ClusterWatch {
    system: Arc<SystemGroup>,
    topology: watch::Receiver<Arc<Topology>>,
    /// The whole state as of the last update.
    known: Option<pb::ClusterUpdate>,
}

pub(super) fn updates(
    system: Arc<SystemGroup>,
    mut shutdown: watch::Receiver<bool>,
) -> BoxStream<'static, Result<pb::ClusterUpdate, Status>> {
    let watch = ClusterWatch { topology: system.watch_topology(), system, known: None };
    let updates =
        stream::try_unfold(watch, |mut watch| async move { Ok::<_, RpcError>(Some((watch.next().await?, watch))) });
    let ended = async move { drop(shutdown.wait_for(|ends| *ends).await) };
    let last = stream::iter([Err(RequestError::ShuttingDown.into())]);
    updates.take_until(ended).chain(last).map_err(Status::from).boxed()
}

impl ClusterWatch {
    async fn next(&mut self) -> Result<pb::ClusterUpdate, ClusterError> {
        loop {
            if self.system.group().lag().is_none_or(|lag| lag > LAG_MAX) {
                return Err(ClusterError::unavailable("this node has lost contact with the cluster"));
            }
            let topology = Arc::clone(&self.topology.borrow_and_update());
            let state = self.describe(&topology);
            if self.known.as_ref() != Some(&state) {
                let mut update = state.clone();
                let before = self.known.replace(state).unwrap_or_default();
                update.operations.retain(|operation| !before.operations.contains(operation));
                return Ok(update);
            }
            // The sender lives as long as `self.system`.
            let _ = timeout(OBSERVE_EVERY, self.topology.changed()).await;
        }
    }

    fn describe(&self, topology: &Topology) -> pb::ClusterUpdate {
        let observed = self.system.observed(topology);
        let nodes = topology.nodes.values().map(|node| pb::NodeSummary {
            id: node.node.0,
            address: node.grpc_address.clone(),
            zone: node.zone.clone(),
            state: node_state(topology, node.node).into(),
            reachable: !observed.unreachable.contains(&node.node),
            voter: observed.votes_in(RaftGroup::System, node.node),
        });
        let shards = topology.shards.values().map(|shard| pb::ShardSummary {
            id: shard.shard.0,
            leader: observed.leader(shard.shard).map_or(0, |node| node.0),
            replicas: shard.replicas.iter().map(|placed| placed.node.0).collect(),
        });
        pb::ClusterUpdate { nodes: nodes.collect(), shards: shards.collect(), operations: stored_operations(topology) }
    }
}
