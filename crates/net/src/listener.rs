//! A listener that accepts both plain text and TLS, with a limit on connections.
//!
//! Handshakes run concurrently, so a slow one delays no other. When the port is full, it closes connections that have
//! been open for a while without being admitted. Unauthenticated clients therefore cannot lock out clients with a key
//! by holding connections open.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use baton_model::access::CallerTransport;
use futures::StreamExt;
use futures::stream::{BoxStream, unfold};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use tokio_rustls::TlsAcceptor;

use crate::certificates::{CertificateChain, NodeCertificates, PortProtocol};
use crate::connection::{CHECK_EVERY, CheckedConnection, ConnectionOrigin, ConnectionVerdict};

/// The first byte of TLS: the content type `handshake` (RFC 8446, 5.1). No request of HTTP begins with it.
const HANDSHAKE: u8 = 22;

/// How many connections over the limit are accepted briefly, to tell them that the port is full. Further ones wait in
/// the backlog.
const OVER_LIMIT_MAX: usize = 64;

/// How many connections the kernel queues until they are accepted.
const BACKLOG: u32 = 1_024;

/// How long a connection may stay open on a full port without being admitted.
const UNADMITTED_MAX: Duration = Duration::from_secs(5);

/// The wait after a failed accept, as when the process is out of file descriptors.
pub(crate) const ACCEPT_AGAIN_AFTER: Duration = Duration::from_millis(100);

/// The endless stream of connections whose handshakes are complete. Dropping it frees the port.
pub type IncomingConnections = BoxStream<'static, CheckedConnection>;

/// The settings of a listener.
#[derive(Clone)]
pub struct ListenerConfig {
    /// Without certificates, the listener accepts only plain text.
    pub certificates: Option<Arc<NodeCertificates>>,
    /// The protocol inside TLS.
    pub protocol: PortProtocol,
    /// The most connections at once.
    pub connections_max: usize,
    /// How long the first byte and the handshake may take.
    pub handshake_timeout: Duration,
    /// Counts a connection that the listener closed, by reason: `slow`, `handshake` or `connections`.
    pub count_closed: Arc<dyn Fn(&'static str) + Send + Sync>,
}

struct Acceptor {
    listener: TcpListener,
    config: ListenerConfig,
    permits: Arc<Semaphore>,
    handshakes: JoinSet<Option<CheckedConnection>>,
}

impl ListenerConfig {
    /// Starts listening, and also returns the bound address. With port 0 the system picks a port. Must be called within
    /// a tokio runtime.
    pub fn bind(self, address: SocketAddr) -> io::Result<(IncomingConnections, SocketAddr)> {
        let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        let local = socket.local_addr()?;
        let listener = socket.listen(BACKLOG)?;
        let permits = Arc::new(Semaphore::new(self.connections_max + OVER_LIMIT_MAX));
        let port = Acceptor { listener, config: self, permits, handshakes: JoinSet::new() };
        Ok((unfold(port, |mut port| async move { Some((port.next().await, port)) }).boxed(), local))
    }

    async fn establish(
        self,
        stream: TcpStream,
        origin: ConnectionOrigin,
        permit: OwnedSemaphorePermit,
    ) -> Option<CheckedConnection> {
        let from = origin.address;
        let accepted_at = Instant::now();
        let permits = Arc::clone(permit.semaphore());
        let should_evict =
            move || permits.available_permits() < OVER_LIMIT_MAX && accepted_at.elapsed() >= UNADMITTED_MAX;
        let timed_out = async {
            while accepted_at.elapsed() < self.handshake_timeout && !should_evict() {
                sleep(CHECK_EVERY).await;
            }
        };
        let result = tokio::select! {
            result = self.handshake(stream, origin) => Some(result),
            () = timed_out => None,
        };
        let mut connection = match result {
            Some(Ok(connection)) => connection?,
            Some(Err(error)) => {
                tracing::warn!(
                    caller = from.map(tracing::field::display),
                    port = ?self.protocol,
                    %error,
                    "a TLS handshake failed"
                );
                (self.count_closed)("handshake");
                return None;
            }
            None => {
                (self.count_closed)("slow");
                return None;
            }
        };
        connection.permit = Some(permit);
        Some(connection.with_check(move |origin| {
            if origin.admitted.get().is_some() {
                return ConnectionVerdict::Keep;
            }
            if !origin.is_over_limit && !should_evict() {
                return ConnectionVerdict::CheckAgain;
            }
            (self.count_closed)("connections");
            ConnectionVerdict::Close("the port has reached its connection limit")
        }))
    }

    /// Returns `None` if the client disconnects without sending anything, as a load balancer's probe does.
    async fn handshake(&self, stream: TcpStream, origin: ConnectionOrigin) -> io::Result<Option<CheckedConnection>> {
        let mut first = [0];
        if !matches!(stream.peek(&mut first).await, Ok(1)) || stream.set_nodelay(true).is_err() {
            return Ok(None);
        }
        let Some(certificates) = self.certificates.clone().filter(|_| first == [HANDSHAKE]) else {
            return Ok(Some(CheckedConnection::new(stream, origin)));
        };
        let stream = TlsAcceptor::from(certificates.server(self.protocol)).accept(stream).await?;
        let origin = ConnectionOrigin {
            transport: CallerTransport::Tls,
            certificate: CertificateChain::from_session(stream.get_ref().1),
            ..origin
        };
        Ok(Some(CheckedConnection::new(stream, origin).with_check(move |origin| match &origin.certificate {
            None => ConnectionVerdict::Keep,
            Some(chain) if certificates.trusts(chain, Duration::ZERO) => ConnectionVerdict::CheckAgain,
            Some(_) => ConnectionVerdict::Close("the caller's certificate is no longer valid"),
        })))
    }
}

impl Acceptor {
    async fn next(&mut self) -> CheckedConnection {
        loop {
            tokio::select! {
                Some(result) = self.handshakes.join_next() => {
                    if let Ok(Some(connection)) = result {
                        return connection;
                    }
                }
                (stream, from, permit) = accept(&self.listener, &self.permits) => {
                    let address = Some(from.ip().to_canonical());
                    let is_over_limit = self.permits.available_permits() < OVER_LIMIT_MAX;
                    let transport = unencrypted_transport(from.ip());
                    let origin = ConnectionOrigin { address, is_over_limit, ..ConnectionOrigin::new(transport) };
                    self.handshakes.spawn(self.config.clone().establish(stream, origin, permit));
                }
            }
        }
    }
}

/// Returns the type of an unencrypted connection from this address.
pub(crate) fn unencrypted_transport(from: IpAddr) -> CallerTransport {
    if from.to_canonical().is_loopback() { CallerTransport::Local } else { CallerTransport::Plain }
}

async fn accept(listener: &TcpListener, permits: &Arc<Semaphore>) -> (TcpStream, SocketAddr, OwnedSemaphorePermit) {
    let permit = Arc::clone(permits).acquire_owned().await.expect("the semaphore is never closed");
    loop {
        match listener.accept().await {
            Ok((stream, from)) => return (stream, from, permit),
            Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
            Err(error) => {
                tracing::warn!(%error, "failed to accept a connection");
                sleep(ACCEPT_AGAIN_AFTER).await;
            }
        }
    }
}
