//! Access control for the peer port, which admits only this cluster's nodes and nodes that are joining it. A joining
//! node has no id yet, and calls as node 0. A refusal gives its reason, but never this cluster's id or a member's
//! address.
//!
//! Over TLS, the caller's certificate must name the node that it claims to be. If certificates are managed, a caller
//! without one passes the handshake, and may only ask to join. In plaintext the claim is trusted, but only until the
//! cluster is secured, which makes TLS mandatory.

use std::sync::Arc;

use baton_model::access::CallerTransport;
use baton_model::ids::{ClusterId, NodeId};
use baton_net::{ConnectionOrigin, ConnectionVerdict};
use baton_ports::gatekeeper::{Gatekeeper, NodeListing};
use tonic::codegen::http::HeaderMap;
use tonic::metadata::MetadataMap;

use super::channels::{CLUSTER_KEY, NODE_KEY};
use super::join::ANY_CLUSTER;

/// The only method meant for callers that are not cluster members yet.
pub(crate) const JOIN_PATH: &str = "/baton.peer.v1.PeerService/Join";

/// Checks every call and connection on the peer port.
#[derive(Clone)]
pub(crate) struct PeerAdmission {
    pub(crate) cluster: ClusterId,
    pub(crate) gatekeeper: Arc<dyn Gatekeeper>,
}

/// Why a call on the peer port was refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PeerRefusal {
    /// The caller belongs to another cluster.
    #[error(
        "this node does not belong to cluster {theirs}: correct the caller's cluster.id, or the address that it calls"
    )]
    OtherCluster {
        /// The cluster id that the caller sent.
        theirs: String,
    },
    /// The caller sent no cluster id, so it is not a node.
    #[error("this is a node's peer port: clients must connect to the address in node.grpc")]
    NotAPeer,
    /// The cluster is secured, and the caller did not use TLS.
    #[error(
        "this cluster is secured: a node needs the token that `baton cluster token` prints, and a `tls` section if the \
         other nodes have one"
    )]
    Plaintext,
    /// The caller presented the certificate of another host.
    #[error(
        "the caller's certificate does not match the host of its peer address: issue one for the host in \
         node.advertise_peer"
    )]
    WrongCertificate,
    /// The caller was removed from the cluster.
    #[error("the calling node was removed from the cluster: stop it")]
    Removed,
    /// This node does not know the caller as a cluster member yet.
    #[error("this node does not know the caller as a cluster member, so the caller may only request to join")]
    NotAMember,
}

impl PeerAdmission {
    /// Admits or refuses a call, and records the admitted node in `origin`, the state of its connection.
    pub(crate) fn check(&self, origin: &ConnectionOrigin, path: &str, headers: &HeaderMap) -> Result<(), PeerRefusal> {
        let node = self.identify(origin, path, headers).inspect_err(|_| self.gatekeeper.count_refusal("peer"))?;
        if node != NodeId(0) {
            origin.admitted.get_or_init(|| Some(node));
        }
        Ok(())
    }

    /// Decides whether an open connection must be closed, or stays open until the next review.
    pub(crate) fn review(&self, origin: &ConnectionOrigin) -> ConnectionVerdict {
        // `admitted` is unset until the first admitted call, and contains `None` for a caller that is not a node.
        match (&origin.certificate, origin.admitted.get()) {
            (None, _) if origin.transport != CallerTransport::Tls && self.gatekeeper.is_secured() => {
                ConnectionVerdict::Close("the cluster is secured and requires TLS")
            }
            (_, Some(Some(node))) if self.gatekeeper.node(*node) == NodeListing::Removed => {
                ConnectionVerdict::Close("the node was removed")
            }
            _ => ConnectionVerdict::CheckAgain,
        }
    }

    fn identify(&self, origin: &ConnectionOrigin, path: &str, headers: &HeaderMap) -> Result<NodeId, PeerRefusal> {
        let header = |key| headers.get(key).map(|value| value.to_str().unwrap_or_default());
        let theirs = header(CLUSTER_KEY).ok_or(PeerRefusal::NotAPeer)?;
        let is_tls = origin.transport == CallerTransport::Tls;
        if !is_tls && self.gatekeeper.is_secured() {
            return Err(PeerRefusal::Plaintext);
        }
        if !theirs.parse().is_ok_and(|id: ClusterId| id == self.cluster || (id == ANY_CLUSTER && path == JOIN_PATH)) {
            // The error echoes untrusted input, so reduce it to the shape of a cluster id.
            return Err(PeerRefusal::OtherCluster {
                theirs: theirs.chars().filter(char::is_ascii_hexdigit).take(32).collect(),
            });
        }
        let claimed = header(NODE_KEY).and_then(|node| node.parse().ok()).map(NodeId);
        if !is_tls {
            // After a rebuild, the Raft messages of a removed node could overwrite committed entries.
            return match claimed {
                Some(node) if self.gatekeeper.node(node) == NodeListing::Removed => Err(PeerRefusal::Removed),
                _ => Ok(claimed.unwrap_or(NodeId(0))),
            };
        }
        match (claimed, &origin.certificate) {
            // The `Join` handler checks the token, and a certificate against the peer address in the request.
            (Some(NodeId(0)), _) if path == JOIN_PATH => Ok(NodeId(0)),
            (Some(NodeId(0)) | None, _) | (_, None) => Err(PeerRefusal::NotAMember),
            (Some(node), Some(certificate)) => match self.gatekeeper.node(node) {
                NodeListing::Member(address) if certificate.matches_host(&address) => Ok(node),
                NodeListing::Member(_) => Err(PeerRefusal::WrongCertificate),
                NodeListing::Removed => Err(PeerRefusal::Removed),
                NodeListing::Unknown => Err(PeerRefusal::NotAMember),
            },
        }
    }
}

/// Returns whether the caller is a joining node, which has no id yet.
pub(super) fn is_joining(metadata: &MetadataMap) -> bool {
    claimed_node_id(metadata) == Some(NodeId(0))
}

/// Returns the node id that the caller sent in the request's metadata.
pub fn claimed_node_id(metadata: &MetadataMap) -> Option<NodeId> {
    metadata.get(NODE_KEY)?.to_str().ok()?.parse().ok().map(NodeId)
}
