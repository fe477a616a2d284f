//! How the servers of a node take connections and calls.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use baton_model::redaction::SignedLinks;
use baton_net::{Certificates, Incoming, Listening, Protocol, listen_on_socket};
use baton_ports::gatekeeper::Gatekeeper;
use futures::StreamExt;

use super::ServerError;

/// The most connections on the peer port: a few of each node. Those of strangers make room.
const PEER_CONNECTIONS_MAX: usize = 1_024;

/// Who is let in, and how.
#[derive(Clone)]
pub struct Entrance {
    /// Decides about each call.
    pub gatekeeper: Arc<dyn Gatekeeper>,
    /// Without them the ports take plain text alone.
    pub certificates: Option<Arc<Certificates>>,
    /// A Unix socket that serves the API to whoever runs the node.
    pub socket: Option<PathBuf>,
    /// The most connections of services and people.
    pub connections_max: usize,
    /// The most streams that they hold open.
    pub streams_max: usize,
    /// How long a handshake may take, and the request of a unary call to arrive.
    pub request_max: Duration,
    /// The links that are disabled in responses.
    pub links: SignedLinks,
}

impl Entrance {
    /// Listens for services and people, with the address that was picked.
    pub(crate) fn listen(&self, address: SocketAddr) -> Result<(Incoming, SocketAddr), ServerError> {
        let (port, local) = self.port(address, Protocol::Grpc, self.connections_max)?;
        let Some(path) = &self.socket else { return Ok((port, local)) };
        match listen_on_socket(path) {
            Ok(socket) => Ok((futures::stream::select(port, socket).boxed(), local)),
            // Any other node's socket serves as well.
            Err(error) => {
                let advice =
                    "a socket path is limited to 100 bytes: set storage.dir to a shorter path, such as a symbolic link";
                tracing::warn!(path = %path.display(), %error, advice, "failed to create this node's Unix socket");
                Ok((port, local))
            }
        }
    }

    /// The same for other nodes.
    pub(crate) fn listen_for_peers(&self, address: SocketAddr) -> Result<(Incoming, SocketAddr), ServerError> {
        self.port(address, Protocol::Peer, PEER_CONNECTIONS_MAX)
    }

    fn port(
        &self,
        address: SocketAddr,
        protocol: Protocol,
        connections_max: usize,
    ) -> Result<(Incoming, SocketAddr), ServerError> {
        let gatekeeper = Arc::clone(&self.gatekeeper);
        let certificates = self.certificates.clone();
        let count = Arc::new(move |reason| gatekeeper.count(reason));
        let listening = Listening { certificates, protocol, connections_max, greeting_max: self.request_max, count };
        listening.on(address).map_err(|cause| ServerError::Bind { address, cause })
    }
}
