//! Raft's transport over gRPC. It carries streams of frames (batches of Raft messages) and the parts of snapshots.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use baton_consensus::network::transport::RaftInbox;
use baton_consensus::network::transport::{FrameStream, RaftTransport, TransportError};
use baton_consensus::type_config::MemberLocation;
use baton_model::ids::NodeId;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use baton_wire::pb::peer::v1::{RaftFrame, SnapshotAnswer, SnapshotPart};
use futures::FutureExt;
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::stream::unfold;
use tokio::sync::mpsc;
use tokio::sync::watch;
use tokio::time::timeout;
use tonic::Status;
use tonic::transport::Channel;
use tonic::{Request, Streaming};

use super::channels::PeerChannels;
use super::{FRAME_BYTES_MAX, MESSAGE_BYTES_MAX, SNAPSHOT_PART_TIMEOUT, describe_status};
use crate::deadline::CallDeadline;
use crate::status::RpcError;

/// The most frames queued for the network. When the queue is full, the sender waits and builds larger frames meanwhile.
const QUEUED_FRAMES_MAX: usize = 4;

/// The timeout for opening a stream, including connecting.
const OPEN_TIMEOUT: Duration = Duration::from_secs(1);

/// The sending side of the Raft transport.
#[derive(Clone)]
pub struct PeerTransport {
    peers: PeerChannels,
    address_of: Arc<dyn Fn(NodeId) -> Option<String> + Send + Sync>,
}

impl PeerTransport {
    /// Creates a transport over the connections of `peers`, which may be shared with other callers.
    pub fn new(peers: PeerChannels) -> Self {
        Self { peers, address_of: Arc::new(|_| None) }
    }

    /// Sets a lookup of current node addresses. It overrides the address in a Raft group's membership, which may be out
    /// of date.
    #[must_use]
    pub fn with_addresses(self, address_of: impl Fn(NodeId) -> Option<String> + Send + Sync + 'static) -> Self {
        Self { address_of: Arc::new(address_of), ..self }
    }

    fn client(&self, member: &MemberLocation, bytes_max: usize) -> Result<PeerServiceClient<Channel>, TransportError> {
        let address = (self.address_of)(member.node);
        let channel = self
            .peers
            .channel(address.as_ref().unwrap_or(&member.address))
            .map_err(|error| transport_error(member, error))?;
        let client = PeerServiceClient::new(channel);
        Ok(client.max_encoding_message_size(bytes_max).max_decoding_message_size(bytes_max))
    }
}

impl RaftTransport for PeerTransport {
    fn open(&self, member: &MemberLocation) -> BoxFuture<'static, Result<FrameStream, TransportError>> {
        let client = self.client(member, FRAME_BYTES_MAX);
        let (outgoing, frames) = mpsc::channel::<RaftFrame>(QUEUED_FRAMES_MAX);
        let frames = unfold(frames, |mut frames| async move { Some((frames.recv().await?, frames)) });
        let request = self.peers.request(frames);
        let member = member.clone();
        let open = async move {
            let opened = timeout(OPEN_TIMEOUT, client?.raft(request)).await;
            let opened = opened.map_err(|_| {
                transport_error(&member, format_args!("could not open a stream within {OPEN_TIMEOUT:?}"))
            })?;
            let responses = opened.map_err(|status| status_error(&member, &status))?.into_inner();
            let incoming = responses.map(move |frame| frame.map_err(|status| status_error(&member, &status))).boxed();
            Ok(FrameStream { outgoing, incoming })
        };
        open.boxed()
    }

    fn put_snapshot(
        &self,
        member: &MemberLocation,
        part: SnapshotPart,
    ) -> BoxFuture<'static, Result<SnapshotAnswer, TransportError>> {
        let client = self.client(member, MESSAGE_BYTES_MAX);
        let mut request = self.peers.request(part);
        request.set_timeout(SNAPSHOT_PART_TIMEOUT);
        let member = member.clone();
        let put = async move {
            let result = timeout(SNAPSHOT_PART_TIMEOUT, client?.put_snapshot(request)).await;
            let result = result
                .map_err(|_| transport_error(&member, format_args!("no response within {SNAPSHOT_PART_TIMEOUT:?}")))?;
            Ok(result.map_err(|status| status_error(&member, &status))?.into_inner())
        };
        put.boxed()
    }
}

fn status_error(member: &MemberLocation, status: &Status) -> TransportError {
    transport_error(member, describe_status(status))
}

fn transport_error(member: &MemberLocation, reason: impl fmt::Display) -> TransportError {
    let MemberLocation { node, address, .. } = member;
    TransportError { reason: format!("node {node} at {address}: {reason}") }
}

/// Passes incoming frames to `inbox`, this node's Raft receiver, and returns its responses until the server shuts down.
pub fn accept(
    inbox: &dyn RaftInbox,
    frames: Streaming<RaftFrame>,
    mut shutting_down: watch::Receiver<bool>,
) -> BoxStream<'static, Result<RaftFrame, Status>> {
    let to_error = |status: Status| TransportError { reason: status.message().to_owned() };
    let incoming = frames.map(move |frame| frame.map_err(to_error)).boxed();
    let shutdown = async move {
        // An error means that the sender was dropped, which also counts as shutdown.
        let _ = shutting_down.wait_for(|shutting_down| *shutting_down).await;
    };
    inbox.accept(incoming).take_until(shutdown.boxed()).map(Ok).boxed()
}

/// Passes one part of a snapshot to `inbox`, within the request's deadline.
pub async fn receive_snapshot(
    inbox: &dyn RaftInbox,
    request: Request<SnapshotPart>,
) -> Result<SnapshotAnswer, RpcError> {
    let deadline = CallDeadline::from_metadata(request.metadata(), SNAPSHOT_PART_TIMEOUT)?;
    Ok(deadline.run(inbox.put_snapshot(request.into_inner())).await?)
}
