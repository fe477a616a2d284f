//! Forwarding of calls to the node that leads, over at most one hop.
//!
//! The public server forwards; the peer port answers what this node leads, and never forwards. The raw request
//! is sent on with the caller's remaining time, and the answer comes back unchanged.

pub(crate) mod customer;
pub mod fan_out;
mod peer;

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use baton_model::ids::ShardId;
use baton_ports::routing::{PeerNode, Route, Routing};
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

use crate::deadline::{CALL_MAX, Deadline};
use crate::peer::PeerChannels;
use crate::server::routes::Port;
use crate::status::{Failure, answer};
pub use peer::{Peer, PeerError};

/// The longest chain of aliases that is followed. The limit on a customer's ids keeps chains shorter.
pub const ALIAS_HOPS_MAX: usize = 32;

/// How long a call waits for a leader during an election: the other events of its batch wait, too.
const LEADER_WAIT_MAX: Duration = Duration::from_millis(100);

/// Knows which node leads what, and forwards calls there. What it has answered here ends at the deadline of the call.
#[derive(Clone)]
pub struct Forwarder {
    /// Which node leads what.
    pub routing: Arc<dyn Routing>,
    /// The connections to the other nodes.
    pub peers: PeerChannels,
    /// The port on which calls arrive.
    pub port: Port,
}

impl Forwarder {
    /// Whether calls are forwarded to other nodes.
    pub fn forwards(&self) -> bool {
        self.port == Port::Public
    }

    /// The forwarder for a new call that a handler makes to another shard. It forwards even if the handler's own call was forwarded.
    #[must_use]
    pub fn for_new_call(&self) -> Self {
        Self { port: Port::Public, ..self.clone() }
    }

    /// That route to a shard, or the next one if there is no leader and soon is one.
    pub async fn once_led(&self, route: Route, shard: ShardId, deadline: Deadline) -> Route {
        if !matches!(route, Route::NoLeader { .. }) {
            return route;
        }
        let led = deadline.within(LEADER_WAIT_MAX).bound(self.routing.shard_once_led(shard));
        led.await.unwrap_or(route)
    }

    /// A node to ask.
    pub fn peer(&self, node: PeerNode) -> Peer {
        Peer { node, peers: self.peers.clone() }
    }

    /// Answers a call about the cluster, here or by the leader of the system group.
    pub async fn decide<Q, A, H, P>(
        &self,
        request: Request<Q>,
        here: impl FnOnce(Q) -> H,
        there: impl FnOnce(Channel, Request<Q>) -> P,
    ) -> Result<Response<A>, Status>
    where
        H: Future<Output = Result<A, Failure>>,
        P: Future<Output = Result<Response<A>, Status>>,
    {
        answer(async {
            let deadline = Deadline::of(request.metadata(), CALL_MAX)?;
            self.ask_system(deadline, request.into_inner(), here, there).await
        })
        .await
    }

    /// Answers a call about documents, here or by the leader of the system group.
    pub async fn ask_system<Q, A, H, P>(
        &self,
        deadline: Deadline,
        request: Q,
        here: impl FnOnce(Q) -> H,
        there: impl FnOnce(Channel, Request<Q>) -> P,
    ) -> Result<A, Failure>
    where
        H: Future<Output = Result<A, Failure>>,
        P: Future<Output = Result<Response<A>, Status>>,
    {
        let route = if self.forwards() { self.routing.system() } else { Route::Here };
        match route {
            Route::Here => deadline.bound(Box::pin(here(request))).await?,
            Route::Peer(node) => Ok(self.peer(node).ask(deadline, request, there).await?),
            Route::NoLeader { reason, after } => Err(PeerError::NoLeader { reason, after }.into()),
        }
    }
}
