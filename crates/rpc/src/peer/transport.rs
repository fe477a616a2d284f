//! The way of Raft to other nodes: streams of frames and parts of snapshots over gRPC.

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
use super::{FRAME_BYTES_MAX, MESSAGE_BYTES_MAX, PART_MAX, reason};
use crate::deadline::Deadline;
use crate::status::Failure;

/// Frames that wait for the network. When there are more, the sender waits: it collects larger frames meanwhile.
const FRAMES_MAX: usize = 4;

/// How long opening a stream may take, with the connection that it needs.
const OPEN_MAX: Duration = Duration::from_secs(1);

/// Reaches the nodes of this cluster.
#[derive(Clone)]
pub struct PeerTransport {
    peers: PeerChannels,
    address_of: Arc<dyn Fn(NodeId) -> Option<String> + Send + Sync>,
}

impl PeerTransport {
    /// Over the connections of `peers`, which may be shared.
    pub fn new(peers: PeerChannels) -> Self {
        Self { peers, address_of: Arc::new(|_| None) }
    }

    /// Prefers these addresses to those in a group's membership, which a node may have changed since it was added.
    #[must_use]
    pub fn with_addresses(self, address_of: impl Fn(NodeId) -> Option<String> + Send + Sync + 'static) -> Self {
        Self { address_of: Arc::new(address_of), ..self }
    }

    fn client(&self, member: &MemberLocation, bytes_max: usize) -> Result<PeerServiceClient<Channel>, TransportError> {
        let address = (self.address_of)(member.node);
        let channel =
            self.peers.to(address.as_ref().unwrap_or(&member.address)).map_err(|error| failed(member, error))?;
        let client = PeerServiceClient::new(channel);
        Ok(client.max_encoding_message_size(bytes_max).max_decoding_message_size(bytes_max))
    }
}

impl RaftTransport for PeerTransport {
    fn open(&self, member: &MemberLocation) -> BoxFuture<'static, Result<FrameStream, TransportError>> {
        let client = self.client(member, FRAME_BYTES_MAX);
        let (outgoing, frames) = mpsc::channel::<RaftFrame>(FRAMES_MAX);
        let frames = unfold(frames, |mut frames| async move { Some((frames.recv().await?, frames)) });
        let request = self.peers.request(frames);
        let member = member.clone();
        let open = async move {
            let opened = timeout(OPEN_MAX, client?.raft(request)).await;
            let opened =
                opened.map_err(|_| failed(&member, format_args!("could not open a stream within {OPEN_MAX:?}")))?;
            let answers = opened.map_err(|status| told(&member, &status))?.into_inner();
            let incoming = answers.map(move |frame| frame.map_err(|status| told(&member, &status))).boxed();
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
        request.set_timeout(PART_MAX);
        let member = member.clone();
        let put = async move {
            let answered = timeout(PART_MAX, client?.put_snapshot(request)).await;
            let answered = answered.map_err(|_| failed(&member, format_args!("no response within {PART_MAX:?}")))?;
            Ok(answered.map_err(|status| told(&member, &status))?.into_inner())
        };
        put.boxed()
    }
}

/// What a peer, or the way to it, said.
fn told(member: &MemberLocation, status: &Status) -> TransportError {
    failed(member, reason(status))
}

fn failed(member: &MemberLocation, reason: impl fmt::Display) -> TransportError {
    let MemberLocation { node, address, .. } = member;
    TransportError { reason: format!("node {node} at {address}: {reason}") }
}

/// The receiving side of a stream of frames: the answers of `inbox`, until the server ends.
pub fn accept(
    inbox: &dyn RaftInbox,
    frames: Streaming<RaftFrame>,
    mut ending: watch::Receiver<bool>,
) -> BoxStream<'static, Result<RaftFrame, Status>> {
    let cut = |status: Status| TransportError { reason: status.message().to_owned() };
    let incoming = frames.map(move |frame| frame.map_err(cut)).boxed();
    let ended = async move {
        // An error means that the sender is gone, which is the end as well.
        let _ = ending.wait_for(|ending| *ending).await;
    };
    inbox.accept(incoming).take_until(ended.boxed()).map(Ok).boxed()
}

/// The receiving side of one part of a snapshot.
pub async fn receive_snapshot(
    inbox: &dyn RaftInbox,
    request: Request<SnapshotPart>,
) -> Result<SnapshotAnswer, Failure> {
    let deadline = Deadline::of(request.metadata(), PART_MAX)?;
    Ok(deadline.bound(inbox.put_snapshot(request.into_inner())).await?)
}
