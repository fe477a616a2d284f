//! The peer port: what nodes ask of each other, and the API, answered for what this node leads.

use std::net::SocketAddr;
use std::sync::Arc;

use baton_model::ids::ClusterId;
use baton_net::Incoming;
use futures::StreamExt;
use futures::future::BoxFuture;
use tokio::runtime::Handle;

use super::{Admission, CONNECTION_WINDOW_BYTES, KEEPALIVE_AFTER, KEEPALIVE_WITHIN, STREAM_WINDOW_BYTES};
use crate::server::ServerError;
use crate::server::drain::Drain;
use crate::server::guard::Guard;
use crate::server::routes::{Port, Services};

/// The most calls of one peer at a time: those that it forwards, whose bound is its clients' connections. Further ones wait
/// there. As many may be given up at once, when their time is over, without the peer being taken for an attacker: that would
/// end the connection, and Raft with it.
const CALLS_PER_PEER_MAX: u32 = 4096;

/// What the peer port serves.
#[derive(Clone)]
pub struct PeerServices {
    /// Whose nodes may call.
    pub cluster: ClusterId,
    /// The API. It is answered here and never forwarded.
    pub api: Services,
    /// Where calls of the API run. What nodes say to each other runs where the server does.
    pub calls: Handle,
}

/// Serves the peer port.
pub struct PeerServer {
    incoming: Incoming,
    local: SocketAddr,
    services: PeerServices,
}

impl PeerServer {
    /// Listens on `address`; with port 0 the system picks one. Nothing is answered before [`PeerServer::run`]. Must be
    /// called within a tokio runtime.
    pub fn bind(address: SocketAddr, services: PeerServices) -> Result<Self, ServerError> {
        let (incoming, local) = services.api.entrance.listen_for_peers(address)?;
        Ok(Self { incoming, local, services })
    }

    /// Where it listens.
    pub fn local_addr(&self) -> SocketAddr {
        self.local
    }

    /// Serves until `shutdown` ends; then streams end, and calls in flight get some seconds to finish.
    pub fn run(self, shutdown: BoxFuture<'static, ()>) -> BoxFuture<'static, Result<(), ServerError>> {
        Box::pin(async move {
            let PeerServices { cluster, api, calls } = self.services;
            let drain = Drain::new();
            let admission = Admission { cluster, gatekeeper: Arc::clone(&api.entrance.gatekeeper) };
            let routes = api.routes(Port::Peer, drain.ending(), Some(calls));
            let server = tonic::transport::Server::builder()
                .max_concurrent_streams(CALLS_PER_PEER_MAX)
                .http2_max_pending_accept_reset_streams(Some(CALLS_PER_PEER_MAX as usize))
                .initial_stream_window_size(STREAM_WINDOW_BYTES)
                .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
                .http2_keepalive_interval(Some(KEEPALIVE_AFTER))
                .http2_keepalive_timeout(Some(KEEPALIVE_WITHIN));
            let guard = Guard::Peers(admission.clone());
            let incoming = self.incoming.map(move |connection| {
                let admission = admission.clone();
                connection.reviewed(move |origin| admission.review(origin))
            });
            let serve = guard.serve(server, routes.routes(), incoming.boxed(), &drain);
            drain.run(serve, shutdown).await
        })
    }
}
