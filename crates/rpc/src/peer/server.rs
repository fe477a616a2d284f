//! The server of the peer port. It serves internal calls between nodes, and API calls that other nodes forward to this
//! one.

use std::net::SocketAddr;
use std::sync::Arc;

use baton_model::ids::ClusterId;
use baton_net::IncomingConnections;
use futures::StreamExt;
use futures::future::BoxFuture;
use tokio::runtime::Handle;

use super::{CONNECTION_WINDOW_BYTES, KEEPALIVE_INTERVAL, KEEPALIVE_TIMEOUT, PeerAdmission, STREAM_WINDOW_BYTES};
use crate::server::RpcServerError;
use crate::server::guard::AccessGuard;
use crate::server::routes::{PortKind, RpcServices};
use crate::server::shutdown::GracefulShutdown;

/// The most concurrent calls from one peer, which forwards for all of its clients. Further calls wait at that peer.
///
/// This is also the limit on pending stream resets. All calls may time out together, and treating that as an attack
/// would close the connection that Raft uses too.
const CALLS_PER_PEER_MAX: u32 = 4096;

/// The services and settings of the peer port.
#[derive(Clone)]
pub struct PeerServices {
    /// The cluster whose nodes may call.
    pub cluster: ClusterId,
    /// The API. Calls on this port are handled locally and never forwarded.
    pub api: RpcServices,
    /// The runtime for forwarded API calls. Internal calls such as Raft's run on the server's own runtime.
    pub api_runtime: Handle,
}

/// Serves the peer port.
pub struct PeerServer {
    incoming: IncomingConnections,
    local: SocketAddr,
    services: PeerServices,
}

impl PeerServer {
    /// Listens on `address`; with port 0 the system picks one. No call is served before [`PeerServer::run`]. Must be
    /// called within a tokio runtime.
    pub fn bind(address: SocketAddr, services: PeerServices) -> Result<Self, RpcServerError> {
        let (incoming, local) = services.api.options.listen_for_peers(address)?;
        Ok(Self { incoming, local, services })
    }

    /// Returns the address that the server listens on.
    pub fn local_addr(&self) -> SocketAddr {
        self.local
    }

    /// Serves until `shutdown` completes. Streams then end, and calls in flight get a grace period to finish.
    pub fn run(self, shutdown: BoxFuture<'static, ()>) -> BoxFuture<'static, Result<(), RpcServerError>> {
        Box::pin(async move {
            let PeerServices { cluster, api, api_runtime } = self.services;
            let graceful = GracefulShutdown::new();
            let admission = PeerAdmission { cluster, gatekeeper: Arc::clone(&api.options.gatekeeper) };
            let routes = api.routes(PortKind::Peer, graceful.subscribe(), Some(api_runtime));
            let server = tonic::transport::Server::builder()
                .max_concurrent_streams(CALLS_PER_PEER_MAX)
                .http2_max_pending_accept_reset_streams(Some(CALLS_PER_PEER_MAX as usize))
                .initial_stream_window_size(STREAM_WINDOW_BYTES)
                .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
                .http2_keepalive_interval(Some(KEEPALIVE_INTERVAL))
                .http2_keepalive_timeout(Some(KEEPALIVE_TIMEOUT));
            let guard = AccessGuard::Peers(admission.clone());
            let incoming = self.incoming.map(move |connection| {
                let admission = admission.clone();
                connection.with_check(move |origin| admission.review(origin))
            });
            let serve = guard.serve(server, routes.routes(), incoming.boxed(), &graceful);
            graceful.run(serve, shutdown).await
        })
    }
}
