//! The client and server sides of joining a cluster.
//!
//! A new node calls a seed, which is any existing node. The leader of the system group, the Raft group that stores
//! cluster membership, decides the request.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use baton_model::format::DataFormat;
use baton_model::ids::{ClusterId, NodeId, ReplicaId};
use baton_net::{ConnectionOrigin, IssuedCertificate};
use baton_ports::errors::MembershipError;
use baton_ports::routing::LeaderRoute;
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use tokio::time::timeout;
use tonic::{Code, Request, Status};

use super::admission::{PeerRefusal, is_joining};
use super::channels::PeerChannels;
use super::describe_status;
use crate::deadline::{CALL_TIMEOUT_MAX, CallDeadline};
use crate::forward::Forwarder;
use crate::method;
use crate::status::RpcError;

/// Long enough for the system group to elect a leader and reach a quorum.
const JOIN_TIMEOUT: Duration = Duration::from_secs(10);

/// The cluster id of a caller that joins whichever cluster accepts its token.
pub const ANY_CLUSTER: ClusterId = ClusterId(0);

/// A new node's request to join the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JoinRequest {
    /// The secret that authorises the request.
    pub token: JoinToken,
    /// Distinguishes a retry, which has the same nonce, from a node whose disk was wiped.
    pub nonce: String,
    /// The address at which other nodes reach the node.
    pub peer_address: String,
    /// The address at which clients reach the node.
    pub grpc_address: String,
    /// The node's failure domain.
    pub zone: String,
    /// The node's weight in replica placement, relative to other nodes.
    pub capacity: u32,
    /// The number of shards in the node's configuration, if set.
    pub shard_count: Option<u32>,
    /// The newest data format version that the node can read.
    pub format: DataFormat,
}

/// The response to a successful join.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JoinResponse {
    /// The cluster's id. `None` if the seed runs a release that does not report it.
    pub cluster: Option<ClusterId>,
    /// The id assigned to the new node.
    pub node: NodeId,
    /// The id of the new node's replica of the system group.
    pub system_replica: ReplicaId,
    /// The number of shards in the cluster.
    pub shard_count: u32,
    /// Whether the cluster requires TLS and authentication.
    pub is_secured: bool,
    /// The cluster's CA, if its certificates are managed.
    pub cluster_ca: Option<IssuedCertificate>,
}

/// A secret that lets a node join.
#[derive(Clone, PartialEq, Eq)]
pub struct JoinToken(pub String);

impl fmt::Debug for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JoinToken(…)")
    }
}

/// Why a join request failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JoinError {
    /// The request was refused, and a retry will fail too unless the configuration changes.
    #[error("{seed} refused the join request: {reason}")]
    Refused {
        /// The seed's address.
        seed: String,
        /// What is wrong, and how to correct the configuration.
        reason: String,
    },
    /// The seed did not respond, or there is currently no leader. Try the next seed, or retry with the same nonce.
    #[error("{seed} cannot accept this node right now: {reason}")]
    Unavailable {
        /// The seed's address.
        seed: String,
        /// The cause of the failure.
        reason: String,
    },
}

/// Sends a join request to `seed`. `peers` must identify the caller as node 0, meaning that it has no id yet.
pub async fn join(peers: &PeerChannels, seed: &str, request: JoinRequest) -> Result<JoinResponse, JoinError> {
    let unavailable = |reason: String| JoinError::Unavailable { seed: seed.to_owned(), reason };
    let channel = peers
        .channel(seed)
        .map_err(|error| JoinError::Refused { seed: seed.to_owned(), reason: format!("cluster.seeds: {error}") })?;
    let mut request = peers.request(request_to_pb(request));
    request.set_timeout(JOIN_TIMEOUT);
    let response = timeout(JOIN_TIMEOUT, async { PeerServiceClient::new(channel).join(request).await }).await;
    let response = response.map_err(|_| unavailable(format!("no response within {JOIN_TIMEOUT:?}")))?;
    response.map(|response| response_from_pb(response.into_inner())).map_err(|status| classify_status(seed, &status))
}

/// Handles a join request with `local`, or forwards it to the leader of the system group. Only a request that comes
/// directly from the joining node is forwarded, so it makes at most one extra hop.
pub async fn handle_join<F: Future<Output = Result<JoinResponse, MembershipError>>>(
    forwarder: &Forwarder,
    request: Request<pb::JoinRequest>,
    local: impl FnOnce(JoinRequest) -> F,
) -> Result<pb::JoinResponse, RpcError> {
    let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
    let joining = is_joining(request.metadata());
    let certificate =
        request.extensions().get::<Arc<ConnectionOrigin>>().and_then(|origin| origin.certificate.as_ref());
    if joining && certificate.is_some_and(|presented| !presented.matches_host(&request.get_ref().peer_address)) {
        return Err(PeerRefusal::WrongCertificate.into());
    }
    let request = request.into_inner();
    match forwarder.routing.system_leader() {
        LeaderRoute::Peer(peer) if joining => {
            let peer = forwarder.peer(peer);
            Ok(peer.call(deadline, request, method!(PeerServiceClient::join)).await?)
        }
        // The route may be stale, so try locally instead of refusing: the system group itself knows its leader.
        LeaderRoute::Local | LeaderRoute::Peer(_) | LeaderRoute::NoLeader { .. } => {
            let response = deadline.run(local(request_from_pb(request))).await?;
            Ok(response_to_pb(response?))
        }
    }
}

fn classify_status(seed: &str, status: &Status) -> JoinError {
    let seed = seed.to_owned();
    let reason = describe_status(status);
    match status.code() {
        Code::InvalidArgument | Code::FailedPrecondition | Code::PermissionDenied => {
            JoinError::Refused { seed, reason }
        }
        Code::Unimplemented => JoinError::Refused { seed, reason: "it is not the peer port of a node".to_owned() },
        _ => JoinError::Unavailable { seed, reason },
    }
}

fn request_to_pb(request: JoinRequest) -> pb::JoinRequest {
    let JoinRequest { token, nonce, peer_address, grpc_address, zone, capacity, shard_count, format } = request;
    let JoinToken(token) = token;
    let shard_count = shard_count.unwrap_or(0);
    let format = format.0;
    pb::JoinRequest { token, nonce, peer_address, grpc_address, zone, capacity, shard_count, format }
}

fn request_from_pb(request: pb::JoinRequest) -> JoinRequest {
    let pb::JoinRequest { token, nonce, peer_address, grpc_address, zone, capacity, shard_count, format } = request;
    let shard_count = (shard_count != 0).then_some(shard_count);
    let format = DataFormat(format);
    JoinRequest { token: JoinToken(token), nonce, peer_address, grpc_address, zone, capacity, shard_count, format }
}

fn response_to_pb(response: JoinResponse) -> pb::JoinResponse {
    let JoinResponse { cluster, node, system_replica, shard_count, is_secured, cluster_ca } = response;
    let (ca_certificate, ca_key) = cluster_ca.map_or_default(|ca| (ca.certificate, ca.key));
    pb::JoinResponse {
        node: node.0,
        system_replica: system_replica.0,
        shard_count,
        closed: is_secured,
        cluster_id: cluster.map_or_default(|id| id.to_string()),
        ca_certificate,
        ca_key,
    }
}

fn response_from_pb(response: pb::JoinResponse) -> JoinResponse {
    let pb::JoinResponse { node, system_replica, shard_count, closed, cluster_id, ca_certificate, ca_key } = response;
    JoinResponse {
        cluster: cluster_id.parse().ok(),
        node: NodeId(node),
        system_replica: ReplicaId(system_replica),
        shard_count,
        is_secured: closed,
        cluster_ca: (!ca_key.is_empty()).then_some(IssuedCertificate { certificate: ca_certificate, key: ca_key }),
    }
}
