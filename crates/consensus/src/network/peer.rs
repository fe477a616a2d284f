//! Implements openraft's network client, which sends the requests of a local replica to another member of its group.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use baton_model::ids::ReplicaId;
use baton_wire::pb::peer::v1::raft_message::Body;
use baton_wire::pb::peer::v1::{RaftMessage, Refusal};
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::{BoxStream, Stream};
use openraft::alias::{SnapshotOf, VoteOf};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
    VoteResponse,
};
use openraft::{AnyError, OptionalSend};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::append;
use super::link::{PeerLink, PeerLinks, SnapshotPermit};
use super::match_hints::MatchHints;
use super::send_snapshot::{self, SnapshotSendSettings};
use super::transport::TransportError;
use crate::codec;
use crate::snapshot::SnapshotData;
use crate::state_machine::generations::GroupId;
use crate::state_machine::threads::StorageThreads;
use crate::type_config::{LogId, MemberLocation, TypeConfig, Vote};

/// How long openraft waits before it retries an unreachable peer. About one heartbeat, so that a returning peer is
/// noticed quickly.
const UNREACHABLE_BACKOFF: Duration = Duration::from_millis(150);

/// Creates the clients through which one local replica reaches the other members of its group.
#[derive(Clone)]
pub(crate) struct RaftClientFactory {
    pub(crate) group: GroupId,
    pub(crate) replica: ReplicaId,
    pub(crate) links: PeerLinks,
    pub(crate) snapshot_settings: SnapshotSendSettings,
    /// The threads that read outgoing snapshots.
    pub(crate) readers: StorageThreads,
    pub(crate) match_hints: Arc<MatchHints>,
}

impl RaftNetworkFactory<TypeConfig> for RaftClientFactory {
    type Network = RaftPeerClient;

    async fn new_client(&mut self, target: u64, member: &MemberLocation) -> RaftPeerClient {
        RaftPeerClient {
            factory: self.clone(),
            target,
            link: self.links.link_to(member),
            snapshot_permit: None,
            member: member.clone(),
        }
    }
}

/// The client for one remote replica, whose id is `target`.
pub(crate) struct RaftPeerClient {
    pub(super) factory: RaftClientFactory,
    pub(super) target: u64,
    pub(super) link: PeerLink,
    /// The permit to send a snapshot, if an earlier attempt has waited for it.
    pub(super) snapshot_permit: Option<SnapshotPermit>,
    pub(super) member: MemberLocation,
}

impl RaftPeerClient {
    /// Builds a request to this member. The receiver processes requests with the same non-zero `lane` in order.
    pub(super) fn message(&self, lane: u64, body: Body) -> RaftMessage {
        let RaftClientFactory { group, replica, .. } = &self.factory;
        RaftMessage {
            group: group.0,
            from: replica.0,
            to: self.target,
            id: self.link.next_id(),
            lane,
            body: Some(body),
        }
    }

    /// Sends a request and waits for the response, up to openraft's timeout.
    async fn call(&self, body: Body, option: &RPCOption) -> Result<Body, RaftCallError> {
        if self.factory.links.is_fenced(self.factory.group, self.factory.replica) {
            return Err(RaftCallError::other("the group was rebuilt without this replica"));
        }
        let exchange = async { self.link.send(self.message(0, body)).await.await };
        match tokio::time::timeout(option.soft_ttl(), exchange).await {
            Ok(Ok(response)) => Ok(response?),
            Ok(Err(_)) => Err(RaftCallError::other("the connection to the peer has closed")),
            Err(_) => Err(RaftCallError::other(&format!("no response within {:?}", option.soft_ttl()))),
        }
    }
}

impl RaftNetworkV2<TypeConfig> for RaftPeerClient {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RPCError<TypeConfig>> {
        Ok(append::decode_result(self.call(Body::Append(encode(&request)?), &option).await?)?)
    }

    fn stream_append<S>(
        &mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'_, Result<AppendResults<'_>, OpenraftRpcError>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        Box::pin(async move { Ok(append::stream(self, input, option.hard_ttl())) })
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        let response = self.call(Body::Vote(encode(&request)?), &option).await?;
        let Body::Voted(bytes) = response else { return Err(unexpected(response).into()) };
        let response = decode(&bytes)?;
        self.factory.match_hints.record_vote(self.target, &request, &response);
        Ok(response)
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        match self.call(Body::PreVote(encode(&request)?), &option).await? {
            Body::Voted(bytes) => Ok(decode(&bytes)?),
            other => Err(unexpected(other).into()),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<TypeConfig>,
        snapshot: SnapshotOf<TypeConfig, SnapshotData>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        tokio::select! {
            sent = send_snapshot::send(self, vote, snapshot, option.hard_ttl()) => {
                sent.map_err(|error| StreamingError::Unreachable(error.unreachable()))
            }
            closed = cancel => Err(StreamingError::Closed(closed)),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RPCError<TypeConfig>> {
        let transfer: LeaderTransferBody =
            (*request.from_leader(), *request.to_node_id(), request.last_log_id().copied());
        match self.call(Body::Transfer(encode(&transfer)?), &option).await? {
            Body::Transferred(bytes) => Ok(decode(&bytes)?),
            other => Err(unexpected(other).into()),
        }
    }

    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(UNREACHABLE_BACKOFF)))
    }
}

/// The responses to a stream of append requests, in order.
type AppendResults<'s> = BoxStream<'s, Result<AppendResult<TypeConfig>, OpenraftRpcError>>;

/// openraft's error for a failed request.
type OpenraftRpcError = RPCError<TypeConfig>;

/// A leadership transfer on the wire: (the leader's vote, the target's replica id, the last entry that the target must
/// have).
pub(super) type LeaderTransferBody = (Vote, u64, Option<LogId>);

/// Why a request to a member failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum RaftCallError {
    /// The connection failed.
    #[error(transparent)]
    Transport(#[from] TransportError),
    /// The member refused.
    #[error("the replica refused: {detail}")]
    Refused {
        /// The member's explanation.
        detail: String,
    },
    /// Any other failure, such as a timeout or an encoding error.
    #[error("{0}")]
    Other(String),
}

impl RaftCallError {
    pub(super) fn other(reason: &str) -> Self {
        Self::Other(reason.to_owned())
    }

    pub(super) fn unreachable(&self) -> Unreachable<TypeConfig> {
        Unreachable::new(&AnyError::error(self.to_string()))
    }
}

impl From<RaftCallError> for RPCError<TypeConfig> {
    fn from(error: RaftCallError) -> Self {
        Self::Unreachable(error.unreachable())
    }
}

/// Converts a refusal, or a response of the wrong type, into an error.
pub(super) fn unexpected(response: Body) -> RaftCallError {
    match response {
        Body::Refusal(Refusal { detail, .. }) => RaftCallError::Refused { detail },
        _ => RaftCallError::other("the response type does not match the request"),
    }
}

pub(super) fn encode<T: Serialize>(value: &T) -> Result<Bytes, RaftCallError> {
    codec::encode(value).map_err(|error| RaftCallError::Other(format!("cannot encode a request: {error}")))
}

pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, RaftCallError> {
    codec::decode(bytes).map_err(|error| RaftCallError::Other(format!("cannot decode a response: {error}")))
}
