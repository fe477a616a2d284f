//! A connection over any transport, with its origin and the periodic checks that can close it.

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

use crate::certificates::CertificateChain;

/// The interval between two checks of a connection.
pub(crate) const CHECK_EVERY: Duration = Duration::from_secs(1);

/// The other end of a connection. Each request on the connection carries it as an extension, in an `Arc`.
#[derive(Debug)]
pub struct ConnectionOrigin {
    /// The transport of the connection.
    pub transport: CallerTransport,
    /// The remote address. `None` for the Unix socket.
    pub address: Option<IpAddr>,
    /// The verified certificate that the other end presented.
    pub certificate: Option<CertificateChain>,
    /// The listener was full, and accepted the connection only to report that.
    pub is_over_limit: bool,
    /// Set by the server when it first admits a caller. Contains the caller's id if it is a node.
    pub admitted: OnceLock<Option<NodeId>>,
}

/// The result of a periodic check of an open connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConnectionVerdict {
    /// Keep the connection, and repeat the check.
    CheckAgain,
    /// Keep the connection, and drop the check.
    Keep,
    /// Close the connection, for this reason.
    Close(&'static str),
}

pub(crate) trait ByteStream: AsyncRead + AsyncWrite + Unpin + Send + 'static {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send + 'static> ByteStream for S {}

type ConnectionCheck = Box<dyn FnMut(&ConnectionOrigin) -> ConnectionVerdict + Send>;

/// A connection. Its checks run while it is polled for reading, which HTTP does all the time.
pub struct CheckedConnection {
    stream: Box<dyn ByteStream>,
    origin: Arc<ConnectionOrigin>,
    checks: Vec<ConnectionCheck>,
    next_check: Pin<Box<Sleep>>,
    close_reason: Option<&'static str>,
    /// Counts the connection against its listener's limit.
    pub(crate) permit: Option<OwnedSemaphorePermit>,
}

impl ConnectionOrigin {
    pub(crate) fn new(transport: CallerTransport) -> Self {
        Self { transport, address: None, certificate: None, is_over_limit: false, admitted: OnceLock::new() }
    }
}

impl CheckedConnection {
    pub(crate) fn new(stream: impl ByteStream, origin: ConnectionOrigin) -> Self {
        let stream = Box::new(stream);
        let origin = Arc::new(origin);
        let next_review = Box::pin(sleep(CHECK_EVERY));
        Self { stream, origin, checks: Vec::new(), next_check: next_review, close_reason: None, permit: None }
    }

    /// Returns the other end of the connection.
    pub fn origin(&self) -> &Arc<ConnectionOrigin> {
        &self.origin
    }

    /// Adds a check that runs once a second.
    #[must_use]
    pub fn with_check(mut self, check: impl FnMut(&ConnectionOrigin) -> ConnectionVerdict + Send + 'static) -> Self {
        self.checks.push(Box::new(check));
        self
    }

    fn run_checks(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        while !self.checks.is_empty() && self.next_check.as_mut().poll(cx).is_ready() {
            self.next_check.as_mut().reset(Instant::now() + CHECK_EVERY);
            self.checks.retain_mut(|check| {
                let found = check(&self.origin);
                if let ConnectionVerdict::Close(reason) = found {
                    self.close_reason = Some(reason);
                }
                found == ConnectionVerdict::CheckAgain
            });
        }
        self.close_reason.map_or(Ok(()), |reason| Err(io::Error::new(io::ErrorKind::ConnectionAborted, reason)))
    }
}

impl Connected for CheckedConnection {
    type ConnectInfo = Arc<ConnectionOrigin>;

    fn connect_info(&self) -> Arc<ConnectionOrigin> {
        Arc::clone(&self.origin)
    }
}

impl AsyncRead for CheckedConnection {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.run_checks(cx)?;
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl AsyncWrite for CheckedConnection {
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
