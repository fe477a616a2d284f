//! Parses `host:port` addresses, where the host is a name or an IP address.

use std::io;
use std::net::ToSocketAddrs;
use std::net::{Ipv6Addr, SocketAddr};

use serde::de::Deserializer;

use super::parse_with::ParseWith;
use crate::Config;

/// Why a text is not an address. The message is worded to follow the name of the key.
#[derive(Debug, thiserror::Error)]
pub enum AddressError {
    /// It has only a port.
    #[error("must include a host (found `{text}`): use `0.0.0.0:{port}` for all interfaces, or `127.0.0.1:{port}`")]
    NoHost {
        /// The address as it was written.
        text: String,
        /// What follows its colon.
        port: String,
    },
    /// It is a URL.
    #[error("must be `{address}`, without a scheme (found `{text}`)")]
    Scheme {
        /// The address as it was written.
        text: String,
        /// What follows its scheme.
        address: String,
    },
    /// It is not a host and a port.
    #[error("must {expected} (found `{text}`)")]
    Malformed {
        /// The address as it was written.
        text: String,
        /// The rule that it breaks.
        expected: &'static str,
    },
    /// Its host name has no address.
    #[error("must have a host name that resolves (found `{text}`): {source}")]
    Unresolved {
        /// The address as it was written.
        text: String,
        /// The resolver's error.
        source: io::Error,
    },
}

/// Parses a listen address such as `127.0.0.1:7400`, `localhost:7400` or `[::1]:7400`. Other host names are resolved.
pub fn listen_address(text: &str) -> Result<SocketAddr, AddressError> {
    let text = text.trim();
    if let Ok(address) = text.parse() {
        return Ok(address);
    }
    let port = text.strip_prefix('*').unwrap_or(text).strip_prefix(':');
    if let Some(port) = port.filter(|port| !port.contains(':')) {
        return Err(AddressError::NoHost { text: text.to_owned(), port: port.to_owned() });
    }
    let (host, port) = host_and_port(text)?;
    if host.eq_ignore_ascii_case("localhost") {
        // Clients connect to this address by default, whatever else `localhost` resolves to.
        return Ok(([127, 0, 0, 1], port).into());
    }
    let unresolved = |source| AddressError::Unresolved { text: text.to_owned(), source };
    let found = (host, port).to_socket_addrs().map_err(unresolved)?;
    found.min_by_key(SocketAddr::is_ipv6).ok_or_else(|| unresolved(io::Error::other("use an address of this machine")))
}

/// Splits `host:port`.
pub fn host_and_port(text: &str) -> Result<(&str, u16), AddressError> {
    let advise = |expected| Err(AddressError::Malformed { text: text.to_owned(), expected });
    if let Some((_, address)) = text.split_once("://") {
        return Err(AddressError::Scheme { text: text.to_owned(), address: address.trim_end_matches('/').to_owned() });
    }
    if text.parse::<Ipv6Addr>().is_ok() || text.starts_with('[') && text.ends_with(']') {
        return advise("be an IPv6 address in brackets followed by a port, such as `[::1]:7400`");
    }
    let Some((host, port)) = text.rsplit_once(':') else {
        return advise("be a host and a port, such as `127.0.0.1:7400`");
    };
    let Ok(port) = port.parse() else {
        return advise("end in a port from 0 to 65535");
    };
    if host.is_empty() || host.contains(['/', ' ', '@']) || host.contains(':') && !host.starts_with('[') {
        return advise("be a host and a port, such as `127.0.0.1:7400`");
    }
    Ok((host, port))
}

/// Reads an address to listen on.
pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<SocketAddr, D::Error> {
    deserializer.deserialize_str(ParseWith(listen_address))
}

/// The addresses at which a node is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdvertisedAddresses {
    /// The address for other nodes.
    pub peer: String,
    /// The address for clients.
    pub grpc: String,
}

impl AdvertisedAddresses {
    /// Returns the configured advertised addresses, or else the listen addresses.
    pub fn from_config(config: &Config) -> Self {
        let address_for = |advertised: &str, bound: SocketAddr| match advertised {
            "" => bound.to_string(),
            address => address.to_owned(),
        };
        let node = &config.node;
        Self { peer: address_for(&node.advertise_peer, node.peer), grpc: address_for(&node.advertise_grpc, node.grpc) }
    }
}

#[cfg(test)]
mod tests;
