//! A port that takes plain text and TLS, and holds at most so many connections.
//!
//! Handshakes run beside each other, so a slow one holds up nobody. When the port is full, those make room who have been there for a while
//! and were never admitted: strangers cannot keep out those who have a key by holding connections open.

use std::io;
use std::net::SocketAddr;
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

use crate::certificates::{Certificates, Chain, Protocol};
use crate::connection::{Connection, Origin, REVIEW_EVERY, Review};

/// The first byte of TLS: the content type `handshake` (RFC 8446, 5.1). No request of HTTP begins with it.
const HANDSHAKE: u8 = 22;

/// Connections beyond the bound that are taken for a moment, to be told that the port is full. Further ones wait in the backlog.
const SURPLUS_MAX: usize = 64;

/// Connections that the system holds until they are taken.
const BACKLOG: u32 = 1_024;

/// How long a connection keeps its place at a full port without being admitted.
const STRANGER_MAX: Duration = Duration::from_secs(5);

/// The wait after a connection could not be taken, as when the process has no files left.
pub(crate) const ACCEPT_AGAIN_AFTER: Duration = Duration::from_millis(100);

/// The connections that come, each once its handshake is done. It never ends; dropping it frees the port.
pub type Incoming = BoxStream<'static, Connection>;

/// How a port takes connections.
#[derive(Clone)]
pub struct Listening {
    /// Without them it takes plain text alone.
    pub certificates: Option<Arc<Certificates>>,
    /// What it speaks.
    pub protocol: Protocol,
    /// The most connections at once.
    pub connections_max: usize,
    /// How long the first byte and the handshake may take.
    pub greeting_max: Duration,
    /// Counts a connection that was ended here: `slow`, `handshake` or `connections`.
    pub count: Arc<dyn Fn(&'static str) + Send + Sync>,
}

struct Port {
    listener: TcpListener,
    listening: Listening,
    places: Arc<Semaphore>,
    greetings: JoinSet<Option<Connection>>,
}

impl Listening {
    /// Listens, and says where: with port 0 the system picks one. Must be called within a tokio runtime.
    pub fn on(self, address: SocketAddr) -> io::Result<(Incoming, SocketAddr)> {
        let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        let local = socket.local_addr()?;
        let listener = socket.listen(BACKLOG)?;
        let places = Arc::new(Semaphore::new(self.connections_max + SURPLUS_MAX));
        let port = Port { listener, listening: self, places, greetings: JoinSet::new() };
        Ok((unfold(port, |mut port| async move { Some((port.next().await, port)) }).boxed(), local))
    }

    async fn greet(self, stream: TcpStream, origin: Origin, place: OwnedSemaphorePermit) -> Option<Connection> {
        let from = origin.address;
        let came = Instant::now();
        let places = Arc::clone(place.semaphore());
        let is_in_the_way = move || places.available_permits() < SURPLUS_MAX && came.elapsed() >= STRANGER_MAX;
        let has_had_its_time = async {
            while came.elapsed() < self.greeting_max && !is_in_the_way() {
                sleep(REVIEW_EVERY).await;
            }
        };
        let greeted = tokio::select! {
            greeted = self.handshake(stream, origin) => Some(greeted),
            () = has_had_its_time => None,
        };
        let mut connection = match greeted {
            Some(Ok(connection)) => connection?,
            Some(Err(error)) => {
                tracing::warn!(caller = from.map(tracing::field::display), port = ?self.protocol, %error, "a TLS handshake failed");
                (self.count)("handshake");
                return None;
            }
            None => {
                (self.count)("slow");
                return None;
            }
        };
        connection.place = Some(place);
        Some(connection.reviewed(move |origin| {
            if origin.admitted.get().is_some() {
                return Review::Settled;
            }
            if !origin.is_surplus && !is_in_the_way() {
                return Review::Again;
            }
            (self.count)("connections");
            Review::End("the port has reached its connection limit")
        }))
    }

    /// `None` if the other side goes without a word, as the probe of a load balancer does.
    async fn handshake(&self, stream: TcpStream, origin: Origin) -> io::Result<Option<Connection>> {
        let mut first = [0];
        if !matches!(stream.peek(&mut first).await, Ok(1)) || stream.set_nodelay(true).is_err() {
            return Ok(None);
        }
        let Some(certificates) = self.certificates.clone().filter(|_| first == [HANDSHAKE]) else {
            return Ok(Some(Connection::new(stream, origin)));
        };
        let stream = TlsAcceptor::from(certificates.server(self.protocol)).accept(stream).await?;
        let origin = Origin { transport: CallerTransport::Tls, certificate: Chain::of(stream.get_ref().1), ..origin };
        Ok(Some(Connection::new(stream, origin).reviewed(move |origin| match &origin.certificate {
            None => Review::Settled,
            Some(chain) if certificates.trusts(chain, Duration::ZERO) => Review::Again,
            Some(_) => Review::End("the caller's certificate is no longer valid"),
        })))
    }
}

impl Port {
    async fn next(&mut self) -> Connection {
        loop {
            tokio::select! {
                Some(greeted) = self.greetings.join_next() => {
                    if let Ok(Some(connection)) = greeted {
                        return connection;
                    }
                }
                (stream, from, place) = accept(&self.listener, &self.places) => {
                    let (address, is_surplus) = (Some(from.ip().to_canonical()), self.places.available_permits() < SURPLUS_MAX);
                    let origin = Origin { address, is_surplus, ..Origin::by(CallerTransport::Plain) };
                    self.greetings.spawn(self.listening.clone().greet(stream, origin, place));
                }
            }
        }
    }
}

async fn accept(listener: &TcpListener, places: &Arc<Semaphore>) -> (TcpStream, SocketAddr, OwnedSemaphorePermit) {
    let place = Arc::clone(places).acquire_owned().await.expect("the semaphore is never closed");
    loop {
        match listener.accept().await {
            Ok((stream, from)) => return (stream, from, place),
            Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
            Err(error) => {
                tracing::warn!(%error, "failed to accept a connection");
                sleep(ACCEPT_AGAIN_AFTER).await;
            }
        }
    }
}
