//! Tests which requests the queue to a peer batches into one frame. A heartbeat *lingers*, which means that it waits
//! briefly for other requests.

use bytes::Bytes;
use tokio::sync::oneshot;
use tokio::task::yield_now;

use super::*;

/// A linger that never expires in a test, so something else must release the frame.
const ENDLESS_LINGER: Duration = Duration::from_hours(1);

fn request(id: u64, body: Body) -> QueuedRequest {
    let message = RaftMessage { id, body: Some(body), ..RaftMessage::default() };
    QueuedRequest { message, reply: oneshot::channel().0 }
}

fn heartbeat(id: u64) -> QueuedRequest {
    request(id, Body::Append(Bytes::new()))
}

/// Queues the requests, yielding to the receiver after each, and then drops `sender`.
async fn push_all(sender: LinkQueueSender, requests: Vec<QueuedRequest>) {
    for request in requests {
        sender.push(request).await;
        yield_now().await;
    }
}

/// Returns the ids of the requests in the next frame.
async fn next_frame_ids(queue: &mut LinkQueueReceiver) -> Vec<u64> {
    let first = queue.next().await.unwrap();
    let rest = std::iter::from_fn(|| queue.try_next());
    std::iter::once(first).chain(rest).map(|request| request.message.id).collect()
}

#[tokio::test]
async fn consecutive_heartbeats_share_a_frame() {
    let (sender, mut queue) = queue(ENDLESS_LINGER);
    let ((), sent) =
        tokio::join!(push_all(sender, vec![heartbeat(1), heartbeat(2), heartbeat(3)]), next_frame_ids(&mut queue));
    assert_eq!(sent, [1, 2, 3]);
    assert!(queue.next().await.is_none());
}

#[tokio::test]
async fn another_request_flushes_lingering_heartbeats() {
    let (sender, mut queue) = queue(ENDLESS_LINGER);
    let vote = request(2, Body::Vote(Bytes::new()));
    let ((), sent) = tokio::join!(push_all(sender.clone(), vec![heartbeat(1), vote]), next_frame_ids(&mut queue));
    assert_eq!(sent, [2, 1]);
}

#[tokio::test]
async fn a_lone_heartbeat_is_sent_after_its_linger() {
    let (sender, mut queue) = queue(Duration::from_millis(1));
    sender.push(heartbeat(1)).await;
    assert_eq!(next_frame_ids(&mut queue).await, [1]);
}
