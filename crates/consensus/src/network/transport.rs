//! The traits between consensus and the network. `baton-rpc` provides the real network, and tests use channels. A
//! *frame* is a batch of Raft messages.

use baton_wire::pb::peer::v1::{RaftFrame, SnapshotAnswer, SnapshotPart};
use futures::future::{BoxFuture, FutureExt};
use futures::stream::BoxStream;
use tokio::sync::mpsc;

use crate::type_config::MemberLocation;

/// Connects to other nodes. It may lose or delay frames and close streams, but must not reorder frames within a stream.
pub trait RaftTransport: Send + Sync + 'static {
    /// Opens a stream of frames to the node of a member.
    fn open(&self, member: &MemberLocation) -> BoxFuture<'static, Result<FrameStream, TransportError>>;

    /// Sends one part of a snapshot to a member's node, and returns the response.
    fn put_snapshot(
        &self,
        member: &MemberLocation,
        part: SnapshotPart,
    ) -> BoxFuture<'static, Result<SnapshotAnswer, TransportError>>;
}

/// An open, bidirectional stream to a peer. Dropping it closes the stream.
pub struct FrameStream {
    /// Carries requests. Sending waits while the network applies backpressure.
    pub outgoing: mpsc::Sender<RaftFrame>,
    /// Yields responses. It ends, possibly with an error, when the connection is lost.
    pub incoming: BoxStream<'static, Result<RaftFrame, TransportError>>,
}

/// Handles requests from other nodes. This crate implements it for the local replicas, and `baton-rpc` calls it.
pub trait RaftInbox: Send + Sync + 'static {
    /// Serves a stream of requests, and yields each response as soon as it is ready. The responses end when `incoming`
    /// does.
    fn accept(&self, incoming: BoxStream<'static, Result<RaftFrame, TransportError>>) -> BoxStream<'static, RaftFrame>;

    /// Receives one part of a snapshot.
    fn put_snapshot(&self, part: SnapshotPart) -> BoxFuture<'static, SnapshotAnswer>;
}

/// The other node is unreachable, or the connection was lost.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct TransportError {
    /// A description of the failure.
    pub reason: String,
}

/// The transport of a standalone node, on which every call fails. It suffices for groups whose only voter is local.
#[derive(Debug, Clone, Copy, Default)]
pub struct StandaloneTransport;

impl StandaloneTransport {
    fn refuse(member: &MemberLocation) -> TransportError {
        let MemberLocation { node, address, .. } = member;
        TransportError { reason: format!("this node is standalone and cannot connect to node {node} at {address}") }
    }
}

impl RaftTransport for StandaloneTransport {
    fn open(&self, member: &MemberLocation) -> BoxFuture<'static, Result<FrameStream, TransportError>> {
        futures::future::ready(Err(Self::refuse(member))).boxed()
    }

    fn put_snapshot(
        &self,
        member: &MemberLocation,
        _part: SnapshotPart,
    ) -> BoxFuture<'static, Result<SnapshotAnswer, TransportError>> {
        futures::future::ready(Err(Self::refuse(member))).boxed()
    }
}
