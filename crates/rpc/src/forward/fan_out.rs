//! Fans a query out over all shards: each node responds for the shards that it leads, and the responses are merged. In
//! each method, `local` computes this node's response, and `remote` makes the gRPC call to another node.
//!
//! The calling node lists the shards that it expects each node to lead. A node that does not lead one of them refuses,
//! so that no shard is missed or counted twice while leadership moves.

use std::collections::BTreeMap;
use std::future::Future;
use std::time::Duration;

use baton_model::ids::{NodeId, ShardId};
use baton_ports::errors::QueryError;
use baton_ports::routing::{LeaderRoute, PeerNode, RETRY_WITHOUT_LEADER};
use futures::future::join_all;
use tonic::metadata::MetadataMap;
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

use super::{Forwarder, PeerError};
use crate::deadline::CallDeadline;
use crate::status::RpcError;

/// The request header that lists the shards which the receiver is expected to lead, such as `0,5,7`.
const SHARDS_KEY: &str = "baton-shards";

/// One node's response to a fanned-out query.
pub struct NodeResponse<A> {
    /// The node that was queried.
    pub node: PeerNode,
    /// The node's response, or the reason why the call failed.
    pub result: Result<A, RpcError>,
}

/// A node, and the shards that it leads.
struct NodeShards {
    node: PeerNode,
    shards: Vec<ShardId>,
}

impl Forwarder {
    /// Fails with a retryable error unless `is_searched` is true for every shard.
    pub fn check_searched(&self, is_searched: impl Fn(ShardId) -> bool) -> Result<(), QueryError> {
        match self.routing.shards().into_iter().find(|shard| !is_searched(*shard)) {
            Some(shard) => Err(QueryError::Unavailable {
                shard,
                reason: "its leader is changing".to_owned(),
                after: RETRY_WITHOUT_LEADER,
            }),
            None => Ok(()),
        }
    }

    /// Whether every shard has a known leader.
    pub fn has_all_leaders(&self) -> bool {
        self.leaders().1.is_ok()
    }

    /// Queries all shard leaders concurrently, and passes their responses to `merge`, this node's first. Fails if a
    /// shard has no leader or any call fails. If another node forwarded the query, only runs `local`.
    pub fn query_all_leaders<Q: Clone, A, P>(
        &self,
        deadline: CallDeadline,
        request: &Q,
        local: impl Future<Output = Result<A, RpcError>> + Send,
        remote: impl Fn(Channel, Request<Q>) -> P,
        merge: impl FnOnce(Vec<A>) -> Result<A, RpcError>,
    ) -> impl Future<Output = Result<A, RpcError>>
    where
        P: Future<Output = Result<Response<A>, Status>>,
    {
        // Boxed, because each enclosing future would otherwise reserve space for another copy of this one.
        let local = Box::pin(local);
        async move {
            let local = async { deadline.run(local).await? };
            if !self.may_forward() {
                return local.await;
            }
            let (leaders, leader_check) = self.leaders();
            leader_check?;
            let responses = self.query_nodes(leaders, deadline, request, local, remote).await.into_iter();
            merge(
                responses
                    .map(|NodeResponse { node, result }| result.map_err(|error| unknown_as_unreachable(&node, error)))
                    .collect::<Result<_, _>>()?,
            )
        }
    }

    /// Queries every node concurrently, regardless of leadership. Returns each node's result, this node's first.
    pub fn query_all_nodes<Q: Clone, A, P>(
        &self,
        deadline: CallDeadline,
        request: &Q,
        local: impl Future<Output = Result<A, RpcError>> + Send,
        remote: impl Fn(Channel, Request<Q>) -> P,
    ) -> impl Future<Output = Vec<NodeResponse<A>>>
    where
        P: Future<Output = Result<Response<A>, Status>>,
    {
        let nodes = self.routing.peers().into_iter().chain([self.routing.local_node()]);
        let nodes = nodes.map(|node| (node.node, NodeShards { node, shards: Vec::new() })).collect();
        self.query_nodes(nodes, deadline, request, Box::pin(local), remote)
    }

    /// Like [`Self::query_all_nodes`], but queries only the nodes that are known to lead a shard.
    pub fn query_known_leaders<Q: Clone, A, P>(
        &self,
        deadline: CallDeadline,
        request: &Q,
        local: impl Future<Output = Result<A, RpcError>> + Send,
        remote: impl Fn(Channel, Request<Q>) -> P,
    ) -> impl Future<Output = Vec<NodeResponse<A>>>
    where
        P: Future<Output = Result<Response<A>, Status>>,
    {
        self.query_nodes(self.leaders().0, deadline, request, Box::pin(local), remote)
    }

    async fn query_nodes<Q: Clone, A, P>(
        &self,
        mut nodes: BTreeMap<NodeId, NodeShards>,
        deadline: CallDeadline,
        request: &Q,
        local: impl Future<Output = Result<A, RpcError>> + Send,
        remote: impl Fn(Channel, Request<Q>) -> P,
    ) -> Vec<NodeResponse<A>>
    where
        P: Future<Output = Result<Response<A>, Status>>,
    {
        let this = self.routing.local_node();
        let includes_this_node = nodes.remove(&this.node).is_some();
        let remote = &remote;
        let outgoing = nodes.into_values().map(|NodeShards { node, shards }| async move {
            let call_with_shards = |channel, outgoing: Request<Q>| remote(channel, with_shards(outgoing, &shards));
            let result = self.peer(node.clone()).call(deadline, request.clone(), call_with_shards).await;
            NodeResponse { node, result: result.map_err(RpcError::from) }
        });
        let local =
            async { if includes_this_node { Some(NodeResponse { node: this, result: local.await }) } else { None } };
        let (local, remote) = futures::join!(local, join_all(outgoing));
        local.into_iter().chain(remote).collect()
    }

    /// Returns the nodes that lead a shard, and an error for the first shard without a leader, if any.
    fn leaders(&self) -> (BTreeMap<NodeId, NodeShards>, Result<(), QueryError>) {
        let mut leader_check = Ok(());
        let mut leaders = BTreeMap::new();
        let mut add_shard = |node: PeerNode, shard| {
            let entry = leaders.entry(node.node).or_insert_with(|| NodeShards { node, shards: Vec::new() });
            entry.shards.push(shard);
        };
        for shard in self.routing.shards() {
            match self.routing.shard_leader(shard) {
                LeaderRoute::Local => add_shard(self.routing.local_node(), shard),
                LeaderRoute::Peer(node) => add_shard(node, shard),
                LeaderRoute::NoLeader { reason, after } => {
                    leader_check = leader_check.and(Err(QueryError::Unavailable { shard, reason, after }));
                }
            }
        }
        (leaders, leader_check)
    }

    /// Returns the deadline to pass to [`Self::query_all_leaders`]. If another node forwarded the query, also checks
    /// that this node leads every shard that the request lists.
    pub fn deadline_as_leader(&self, metadata: &MetadataMap, timeout_max: Duration) -> Result<CallDeadline, RpcError> {
        let deadline = CallDeadline::from_metadata(metadata, timeout_max)?;
        for shard in self.listed_shards(metadata).unwrap_or_default() {
            if self.routing.shard_leader(shard) != LeaderRoute::Local {
                let reason = format!("node {} is not its leader", self.routing.local_node().node);
                return Err(QueryError::Unavailable { shard, reason, after: RETRY_WITHOUT_LEADER }.into());
            }
        }
        Ok(deadline)
    }

    /// Returns the shards that a forwarded query lists, or `None` if the query was not forwarded.
    pub fn listed_shards(&self, metadata: &MetadataMap) -> Option<Vec<ShardId>> {
        let header = metadata.get(SHARDS_KEY).filter(|_| !self.may_forward())?;
        Some(
            header
                .to_str()
                .unwrap_or_default()
                .split(',')
                .filter_map(|shard| shard.parse().ok())
                .map(ShardId)
                .collect(),
        )
    }
}

/// Lists the shards that the receiver of a query is expected to lead.
pub fn with_shards<Q>(mut request: Request<Q>, shards: &[ShardId]) -> Request<Q> {
    let names: Vec<_> = shards.iter().map(ShardId::to_string).collect();
    let header = names.join(",").parse().expect("digits and commas are a valid metadata value");
    request.metadata_mut().insert(SHARDS_KEY, header);
    request
}

/// Turns an "outcome unknown" error into "`node` is unreachable". A read has no effects, so it can simply be retried.
pub fn unknown_as_unreachable(node: &PeerNode, error: RpcError) -> RpcError {
    match error {
        RpcError::Peer(PeerError::OutcomeUnknown { .. }) => RpcError::from(PeerError::Unreachable {
            node: node.node,
            address: node.peer_address.clone(),
            reason: "it did not respond".to_owned(),
        }),
        other => other,
    }
}
