//! Parses `host:port` addresses, where the host is a name or an IP address.

use std::net::ToSocketAddrs;
use std::net::{Ipv6Addr, SocketAddr};

use serde::de::Deserializer;

use super::parse_with::ParseWith;
use crate::Config;

/// Parses a listen address such as `127.0.0.1:7400`, `localhost:7400` or `[::1]:7400`. Other host names are resolved.
/// The error says what was expected, and is worded to follow the name of the key.
pub fn listen_address(text: &str) -> Result<SocketAddr, String> {
    let text = text.trim();
    if let Ok(address) = text.parse() {
        return Ok(address);
    }
    let port = text.strip_prefix('*').unwrap_or(text).strip_prefix(':');
    if let Some(port) = port.filter(|port| !port.contains(':')) {
        return Err(format!(
            "must include a host (found `{text}`): use `0.0.0.0:{port}` for all interfaces, or `127.0.0.1:{port}`"
        ));
    }
    let (host, port) = host_and_port(text)?;
    if host.eq_ignore_ascii_case("localhost") {
        // Clients connect to this address by default, whatever else `localhost` resolves to.
        return Ok(([127, 0, 0, 1], port).into());
    }
    let found = (host, port)
        .to_socket_addrs()
        .map_err(|error| format!("must have a host name that resolves (found `{text}`): {error}"))?;
    let mut found: Vec<SocketAddr> = found.collect();
    found.sort_by_key(SocketAddr::is_ipv6);
    found
        .into_iter()
        .next()
        .ok_or_else(|| format!("must have a host name that resolves (found `{text}`): use an address of this machine"))
}

/// Splits `host:port`. Errors are worded like those of [`listen_address`].
pub fn host_and_port(text: &str) -> Result<(&str, u16), String> {
    let advise = |advice: &str| Err(format!("{advice} (found `{text}`)"));
    if let Some((_, address)) = text.split_once("://") {
        return advise(&format!("must be `{}`, without a scheme", address.trim_end_matches('/')));
    }
    if text.parse::<Ipv6Addr>().is_ok() || text.starts_with('[') && text.ends_with(']') {
        return advise("must be an IPv6 address in brackets followed by a port, such as `[::1]:7400`");
    }
    let Some((host, port)) = text.rsplit_once(':') else {
        return advise("must be a host and a port, such as `127.0.0.1:7400`");
    };
    let Ok(port) = port.parse() else {
        return advise("must end in a port from 0 to 65535");
    };
    if host.is_empty() || host.contains(['/', ' ', '@']) || host.contains(':') && !host.starts_with('[') {
        return advise("must be a host and a port, such as `127.0.0.1:7400`");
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
