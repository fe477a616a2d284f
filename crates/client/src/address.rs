//! Where a node serves clients.

use std::fmt;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;

use tonic::transport::Uri;

/// The address of a node: a scheme, host and port, or a Unix socket.
///
/// Addresses are compared as strings, so two spellings of the same location are different addresses.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Address(Arc<str>);

/// The error for a string that is not a valid [`Address`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid endpoint `{text}`: expected a URL such as `http://127.0.0.1:7400`")]
pub struct InvalidAddress {
    /// The invalid string.
    pub text: String,
}

impl Address {
    /// Parses `https://host:port`, `http://host:port`, `host:port`, or `unix:PATH` for a node's Unix socket.
    pub fn parse(text: &str) -> Result<Self, InvalidAddress> {
        if let Some(path) = text.strip_prefix("unix:").filter(|path| path.parse::<u16>().is_err()) {
            return Ok(Self(format!("unix:{}", path.strip_prefix("//").unwrap_or(path)).into()));
        }
        let url = if text.contains("://") { text.to_owned() } else { format!("http://{text}") };
        let invalid = || InvalidAddress { text: text.to_owned() };
        let uri: Uri = url.parse().map_err(|_| invalid())?;
        match (uri.scheme_str(), uri.authority()) {
            (Some(scheme @ ("http" | "https")), Some(authority)) if !authority.host().is_empty() => {
                Ok(Self(format!("{scheme}://{authority}").into()))
            }
            _ => Err(invalid()),
        }
    }

    /// Returns the address with `https` instead of `http`.
    pub(crate) fn with_tls(self) -> Self {
        self.0.strip_prefix("http://").map(|host_port| Self(format!("https://{host_port}").into())).unwrap_or(self)
    }

    /// Adapts an address that the cluster advertised to the configured `endpoints`: it uses TLS if they do. Returns
    /// `None` if the client connected by Unix socket, because it then has no API key.
    pub(crate) fn with_transport_of(self, endpoints: &[Self]) -> Option<Self> {
        if self.socket().is_some() || endpoints.iter().any(|endpoints| endpoints.socket().is_some()) {
            return None;
        }
        Some(if endpoints.iter().any(Self::is_tls) { self.with_tls() } else { self })
    }

    pub(crate) fn is_tls(&self) -> bool {
        self.0.starts_with("https:")
    }

    pub(crate) fn socket(&self) -> Option<&Path> {
        self.0.strip_prefix("unix:").map(Path::new)
    }

    /// Whether traffic to this address would cross a network unencrypted.
    pub(crate) fn is_exposed(&self) -> bool {
        let is_local = |host: &str| host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
        self.0.strip_prefix("http://").is_some_and(|host_port| !is_local(baton_net::host_of(host_port)))
    }

    /// Returns the address as a URL.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_parses_with_or_without_a_scheme() {
        let check = |text: &str, expected: Option<&str>| {
            let read = Address::parse(text);
            assert_eq!(read.as_ref().ok().map(Address::as_str), expected, "{text}");
        };
        check("127.0.0.1:7400", Some("http://127.0.0.1:7400"));
        check("http://node-1:7400/", Some("http://node-1:7400"));
        check("https://baton.example", Some("https://baton.example"));
        check("[::1]:7400", Some("http://[::1]:7400"));
        check("unix:///var/lib/baton/admin.sock", Some("unix:/var/lib/baton/admin.sock"));
        check("unix:7400", Some("http://unix:7400"));
        check("", None);
        check("ftp://node-1", None);
        check("two words", None);
    }
}
