//! A node's certificate and the certificate authorities (CAs) that it trusts. They come from files, and are reloaded
//! when those change, or they are [managed](crate::managed).
//!
//! The files are accepted only as a working set. While a key has been replaced and its certificate has not, the old
//! pair stays in use.

use std::fmt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Duration;

use baton_model::time::saturating_add;
use jiff::Timestamp;
use rustls::client::danger::ServerCertVerifier;
use rustls::client::{Resumption, WebPkiServerVerifier, verify_server_name};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{CertificateError, ClientConfig, CommonState, Error, RootCertStore, ServerConfig};

use crate::ca::{IssueError, IssuedCertificate};
use crate::managed::CertificateRequest;
use crate::pem::{PemFile, TlsError};

/// A Unix time at which every certificate has expired.
const FAR_FUTURE: Duration = Duration::from_secs(1 << 40);

/// The paths of a node's PEM files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateFiles {
    /// Its certificate, followed by intermediate ones.
    pub certificate: PathBuf,
    /// Its private key.
    pub key: PathBuf,
    /// The CAs that sign the certificates of nodes.
    pub ca: PathBuf,
    /// A host that the certificate has to name.
    pub host: Option<String>,
}

/// The protocol of a port inside TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PortProtocol {
    /// HTTP/2, without a client certificate.
    Grpc,
    /// HTTP/1.1, without a client certificate.
    Http,
    /// HTTP/2, with a client certificate from a trusted CA. With managed certificates, a joining node has none yet.
    Peer,
}

/// A node's certificate, private key and trusted CAs.
pub struct NodeCertificates {
    source: CertificateSource,
    loaded: RwLock<Arc<LoadedTls>>,
    generation: AtomicU64,
}

enum CertificateSource {
    Files(CertificateFiles),
    /// The cluster CA, and the last request with the time at which it was issued.
    Managed(IssuedCertificate, Mutex<(CertificateRequest, Timestamp)>),
}

/// A certificate with its intermediate ones.
#[derive(Debug, Clone)]
pub struct CertificateChain {
    leaf: CertificateDer<'static>,
    intermediates: Vec<CertificateDer<'static>>,
}

/// The TLS configurations that were built from one version of the files.
struct LoadedTls {
    pem_files: [PemFile; 3],
    own: CertificateChain,
    /// When the last of the CAs expires that can vouch for `own`.
    ca_expiry: Option<UnixTime>,
    verifier: Arc<dyn ClientCertVerifier>,
    grpc: Arc<ServerConfig>,
    http: Arc<ServerConfig>,
    peer: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
}

impl NodeCertificates {
    /// Reads the files, and refuses a certificate that another node would refuse.
    pub fn load(files: CertificateFiles) -> Result<Arc<Self>, TlsError> {
        let pem_files = files.read()?;
        Self::new(CertificateSource::Files(files), pem_files)
    }

    /// Issues a managed certificate with the cluster CA.
    pub fn issue(cluster_ca: IssuedCertificate, request: CertificateRequest) -> Result<Arc<Self>, IssueError> {
        let now = now();
        let pem_files = request.issue(&cluster_ca, now)?;
        Ok(Self::new(CertificateSource::Managed(cluster_ca, Mutex::new((request, now))), pem_files)?)
    }

    fn new(source: CertificateSource, pem_files: [PemFile; 3]) -> Result<Arc<Self>, TlsError> {
        let loaded = RwLock::new(Arc::new(LoadedTls::from_pem(pem_files, &source)?));
        Ok(Arc::new(Self { source, loaded, generation: AtomicU64::new(0) }))
    }

    /// Returns the cluster CA if the certificate is managed.
    pub fn cluster_ca(&self) -> Option<&IssuedCertificate> {
        match &self.source {
            CertificateSource::Files(_) => None,
            CertificateSource::Managed(cluster_ca, _) => Some(cluster_ca),
        }
    }

    /// Reads the files again, and returns whether they have changed. After an error the previous ones stay in use.
    /// Blocks on I/O.
    pub fn reload(&self) -> Result<bool, TlsError> {
        let CertificateSource::Files(files) = &self.source else { return Ok(false) };
        let read = files.read()?;
        if read == self.loaded().pem_files {
            return Ok(false);
        }
        self.replace(read).map(|()| true)
    }

    /// Issues a managed certificate again if the request has changed, or half of its lifetime has passed. Returns
    /// whether it did.
    pub fn renew(&self, request: CertificateRequest) -> Result<bool, IssueError> {
        let CertificateSource::Managed(cluster_ca, last) = &self.source else { return Ok(false) };
        let mut last = last.lock().unwrap_or_else(PoisonError::into_inner);
        let (issued, issued_at) = &*last;
        let now = now();
        if *issued == request && now < saturating_add(*issued_at, request.lifetime / 2) {
            return Ok(false);
        }
        self.replace(request.issue(cluster_ca, now)?)?;
        *last = (request, now);
        Ok(true)
    }

    fn replace(&self, pem_files: [PemFile; 3]) -> Result<(), TlsError> {
        let loaded = LoadedTls::from_pem(pem_files, &self.source)?;
        *self.loaded.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(loaded);
        self.outdate_connections();
        Ok(())
    }

    /// Returns when the node's certificate, an intermediate one that it depends on, or its CA expires.
    pub fn expiry(&self) -> Option<Timestamp> {
        let loaded = self.loaded();
        instant(loaded.own.expiry(&*loaded.verifier).into_iter().chain(loaded.ca_expiry).min()?)
    }

    /// Returns why other nodes would now reject this node's certificate, if they would.
    pub fn fault(&self) -> Option<String> {
        let loaded = self.loaded();
        loaded.verify(&loaded.own, Duration::ZERO).err().as_ref().map(explain)
    }

    /// Returns whether this node's certificate is valid for the host of `host:port`.
    pub fn matches_host(&self, address: &str) -> bool {
        self.loaded().own.matches_host(address)
    }

    /// Returns a counter that grows when connections to other nodes should be replaced, before a certificate check
    /// closes them.
    pub fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }

    pub(crate) fn outdate_connections(&self) {
        self.generation.fetch_add(1, Ordering::Release);
    }

    /// Returns whether this chain will be trusted at the time `ahead` from now.
    pub(crate) fn trusts(&self, chain: &CertificateChain, ahead: Duration) -> bool {
        self.loaded().verify(chain, ahead).is_ok()
    }

    pub(crate) fn server(&self, protocol: PortProtocol) -> Arc<ServerConfig> {
        let loaded = self.loaded();
        Arc::clone(match protocol {
            PortProtocol::Grpc => &loaded.grpc,
            PortProtocol::Http => &loaded.http,
            PortProtocol::Peer => &loaded.peer,
        })
    }

    pub(crate) fn client(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.loaded().client)
    }

    fn loaded(&self) -> Arc<LoadedTls> {
        Arc::clone(&self.loaded.read().unwrap_or_else(PoisonError::into_inner))
    }
}

impl fmt::Debug for NodeCertificates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.source {
            CertificateSource::Files(files) => files.fmt(f),
            CertificateSource::Managed(..) => f.write_str("Managed"),
        }
    }
}

impl CertificateFiles {
    fn read(&self) -> Result<[PemFile; 3], TlsError> {
        Ok([PemFile::read(&self.certificate)?, PemFile::read(&self.key)?, PemFile::read(&self.ca)?])
    }
}

impl LoadedTls {
    fn from_pem(from: [PemFile; 3], source: &CertificateSource) -> Result<Self, TlsError> {
        let [certificate, key, authority] = &from;
        let chain = certificate.certificates()?;
        let secret = key.key()?;
        let roots = Arc::new(authority.root_store()?);
        let provider = crypto_provider();
        let verifier = WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider));
        let (verifier, host) = match source {
            CertificateSource::Files(files) => (verifier, files.host.as_deref()),
            CertificateSource::Managed(..) => (verifier.allow_unauthenticated(), None),
        };
        let verifier = verifier.build().map_err(|error| authority.error(error))?;
        let own = CertificateChain { leaf: chain[0].clone(), intermediates: chain[1..].to_vec() };
        let refused = |error: Error| certificate.error(explain(&error));
        verifier.verify_client_cert(&own.leaf, &own.intermediates, UnixTime::now()).map_err(refused)?;
        host.map_or(Ok(()), |host| own.verify_for_host(host, &roots)).map_err(refused)?;

        let server = |clients: Arc<dyn ClientCertVerifier>, alpn: &[&[u8]]| {
            let builder =
                ServerConfig::builder_with_provider(Arc::clone(&provider)).with_safe_default_protocol_versions()?;
            let mut config =
                builder.with_client_cert_verifier(clients).with_single_cert(chain.clone(), secret.clone_key())?;
            config.alpn_protocols = alpn.iter().map(|protocol| protocol.to_vec()).collect();
            Ok(Arc::new(config))
        };
        let grpc = server(WebPkiClientVerifier::no_client_auth(), &[b"h2", b"http/1.1"]).map_err(refused)?;
        let http = server(WebPkiClientVerifier::no_client_auth(), &[b"http/1.1"]).map_err(refused)?;
        let peer = server(Arc::clone(&verifier), &[b"h2"]).map_err(refused)?;
        let client =
            ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().map_err(refused)?;
        let mut client = client.with_root_certificates(roots).with_client_auth_cert(chain, secret).map_err(refused)?;
        client.alpn_protocols = vec![b"h2".to_vec()];
        // A resumed session would not present its certificate again.
        client.resumption = Resumption::disabled();
        let ca_expiry = authority.certificates()?.into_iter().filter_map(|ca| own.expiry_of_signer(ca)).max();
        Ok(Self { pem_files: from, own, ca_expiry, verifier, grpc, http, peer, client: Arc::new(client) })
    }

    fn verify(&self, chain: &CertificateChain, ahead: Duration) -> Result<(), Error> {
        let at = UnixTime::since_unix_epoch(Duration::from_secs(UnixTime::now().as_secs()) + ahead);
        self.verifier.verify_client_cert(&chain.leaf, &chain.intermediates, at).map(drop)
    }
}

impl CertificateChain {
    /// Returns the chain that the other side of a connection presented.
    pub(crate) fn from_session(session: &CommonState) -> Option<Self> {
        let (leaf, intermediates) = session.peer_certificates()?.split_first()?;
        Some(Self { leaf: leaf.clone(), intermediates: intermediates.to_vec() })
    }

    /// Returns whether the certificate is valid for the host of `host:port`.
    pub fn matches_host(&self, address: &str) -> bool {
        let name = ServerName::try_from(host_of(address));
        let leaf = ParsedCertificate::try_from(&self.leaf);
        name.is_ok_and(|name| leaf.is_ok_and(|leaf| verify_server_name(&leaf, &name).is_ok()))
    }

    /// Returns when the first of its certificates expires.
    fn expiry(&self, verifier: &dyn ClientCertVerifier) -> Option<UnixTime> {
        // rustls reveals an expiry only in the error for an expired certificate. A certificate is still valid in its
        // last second, so an error at that time names one that expires earlier.
        let expiry_before = |at: &UnixTime| match verifier.verify_client_cert(&self.leaf, &self.intermediates, *at) {
            Err(Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. })) => Some(not_after),
            _ => None,
        };
        let of_leaf = expiry_before(&UnixTime::since_unix_epoch(FAR_FUTURE));
        std::iter::successors(of_leaf, expiry_before).take(1 + self.intermediates.len()).last()
    }

    /// Returns when a CA expires, if it has signed this chain. rustls ignores that date, but other clients do not.
    fn expiry_of_signer(&self, ca: CertificateDer<'static>) -> Option<UnixTime> {
        let mut roots = RootCertStore::empty();
        roots.add(ca.clone()).ok()?;
        let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), crypto_provider()).build().ok()?;
        verifier.verify_client_cert(&self.leaf, &self.intermediates, UnixTime::now()).ok()?;
        Self { leaf: ca, intermediates: Vec::new() }.expiry(&*verifier)
    }

    fn verify_for_host(&self, host: &str, roots: &Arc<RootCertStore>) -> Result<(), Error> {
        let name = ServerName::try_from(host).map_err(|_| CertificateError::NotValidForName)?;
        let verifier = WebPkiServerVerifier::builder_with_provider(Arc::clone(roots), crypto_provider()).build();
        let verifier = verifier.map_err(|error| Error::General(error.to_string()))?;
        verifier.verify_server_cert(&self.leaf, &self.intermediates, &name, &[], UnixTime::now()).map(drop)
    }
}

/// The host of `host:port`, an IPv6 address without its brackets.
pub fn host_of(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']'])
}

/// Why a certificate is refused, and what to do.
pub(crate) fn explain(error: &Error) -> String {
    match error {
        Error::InconsistentKeys(_) => "the certificate does not match the private key".to_owned(),
        Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature) => {
            "the certificate is not signed by a trusted CA (tls.ca or the join token for a node, --ca for a command)"
                .to_owned()
        }
        Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. }) => {
            format!("the certificate expired at {}: renew it", instant(*not_after).unwrap_or_default())
        }
        Error::InvalidCertificate(
            CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. },
        ) => "a node certificate needs the extended key usages serverAuth and clientAuth".to_owned(),
        Error::InvalidCertificate(error) => error.to_string(),
        error => error.to_string(),
    }
}

/// The time by which rustls judges certificates.
fn now() -> Timestamp {
    instant(UnixTime::now()).unwrap_or_default()
}

fn instant(time: UnixTime) -> Option<Timestamp> {
    Timestamp::from_second(i64::try_from(time.as_secs()).ok()?).ok()
}

#[expect(deprecated, reason = "TLS uses ring like all other cryptography, so it has no post-quantum key exchange")]
pub(crate) fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}
