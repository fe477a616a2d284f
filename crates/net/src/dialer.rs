//! How the connections of a gRPC channel are opened.

use std::io;
use std::iter::successors;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use baton_model::access::CallerTransport;
use futures::future::BoxFuture;
use hyper_util::rt::TokioIo;
use rustls::crypto::ring::default_provider;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::{TcpStream, UnixStream};
use tokio_rustls::TlsConnector;
use tonic::codegen::Service;
use tonic::transport::{Channel, Endpoint, Error, Uri};
use tonic::{ConnectError, Status};

use crate::certificates::{Certificates, Chain, explain, host_of};
use crate::connection::{Connection, Origin, Review};
use crate::pem::{Pem, TlsError};

/// So long before the certificate that another node has shown ends, calls move to a new connection, on which it shows its renewed one.
const RENEW_AHEAD: Duration = Duration::from_secs(15);

/// The authorities whose servers a client believes.
#[derive(Debug, Clone)]
pub struct Trust(pub(crate) Arc<ClientConfig>);

/// How a node calls the others.
#[derive(Debug, Clone)]
pub struct PeerTls {
    /// What it shows, and whom it believes.
    pub certificates: Arc<Certificates>,
    /// Until this is set, a node that speaks no TLS is called in plain text.
    pub is_required: Arc<AtomicBool>,
}

/// A way to one server.
#[derive(Debug, Clone)]
pub enum Dialer {
    /// TCP.
    Plain,
    /// The Unix socket there.
    Socket(PathBuf),
    /// TLS.
    Tls(Trust),
    /// Mutual TLS with the node that advertises this address, whichever one is dialled for it.
    Peer(PeerTls, String),
}

impl Trust {
    /// Those of a PEM file.
    pub fn of_file(path: &Path) -> Result<Self, TlsError> {
        Ok(Self::of(Pem::read(path)?.authorities()?))
    }

    /// Those of this machine.
    pub fn of_system() -> Self {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        Self::of(roots)
    }

    fn of(roots: RootCertStore) -> Self {
        let builder =
            ClientConfig::builder_with_provider(Arc::new(default_provider())).with_safe_default_protocol_versions();
        let mut config =
            builder.expect("ring has the default versions").with_root_certificates(roots).with_no_client_auth();
        config.alpn_protocols = vec![b"h2".to_vec()];
        Self(Arc::new(config))
    }
}

impl Dialer {
    /// A channel that connects when it is first used, and again when its connection broke; each time `within` so long.
    pub fn lazy(self, endpoint: &Endpoint, within: Duration) -> Channel {
        endpoint.connect_with_connector_lazy(Connector { dialer: self, within })
    }

    /// The same, connected now.
    pub fn connect(self, endpoint: Endpoint, within: Duration) -> BoxFuture<'static, Result<Channel, Error>> {
        Box::pin(async move { endpoint.connect_with_connector(Connector { dialer: self, within }).await })
    }

    pub(crate) async fn dial(self, address: &str) -> io::Result<Connection> {
        match self {
            Self::Plain => Ok(Connection::new(tcp(address).await?, Origin::by(CallerTransport::Plain))),
            Self::Socket(path) => {
                Ok(Connection::new(UnixStream::connect(path).await?, Origin::by(CallerTransport::Socket)))
            }
            Self::Tls(Trust(config)) => handshake(tcp(address).await?, config, address).await,
            Self::Peer(tls, advertised) => tls.dial(address, &advertised).await,
        }
    }
}

impl PeerTls {
    async fn dial(self, address: &str, advertised: &str) -> io::Result<Connection> {
        let Self { certificates, is_required } = self;
        let is_required = move || is_required.load(Ordering::Relaxed);
        match handshake(tcp(address).await?, certificates.client(), advertised).await {
            Ok(connection) => Ok(connection.reviewed(while_trusted(certificates))),
            Err(error) if error.kind() == io::ErrorKind::Unsupported && !is_required() => {
                let plain = Connection::new(tcp(address).await?, Origin::by(CallerTransport::Plain));
                Ok(plain.reviewed(move |_| {
                    if is_required() { Review::End("the cluster is secured and requires TLS") } else { Review::Again }
                }))
            }
            Err(error) => Err(error),
        }
    }
}

/// Ends a connection to a node whose certificate has ended, one review after new calls have left it at the earliest.
fn while_trusted(certificates: Arc<Certificates>) -> impl FnMut(&Origin) -> Review {
    let mut is_outdated = false;
    move |origin| {
        let trusts = |ahead| origin.certificate.as_ref().is_some_and(|chain| certificates.trusts(chain, ahead));
        // On a connection from before, a node would go on leading that nobody can call any more.
        if certificates.fault().is_some() {
            return Review::End("this node's certificate is no longer valid");
        }
        if is_outdated && !trusts(Duration::ZERO) {
            return Review::End("the other node's certificate is no longer valid");
        }
        if !is_outdated && !trusts(RENEW_AHEAD) {
            certificates.outdate_connections();
            is_outdated = true;
        }
        Review::Again
    }
}

async fn tcp(address: &str) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// The error is of the kind `Unsupported` if the other side does not answer in TLS at all.
async fn handshake(stream: TcpStream, config: Arc<ClientConfig>, address: &str) -> io::Result<Connection> {
    let name = ServerName::try_from(host_of(address).to_owned()).map_err(io::Error::other)?;
    let stream = TlsConnector::from(config).connect(name, stream).await.map_err(|error| {
        match error.get_ref().and_then(|cause| cause.downcast_ref()) {
            None | Some(rustls::Error::InvalidMessage(_)) => io::Error::new(
                io::ErrorKind::Unsupported,
                "the server did not respond with TLS: check that its configuration has a `tls` section",
            ),
            Some(cause) => io::Error::other(explain(cause)),
        }
    })?;
    let origin = Origin { certificate: Chain::of(stream.get_ref().1), ..Origin::by(CallerTransport::Tls) };
    Ok(Connection::new(stream, origin))
}

/// Bounds the time itself: only then does tonic say of a timeout that nothing was sent.
struct Connector {
    dialer: Dialer,
    within: Duration,
}

impl Service<Uri> for Connector {
    type Response = TokioIo<Connection>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Self::Response>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let port = uri.port_u16().unwrap_or(if uri.scheme_str() == Some("https") { 443 } else { 80 });
        let address = format!("{}:{port}", uri.host().unwrap_or_default());
        let dialer = self.dialer.clone();
        let within = self.within;
        Box::pin(async move { Ok(TokioIo::new(tokio::time::timeout(within, dialer.dial(&address)).await??)) })
    }
}

/// Whether a call failed because there was no connection to send it on, so that it certainly had no effect.
pub fn was_not_sent(status: &Status) -> bool {
    successors(std::error::Error::source(status), |&error| error.source())
        .any(<dyn std::error::Error>::is::<ConnectError>)
}
