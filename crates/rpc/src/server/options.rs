//! The access control, TLS settings and limits that a node's gRPC servers share, and the listeners built from them.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use baton_model::redaction::SignedLinks;
use baton_net::{IncomingConnections, ListenerConfig, NodeCertificates, PortProtocol, listen_on_socket};
use baton_ports::gatekeeper::Gatekeeper;
use futures::StreamExt;

use super::RpcServerError;

/// The most connections on the peer port, where each node needs a few. At the limit, connections that were never
/// authenticated are evicted.
const PEER_CONNECTIONS_MAX: usize = 1_024;

/// Determines how a node's gRPC servers accept connections and calls.
#[derive(Clone)]
pub struct ServerOptions {
    /// Authenticates, authorises and rate-limits each call.
    pub gatekeeper: Arc<dyn Gatekeeper>,
    /// The TLS certificates. Without them, the ports accept only plaintext.
    pub certificates: Option<Arc<NodeCertificates>>,
    /// The path of a Unix socket that serves the API to the node's local operator.
    pub socket: Option<PathBuf>,
    /// The most client connections.
    pub connections_max: usize,
    /// The most streaming calls that clients may have open.
    pub streams_max: usize,
    /// The timeout for a handshake, and for receiving the request of a unary call.
    pub request_timeout: Duration,
    /// Finds signed links, such as unsubscribe links, so that they can be disabled in responses.
    pub links: SignedLinks,
}

impl ServerOptions {
    /// Listens for clients on `address` and on the Unix socket. Returns the connections and the bound address.
    pub(crate) fn listen(&self, address: SocketAddr) -> Result<(IncomingConnections, SocketAddr), RpcServerError> {
        let (tcp, local) = self.listen_tcp(address, PortProtocol::Grpc, self.connections_max)?;
        let Some(path) = &self.socket else { return Ok((tcp, local)) };
        match listen_on_socket(path) {
            Ok(socket) => Ok((futures::stream::select(tcp, socket).boxed(), local)),
            // Not fatal, because an operator can use the socket of any other node.
            Err(error) => {
                let advice =
                    "a socket path is limited to 100 bytes: set storage.dir to a shorter path, such as a symbolic link";
                tracing::warn!(
                    path = %path.display(),
                    %error,
                    advice,
                    "failed to create this node's Unix socket"
                );
                Ok((tcp, local))
            }
        }
    }

    /// Listens for other nodes. Returns the connections and the bound address.
    pub(crate) fn listen_for_peers(
        &self,
        address: SocketAddr,
    ) -> Result<(IncomingConnections, SocketAddr), RpcServerError> {
        self.listen_tcp(address, PortProtocol::Peer, PEER_CONNECTIONS_MAX)
    }

    fn listen_tcp(
        &self,
        address: SocketAddr,
        protocol: PortProtocol,
        connections_max: usize,
    ) -> Result<(IncomingConnections, SocketAddr), RpcServerError> {
        let gatekeeper = Arc::clone(&self.gatekeeper);
        let certificates = self.certificates.clone();
        let count = Arc::new(move |reason| gatekeeper.count_refusal(reason));
        let config = ListenerConfig {
            certificates,
            protocol,
            connections_max,
            handshake_timeout: self.request_timeout,
            count_closed: count,
        };
        config.bind(address).map_err(|cause| RpcServerError::Bind { address, cause })
    }
}
