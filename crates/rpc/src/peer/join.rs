//! Joining a cluster, from both sides.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use baton_model::format::DataFormat;
use baton_model::ids::{ClusterId, NodeId, ReplicaId};
use baton_net::Origin;
use baton_ports::errors::MembershipError;
use baton_ports::routing::Route;
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use tokio::time::timeout;
use tonic::{Code, Request, Status};

use super::admission::{PeerRefusal, is_joining};
use super::channels::PeerChannels;
use super::reason;
use crate::deadline::{CALL_MAX, Deadline};
use crate::forward::Forwarder;
use crate::method;
use crate::status::Failure;

/// How long a seed may take: it waits for a quorum of the system group, and outlives an election of it.
const JOIN_MAX: Duration = Duration::from_secs(10);

/// The cluster id of a caller that joins whichever cluster accepts its token.
pub const ANY_CLUSTER: ClusterId = ClusterId(0);

/// A node that wants to join.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JoinRequest {
    /// What it shows.
    pub token: JoinToken,
    /// Tells a repetition from a wiped disk.
    pub nonce: String,
    /// Where its peers reach it.
    pub peer_address: String,
    /// Where services reach it.
    pub grpc_address: String,
    /// Its failure domain.
    pub zone: String,
    /// How much it takes beside others.
    pub capacity: u32,
    /// What it is configured with, if it is.
    pub shard_count: Option<u32>,
    /// The newest format that it reads.
    pub format: DataFormat,
}

/// A node joined.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Joined {
    /// Its cluster, unless the seed runs a release that does not report it.
    pub cluster: Option<ClusterId>,
    /// Its number.
    pub node: NodeId,
    /// Its replica of the system group.
    pub system_replica: ReplicaId,
    /// Shards of the cluster.
    pub shard_count: u32,
    /// The cluster is closed.
    pub is_closed: bool,
}

/// A secret that lets a node join.
#[derive(Clone, PartialEq, Eq)]
pub struct JoinToken(pub String);

impl fmt::Debug for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JoinToken(…)")
    }
}

/// Why a seed did not make the caller a node.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JoinError {
    /// The cluster refuses, and will again until the configuration is another.
    #[error("{seed} refused the join request: {reason}")]
    Refused {
        /// Who was asked.
        seed: String,
        /// Why, and what to write instead.
        reason: String,
    },
    /// There was no answer, or there is no leader right now: ask the next seed, or this one again with the same nonce.
    #[error("{seed} cannot accept this node right now: {reason}")]
    Unavailable {
        /// Who was asked.
        seed: String,
        /// Why.
        reason: String,
    },
}

/// Asks a seed to make this process a node of the cluster. `peers` call as node 0.
pub async fn join(peers: &PeerChannels, seed: &str, request: JoinRequest) -> Result<Joined, JoinError> {
    let unavailable = |reason: String| JoinError::Unavailable { seed: seed.to_owned(), reason };
    let channel = peers
        .to(seed)
        .map_err(|error| JoinError::Refused { seed: seed.to_owned(), reason: format!("cluster.seeds: {error}") })?;
    let mut request = peers.request(to_pb(request));
    request.set_timeout(JOIN_MAX);
    let joined = timeout(JOIN_MAX, async { PeerServiceClient::new(channel).join(request).await }).await;
    let joined = joined.map_err(|_| unavailable(format!("no response within {JOIN_MAX:?}")))?;
    joined.map(|joined| joined_from_pb(&joined.into_inner())).map_err(|status| error(seed, &status))
}

/// Answers a join. A node that does not decide asks the one that does, for a caller that is not a node yet: so any node is a seed, and
/// the call makes one hop more at most.
pub async fn accept<F: Future<Output = Result<Joined, MembershipError>>>(
    forwarder: &Forwarder,
    request: Request<pb::JoinRequest>,
    here: impl FnOnce(JoinRequest) -> F,
) -> Result<pb::JoinResponse, Failure> {
    let deadline = Deadline::of(request.metadata(), CALL_MAX)?;
    let joining = is_joining(request.metadata());
    let certificate = request.extensions().get::<Arc<Origin>>().and_then(|origin| origin.certificate.as_ref());
    if joining && certificate.is_some_and(|shown| !shown.names(&request.get_ref().peer_address)) {
        return Err(PeerRefusal::WrongName.into());
    }
    let request = request.into_inner();
    match forwarder.routing.system() {
        Route::Peer(peer) if joining => {
            let peer = forwarder.peer(peer);
            Ok(peer.ask(deadline, request, method!(PeerServiceClient::join)).await?)
        }
        // A route that is behind is no reason to refuse: the system group knows its leader.
        Route::Here | Route::Peer(_) | Route::NoLeader { .. } => {
            let joined = deadline.bound(here(from_pb(request))).await?;
            Ok(joined_to_pb(&joined?))
        }
    }
}

fn error(seed: &str, status: &Status) -> JoinError {
    let seed = seed.to_owned();
    let reason = reason(status);
    match status.code() {
        Code::InvalidArgument | Code::FailedPrecondition | Code::PermissionDenied => {
            JoinError::Refused { seed, reason }
        }
        Code::Unimplemented => JoinError::Refused { seed, reason: "it is not the peer port of a node".to_owned() },
        _ => JoinError::Unavailable { seed, reason },
    }
}

fn to_pb(request: JoinRequest) -> pb::JoinRequest {
    let JoinRequest { token: JoinToken(token), nonce, peer_address, grpc_address, zone, capacity, shard_count, format } =
        request;
    let shard_count = shard_count.unwrap_or(0);
    let format = format.0;
    pb::JoinRequest { token, nonce, peer_address, grpc_address, zone, capacity, shard_count, format }
}

fn from_pb(request: pb::JoinRequest) -> JoinRequest {
    let pb::JoinRequest { token, nonce, peer_address, grpc_address, zone, capacity, shard_count, format } = request;
    let shard_count = (shard_count != 0).then_some(shard_count);
    let format = DataFormat(format.max(1));
    JoinRequest { token: JoinToken(token), nonce, peer_address, grpc_address, zone, capacity, shard_count, format }
}

fn joined_to_pb(joined: &Joined) -> pb::JoinResponse {
    let Joined { cluster, node, system_replica, shard_count, is_closed } = *joined;
    let cluster_id = cluster.map(|id| id.to_string()).unwrap_or_default();
    pb::JoinResponse { node: node.0, system_replica: system_replica.0, shard_count, closed: is_closed, cluster_id }
}

fn joined_from_pb(joined: &pb::JoinResponse) -> Joined {
    let pb::JoinResponse { node, system_replica, shard_count, closed, .. } = *joined;
    let cluster = joined.cluster_id.parse().ok();
    Joined { cluster, node: NodeId(node), system_replica: ReplicaId(system_replica), shard_count, is_closed: closed }
}
