//! Files with certificates and private keys.

use std::fmt::Display;
use std::fs::File;
use std::path::{Path, PathBuf};

use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

/// A file cannot be used for TLS.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}: {reason}", path.display())]
pub struct TlsError {
    path: PathBuf,
    reason: String,
}

/// A file as it was read.
#[derive(PartialEq, Eq)]
pub(crate) struct PemFile {
    path: PathBuf,
    text: String,
}

impl PemFile {
    pub(crate) fn read(path: &Path) -> Result<Self, TlsError> {
        let bytes = File::open(path)
            .and_then(baton_text::read_bytes)
            .map_err(|error| TlsError { path: path.to_owned(), reason: error.to_string() })?;
        // Comments around the blocks may have any encoding, and joined files may lack a line end between them.
        let text = String::from_utf8_lossy(&bytes).replace("-----BEGIN", "\n-----BEGIN");
        Ok(Self { path: path.to_owned(), text })
    }

    /// Wraps text that comes from a cluster's own CA instead of a file.
    pub(crate) fn of_cluster_ca(text: String) -> Self {
        Self { path: "the cluster's CA".into(), text }
    }

    /// Parses the certificates, and fails if there are none.
    pub(crate) fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let all = CertificateDer::pem_slice_iter(self.text.as_bytes()).collect::<Result<Vec<_>, _>>().ok();
        all.filter(|all| !all.is_empty()).ok_or_else(|| {
            self.error("contains no complete certificate: expected PEM that starts with `-----BEGIN CERTIFICATE-----`")
        })
    }

    pub(crate) fn root_store(&self) -> Result<RootCertStore, TlsError> {
        let mut roots = RootCertStore::empty();
        self.certificates()?
            .into_iter()
            .try_for_each(|authority| roots.add(authority))
            .map_err(|error| self.error(error))?;
        Ok(roots)
    }

    pub(crate) fn key(&self) -> Result<PrivateKeyDer<'static>, TlsError> {
        let key = PrivateKeyDer::from_pem_slice(self.text.as_bytes());
        key.map_err(|_| self.error("contains no private key: expected PEM without a passphrase"))
    }

    pub(crate) fn error(&self, reason: impl Display) -> TlsError {
        TlsError { path: self.path.clone(), reason: reason.to_string() }
    }
}
