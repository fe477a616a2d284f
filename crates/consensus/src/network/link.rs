//! The connection to one peer, which batches the requests of all Raft groups into frames and routes responses back to
//! their callers.
//!
//! A link opens its stream on the first request, and reopens it on the first request after a disconnect. Requests in
//! flight during a disconnect fail. They may have arrived, which Raft tolerates.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::time::Duration;

use baton_model::ids::{NodeId, ReplicaId};
use baton_wire::pb::peer::v1::raft_message::Body;
use baton_wire::pb::peer::v1::{RaftFrame, RaftMessage};
use futures::StreamExt;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::timeout;

use super::queue::{HEARTBEAT_LINGER, LinkQueueReceiver, LinkQueueSender, queue};
use super::transport::{FrameStream, RaftTransport, TransportError};
use crate::state_machine::generations::GroupId;
use crate::type_config::MemberLocation;

/// The size at which a frame is closed. Its last message may exceed this, because messages are never split.
const FRAME_BYTES_MAX: usize = 2 << 20;
/// The most requests that may await a response. Further requests fail immediately. Each group has only a few, so only a
/// peer that never responds reaches the limit.
const PENDING_REQUESTS_MAX: usize = 16 * 1024;
/// How long opening a stream may take. A heartbeat that waits longer is of no use.
const CONNECT_WAIT_MAX: Duration = Duration::from_secs(1);
/// The pause after a failed connection attempt, so that an unreachable peer is not dialled for every heartbeat of every
/// group.
const RECONNECT_DELAY: Duration = Duration::from_millis(50);

/// Every link of this node, one per peer.
#[derive(Clone)]
pub(crate) struct PeerLinks {
    transport: Arc<dyn RaftTransport>,
    by_peer: Arc<Mutex<BTreeMap<(NodeId, String), PeerLink>>>,
    /// The lowest valid replica id of each group that was rebuilt after losing its majority. Older replicas are fenced
    /// off.
    fences: Arc<RwLock<BTreeMap<GroupId, ReplicaId>>>,
}

impl PeerLinks {
    pub(crate) fn new(transport: Arc<dyn RaftTransport>) -> Self {
        Self { transport, by_peer: Arc::default(), fences: Arc::default() }
    }

    pub(crate) fn fence(&self, group: GroupId, first: ReplicaId) {
        let mut fences = self.fences.write().unwrap_or_else(PoisonError::into_inner);
        fences.entry(group).and_modify(|known| *known = first.max(*known)).or_insert(first);
    }

    pub(crate) fn is_fenced(&self, group: GroupId, replica: ReplicaId) -> bool {
        self.fences.read().unwrap_or_else(PoisonError::into_inner).get(&group).is_some_and(|first| replica < *first)
    }

    pub(crate) fn transport(&self) -> &Arc<dyn RaftTransport> {
        &self.transport
    }

    /// Returns the link to a member's node, starting it if necessary. Must be called within a tokio runtime.
    pub(crate) fn link_to(&self, member: &MemberLocation) -> PeerLink {
        let mut links = self.by_peer.lock().unwrap_or_else(PoisonError::into_inner);
        let start = || PeerLink::start(self.transport.clone(), member.clone());
        links.entry((member.node, member.address.clone())).or_insert_with(start).clone()
    }
}

/// Sends requests to one peer. Clones share the connection.
#[derive(Clone)]
pub(crate) struct PeerLink {
    queue: LinkQueueSender,
    id_counter: Arc<AtomicU64>,
    /// Has a single permit: see [`SnapshotPermit`].
    snapshots: Arc<Semaphore>,
}

/// The exclusive right to send a snapshot to a peer.
///
/// A returning node may need a snapshot of every group. Concurrent transfers would compete for the network and the
/// storage threads, and all would finish late.
pub(crate) struct SnapshotPermit {
    _permit: OwnedSemaphorePermit,
}

pub(super) struct QueuedRequest {
    pub(super) message: RaftMessage,
    pub(super) reply: oneshot::Sender<LinkResponse>,
}

/// The response to a request, or the reason why there is none.
pub(crate) type LinkResponse = Result<Body, TransportError>;

impl PeerLink {
    fn start(transport: Arc<dyn RaftTransport>, member: MemberLocation) -> Self {
        let (queue, waiting) = queue(HEARTBEAT_LINGER);
        tokio::spawn(run(transport, member, waiting));
        Self { queue, id_counter: Arc::new(AtomicU64::new(1)), snapshots: Arc::new(Semaphore::new(1)) }
    }

    /// Takes the snapshot permit if it is free.
    pub(crate) fn try_snapshot_permit(&self) -> Option<SnapshotPermit> {
        self.snapshots.clone().try_acquire_owned().ok().map(|permit| SnapshotPermit { _permit: permit })
    }

    /// Waits for the snapshot permit, first come, first served.
    pub(crate) async fn snapshot_permit(&self) -> SnapshotPermit {
        let permit = self.snapshots.clone().acquire_owned().await;
        SnapshotPermit { _permit: permit.expect("the semaphore is never closed") }
    }

    /// Returns an id for a request or an append stream that is unique on this link.
    pub(crate) fn next_id(&self) -> u64 {
        self.id_counter.fetch_add(1, Ordering::Relaxed)
    }

    /// Queues a request, and returns the receiver of its response.
    pub(crate) async fn send(&self, message: RaftMessage) -> oneshot::Receiver<LinkResponse> {
        let (reply, receiver) = oneshot::channel();
        self.queue.push(QueuedRequest { message, reply }).await;
        receiver
    }
}

/// Sends queued requests, reconnecting as needed, until all clones of the link are dropped.
async fn run(transport: Arc<dyn RaftTransport>, member: MemberLocation, mut requests: LinkQueueReceiver) {
    while let Some(first) = requests.next().await {
        let opened = match timeout(CONNECT_WAIT_MAX, transport.open(&member)).await {
            Ok(opened) => opened,
            Err(_) => {
                Err(transport_error(&format!("no connection to node {} within {CONNECT_WAIT_MAX:?}", member.node)))
            }
        };
        match opened {
            Ok(frames) => {
                tracing::debug!(node = %member.node, address = member.address, "connected to a peer");
                let cut = run_stream(frames, first, &mut requests).await;
                tracing::debug!(node = %member.node, reason = %cut, "lost the connection to a peer");
            }
            Err(error) => {
                let waiting = std::iter::once(first).chain(std::iter::from_fn(|| requests.try_next()));
                waiting.for_each(|request| fail(request.reply, &error));
                tokio::time::sleep(RECONNECT_DELAY).await;
            }
        }
    }
}

/// Exchanges frames on one stream until it closes, and returns the reason.
async fn run_stream(frames: FrameStream, first: QueuedRequest, requests: &mut LinkQueueReceiver) -> TransportError {
    let FrameStream { outgoing, mut incoming } = frames;
    let pending = PendingRequests::default();
    let sending = async {
        let mut next = Some(first);
        while let Some(request) = next {
            let frame = collect_frame(request, requests, &pending);
            if outgoing.send(frame).await.is_err() {
                return transport_error("the stream is closed");
            }
            next = requests.next().await;
        }
        transport_error("this node has stopped sending requests")
    };
    let receiving = async {
        while let Some(frame) = incoming.next().await {
            match frame {
                Ok(frame) => frame.messages.into_iter().for_each(|message| pending.complete(message)),
                Err(error) => return error,
            }
        }
        transport_error("the peer closed the stream")
    };
    let reason = tokio::select! {
        reason = sending => reason,
        reason = receiving => reason,
    };
    pending.fail_all(&reason);
    reason
}

/// Builds a frame from `first` and the queued requests, and registers them as pending.
fn collect_frame(first: QueuedRequest, requests: &mut LinkQueueReceiver, pending: &PendingRequests) -> RaftFrame {
    let mut frame = RaftFrame::default();
    let mut bytes = 0;
    let mut next = Some(first);
    while let Some(QueuedRequest { message, reply }) = next {
        // Skips requests whose caller has stopped waiting.
        if !reply.is_closed() && pending.register(message.id, reply) {
            bytes += estimated_size(&message);
            frame.messages.push(message);
        }
        next = if bytes < FRAME_BYTES_MAX { requests.try_next() } else { None };
    }
    frame
}

/// Returns the approximate size of a message in a frame, in bytes.
pub(super) fn estimated_size(message: &RaftMessage) -> usize {
    const OVERHEAD_BYTES: usize = 32;
    OVERHEAD_BYTES
        + match &message.body {
            Some(
                Body::Append(bytes)
                | Body::Vote(bytes)
                | Body::PreVote(bytes)
                | Body::Transfer(bytes)
                | Body::Appended(bytes)
                | Body::Voted(bytes)
                | Body::Transferred(bytes),
            ) => bytes.len(),
            Some(Body::Refusal(refusal)) => refusal.detail.len(),
            None => 0,
        }
}

/// The requests that await a response, by id.
#[derive(Default)]
struct PendingRequests {
    waiting: Mutex<BTreeMap<u64, oneshot::Sender<LinkResponse>>>,
}

impl PendingRequests {
    /// Registers a request. If too many are pending, fails it and returns `false`.
    fn register(&self, id: u64, reply: oneshot::Sender<LinkResponse>) -> bool {
        let mut waiting = self.waiting();
        if waiting.len() >= PENDING_REQUESTS_MAX {
            waiting.retain(|_, reply| !reply.is_closed());
        }
        if waiting.len() >= PENDING_REQUESTS_MAX {
            drop(waiting);
            fail(reply, &transport_error("the peer accepts requests but does not respond"));
            return false;
        }
        waiting.insert(id, reply);
        true
    }

    fn complete(&self, message: RaftMessage) {
        let reply = self.waiting().remove(&message.id);
        if let (Some(reply), Some(body)) = (reply, message.body) {
            // The caller may have stopped waiting.
            let _ = reply.send(Ok(body));
        }
    }

    fn fail_all(&self, error: &TransportError) {
        for reply in std::mem::take(&mut *self.waiting()).into_values() {
            fail(reply, error);
        }
    }

    fn waiting(&self) -> MutexGuard<'_, BTreeMap<u64, oneshot::Sender<LinkResponse>>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn fail(reply: oneshot::Sender<LinkResponse>, error: &TransportError) {
    // The caller may have stopped waiting.
    let _ = reply.send(Err(error.clone()));
}

fn transport_error(reason: &str) -> TransportError {
    TransportError { reason: reason.to_owned() }
}
