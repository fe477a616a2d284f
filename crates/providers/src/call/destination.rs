//! Restricts the IP addresses that a call may reach (SSRF protection). The DNS records of an allowed host must not be
//! able to point a node at itself, or at the link-local services that hand out a machine's credentials.
//!
//! Host names are checked in the connection's resolver, so the checked address is the one that is dialled. An IP
//! literal in a URL bypasses the resolver, and is checked before the request is made.

use std::error::Error;
use std::io;
use std::net::{IpAddr, SocketAddr};

use futures::future::BoxFuture;
use reqwest::Url;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};

/// The host is, or resolves to, an address that must not be called.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ForbiddenAddressError {
    #[error(
        "the host resolves to the loopback address {0}: to call this machine, use `localhost` in the URL and in `hosts`"
    )]
    Loopback(IpAddr),
    #[error("the host resolves to the link-local address {0}, which journeys may not call")]
    LinkLocal(IpAddr),
    #[error("the host resolves to the unspecified address {0}, which journeys may not call")]
    Unspecified(IpAddr),
}

impl ForbiddenAddressError {
    /// Returns the resolver's refusal, if it is among the causes of `error`.
    pub(crate) fn find_in(error: &reqwest::Error) -> Option<Self> {
        let mut causes = std::iter::successors(error.source(), |&cause| cause.source());
        causes.find_map(|cause| cause.downcast_ref::<Self>().copied())
    }
}

/// Finds all addresses of a name.
type DnsLookup = fn(String) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>>;

/// A DNS resolver that returns only allowed addresses.
pub(crate) struct FilteringResolver(pub(crate) DnsLookup);

impl FilteringResolver {
    /// Creates a resolver that filters the results of the system's resolver.
    pub(crate) fn system() -> Self {
        Self(|name| Box::pin(async move { tokio::net::lookup_host((name, 0_u16)).await.map(Iterator::collect) }))
    }
}

impl Resolve for FilteringResolver {
    fn resolve(&self, name: Name) -> Resolving {
        let found = (self.0)(name.as_str().to_owned());
        Box::pin(async move {
            let found = found.await?;
            let addresses: Addrs = Box::new(allowed_addresses(name.as_str(), found)?.into_iter());
            Ok(addresses)
        })
    }
}

/// Formats the host of a URL like an entry of the `hosts` setting. Any scheme but `https` is included, so plaintext
/// must be allowed explicitly.
pub(crate) fn host(url: &Url) -> String {
    let host = url.host_str().unwrap_or_default();
    let host = url.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));
    if url.scheme() == "https" { host } else { format!("{}://{host}", url.scheme()) }
}

/// Checks the host of a URL if it is an IP literal.
pub(crate) fn check_literal(url: &Url) -> Result<(), ForbiddenAddressError> {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host.parse().map_or(Ok(()), |address| check(address, true))
}

/// Keeps the allowed addresses of `name`. Fails if it has only forbidden ones.
fn allowed_addresses(name: &str, mut found: Vec<SocketAddr>) -> Result<Vec<SocketAddr>, ForbiddenAddressError> {
    let is_localhost = matches!(name, "localhost" | "localhost.");
    let refusal = found.iter().find_map(|address| check(address.ip(), is_localhost).err());
    found.retain(|address| check(address.ip(), is_localhost).is_ok());
    match refusal {
        Some(refusal) if found.is_empty() => Err(refusal),
        _ => Ok(found),
    }
}

/// Checks one address. Loopback is allowed only if the operator named it explicitly, by IP literal or as `localhost`.
fn check(address: IpAddr, is_explicit: bool) -> Result<(), ForbiddenAddressError> {
    let address = address.to_canonical();
    match address {
        IpAddr::V4(v4) if v4.is_link_local() => Err(ForbiddenAddressError::LinkLocal(address)),
        IpAddr::V6(v6) if v6.is_unicast_link_local() => Err(ForbiddenAddressError::LinkLocal(address)),
        // A connection to the unspecified address reaches this machine.
        _ if address.is_unspecified() => Err(ForbiddenAddressError::Unspecified(address)),
        _ if address.is_loopback() && !is_explicit => Err(ForbiddenAddressError::Loopback(address)),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    //! Tests of the address checks. None opens a connection.

    use super::*;

    #[test]
    fn resolution_keeps_only_allowed_addresses() {
        for (name, found, expected) in [
            ("crm.example", "192.0.2.1 10.0.0.1 fd00::1", "[192.0.2.1, 10.0.0.1, fd00::1]"),
            ("crm.example", "fe80::1 127.0.0.1 192.0.2.1", "[192.0.2.1]"),
            ("crm.example", "127.8.0.1 ::1 ::ffff:127.0.0.1", "Loopback(127.8.0.1)"),
            ("crm.example", "169.254.7.7 ::ffff:169.254.7.7 fe80::1 febf::1", "LinkLocal(169.254.7.7)"),
            ("crm.example", "0.0.0.0 :: ::ffff:0.0.0.0", "Unspecified(0.0.0.0)"),
            ("localhost.example", "127.0.0.1", "Loopback(127.0.0.1)"),
            ("localhost", "::1 fe80::1 127.0.0.1", "[::1, 127.0.0.1]"),
        ] {
            let addresses = found.split(' ').map(|address| SocketAddr::new(address.parse().unwrap(), 0));
            let judged = match allowed_addresses(name, addresses.collect()) {
                Ok(kept) => format!("{:?}", kept.iter().map(SocketAddr::ip).collect::<Vec<_>>()),
                Err(refusal) => format!("{refusal:?}"),
            };
            assert_eq!(judged, expected, "{name} at {found}");
        }
    }

    #[test]
    fn literal_loopback_is_allowed_but_link_local_is_not() {
        let passes = |host: &str| check_literal(&Url::parse(&format!("http://{host}:8080/")).unwrap()).is_ok();
        for host in ["127.0.0.1", "[::1]", "192.0.2.1", "crm.example"] {
            assert!(passes(host), "{host}");
        }
        for host in ["169.254.7.7", "0xa9fe0707", "[::ffff:169.254.7.7]", "[fe80::1]", "0.0.0.0", "[::]"] {
            assert!(!passes(host), "{host}");
        }
    }
}
