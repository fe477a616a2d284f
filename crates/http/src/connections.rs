//! A listener with a connection limit and timeouts. A prober that leaks connections, or a client that sends a request
//! byte by byte, cannot use up the node's file descriptors.

use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::serve::Listener;
use baton_net::{ConnectionOrigin, IncomingConnections, ListenerConfig, PortProtocol};
use futures::StreamExt;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};

use crate::HttpAccess;

/// The most connections to the operators' listener. Further ones are served briefly, and older ones are evicted.
pub(crate) const CONNECTIONS_MAX: usize = 256;

/// The most connections to the public listener, from recipients, their email providers and senders of events.
pub(crate) const PUBLIC_CONNECTIONS_MAX: usize = 1_024;

/// The longest time from the first byte of a request to the first byte of its response.
const REQUEST_MAX: Duration = Duration::from_secs(30);

/// How long a connection may be idle. This exceeds the idle timeouts of proxies, so that none sends a request just as
/// the connection is closed.
const IDLE_MAX: Duration = Duration::from_secs(90);

pub(crate) struct BoundedListener {
    incoming: IncomingConnections,
    pub(crate) address: SocketAddr,
    timeouts: Timeouts,
}

#[derive(Clone, Copy)]
struct Timeouts {
    request_max: Duration,
    idle_max: Duration,
}

/// A connection that is closed when a request or an idle period takes too long.
pub(crate) struct TimedConnection {
    stream: baton_net::CheckedConnection,
    timeouts: Timeouts,
    /// A request has begun, and its response has not.
    has_pending_request: bool,
    deadline: Pin<Box<Sleep>>,
}

impl BoundedListener {
    pub(crate) fn bind(address: SocketAddr, entrance: HttpAccess, connections_max: usize) -> io::Result<Self> {
        let HttpAccess { gatekeeper, certificates } = entrance;
        let count = Arc::new(move |reason| gatekeeper.count_refusal(reason));
        let listening = ListenerConfig {
            certificates,
            protocol: PortProtocol::Http,
            connections_max,
            handshake_timeout: IDLE_MAX,
            count_closed: count,
        };
        let (incoming, address) = listening.bind(address)?;
        Ok(Self { incoming, address, timeouts: Timeouts { request_max: REQUEST_MAX, idle_max: IDLE_MAX } })
    }
}

impl Listener for BoundedListener {
    type Io = TimedConnection;
    /// Unused, because each connection carries its own origin.
    type Addr = ();

    async fn accept(&mut self) -> (TimedConnection, ()) {
        let stream = self.incoming.next().await.expect("connections never end");
        let timeouts = self.timeouts;
        let end = Box::pin(sleep(self.timeouts.idle_max));
        (TimedConnection { stream, timeouts, has_pending_request: false, deadline: end }, ())
    }

    fn local_addr(&self) -> io::Result<()> {
        Ok(())
    }
}

impl TimedConnection {
    pub(crate) fn origin(&self) -> &Arc<ConnectionOrigin> {
        self.stream.origin()
    }

    fn reset_deadline(&mut self, left: Duration) {
        self.deadline.as_mut().reset(Instant::now() + left);
    }

    /// Returns a timeout error once the deadline has passed.
    fn poll_deadline<T>(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<T>> {
        ready!(self.deadline.as_mut().poll(cx));
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }
}

impl AsyncRead for TimedConnection {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let Poll::Ready(read) = Pin::new(&mut self.stream).poll_read(cx, buffer) else { return self.poll_deadline(cx) };
        if !self.has_pending_request {
            self.has_pending_request = true;
            let request_max = self.timeouts.request_max;
            self.reset_deadline(request_max);
        }
        Poll::Ready(read)
    }
}

impl AsyncWrite for TimedConnection {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let Poll::Ready(written) = Pin::new(&mut self.stream).poll_write(cx, bytes) else {
            return self.poll_deadline(cx);
        };
        self.has_pending_request = false;
        let idle_max = self.timeouts.idle_max;
        self.reset_deadline(idle_max);
        Poll::Ready(written)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    //! Tests the timeouts, on a listener that allows one connection.

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;
    use tokio::time::timeout;

    use super::*;

    #[tokio::test]
    async fn slow_requests_time_out_and_a_response_resets_the_deadline() {
        let mut listener =
            BoundedListener::bind(([127, 0, 0, 1], 0).into(), crate::guard::tests::allow_all(), 1).unwrap();
        listener.timeouts = Timeouts { request_max: Duration::from_millis(100), idle_max: Duration::from_mins(1) };
        let mut client = TcpStream::connect(listener.address).await.unwrap();
        client.write_all(b"ask").await.unwrap();
        let (mut server, ()) = Listener::accept(&mut listener).await;
        let mut request = [0; 3];
        server.read_exact(&mut request).await.unwrap();
        server.write_all(b"answer").await.unwrap();
        let idle = timeout(Duration::from_millis(300), server.read_u8()).await;
        assert!(idle.is_err(), "the connection stays open between requests");

        client.write_all(b"GET").await.unwrap();
        server.read_exact(&mut request).await.unwrap();
        let drips = tokio::spawn(async move {
            while client.write_all(b"x").await.is_ok() {
                sleep(Duration::from_millis(20)).await;
            }
        });
        let ended = timeout(Duration::from_secs(30), async {
            loop {
                if let Err(error) = server.read_u8().await {
                    return error;
                }
            }
        });
        assert_eq!(ended.await.unwrap().kind(), io::ErrorKind::TimedOut);
        drips.abort();
    }
}
