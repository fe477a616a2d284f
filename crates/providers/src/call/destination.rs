//! The addresses that a call may go to. Whoever answers for the name of an allowed host must not lead a node to itself, or to the
//! link-local services that tell a machine its credentials.
//!
//! Names are judged in the resolver of the connection, so the address that was judged is the one that is dialled. An address that a URL
//! writes out passes no resolver, and is judged before the request is made.

use std::error::Error;
use std::io;
use std::net::{IpAddr, SocketAddr};

use futures::future::BoxFuture;
use reqwest::Url;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};

/// An address that is not asked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Forbidden {
    #[error(
        "the host resolves to the loopback address {0}: to call this machine, use `localhost` in the URL and in `hosts`"
    )]
    Loopback(IpAddr),
    #[error("the host resolves to the link-local address {0}, which journeys may not call")]
    LinkLocal(IpAddr),
    #[error("the host resolves to the unspecified address {0}, which journeys may not call")]
    Unspecified(IpAddr),
}

impl Forbidden {
    /// The refusal of the resolver, if that is why a request failed.
    pub(crate) fn behind(error: &reqwest::Error) -> Option<Self> {
        let mut causes = std::iter::successors(error.source(), |&cause| cause.source());
        causes.find_map(|cause| cause.downcast_ref::<Self>().copied())
    }
}

/// Finds all addresses of a name.
type Lookup = fn(String) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>>;

/// Resolves a name to those of its addresses that may be asked.
pub(crate) struct Resolver(pub(crate) Lookup);

impl Resolver {
    /// Over the resolver of the system.
    pub(crate) fn system() -> Self {
        Self(|name| Box::pin(async move { tokio::net::lookup_host((name, 0_u16)).await.map(Iterator::collect) }))
    }
}

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        let found = (self.0)(name.as_str().to_owned());
        Box::pin(async move {
            let found = found.await?;
            let addresses: Addrs = Box::new(allowed(name.as_str(), found)?.into_iter());
            Ok(addresses)
        })
    }
}

/// The host of a URL as `hosts` writes it: without a word about it, nothing is asked in the clear.
pub(crate) fn host(url: &Url) -> String {
    let host = url.host_str().unwrap_or_default();
    let host = url.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));
    if url.scheme() == "https" { host } else { format!("{}://{host}", url.scheme()) }
}

/// Judges the host of a URL, if it is an address.
pub(crate) fn check_literal(url: &Url) -> Result<(), Forbidden> {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host.parse().map_or(Ok(()), |address| check(address, true))
}

/// The addresses of a name that may be asked; a refusal if it has only others.
fn allowed(name: &str, mut found: Vec<SocketAddr>) -> Result<Vec<SocketAddr>, Forbidden> {
    let is_localhost = matches!(name, "localhost" | "localhost.");
    let refusal = found.iter().find_map(|address| check(address.ip(), is_localhost).err());
    found.retain(|address| check(address.ip(), is_localhost).is_ok());
    match refusal {
        Some(refusal) if found.is_empty() => Err(refusal),
        _ => Ok(found),
    }
}

/// Loopback passes where the operator has written it out.
fn check(address: IpAddr, is_written_out: bool) -> Result<(), Forbidden> {
    let address = address.to_canonical();
    match address {
        IpAddr::V4(v4) if v4.is_link_local() => Err(Forbidden::LinkLocal(address)),
        IpAddr::V6(v6) if v6.is_unicast_link_local() => Err(Forbidden::LinkLocal(address)),
        // A connection to it reaches this machine.
        _ if address.is_unspecified() => Err(Forbidden::Unspecified(address)),
        _ if address.is_loopback() && !is_written_out => Err(Forbidden::Loopback(address)),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    //! Addresses are judged; nothing here opens a connection.

    use super::*;

    #[test]
    fn a_name_keeps_the_addresses_that_may_be_asked() {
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
            let judged = match allowed(name, addresses.collect()) {
                Ok(kept) => format!("{:?}", kept.iter().map(SocketAddr::ip).collect::<Vec<_>>()),
                Err(refusal) => format!("{refusal:?}"),
            };
            assert_eq!(judged, expected, "{name} at {found}");
        }
    }

    #[test]
    fn of_what_is_written_out_loopback_passes_and_link_local_does_not() {
        let passes = |host: &str| check_literal(&Url::parse(&format!("http://{host}:8080/")).unwrap()).is_ok();
        for host in ["127.0.0.1", "[::1]", "192.0.2.1", "crm.example"] {
            assert!(passes(host), "{host}");
        }
        for host in ["169.254.7.7", "0xa9fe0707", "[::ffff:169.254.7.7]", "[fe80::1]", "0.0.0.0", "[::]"] {
            assert!(!passes(host), "{host}");
        }
    }
}
