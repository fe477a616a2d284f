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

use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::{TcpStream, UnixStream};
use tokio_rustls::TlsConnector;
pub use tokio_rustls::client::TlsStream;
use tonic::codegen::Service;
use tonic::transport::{Channel, Endpoint, Error, Uri};
use tonic::{ConnectError, Status};

use crate::certificates::{CertificateChain, NodeCertificates, explain, host_of};
use crate::connection::{CheckedConnection, ConnectionOrigin, ConnectionVerdict};
use crate::pem::{PemFile, TlsError};

/// This long before another node's certificate expires, calls move to a new connection, on which that node presents its
/// renewed certificate.
const RENEW_AHEAD: Duration = Duration::from_secs(15);

/// The certificate authorities (CAs) that a client trusts.
#[derive(Debug, Clone)]
pub struct TrustedCas(pub(crate) Arc<ClientConfig>);

/// How a node calls the others.
#[derive(Debug, Clone)]
pub struct PeerTls {
    /// This node's certificate and trusted CAs.
    pub certificates: Arc<NodeCertificates>,
    /// Until this is set, a node that speaks no TLS is called in plain text.
    pub is_required: Arc<AtomicBool>,
}

/// How to connect to a server.
#[derive(Debug, Clone)]
pub enum Dialer {
    /// TCP.
    Plain,
    /// The Unix socket at this path.
    Socket(PathBuf),
    /// TLS.
    Tls(TrustedCas),
    /// Mutual TLS with the node that advertises this address, even if another address is dialled to reach it.
    Peer(PeerTls, String),
    /// Like `Peer`, for a joining node that has no certificate yet.
    Seed(TrustedCas, String),
}

impl TrustedCas {
    /// Trusts the CAs in a PEM file.
    pub fn from_file(path: &Path) -> Result<Self, TlsError> {
        Ok(Self::from_roots(PemFile::read(path)?.root_store()?))
    }

    /// Trusts the cluster CA with this PEM certificate.
    pub fn from_cluster_ca(certificate: String) -> Result<Self, TlsError> {
        Ok(Self::from_roots(PemFile::of_cluster_ca(certificate).root_store()?))
    }

    /// Trusts the CAs of the operating system.
    pub fn from_system() -> Self {
        Self::with_system(RootCertStore::empty())
    }

    /// Trusts the CAs of the operating system, and those in a PEM file.
    pub fn from_system_and_file(path: &Path) -> Result<Self, TlsError> {
        Ok(Self::with_system(PemFile::read(path)?.root_store()?))
    }

    /// Opens a TLS connection for a protocol other than HTTP.
    pub async fn connect(&self, host: &str, port: u16) -> io::Result<TlsStream<TcpStream>> {
        self.secure(host, TcpStream::connect((host, port)).await?).await
    }

    /// Begins TLS on an open connection to `host`, for a protocol other than HTTP.
    pub async fn secure(&self, host: &str, stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        let mut config = ClientConfig::clone(&self.0);
        config.alpn_protocols.clear();
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        TlsConnector::from(Arc::new(config)).connect(name, stream).await
    }

    fn with_system(mut roots: RootCertStore) -> Self {
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        Self::from_roots(roots)
    }

    fn from_roots(roots: RootCertStore) -> Self {
        let builder = ClientConfig::builder_with_provider(crate::certificates::crypto_provider())
            .with_safe_default_protocol_versions();
        let mut config =
            builder.expect("ring has the default versions").with_root_certificates(roots).with_no_client_auth();
        config.alpn_protocols = vec![b"h2".to_vec()];
        Self(Arc::new(config))
    }
}

impl Dialer {
    /// Returns a channel that connects on first use, and again after its connection breaks. `within` is the timeout of
    /// each connection attempt.
    pub fn lazy(self, endpoint: &Endpoint, within: Duration) -> Channel {
        endpoint.connect_with_connector_lazy(Connector { dialer: self, within })
    }

    /// Like [`Self::lazy`], but connects now.
    pub fn connect(self, endpoint: Endpoint, within: Duration) -> BoxFuture<'static, Result<Channel, Error>> {
        Box::pin(async move { endpoint.connect_with_connector(Connector { dialer: self, within }).await })
    }

    pub(crate) async fn dial(self, address: &str) -> io::Result<CheckedConnection> {
        match self {
            Self::Plain => {
                Ok(CheckedConnection::new(tcp(address).await?, ConnectionOrigin::new(CallerTransport::Plain)))
            }
            Self::Socket(path) => Ok(CheckedConnection::new(
                UnixStream::connect(path).await?,
                ConnectionOrigin::new(CallerTransport::Socket),
            )),
            Self::Tls(TrustedCas(config)) => handshake(tcp(address).await?, config, address).await,
            Self::Seed(TrustedCas(config), advertised) => handshake(tcp(address).await?, config, &advertised).await,
            Self::Peer(tls, advertised) => tls.dial(address, &advertised).await,
        }
    }
}

impl PeerTls {
    async fn dial(self, address: &str, advertised: &str) -> io::Result<CheckedConnection> {
        let Self { certificates, is_required } = self;
        let is_required = move || is_required.load(Ordering::Relaxed);
        match handshake(tcp(address).await?, certificates.client(), advertised).await {
            Ok(connection) => Ok(connection.with_check(certificate_check(certificates))),
            Err(error) if error.kind() == io::ErrorKind::Unsupported && !is_required() => {
                let plain = CheckedConnection::new(tcp(address).await?, ConnectionOrigin::new(CallerTransport::Plain));
                Ok(plain.with_check(move |_| {
                    if is_required() {
                        ConnectionVerdict::Close("the cluster is secured and requires TLS")
                    } else {
                        ConnectionVerdict::CheckAgain
                    }
                }))
            }
            Err(error) => Err(error),
        }
    }
}

/// Returns a check that closes a connection once the other node's certificate is invalid. That is at least one check
/// after new calls have moved off the connection.
fn certificate_check(certificates: Arc<NodeCertificates>) -> impl FnMut(&ConnectionOrigin) -> ConnectionVerdict {
    let mut is_outdated = false;
    move |origin| {
        let trusts = |ahead| origin.certificate.as_ref().is_some_and(|chain| certificates.trusts(chain, ahead));
        // Otherwise a node that no peer can call any more would keep leading over its old connections.
        if certificates.fault().is_some() {
            return ConnectionVerdict::Close("this node's certificate is no longer valid");
        }
        if is_outdated && !trusts(Duration::ZERO) {
            return ConnectionVerdict::Close("the other node's certificate is no longer valid");
        }
        if !is_outdated && !trusts(RENEW_AHEAD) {
            certificates.outdate_connections();
            is_outdated = true;
        }
        ConnectionVerdict::CheckAgain
    }
}

async fn tcp(address: &str) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// The error is of the kind `Unsupported` if the other side does not answer in TLS at all.
async fn handshake(stream: TcpStream, config: Arc<ClientConfig>, address: &str) -> io::Result<CheckedConnection> {
    let name = ServerName::try_from(host_of(address).to_owned()).map_err(io::Error::other)?;
    let stream = TlsConnector::from(config).connect(name, stream).await.map_err(|error| {
        match error.get_ref().and_then(|cause| cause.downcast_ref()) {
            None | Some(rustls::Error::InvalidMessage(_)) => io::Error::new(
                io::ErrorKind::Unsupported,
                "the server did not respond with TLS: check that its cluster is secured, or that it has a `tls` section",
            ),
            Some(cause) => io::Error::other(explain(cause)),
        }
    })?;
    let origin = ConnectionOrigin {
        certificate: CertificateChain::from_session(stream.get_ref().1),
        ..ConnectionOrigin::new(CallerTransport::Tls)
    };
    Ok(CheckedConnection::new(stream, origin))
}

/// Applies the connect timeout itself, because only then does tonic report a timeout as a request that was never sent.
struct Connector {
    dialer: Dialer,
    within: Duration,
}

impl Service<Uri> for Connector {
    type Response = TokioIo<CheckedConnection>;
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
