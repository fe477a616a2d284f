//! Receives the nodes' webhooks as cheaply as possible: one read, two parsed fields and one write.
//!
//! It supports only the HTTP/1.1 that nodes use: sequential requests with a content length, on a persistent connection.
//! It does not verify signatures; the tests do that with the receiver in `baton-providers`.

use std::cell::RefCell;
use std::io;
use std::net::SocketAddr;
use std::rc::Rc;

use baton_control::clock::WallClock;
use baton_model::ids::SendId;
use baton_ports::clock::Clock;
use bytes::{Buf, BytesMut};
use serde::Deserialize;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use crate::arrivals::MessageArrivals;

/// The response to every request.
const RESPONSE: &[u8] = b"HTTP/1.1 204 No Content\r\n\r\n";

/// What ends the head of a request.
const HEAD_END: &[u8] = b"\r\n\r\n";

/// The most bytes of a request. No message of the benchmark is larger.
const REQUEST_BYTES_MAX: usize = 64 * 1024;

/// A running receiver, which stops when it is dropped.
#[derive(Debug)]
pub(crate) struct BenchSink {
    pub address: SocketAddr,
    pub arrivals: Rc<RefCell<MessageArrivals>>,
    _server: JoinSet<()>,
}

impl BenchSink {
    pub(crate) async fn start(address: SocketAddr, arrivals: MessageArrivals) -> io::Result<Self> {
        let listener = TcpListener::bind(address).await?;
        let address = listener.local_addr()?;
        let arrivals = Rc::new(RefCell::new(arrivals));
        let mut server = JoinSet::new();
        server.spawn_local(accept(listener, Rc::clone(&arrivals)));
        Ok(Self { address, arrivals, _server: server })
    }
}

async fn accept(listener: TcpListener, arrivals: Rc<RefCell<MessageArrivals>>) {
    let mut connections = JoinSet::new();
    let clock = Rc::new(WallClock::default());
    while let Ok((stream, _)) = listener.accept().await {
        let arrivals = Rc::clone(&arrivals);
        let clock = Rc::clone(&clock);
        // Errors are ignored: if a node disconnects during a request, the message is sent again.
        connections.spawn_local(async move { serve(stream, &arrivals, &clock).await.unwrap_or_default() });
        while connections.try_join_next().is_some() {}
    }
}

async fn serve(mut stream: TcpStream, arrivals: &RefCell<MessageArrivals>, clock: &WallClock) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let mut received = BytesMut::new();
    while stream.read_buf(&mut received).await? > 0 {
        while let Some(request) = Request::parse_first(&received) {
            if let Some((number, send)) = request.message() {
                arrivals.borrow_mut().record(number, send, clock.wall_now());
            }
            let length = request.length;
            received.advance(length);
            stream.write_all(RESPONSE).await?;
        }
        if received.len() > REQUEST_BYTES_MAX {
            return Err(io::ErrorKind::InvalidData.into());
        }
    }
    Ok(())
}

/// A complete HTTP request.
struct Request<'a> {
    head: &'a str,
    body: &'a [u8],
    length: usize,
}

/// The part of a webhook that identifies the event that caused it.
#[derive(Deserialize)]
struct WebhookPayload<'a> {
    #[serde(borrow)]
    data: WebhookData<'a>,
}

#[derive(Deserialize)]
struct WebhookData<'a> {
    #[serde(borrow)]
    message: WebhookMessage<'a>,
}

#[derive(Deserialize)]
struct WebhookMessage<'a> {
    body: &'a str,
}

impl<'a> Request<'a> {
    /// Parses the first request in the buffer, if it is complete.
    fn parse_first(received: &'a [u8]) -> Option<Self> {
        let head_length = received.windows(HEAD_END.len()).position(|bytes| bytes == HEAD_END)? + HEAD_END.len();
        let head = std::str::from_utf8(&received[..head_length]).ok()?;
        let length = head_length + header(head, "content-length").map_or(Some(0), |text| text.parse().ok())?;
        Some(Self { head, body: received.get(head_length..length)?, length })
    }

    /// The number of the event that caused the message, and the message's id.
    fn message(&self) -> Option<(u64, SendId)> {
        let posted: WebhookPayload<'_> = serde_json::from_slice(self.body).ok()?;
        Some((posted.data.message.body.parse().ok()?, header(self.head, "webhook-id")?.parse().ok()?))
    }
}

fn header<'a>(head: &'a str, name: &str) -> Option<&'a str> {
    let lines = head.split("\r\n").filter_map(|line| line.split_once(':'));
    lines.into_iter().find(|(header, _)| header.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_complete_requests_are_parsed_in_order() {
        let body = r#"{"data":{"channel":"c","message":{"body":"000000000012","title":null}},"type":"message.send"}"#;
        let send = SendId(7);
        let one = format!("POST / HTTP/1.1\r\nWebhook-Id: {send}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        let two = format!("{one}{one}");
        let first = Request::parse_first(two.as_bytes()).unwrap();
        assert_eq!((first.message(), first.length), (Some((12, send)), one.len()));
        for cut in 0..one.len() {
            assert!(Request::parse_first(&one.as_bytes()[..cut]).is_none(), "{cut} of {} bytes", one.len());
        }
    }
}
