//! The queue of Raft requests to one peer, which batches heartbeats.
//!
//! Each group sends its own heartbeats, so nodes with many groups would wake each other hundreds of times a second. A
//! heartbeat therefore *lingers*: it waits briefly for those of other groups. Any other request ends the wait, and
//! shares its frame with the heartbeats.

use std::time::Duration;

use baton_wire::pb::peer::v1::RaftMessage;
use baton_wire::pb::peer::v1::raft_message::Body;
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::link::QueuedRequest;

/// How long a heartbeat waits for others. This plus the heartbeat interval (150 ms by default) stays below the leader's
/// read lease, [`READ_LEASE_MS`](crate::config::READ_LEASE_MS).
pub(super) const HEARTBEAT_LINGER: Duration = Duration::from_millis(20);

/// The capacity for heartbeats, and separately for other requests. Senders wait when it is reached.
const QUEUE_MAX: usize = 1024;

/// The sending half of the queue.
#[derive(Clone)]
pub(super) struct LinkQueueSender {
    requests: mpsc::Sender<QueuedRequest>,
    heartbeats: mpsc::Sender<QueuedRequest>,
}

/// The receiving half of the queue.
pub(super) struct LinkQueueReceiver {
    requests: mpsc::Receiver<QueuedRequest>,
    heartbeats: mpsc::Receiver<QueuedRequest>,
    /// The heartbeat that was lingering when another request arrived.
    pending_heartbeat: Option<QueuedRequest>,
    heartbeat_linger: Duration,
}

/// Creates an empty queue.
pub(super) fn queue(heartbeat_linger: Duration) -> (LinkQueueSender, LinkQueueReceiver) {
    let (to_requests, requests) = mpsc::channel(QUEUE_MAX);
    let (to_heartbeats, heartbeats) = mpsc::channel(QUEUE_MAX);
    let sender = LinkQueueSender { requests: to_requests, heartbeats: to_heartbeats };
    (sender, LinkQueueReceiver { requests, heartbeats, pending_heartbeat: None, heartbeat_linger })
}

impl LinkQueueSender {
    /// Queues a request, waiting for room if necessary.
    pub(super) async fn push(&self, request: QueuedRequest) {
        let queue = if is_heartbeat(&request.message) { &self.heartbeats } else { &self.requests };
        // Fails only when the runtime shuts down. The caller then sees its response channel close.
        let _ = queue.send(request).await;
    }
}

impl LinkQueueReceiver {
    /// Waits until a frame is due, and returns its first request. Returns `None` when all senders are dropped.
    pub(super) async fn next(&mut self) -> Option<QueuedRequest> {
        let heartbeat = tokio::select! {
            biased;
            request = self.requests.recv() => return request,
            heartbeat = self.heartbeats.recv() => heartbeat?,
        };
        match timeout(self.heartbeat_linger, self.requests.recv()).await {
            Ok(Some(request)) => {
                self.pending_heartbeat = Some(heartbeat);
                Some(request)
            }
            Ok(None) | Err(_) => Some(heartbeat),
        }
    }

    /// Returns another request for the same frame, without waiting.
    pub(super) fn try_next(&mut self) -> Option<QueuedRequest> {
        let heartbeat = self.pending_heartbeat.take().or_else(|| self.heartbeats.try_recv().ok());
        heartbeat.or_else(|| self.requests.try_recv().ok())
    }
}

/// Recognises a heartbeat by its lane 0 (unordered). Streams of entries use numbered lanes to keep their order.
fn is_heartbeat(message: &RaftMessage) -> bool {
    message.lane == 0 && matches!(message.body, Some(Body::Append(_)))
}

#[cfg(test)]
mod tests;
