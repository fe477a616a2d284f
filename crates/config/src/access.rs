//! The sections `tls` and `limits`: what the ports of a node show, and how much they take.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// The `tls` section: all three files, or none.
#[derive(Debug, Clone, PartialEq, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct TlsConfig {
    /// The node's certificate, followed by intermediate ones.
    pub certificate: Option<PathBuf>,
    /// Its private key.
    pub key: Option<PathBuf>,
    /// The authorities that sign the certificates of nodes.
    #[serde(rename(deserialize = "ca"))]
    pub authority: Option<PathBuf>,
}

impl TlsConfig {
    /// Whether the node has a certificate.
    pub fn is_on(&self) -> bool {
        self.certificate.is_some()
    }

    /// A key that is left out beside others.
    pub(super) fn missing(&self) -> Option<&'static str> {
        let keys = [("tls.certificate", &self.certificate), ("tls.key", &self.key), ("tls.ca", &self.authority)];
        let (missing, _) = keys.iter().find(|(_, file)| file.is_none())?;
        keys.iter().any(|(_, file)| file.is_some()).then_some(missing)
    }
}

/// The `limits` section.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct LimitsConfig {
    /// Connections at `node.grpc`.
    pub connections_max: usize,
    /// Streams that are open there.
    pub streams_max: usize,
    /// How long a handshake may take, and the request of a unary call to arrive. Seconds.
    pub request_seconds: u64,
}

impl Default for LimitsConfig {
    fn default() -> Self {
        Self { connections_max: 20_000, streams_max: 20_000, request_seconds: 60 }
    }
}
