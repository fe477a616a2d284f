//! Tests the Raft transport, which carries frames (batches of Raft messages) and snapshot parts. `PeerFixture` is a
//! real peer server whose inbox echoes each message with sender and receiver swapped.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_consensus::network::transport::{FrameStream, RaftTransport};
use baton_model::ids::NodeId;
use baton_wire::pb::peer::v1::raft_message::Body;
use baton_wire::pb::peer::v1::snapshot_answer::Result as SnapshotResult;
use baton_wire::pb::peer::v1::{RaftFrame, RaftMessage, SnapshotPart};
use bytes::Bytes;
use futures::StreamExt;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use super::{CLUSTER, PeerFixture, channels, member};
use crate::peer::transport::PeerTransport;
use crate::peer::{PeerChannels, PeerIdentity};
use crate::tests::fake_cluster::FakeRouting;

/// Longer than any step of these tests should take.
const TEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Builds a frame with one message whose payload is `bytes` long.
fn frame(id: u64, bytes: usize) -> RaftFrame {
    let body = Some(Body::Append(Bytes::from(vec![7; bytes])));
    RaftFrame { messages: vec![RaftMessage { group: 3, from: 1, to: 2, id, lane: 4, body }] }
}

async fn next_frame(frames: &mut FrameStream) -> RaftFrame {
    timeout(TEST_TIMEOUT, frames.incoming.next())
        .await
        .expect("a frame arrives in time")
        .expect("the stream is open")
        .unwrap()
}

#[tokio::test]
async fn frames_and_their_responses_stay_in_order() {
    let fixture = PeerFixture::start();
    let transport = PeerTransport::new(channels(CLUSTER));
    let mut frames = transport.open(&fixture.member()).await.unwrap();
    // The large frames exceed gRPC's default message size limit and the default HTTP/2 stream window.
    let sizes = [1, 5 << 20, 10, 8 << 20];
    for (id, size) in (1..).zip(sizes) {
        frames.outgoing.send(frame(id, size)).await.unwrap();
    }
    for (id, size) in (1..).zip(sizes) {
        let [message] = next_frame(&mut frames).await.messages.try_into().unwrap();
        assert_eq!((message.id, message.from, message.to, message.group, message.lane), (id, 2, 1, 3, 4));
        assert!(matches!(message.body, Some(Body::Append(bytes)) if bytes.len() == size), "frame {id}");
    }
}

#[tokio::test]
async fn a_large_snapshot_part_is_delivered() {
    let fixture = PeerFixture::start();
    let transport = PeerTransport::new(channels(CLUSTER));
    let part = SnapshotPart { group: 1, number: 6, chunk: Bytes::from(vec![1; 65 << 20]), ..SnapshotPart::default() };
    let response = transport.put_snapshot(&fixture.member(), part.clone()).await.unwrap();
    assert_eq!(response.result, Some(SnapshotResult::Next(7)));
    assert_eq!(*fixture.inbox.parts.lock().unwrap(), [part]);
}

#[tokio::test]
async fn a_dial_override_replaces_the_advertised_address() {
    let fixture = PeerFixture::start();
    let dial = BTreeMap::from([("node-2.example:7401".to_owned(), fixture.address.to_string())]);
    let peers = PeerChannels::new(PeerIdentity { cluster: CLUSTER, node: NodeId(1) }, dial, None);
    let mut frames = PeerTransport::new(peers).open(&member("node-2.example:7401")).await.unwrap();
    frames.outgoing.send(frame(1, 1)).await.unwrap();
    assert_eq!(next_frame(&mut frames).await.messages[0].id, 1);
}

#[tokio::test]
async fn a_stopped_peer_is_named_in_the_error_and_reconnected_after_a_restart() {
    let fixture = PeerFixture::start();
    let address = fixture.address;
    let member = fixture.member();
    let transport = PeerTransport::new(channels(CLUSTER));
    let mut frames = transport.open(&member).await.unwrap();

    fixture.shutdown.send(()).unwrap();
    timeout(TEST_TIMEOUT, fixture.server).await.expect("open streams do not delay shutdown").unwrap().unwrap();
    let end = timeout(TEST_TIMEOUT, frames.incoming.next()).await.expect("a stream ends with its server");
    assert!(!matches!(end, Some(Ok(_))), "{end:?}");
    let error = transport.open(&member).await.err().expect("the server has stopped");
    assert!(error.reason.starts_with(&format!("node 2 at {address}: ")), "{error}");

    let _restarted = PeerFixture::start_at(address, FakeRouting::single_node());
    let mut frames = transport.open(&member).await.unwrap();
    frames.outgoing.send(frame(1, 1)).await.unwrap();
    assert_eq!(next_frame(&mut frames).await.messages[0].id, 1);
}

#[tokio::test]
async fn opening_a_stream_to_a_silent_peer_times_out() {
    baton_testkit::virtual_time::advance_while_idle();
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = silent.local_addr().unwrap().to_string();
    let began = Instant::now();
    let error =
        PeerTransport::new(channels(CLUSTER)).open(&member(&address)).await.err().expect("the peer never responds");
    assert!(began.elapsed() < Duration::from_secs(2), "{error} after {:?}", began.elapsed());
}

#[tokio::test]
async fn keepalive_closes_a_frozen_connection() {
    let fixture = PeerFixture::start();
    let (freeze, frozen) = oneshot::channel::<()>();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let server_address = fixture.address;
    tokio::spawn(async move {
        let mut client = listener.accept().await.unwrap().0;
        let mut upstream = TcpStream::connect(server_address).await.unwrap();
        tokio::select! {
            _ = copy_bidirectional(&mut client, &mut upstream) => {}
            _ = frozen => std::future::pending().await,
        }
    });
    let mut frames = PeerTransport::new(channels(CLUSTER)).open(&member(&address)).await.unwrap();
    frames.outgoing.send(frame(1, 1)).await.unwrap();
    assert_eq!(next_frame(&mut frames).await.messages[0].id, 1);

    freeze.send(()).unwrap();
    let end = timeout(Duration::from_secs(6), frames.incoming.next()).await.expect("keepalive fails after about 3 s");
    assert!(!matches!(end, Some(Ok(_))), "{end:?}");
}
