//! A connection per node, opened when it is first used and again when it broke.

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

/// How long a node may take to take a connection; then another one is asked.
const CONNECT_WAIT_MAX: Duration = Duration::from_secs(2);

/// A node that says nothing for this long is asked for a sign of life.
const SILENCE_MAX: Duration = Duration::from_secs(2);

/// How long the sign of life may take. Then all calls on the connection fail: a node that is paused or cut off is noticed
/// although its machine still takes packets.
const SIGN_OF_LIFE_WAIT_MAX: Duration = Duration::from_secs(3);

/// The connections of a client.
#[derive(Debug)]
pub(crate) struct Nodes {
    open: Mutex<BTreeMap<Address, Node>>,
    /// The machine's authorities are read only when they are needed.
    trust: OnceLock<TrustedCas>,
    key: Option<Key>,
}

impl Nodes {
    pub(crate) fn new(config: &ClientConfig) -> Result<Self, TlsError> {
        let trust = config.authority.as_deref().map(TrustedCas::from_file).transpose()?;
        Ok(Self {
            open: Mutex::default(),
            trust: trust.map(OnceLock::from).unwrap_or_default(),
            key: config.key.clone(),
        })
    }

    /// The node there. It is connected to when it is first asked.
    pub(crate) fn at(&self, address: &Address) -> Node {
        let lazy = || Node::new(self.channel(address, self.dialer(address).lazy(&endpoint(address), CONNECT_WAIT_MAX)));
        self.open().entry(address.clone()).or_insert_with(lazy).clone()
    }

    /// Connects to the node there.
    pub(crate) async fn connect(&self, address: &Address) -> Result<Node, Error> {
        let node = Node::new(self.dial(address).await?);
        self.open().insert(address.clone(), node.clone());
        Ok(node)
    }

    /// A new connection that is shared with nobody.
    pub(crate) async fn dial(&self, address: &Address) -> Result<Channel, Error> {
        Ok(self.channel(address, self.dialer(address).connect(endpoint(address), CONNECT_WAIT_MAX).await?))
    }

    /// Lets the connections go to places where no node is any more.
    pub(crate) fn keep(&self, is_known: impl Fn(&Address) -> bool) {
        self.open().retain(|address, _| is_known(address));
    }

    fn dialer(&self, address: &Address) -> Dialer {
        match address.socket() {
            Some(path) => Dialer::Socket(path.to_owned()),
            None if address.is_tls() => Dialer::Tls(self.trust.get_or_init(TrustedCas::from_system).clone()),
            None => Dialer::Plain,
        }
    }

    /// A client that began in plain text on this machine may be told of nodes on others: the key does not go there.
    fn channel(&self, address: &Address, connection: transport::Channel) -> Channel {
        let key = self.key.as_ref().filter(|_| !address.is_exposed());
        Channel { connection, authorization: key.map(Key::authorization) }
    }

    /// A panic under the lock leaves a whole map behind.
    fn open(&self) -> MutexGuard<'_, BTreeMap<Address, Node>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn endpoint(address: &Address) -> Endpoint {
    let url = if address.socket().is_some() { "http://localhost" } else { address.as_str() };
    Endpoint::from_shared(url.to_owned())
        .expect("an address is a URL")
        .http2_keep_alive_interval(SILENCE_MAX)
        .keep_alive_timeout(SIGN_OF_LIFE_WAIT_MAX)
        .keep_alive_while_idle(true)
}
