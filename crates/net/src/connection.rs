//! One connection, whatever carries it, with where it comes from and what ends it.

use std::io::{self, IoSlice};
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll};
use std::time::Duration;

use baton_model::access::CallerTransport;
use baton_model::ids::NodeId;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, Sleep, sleep};
use tonic::transport::server::Connected;

use crate::certificates::Chain;

/// Between two reviews of a connection.
pub(crate) const REVIEW_EVERY: Duration = Duration::from_secs(1);

/// Who is at the other end. The requests of a connection have it as an extension, in an `Arc`.
#[derive(Debug)]
pub struct Origin {
    /// How they have come.
    pub transport: CallerTransport,
    /// From where; `None` over the socket.
    pub address: Option<IpAddr>,
    /// What they have shown, and an authority has signed.
    pub certificate: Option<Chain>,
    /// The listener was full: the connection is there only to be told so.
    pub is_surplus: bool,
    /// Set by the server when it first admits a caller; with its number if that is a node.
    pub admitted: OnceLock<Option<NodeId>>,
}

/// What a look at an open connection finds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Review {
    /// It goes on, and is looked at again.
    Again,
    /// It goes on, and needs no further look of this kind.
    Settled,
    /// It ends, for this reason.
    End(&'static str),
}

pub(crate) trait Stream: AsyncRead + AsyncWrite + Unpin + Send + 'static {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send + 'static> Stream for S {}

type Look = Box<dyn FnMut(&Origin) -> Review + Send>;

/// A connection. Reviews happen while it is read, as HTTP always does.
pub struct Connection {
    stream: Box<dyn Stream>,
    origin: Arc<Origin>,
    reviews: Vec<Look>,
    next_review: Pin<Box<Sleep>>,
    ended: Option<&'static str>,
    /// Its place at the listener.
    pub(crate) place: Option<OwnedSemaphorePermit>,
}

impl Origin {
    pub(crate) fn by(transport: CallerTransport) -> Self {
        Self { transport, address: None, certificate: None, is_surplus: false, admitted: OnceLock::new() }
    }
}

impl Connection {
    pub(crate) fn new(stream: impl Stream, origin: Origin) -> Self {
        let stream = Box::new(stream);
        let origin = Arc::new(origin);
        let next_review = Box::pin(sleep(REVIEW_EVERY));
        Self { stream, origin, reviews: Vec::new(), next_review, ended: None, place: None }
    }

    /// Who is at the other end.
    pub fn origin(&self) -> &Arc<Origin> {
        &self.origin
    }

    /// Has the connection looked at once a second.
    #[must_use]
    pub fn reviewed(mut self, look: impl FnMut(&Origin) -> Review + Send + 'static) -> Self {
        self.reviews.push(Box::new(look));
        self
    }

    fn review(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        while !self.reviews.is_empty() && self.next_review.as_mut().poll(cx).is_ready() {
            self.next_review.as_mut().reset(Instant::now() + REVIEW_EVERY);
            self.reviews.retain_mut(|look| {
                let found = look(&self.origin);
                if let Review::End(reason) = found {
                    self.ended = Some(reason);
                }
                found == Review::Again
            });
        }
        self.ended.map_or(Ok(()), |reason| Err(io::Error::new(io::ErrorKind::ConnectionAborted, reason)))
    }
}

impl Connected for Connection {
    type ConnectInfo = Arc<Origin>;

    fn connect_info(&self) -> Arc<Origin> {
        Arc::clone(&self.origin)
    }
}

impl AsyncRead for Connection {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.review(cx)?;
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
