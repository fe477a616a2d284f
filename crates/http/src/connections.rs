//! A listener that holds at most so many connections open, and none that only costs: a leak in a prober, or a client that sends a request
//! byte by byte, cannot use up the node's files.

use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::serve::Listener;
use baton_net::{Incoming, Listening, Origin, Protocol};
use futures::StreamExt;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};

use crate::HttpEntrance;

/// The most connections at once of those who run the node. Further ones are served for a moment, and older ones make room.
pub(crate) const CONNECTIONS_MAX: usize = 256;

/// The same of the world: customers, their mail providers, and whoever sends events.
pub(crate) const PUBLIC_CONNECTIONS_MAX: usize = 1_024;

/// How long a request may take from its first byte to the first one of its answer.
const REQUEST_MAX: Duration = Duration::from_secs(30);

/// How long a connection may stay without a request: longer than proxies keep theirs, so that none of them sends one while it is closed.
const IDLE_MAX: Duration = Duration::from_secs(90);

pub(crate) struct BoundedListener {
    incoming: Incoming,
    pub(crate) address: SocketAddr,
    patience: Patience,
}

#[derive(Clone, Copy)]
struct Patience {
    request_max: Duration,
    idle_max: Duration,
}

/// A connection and its time.
pub(crate) struct Connection {
    stream: baton_net::Connection,
    patience: Patience,
    /// A request has begun that nobody has answered yet.
    is_asking: bool,
    /// When it is closed.
    end: Pin<Box<Sleep>>,
}

impl BoundedListener {
    pub(crate) fn bind(address: SocketAddr, entrance: HttpEntrance, connections_max: usize) -> io::Result<Self> {
        let HttpEntrance { gatekeeper, certificates } = entrance;
        let count = Arc::new(move |reason| gatekeeper.count_refusal(reason));
        let listening =
            Listening { certificates, protocol: Protocol::Http, connections_max, greeting_max: IDLE_MAX, count };
        let (incoming, address) = listening.on(address)?;
        Ok(Self { incoming, address, patience: Patience { request_max: REQUEST_MAX, idle_max: IDLE_MAX } })
    }
}

impl Listener for BoundedListener {
    type Io = Connection;
    /// A connection has its origin.
    type Addr = ();

    async fn accept(&mut self) -> (Connection, ()) {
        let stream = self.incoming.next().await.expect("connections never end");
        let patience = self.patience;
        let end = Box::pin(sleep(self.patience.idle_max));
        (Connection { stream, patience, is_asking: false, end }, ())
    }

    fn local_addr(&self) -> io::Result<()> {
        Ok(())
    }
}

impl Connection {
    pub(crate) fn origin(&self) -> &Arc<Origin> {
        self.stream.origin()
    }

    fn end_in(&mut self, left: Duration) {
        self.end.as_mut().reset(Instant::now() + left);
    }

    /// An error once the time of a connection that stands still is over.
    fn poll_end<T>(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<T>> {
        ready!(self.end.as_mut().poll(cx));
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }
}

impl AsyncRead for Connection {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let Poll::Ready(read) = Pin::new(&mut self.stream).poll_read(cx, buffer) else { return self.poll_end(cx) };
        if !self.is_asking {
            self.is_asking = true;
            let request_max = self.patience.request_max;
            self.end_in(request_max);
        }
        Poll::Ready(read)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let Poll::Ready(written) = Pin::new(&mut self.stream).poll_write(cx, bytes) else { return self.poll_end(cx) };
        self.is_asking = false;
        let idle_max = self.patience.idle_max;
        self.end_in(idle_max);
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
    //! A listener with one place.

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;
    use tokio::time::timeout;

    use super::*;

    #[tokio::test]
    async fn a_request_that_comes_byte_by_byte_ends_and_an_answered_one_may_be_followed_by_another() {
        let mut listener = BoundedListener::bind(([127, 0, 0, 1], 0).into(), crate::guard::tests::open(), 1).unwrap();
        listener.patience = Patience { request_max: Duration::from_millis(100), idle_max: Duration::from_mins(1) };
        let mut client = TcpStream::connect(listener.address).await.unwrap();
        client.write_all(b"ask").await.unwrap();
        let (mut server, ()) = Listener::accept(&mut listener).await;
        let mut asked = [0; 3];
        server.read_exact(&mut asked).await.unwrap();
        server.write_all(b"answer").await.unwrap();
        let idle = timeout(Duration::from_millis(300), server.read_u8()).await;
        assert!(idle.is_err(), "it may take its time to ask again");

        client.write_all(b"GET").await.unwrap();
        server.read_exact(&mut asked).await.unwrap();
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
