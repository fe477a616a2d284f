//! The client's configuration.

use std::path::PathBuf;
use std::time::Duration;

use crate::address::{Address, InvalidAddress};
use crate::key::Key;

/// The configuration of a [`Client`](crate::Client). Start with [`ClientConfig::to`] and override fields as needed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientConfig {
    /// Addresses of cluster nodes, as `https://host:port`, `http://host:port` or `unix:PATH`.
    ///
    /// A bare `host:port` uses TLS if `key` or `authority` is set. One endpoint is enough to discover the other nodes.
    /// List several so that the client can still connect when some are down.
    pub endpoints: Vec<String>,
    /// Path to a PEM file with the certificate authorities that sign the nodes' certificates. If it is `None`, the
    /// system's trust store is used.
    pub authority: Option<PathBuf>,
    /// The API key to send with every call.
    pub key: Option<Key>,
    /// How long the client retries events and calls before it gives up.
    pub give_up_after: Duration,
    /// The timeout for a single request that carries events.
    pub call_wait_max: Duration,
    /// The maximum number of concurrent requests for one [`ingest`](crate::Client::ingest). Further requests wait.
    pub calls_in_flight_max: usize,
}

impl ClientConfig {
    /// The default for `give_up_after`: longer than a leader election, but short enough for interactive use.
    pub const GIVE_UP_AFTER: Duration = Duration::from_secs(30);

    /// The default for `call_wait_max`: the longest that a node takes to respond to every event in a batch.
    pub const CALL_WAIT_MAX: Duration = Duration::from_secs(10);

    /// The default for `calls_in_flight_max`: enough to keep three nodes busy, but few enough that a slow node delays
    /// few events.
    pub const CALLS_IN_FLIGHT_MAX: usize = 8;

    /// Returns the default configuration with the given endpoints.
    pub fn to(endpoints: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self {
            endpoints: endpoints.into_iter().map(Into::into).collect(),
            authority: None,
            key: None,
            give_up_after: Self::GIVE_UP_AFTER,
            call_wait_max: Self::CALL_WAIT_MAX,
            calls_in_flight_max: Self::CALLS_IN_FLIGHT_MAX,
        }
    }

    /// Parses an endpoint. Fails if the API key would be sent there unencrypted.
    pub(crate) fn address(&self, text: &str) -> Result<Address, ConfigError> {
        let means_tls = !text.contains("://") && (self.key.is_some() || self.authority.is_some());
        let address = Address::parse(text).map(|address| if means_tls { address.with_tls() } else { address })?;
        if self.key.is_some() && address.is_exposed() { Err(ConfigError::KeyExposed(address)) } else { Ok(address) }
    }
}

/// The error returned when a [`ClientConfig`] is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// `endpoints` is empty.
    #[error("`endpoints` is empty: specify at least one node, such as `http://127.0.0.1:7400`")]
    NoEndpoint,
    /// An endpoint is not a valid URL.
    #[error(transparent)]
    Endpoint(#[from] InvalidAddress),
    /// The certificate authority file cannot be read or used.
    #[error(transparent)]
    Authority(#[from] baton_net::TlsError),
    /// The API key would be sent over the network unencrypted.
    #[error("the API key would be sent unencrypted to {0}: use `https://`")]
    KeyExposed(Address),
    /// `calls_in_flight_max` is 0, so no request could ever be sent.
    #[error("`calls_in_flight_max` must be at least 1")]
    NoCalls,
}
