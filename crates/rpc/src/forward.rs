//! Forwards calls to the leader of a Raft group, over at most one hop.
//!
//! Only the public port forwards. The peer port, on which forwarded calls arrive, always handles them locally. The
//! request is passed on with the caller's remaining time, and the response comes back unchanged.
//!
//! The forwarding methods take two handlers: `local` runs if this node is the leader, and `remote` makes the gRPC call
//! otherwise.

pub(crate) mod customer;
pub mod fan_out;
mod peer;

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use baton_model::ids::ShardId;
use baton_ports::routing::{LeaderRoute, PeerNode, Routing};
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

use crate::deadline::{CALL_TIMEOUT_MAX, CallDeadline, SCAN_TIMEOUT_MAX};
use crate::peer::PeerChannels;
use crate::server::routes::PortKind;
use crate::status::{RpcError, grpc_response};
pub use peer::{PeerClient, PeerError};

/// The longest chain of aliases (ids merged into another customer) that a call follows. The limit on a customer's ids
/// keeps real chains shorter.
pub const ALIAS_HOPS_MAX: usize = 32;

/// How long a call waits for a leader during an election. It is short because the other events of a batch wait too.
const LEADER_WAIT_MAX: Duration = Duration::from_millis(100);

/// Runs a call on the node that leads the relevant Raft group. The call's deadline also applies to local handlers.
#[derive(Clone)]
pub struct Forwarder {
    /// Looks up the leader of each group.
    pub routing: Arc<dyn Routing>,
    /// The connections to the other nodes.
    pub peers: PeerChannels,
    /// The port on which calls arrive.
    pub port: PortKind,
}

impl Forwarder {
    /// Returns whether calls may be forwarded, which is the case only on the public port.
    pub fn may_forward(&self) -> bool {
        self.port == PortKind::Public
    }

    /// Returns a forwarder for a new call that a handler makes to another shard. It forwards even if the handler's own
    /// call was forwarded.
    #[must_use]
    pub fn for_new_call(&self) -> Self {
        Self { port: PortKind::Public, ..self.clone() }
    }

    /// Returns `route`, unless it has no leader and the shard elects one within a short wait.
    pub async fn wait_for_leader(&self, route: LeaderRoute, shard: ShardId, deadline: CallDeadline) -> LeaderRoute {
        if !matches!(route, LeaderRoute::NoLeader { .. }) {
            return route;
        }
        let election = deadline.at_most(LEADER_WAIT_MAX).run(self.routing.wait_for_shard_leader(shard));
        election.await.unwrap_or(route)
    }

    /// Returns a client for calls to `node`.
    pub fn peer(&self, node: PeerNode) -> PeerClient {
        PeerClient { node, peers: self.peers.clone() }
    }

    /// Serves a gRPC request with [`Self::call_system_leader`], under the request's own deadline.
    pub async fn serve_on_system_leader<Q, A, H, P>(
        &self,
        request: Request<Q>,
        local: impl FnOnce(Q) -> H,
        remote: impl FnOnce(Channel, Request<Q>) -> P,
    ) -> Result<Response<A>, Status>
    where
        H: Future<Output = Result<A, RpcError>>,
        P: Future<Output = Result<Response<A>, Status>>,
    {
        grpc_response(async {
            let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
            self.call_system_leader(deadline, request.into_inner(), local, remote).await
        })
        .await
    }

    /// Like [`Self::serve_on_system_leader`], for a request that scans customers or waits for every shard. `local` also
    /// gets the deadline, for the calls that it makes.
    pub async fn serve_long_call_on_system_leader<Q, A, H, P>(
        &self,
        request: Request<Q>,
        local: impl FnOnce(CallDeadline, Q) -> H,
        remote: impl FnOnce(Channel, Request<Q>) -> P,
    ) -> Result<Response<A>, Status>
    where
        H: Future<Output = Result<A, RpcError>>,
        P: Future<Output = Result<Response<A>, Status>>,
    {
        grpc_response(async {
            let deadline = CallDeadline::from_metadata(request.metadata(), SCAN_TIMEOUT_MAX)?;
            self.call_system_leader(deadline, request.into_inner(), |request| local(deadline, request), remote).await
        })
        .await
    }

    /// Runs a call on the leader of the system group.
    pub async fn call_system_leader<Q, A, H, P>(
        &self,
        deadline: CallDeadline,
        request: Q,
        local: impl FnOnce(Q) -> H,
        remote: impl FnOnce(Channel, Request<Q>) -> P,
    ) -> Result<A, RpcError>
    where
        H: Future<Output = Result<A, RpcError>>,
        P: Future<Output = Result<Response<A>, Status>>,
    {
        let route = if self.may_forward() { self.routing.system_leader() } else { LeaderRoute::Local };
        match route {
            LeaderRoute::Local => deadline.run(Box::pin(local(request))).await?,
            LeaderRoute::Peer(node) => Ok(self.peer(node).call(deadline, request, remote).await?),
            LeaderRoute::NoLeader { reason, after } => Err(PeerError::NoLeader { reason, after }.into()),
        }
    }
}
