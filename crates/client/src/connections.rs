//! One connection per node, opened on first use and reopened after a failure.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use baton_net::{Dialer, TlsError, TrustedCas};
use tonic::transport::{self, Endpoint, Error};

use crate::address::Address;
use crate::channel::Channel;
use crate::config::ClientConfig;
use crate::key::Key;
use crate::node::Node;

/// The connect timeout, after which another node is tried.
const CONNECT_WAIT_MAX: Duration = Duration::from_secs(2);

/// A node that is silent for this long is pinged.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(2);

/// The timeout of a ping, after which all calls on the connection fail. This detects a paused or partitioned node even
/// if its machine still accepts packets.
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(3);

/// The connections of a client.
#[derive(Debug)]
pub(crate) struct NodeConnections {
    open: Mutex<BTreeMap<Address, Node>>,
    /// The trusted CAs. The system's are loaded only when needed.
    trust: OnceLock<TrustedCas>,
    key: Option<Key>,
}

impl NodeConnections {
    pub(crate) fn new(config: &ClientConfig) -> Result<Self, TlsError> {
        let trust = config.authority.as_deref().map(TrustedCas::from_file).transpose()?;
        Ok(Self { open: Mutex::default(), trust: trust.map_or_default(OnceLock::from), key: config.key.clone() })
    }

    /// Returns the node at `address`, which connects on first use.
    pub(crate) fn get_or_create(&self, address: &Address) -> Node {
        let lazy = || Node::new(self.channel(address, self.dialer(address).lazy(&endpoint(address), CONNECT_WAIT_MAX)));
        self.open().entry(address.clone()).or_insert_with(lazy).clone()
    }

    /// Connects to the node at `address` now.
    pub(crate) async fn connect(&self, address: &Address) -> Result<Node, Error> {
        let node = Node::new(self.dial(address).await?);
        self.open().insert(address.clone(), node.clone());
        Ok(node)
    }

    /// Opens a dedicated connection.
    pub(crate) async fn dial(&self, address: &Address) -> Result<Channel, Error> {
        Ok(self.channel(address, self.dialer(address).connect(endpoint(address), CONNECT_WAIT_MAX).await?))
    }

    /// Drops the connections to addresses that are no longer known.
    pub(crate) fn retain(&self, is_known: impl Fn(&Address) -> bool) {
        self.open().retain(|address, _| is_known(address));
    }

    fn dialer(&self, address: &Address) -> Dialer {
        match address.socket() {
            Some(path) => Dialer::Socket(path.to_owned()),
            None if address.is_tls() => Dialer::Tls(self.trust.get_or_init(TrustedCas::from_system).clone()),
            None => Dialer::Plain,
        }
    }

    /// Adds the API key to a connection, unless it would cross a network unencrypted. A client that connected locally
    /// in plaintext may learn of remote nodes.
    fn channel(&self, address: &Address, connection: transport::Channel) -> Channel {
        let key = self.key.as_ref().filter(|_| !address.is_exposed());
        Channel { connection, authorization: key.map(Key::authorization) }
    }

    /// Locks the map. Poisoning is ignored, because a panic leaves the map intact.
    fn open(&self) -> MutexGuard<'_, BTreeMap<Address, Node>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn endpoint(address: &Address) -> Endpoint {
    let url = if address.socket().is_some() { "http://localhost" } else { address.as_str() };
    Endpoint::from_shared(url.to_owned())
        .expect("an address is a URL")
        .http2_keep_alive_interval(KEEP_ALIVE_INTERVAL)
        .keep_alive_timeout(KEEP_ALIVE_TIMEOUT)
        .keep_alive_while_idle(true)
}
