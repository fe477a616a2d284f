//! The stream of an SMTP connection, which lettre uses for commands and replies, and Baton for the email itself.
//!
//! lettre can send an email too, but copies it byte by byte, and sends the last line in a packet of its own. It has no
//! access to its stream either, so Baton also sets up TLS.

use std::fmt::Debug;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};

use lettre::transport::smtp::client::AsyncTokioStream;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// One of the handles to a stream. They take turns, so its lock is never contended.
#[derive(Debug)]
pub(super) struct SharedStream<S> {
    stream: Arc<Mutex<S>>,
    peer: SocketAddr,
    /// What this handle reads before the stream's own bytes.
    prefix: &'static [u8],
}

impl<S: Unpin> SharedStream<S> {
    pub(super) fn new(stream: S, peer: SocketAddr) -> Self {
        Self { stream: Arc::new(Mutex::new(stream)), peer, prefix: b"" }
    }

    /// Returns another handle, which first reads `prefix`.
    pub(super) fn handle(&self, prefix: &'static [u8]) -> Self {
        Self { stream: Arc::clone(&self.stream), peer: self.peer, prefix }
    }

    /// Returns the stream, unless it has another handle.
    pub(super) fn into_inner(self) -> Option<S> {
        Some(Arc::into_inner(self.stream)?.into_inner().unwrap_or_else(PoisonError::into_inner))
    }

    fn with<T>(&self, poll: impl FnOnce(Pin<&mut S>) -> T) -> T {
        poll(Pin::new(&mut *self.stream.lock().unwrap_or_else(PoisonError::into_inner)))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for SharedStream<S> {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.prefix.is_empty() {
            return self.with(|stream| stream.poll_read(context, into));
        }
        Pin::new(&mut self.prefix).poll_read(context, into)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for SharedStream<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.with(|stream| stream.poll_write(context, bytes))
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.with(|stream| stream.poll_flush(context))
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.with(|stream| stream.poll_shutdown(context))
    }
}

impl<S: AsyncRead + AsyncWrite + Debug + Send + Unpin> AsyncTokioStream for SharedStream<S> {
    fn peer_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.peer)
    }
}
