//! Who may call the peer port: the nodes of this cluster, and those that join it. A refusal tells nothing that the caller did not say.
//!
//! Over TLS a caller is the node that it claims to be if its certificate names that node's host. In plain text it is believed, for as long
//! as the cluster is open.

use std::sync::Arc;

use baton_model::ids::{ClusterId, NodeId};
use baton_net::{Origin, Review};
use baton_ports::gatekeeper::{Gatekeeper, Listed};
use tonic::codegen::http::HeaderMap;
use tonic::metadata::MetadataMap;

use super::channels::{CLUSTER_KEY, NODE_KEY};
use super::join::ANY_CLUSTER;

/// The one method for those who are not in the node table.
const JOIN: &str = "/baton.peer.v1.PeerService/Join";

/// Looks at every call and every connection on the peer port.
#[derive(Clone)]
pub(crate) struct Admission {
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
        /// The caller's, as it was told.
        theirs: String,
    },
    /// The caller names no cluster, so it is no node.
    #[error("this is a node's peer port: clients must connect to the address in node.grpc")]
    NoPeer,
    /// It shows no certificate.
    #[error("this cluster is secured: every node needs a certificate in the `tls` section of its configuration")]
    Plaintext,
    /// It shows that of another host.
    #[error(
        "the caller's certificate does not match the host of its peer address: issue one for the host in \
         node.advertise_peer"
    )]
    WrongName,
    /// It is no node any more.
    #[error("the calling node was removed from the cluster: stop it")]
    Removed,
    /// It is no node yet.
    #[error("this node does not know the caller as a cluster member, so the caller may only request to join")]
    Unlisted,
}

impl Admission {
    /// Decides about a call.
    pub(crate) fn check(&self, origin: &Origin, path: &str, headers: &HeaderMap) -> Result<(), PeerRefusal> {
        let node = self.identify(origin, path, headers).inspect_err(|_| self.gatekeeper.count("peer"))?;
        if node != NodeId(0) {
            origin.admitted.get_or_init(|| Some(node));
        }
        Ok(())
    }

    /// Decides whether a connection goes on.
    pub(crate) fn review(&self, origin: &Origin) -> Review {
        match (&origin.certificate, origin.admitted.get()) {
            (None, _) if self.gatekeeper.is_closed() => Review::End("the cluster is secured and requires TLS"),
            (Some(_), Some(Some(node))) if self.gatekeeper.node(*node) == Listed::Removed => {
                Review::End("the node was removed")
            }
            _ => Review::Again,
        }
    }

    fn identify(&self, origin: &Origin, path: &str, headers: &HeaderMap) -> Result<NodeId, PeerRefusal> {
        let said = |key| headers.get(key).map(|value| value.to_str().unwrap_or_default());
        let theirs = said(CLUSTER_KEY).ok_or(PeerRefusal::NoPeer)?;
        if origin.certificate.is_none() && self.gatekeeper.is_closed() {
            return Err(PeerRefusal::Plaintext);
        }
        if !theirs.parse().is_ok_and(|id: ClusterId| id == self.cluster || (id == ANY_CLUSTER && path == JOIN)) {
            // What a stranger sent is told in the shape of an id only.
            return Err(PeerRefusal::OtherCluster {
                theirs: theirs.chars().filter(char::is_ascii_hexdigit).take(32).collect(),
            });
        }
        let claimed = said(NODE_KEY).and_then(|node| node.parse().ok()).map(NodeId);
        let Some(certificate) = &origin.certificate else { return Ok(claimed.unwrap_or(NodeId(0))) };
        match claimed {
            // The service holds the address that it joins with against the certificate.
            Some(NodeId(0)) if path == JOIN => Ok(NodeId(0)),
            Some(NodeId(0)) | None => Err(PeerRefusal::Unlisted),
            Some(node) => match self.gatekeeper.node(node) {
                Listed::At(address) if certificate.names(&address) => Ok(node),
                Listed::At(_) => Err(PeerRefusal::WrongName),
                Listed::Removed => Err(PeerRefusal::Removed),
                Listed::Unknown => Err(PeerRefusal::Unlisted),
            },
        }
    }
}

/// Whether the caller is not a node yet.
pub(super) fn is_joining(metadata: &MetadataMap) -> bool {
    caller(metadata) == Some(NodeId(0))
}

/// The node that calls, as it says.
pub fn caller(metadata: &MetadataMap) -> Option<NodeId> {
    metadata.get(NODE_KEY)?.to_str().ok()?.parse().ok().map(NodeId)
}
