//! The pool of connections to other nodes. There is one per peer, which is opened lazily and reopened by the first call
//! after a failure.
//!
//! Raft, snapshots and forwarded calls share the connection as separate HTTP/2 streams.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use baton_model::ids::{ClusterId, NodeId};
use baton_net::{Dialer, PeerTls, TrustedCas};
use tonic::Request;
use tonic::metadata::{AsciiMetadataValue, MetadataValue};
use tonic::transport::{Channel, Endpoint};

use super::{CONNECTION_WINDOW_BYTES, KEEPALIVE_INTERVAL, KEEPALIVE_TIMEOUT, STREAM_WINDOW_BYTES};

/// The request header with the caller's cluster id.
pub(super) const CLUSTER_KEY: &str = "baton-cluster";

/// The request header with the caller's node id, which is 0 while it joins.
pub(super) const NODE_KEY: &str = "baton-node";

/// The timeout for opening a connection, doubled for TLS. Connecting within one network takes a round trip, so a slower
/// peer is treated as unreachable until the next call.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);

/// The identity that a node sends with every call to a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PeerIdentity {
    /// The cluster that the node belongs to or is joining.
    pub cluster: ClusterId,
    /// The node's id, or 0 while it joins.
    pub node: NodeId,
}

/// A node's connections to its peers, shared between clones. Entries are never evicted, so there is one for every peer
/// address ever called.
#[derive(Clone)]
pub struct PeerChannels {
    pool: Arc<Pool>,
}

/// The shared state of [`PeerChannels`]. `cluster` and `node` are the caller's identity as header values.
struct Pool {
    cluster: AsciiMetadataValue,
    node: AsciiMetadataValue,
    dial_overrides: BTreeMap<String, String>,
    tls: Option<PeerTls>,
    /// The CA of the join token, for a joining node without `tls`.
    pinned_ca: Option<TrustedCas>,
    /// The channel for each advertised address, with the certificate generation it was created under. Reloading the
    /// certificates starts a new generation.
    channels: Mutex<BTreeMap<String, (u64, Channel)>>,
}

impl fmt::Debug for PeerChannels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Pool { cluster, node, dial_overrides, .. } = &*self.pool;
        let mut shown = f.debug_struct("PeerChannels");
        shown.field("cluster", cluster).field("node", node).field("dial", dial_overrides).finish_non_exhaustive()
    }
}

/// A peer address is malformed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{address}` is not a valid address: expected `host:port`")]
pub struct PeerAddressError {
    address: String,
}

impl PeerChannels {
    /// Creates an empty pool. `dial_overrides` maps an advertised address to the address to connect to instead.
    pub fn new(caller: PeerIdentity, dial_overrides: BTreeMap<String, String>, tls: Option<PeerTls>) -> Self {
        Self::with_settings(caller, dial_overrides, tls, None)
    }

    /// Creates the pool of a joining node that has no certificate, and trusts only the CA of its join token.
    pub fn pinned(caller: PeerIdentity, dial_overrides: BTreeMap<String, String>, ca: TrustedCas) -> Self {
        Self::with_settings(caller, dial_overrides, None, Some(ca))
    }

    fn with_settings(
        caller: PeerIdentity,
        dial_overrides: BTreeMap<String, String>,
        tls: Option<PeerTls>,
        pinned_ca: Option<TrustedCas>,
    ) -> Self {
        let cluster = caller.cluster.to_string().parse().expect("hexadecimal digits are a metadata value");
        let node = MetadataValue::from(caller.node.0);
        Self { pool: Arc::new(Pool { cluster, node, dial_overrides, tls, pinned_ca, channels: Mutex::default() }) }
    }

    /// Returns a new, empty pool with the same identity and different TLS settings.
    #[must_use]
    pub fn with_tls(&self, tls: PeerTls) -> Self {
        let Pool { cluster, node, dial_overrides, .. } = &*self.pool;
        let cluster = cluster.clone();
        let node = node.clone();
        let dial_overrides = dial_overrides.clone();
        Self {
            pool: Arc::new(Pool {
                cluster,
                node,
                dial_overrides,
                tls: Some(tls),
                pinned_ca: None,
                channels: Mutex::default(),
            }),
        }
    }

    /// Returns the channel to the peer that advertises `address`, which connects on first use. Must be called within a
    /// tokio runtime.
    pub fn channel(&self, address: &str) -> Result<Channel, PeerAddressError> {
        let mut channels = self.pool.channels.lock().unwrap_or_else(PoisonError::into_inner);
        // A certificate reload replaces the channel. Calls in flight finish on the old connection.
        let generation = self.pool.tls.as_ref().map_or(0, |tls| tls.certificates.generation());
        if let Some((_, channel)) =
            channels.get(address).filter(|(cached_generation, _)| *cached_generation == generation)
        {
            return Ok(channel.clone());
        }
        let dialled = self.dial_address(address);
        let channel = match (self.pool.tls.clone(), self.pool.pinned_ca.clone()) {
            (Some(tls), _) => Dialer::Peer(tls, address.to_owned()).lazy(&endpoint(dialled)?, 2 * CONNECT_TIMEOUT),
            (None, Some(ca)) => Dialer::Seed(ca, address.to_owned()).lazy(&endpoint(dialled)?, 2 * CONNECT_TIMEOUT),
            (None, None) => Dialer::Plain.lazy(&endpoint(dialled)?, CONNECT_TIMEOUT),
        };
        channels.insert(address.to_owned(), (generation, channel.clone()));
        Ok(channel)
    }

    /// Returns the address to connect to for a peer that advertises `address`.
    pub fn dial_address<'a>(&'a self, address: &'a str) -> &'a str {
        self.pool.dial_overrides.get(address).map_or(address, String::as_str)
    }

    /// Wraps `message` in a request that carries this node's identity.
    pub fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        request.metadata_mut().insert(CLUSTER_KEY, self.pool.cluster.clone());
        request.metadata_mut().insert(NODE_KEY, self.pool.node.clone());
        request
    }
}

fn endpoint(address: &str) -> Result<Endpoint, PeerAddressError> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"));
    let endpoint = endpoint.map_err(|_| PeerAddressError { address: address.to_owned() })?;
    Ok(endpoint
        .http2_keep_alive_interval(KEEPALIVE_INTERVAL)
        .keep_alive_timeout(KEEPALIVE_TIMEOUT)
        .keep_alive_while_idle(true)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES))
}
