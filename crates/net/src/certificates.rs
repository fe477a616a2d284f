//! The certificate of a node and the authorities that it trusts, read again when their files change.
//!
//! Files count only as a whole that works: while a key is replaced and its certificate is not yet, the old pair goes on.

use std::fmt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use jiff::Timestamp;
use rustls::client::danger::ServerCertVerifier;
use rustls::client::{Resumption, WebPkiServerVerifier, verify_server_name};
use rustls::crypto::ring::default_provider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{CertificateError, ClientConfig, CommonState, Error, RootCertStore, ServerConfig};

use crate::pem::{Pem, TlsError};

/// Later than any certificate ends.
const FOR_EVER: Duration = Duration::from_secs(1 << 40);

/// Where a node finds them, as PEM.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateFiles {
    /// Its certificate, followed by intermediate ones.
    pub certificate: PathBuf,
    /// Its private key.
    pub key: PathBuf,
    /// The authorities that sign the certificates of nodes.
    pub authority: PathBuf,
    /// A host that the certificate has to name.
    pub host: Option<String>,
}

/// What a port speaks within TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    /// HTTP/2, to anybody.
    Grpc,
    /// HTTP/1.1, to anybody.
    Http,
    /// HTTP/2, to those who show a certificate of a trusted authority.
    Peer,
}

/// What a node proves itself with, and whom it trusts.
pub struct Certificates {
    files: CertificateFiles,
    loaded: RwLock<Arc<Loaded>>,
    generation: AtomicU64,
}

/// A certificate with its intermediate ones.
#[derive(Debug, Clone)]
pub struct Chain {
    leaf: CertificateDer<'static>,
    intermediates: Vec<CertificateDer<'static>>,
}

struct Loaded {
    from: [Pem; 3],
    own: Chain,
    verifier: Arc<dyn ClientCertVerifier>,
    grpc: Arc<ServerConfig>,
    http: Arc<ServerConfig>,
    peer: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
}

impl Certificates {
    /// Reads the files, and refuses a certificate that another node would refuse.
    pub fn load(files: CertificateFiles) -> Result<Arc<Self>, TlsError> {
        let loaded = Loaded::of(files.read()?, files.host.as_deref())?;
        Ok(Arc::new(Self { files, loaded: RwLock::new(Arc::new(loaded)), generation: AtomicU64::new(0) }))
    }

    /// Reads the files again, and says whether they have changed. After an error the old ones hold. Blocks.
    pub fn reload(&self) -> Result<bool, TlsError> {
        let read = self.files.read()?;
        if read == self.loaded().from {
            return Ok(false);
        }
        let loaded = Loaded::of(read, self.files.host.as_deref())?;
        *self.loaded.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(loaded);
        self.outdate_connections();
        Ok(true)
    }

    /// When the node's own certificate ends.
    pub fn expiry(&self) -> Option<Timestamp> {
        let loaded = self.loaded();
        // rustls tells the end of a certificate only when it refuses one for it.
        match loaded.verify(&loaded.own, FOR_EVER) {
            Err(Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. })) => instant(not_after),
            _ => None,
        }
    }

    /// Why others refuse the node's own certificate by now, if they do.
    pub fn fault(&self) -> Option<String> {
        let loaded = self.loaded();
        loaded.verify(&loaded.own, Duration::ZERO).err().as_ref().map(explain)
    }

    /// Grows when connections to other nodes should make way for new ones, before they are ended over a certificate.
    pub fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }

    pub(crate) fn outdate_connections(&self) {
        self.generation.fetch_add(1, Ordering::Release);
    }

    /// Whether a node with this certificate is let in, so far ahead of now.
    pub(crate) fn trusts(&self, chain: &Chain, ahead: Duration) -> bool {
        self.loaded().verify(chain, ahead).is_ok()
    }

    pub(crate) fn server(&self, protocol: Protocol) -> Arc<ServerConfig> {
        let loaded = self.loaded();
        Arc::clone(match protocol {
            Protocol::Grpc => &loaded.grpc,
            Protocol::Http => &loaded.http,
            Protocol::Peer => &loaded.peer,
        })
    }

    pub(crate) fn client(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.loaded().client)
    }

    fn loaded(&self) -> Arc<Loaded> {
        Arc::clone(&self.loaded.read().unwrap_or_else(PoisonError::into_inner))
    }
}

impl fmt::Debug for Certificates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.files.fmt(f)
    }
}

impl CertificateFiles {
    fn read(&self) -> Result<[Pem; 3], TlsError> {
        Ok([Pem::read(&self.certificate)?, Pem::read(&self.key)?, Pem::read(&self.authority)?])
    }
}

impl Loaded {
    fn of(from: [Pem; 3], host: Option<&str>) -> Result<Self, TlsError> {
        let [certificate, key, authority] = &from;
        let chain = certificate.certificates()?;
        let secret = key.key()?;
        let roots = Arc::new(authority.authorities()?);
        let provider = Arc::new(default_provider());
        let verifier = WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider)).build();
        let verifier = verifier.map_err(|error| authority.wrong(error))?;
        let own = Chain { leaf: chain[0].clone(), intermediates: chain[1..].to_vec() };
        let refused = |error: Error| certificate.wrong(explain(&error));
        verifier.verify_client_cert(&own.leaf, &own.intermediates, UnixTime::now()).map_err(refused)?;
        host.map_or(Ok(()), |host| own.serves(host, &roots)).map_err(refused)?;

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
        // A resumed session shows no certificate anew.
        client.resumption = Resumption::disabled();
        Ok(Self { from, own, verifier, grpc, http, peer, client: Arc::new(client) })
    }

    fn verify(&self, chain: &Chain, ahead: Duration) -> Result<(), Error> {
        let at = UnixTime::since_unix_epoch(Duration::from_secs(UnixTime::now().as_secs()) + ahead);
        self.verifier.verify_client_cert(&chain.leaf, &chain.intermediates, at).map(drop)
    }
}

impl Chain {
    /// What the other side of a connection has shown.
    pub(crate) fn of(session: &CommonState) -> Option<Self> {
        let (leaf, intermediates) = session.peer_certificates()?.split_first()?;
        Some(Self { leaf: leaf.clone(), intermediates: intermediates.to_vec() })
    }

    /// Whether it names the host of `host:port`.
    pub fn names(&self, address: &str) -> bool {
        let name = ServerName::try_from(host_of(address));
        let leaf = ParsedCertificate::try_from(&self.leaf);
        name.is_ok_and(|name| leaf.is_ok_and(|leaf| verify_server_name(&leaf, &name).is_ok()))
    }

    fn serves(&self, host: &str, roots: &Arc<RootCertStore>) -> Result<(), Error> {
        let name = ServerName::try_from(host).map_err(|_| CertificateError::NotValidForName)?;
        let verifier =
            WebPkiServerVerifier::builder_with_provider(Arc::clone(roots), Arc::new(default_provider())).build();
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
            "the certificate is not signed by a trusted CA (tls.ca for a node, --ca for a command)".to_owned()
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

fn instant(time: UnixTime) -> Option<Timestamp> {
    Timestamp::from_second(i64::try_from(time.as_secs()).ok()?).ok()
}
