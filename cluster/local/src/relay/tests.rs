//! Tests each relay mode on a real TCP connection between a client and a server.

use std::future::Future;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, timeout};

use super::*;

const TIMEOUT: Duration = Duration::from_secs(10);

/// How long to wait before concluding that no data arrives.
const QUIET: Duration = Duration::from_millis(100);

/// Both ends of a connection through a relay.
struct Fixture {
    relay: TcpRelay,
    server: TcpListener,
    /// The node that opened the connection.
    one: TcpStream,
    other: TcpStream,
}

impl Fixture {
    async fn new() -> Self {
        let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let relay = TcpRelay::start(server.local_addr().unwrap()).unwrap();
        let (one, other) = connected(&relay, &server).await;
        Self { relay, server, one, other }
    }

    /// Sends `text` from the client, and asserts that the server receives it.
    async fn assert_passes_forth(&mut self, text: &str) {
        send(&mut self.one, text).await;
        expect_data(&mut self.other, text).await;
    }

    async fn assert_passes_back(&mut self, text: &str) {
        send(&mut self.other, text).await;
        expect_data(&mut self.one, text).await;
    }

    async fn reconnect(&mut self) {
        (self.one, self.other) = connected(&self.relay, &self.server).await;
    }
}

async fn connected(relay: &TcpRelay, server: &TcpListener) -> (TcpStream, TcpStream) {
    let (one, taken) = with_timeout(async { tokio::join!(TcpStream::connect(relay.address()), server.accept()) }).await;
    (one.unwrap(), taken.unwrap().0)
}

async fn send(stream: &mut TcpStream, text: &str) {
    stream.write_all(text.as_bytes()).await.unwrap();
}

async fn expect_data(stream: &mut TcpStream, text: &str) {
    let mut received = vec![0; text.len()];
    with_timeout(stream.read_exact(&mut received)).await.unwrap();
    assert_eq!(String::from_utf8(received).unwrap(), text);
}

async fn expect_silence(stream: &mut TcpStream) {
    let received = timeout(QUIET, stream.read_u8()).await;
    assert!(received.is_err(), "heard {received:?}");
}

/// Asserts that the relay closes or resets the connection.
async fn expect_closed(stream: &mut TcpStream) {
    let received = with_timeout(stream.read_u8()).await;
    assert!(received.is_err(), "heard {received:?}");
}

async fn with_timeout<T>(what: impl Future<Output = T>) -> T {
    timeout(TIMEOUT, what).await.expect("it happens soon")
}

/// Waits for a count that is about to be reached.
async fn wait_for_counts(relay: &TcpRelay, what: impl Fn(&RelayCounts) -> bool) {
    let reached = async {
        while !what(&relay.counts()) {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    assert!(timeout(TIMEOUT, reached).await.is_ok(), "{:?}", relay.counts());
}

#[tokio::test]
async fn both_directions_pass_and_are_counted() {
    let mut fixture = Fixture::new().await;
    fixture.assert_passes_forth("how are you").await;
    fixture.assert_passes_back("fine").await;
    wait_for_counts(&fixture.relay, |counts| (counts.forth.passed, counts.back.passed) == (11, 4)).await;
    assert_eq!(fixture.relay.counts().connections, 1);
}

#[tokio::test]
async fn half_close_leaves_the_other_direction_open() {
    let mut fixture = Fixture::new().await;
    send(&mut fixture.one, "last words").await;
    fixture.one.shutdown().await.unwrap();
    expect_data(&mut fixture.other, "last words").await;
    expect_closed(&mut fixture.other).await;
    fixture.assert_passes_back("and yet").await;
}

#[tokio::test]
async fn a_dropped_direction_is_silent_while_the_other_passes() {
    let mut fixture = Fixture::new().await;
    fixture.relay.set(RelayDirection::Forth, RelayMode::Drop);
    send(&mut fixture.one, "lost").await;
    expect_silence(&mut fixture.other).await;
    fixture.assert_passes_back("heard").await;
    wait_for_counts(&fixture.relay, |counts| counts.forth.dropped == 4 && counts.back.dropped == 0).await;
    assert_eq!(fixture.relay.counts().forth.passed, 0);
}

#[tokio::test]
async fn a_dropped_direction_hides_that_a_node_died() {
    let mut fixture = Fixture::new().await;
    fixture.relay.set(RelayDirection::Forth, RelayMode::Drop);
    drop(fixture.one);
    expect_silence(&mut fixture.other).await;
    // Writing to the closed peer reveals nothing either.
    send(&mut fixture.other, "are you there").await;
    expect_silence(&mut fixture.other).await;
}

#[tokio::test]
async fn a_connection_that_lost_bytes_is_closed_when_bytes_may_pass_again() {
    let mut fixture = Fixture::new().await;
    fixture.relay.set(RelayDirection::Forth, RelayMode::Drop);
    send(&mut fixture.one, "lost").await;
    wait_for_counts(&fixture.relay, |counts| counts.forth.dropped == 4).await;
    fixture.relay.heal().unwrap();
    expect_closed(&mut fixture.other).await;
    expect_closed(&mut fixture.one).await;
    assert_eq!(fixture.relay.counts().torn, 1);
    fixture.reconnect().await;
    fixture.assert_passes_forth("again").await;
}

#[tokio::test]
async fn a_connection_that_lost_nothing_outlives_a_drop() {
    let mut fixture = Fixture::new().await;
    fixture.relay.set_both(RelayMode::Drop);
    expect_silence(&mut fixture.other).await;
    fixture.relay.heal().unwrap();
    fixture.assert_passes_forth("still here").await;
    assert_eq!(fixture.relay.counts().torn, 0);
}

#[tokio::test]
async fn held_bytes_arrive_late_and_in_order() {
    let mut fixture = Fixture::new().await;
    fixture.relay.set(RelayDirection::Back, RelayMode::Hold);
    send(&mut fixture.other, "first ").await;
    wait_for_counts(&fixture.relay, |counts| counts.back.held == 6).await;
    send(&mut fixture.other, "second").await;
    expect_silence(&mut fixture.one).await;
    fixture.relay.heal().unwrap();
    expect_data(&mut fixture.one, "first second").await;
    wait_for_counts(&fixture.relay, |counts| counts.back.passed == 12).await;
}

#[tokio::test]
async fn a_cut_closes_and_refuses_until_it_is_healed() {
    let mut fixture = Fixture::new().await;
    fixture.relay.cut().await;
    expect_closed(&mut fixture.one).await;
    expect_closed(&mut fixture.other).await;
    let refused = TcpStream::connect(fixture.relay.address()).await.unwrap_err();
    assert_eq!(refused.kind(), io::ErrorKind::ConnectionRefused);
    assert_eq!(fixture.relay.counts().cut, 1);
    fixture.relay.cut().await;
    fixture.relay.heal().unwrap();
    fixture.reconnect().await;
    fixture.assert_passes_forth("again").await;
}

#[tokio::test]
async fn a_delay_delays_each_message_by_as_much() {
    const DELAY: Duration = Duration::from_millis(500);
    const MESSAGES: usize = 10;
    let mut fixture = Fixture::new().await;
    fixture.relay.set(RelayDirection::Forth, RelayMode::Delay(DELAY));
    let start = Instant::now();
    for _ in 0..MESSAGES {
        send(&mut fixture.one, "x").await;
        tokio::time::sleep(DELAY / 50).await;
    }
    expect_data(&mut fixture.other, "x").await;
    assert!(start.elapsed() >= DELAY, "{:?}", start.elapsed());
    expect_data(&mut fixture.other, &"x".repeat(MESSAGES - 1)).await;
    // One after the other they would take ten delays.
    assert!(start.elapsed() < DELAY * 5, "{:?}", start.elapsed());
    wait_for_counts(&fixture.relay, |counts| counts.forth.slowed == MESSAGES as u64).await;
}

#[tokio::test]
async fn throttling_limits_the_rate() {
    let mut fixture = Fixture::new().await;
    fixture.relay.set(RelayDirection::Forth, RelayMode::Throttle { bytes_per_second: 10_000 });
    let start = Instant::now();
    fixture.assert_passes_forth(&"x".repeat(3_000)).await;
    assert!(start.elapsed() >= Duration::from_millis(300), "{:?}", start.elapsed());
    wait_for_counts(&fixture.relay, |counts| counts.forth.slowed == 3_000).await;
    // Healing takes effect immediately, also for queued bytes.
    send(&mut fixture.one, &"y".repeat(1_000_000)).await;
    fixture.relay.heal().unwrap();
    expect_data(&mut fixture.other, &"y".repeat(1_000_000)).await;
    assert!(start.elapsed() < TIMEOUT / 2, "{:?}", start.elapsed());
}

#[tokio::test]
async fn a_target_that_refuses_ends_the_connection() {
    let Fixture { relay, server, mut one, mut other } = Fixture::new().await;
    drop(server);
    let mut stream = TcpStream::connect(relay.address()).await.unwrap();
    expect_closed(&mut stream).await;
    send(&mut other, "the old connection still works").await;
    expect_data(&mut one, "the old connection still works").await;
}

#[tokio::test]
async fn nothing_outlives_the_relay() {
    let Fixture { relay, server: _server, mut one, mut other } = Fixture::new().await;
    let address = relay.address();
    drop(relay);
    expect_closed(&mut one).await;
    expect_closed(&mut other).await;
    with_timeout(async {
        while TcpStream::connect(address).await.is_ok() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    })
    .await;
}
