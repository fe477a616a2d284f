//! The connections to other nodes: one per peer, opened by the first call and again by the first one after it broke.
//!
//! Raft, snapshots and forwarded calls share it, each as streams of its own.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use baton_model::ids::{ClusterId, NodeId};
use baton_net::{Dialer, PeerTls};
use tonic::Request;
use tonic::metadata::{AsciiMetadataValue, MetadataValue};
use tonic::transport::{Channel, Endpoint};

use super::{CONNECTION_WINDOW_BYTES, KEEPALIVE_AFTER, KEEPALIVE_WITHIN, STREAM_WINDOW_BYTES};

/// The metadata that names the caller's cluster.
pub(super) const CLUSTER_KEY: &str = "baton-cluster";

/// The metadata that names the caller's node; 0 while it joins.
pub(super) const NODE_KEY: &str = "baton-node";

/// How long opening a connection may take. Within one network it takes a round trip; a peer that needs longer is taken for
/// gone until the next call. A handshake gets as much again.
const CONNECT_MAX: Duration = Duration::from_millis(500);

/// Who calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Caller {
    /// The cluster it belongs to, or joins.
    pub cluster: ClusterId,
    /// Its number; 0 while it joins.
    pub node: NodeId,
}

/// The connections of one node. Clones share them. There are as many as the cluster ever had addresses of nodes.
#[derive(Clone)]
pub struct PeerChannels {
    pool: Arc<Pool>,
}

struct Pool {
    cluster: AsciiMetadataValue,
    node: AsciiMetadataValue,
    dial: BTreeMap<String, String>,
    tls: Option<PeerTls>,
    /// Each with the generation of the certificates at which it was made.
    channels: Mutex<BTreeMap<String, (u64, Channel)>>,
}

impl fmt::Debug for PeerChannels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Pool { cluster, node, dial, .. } = &*self.pool;
        let mut shown = f.debug_struct("PeerChannels");
        shown.field("cluster", cluster).field("node", node).field("dial", dial).finish_non_exhaustive()
    }
}

/// The address of a peer is none.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{address}` is not a valid address: expected `host:port`")]
pub struct AddressError {
    address: String,
}

impl PeerChannels {
    /// No connection yet. `dial` says for an advertised address which one to call instead, if not that one.
    pub fn new(caller: Caller, dial: BTreeMap<String, String>, tls: Option<PeerTls>) -> Self {
        let cluster = caller.cluster.to_string().parse().expect("hexadecimal digits are a metadata value");
        let pool = Pool { cluster, node: MetadataValue::from(caller.node.0), dial, tls, channels: Mutex::default() };
        Self { pool: Arc::new(pool) }
    }

    /// New connections of the same caller, with other TLS settings.
    #[must_use]
    pub fn with_tls(&self, tls: PeerTls) -> Self {
        let Pool { cluster, node, dial, .. } = &*self.pool;
        let cluster = cluster.clone();
        let node = node.clone();
        let dial = dial.clone();
        Self { pool: Arc::new(Pool { cluster, node, dial, tls: Some(tls), channels: Mutex::default() }) }
    }

    /// The connection to the peer that advertises `address`. It is not opened before it is used. Must be called within a
    /// tokio runtime.
    pub fn to(&self, address: &str) -> Result<Channel, AddressError> {
        let mut channels = self.pool.channels.lock().unwrap_or_else(PoisonError::into_inner);
        // Calls in flight end on the connection that is replaced.
        let generation = self.pool.tls.as_ref().map_or(0, |tls| tls.certificates.generation());
        if let Some((_, channel)) = channels.get(address).filter(|(made_at, _)| *made_at == generation) {
            return Ok(channel.clone());
        }
        let dialled = self.dialled(address);
        let channel = match self.pool.tls.clone() {
            Some(tls) => Dialer::Peer(tls, address.to_owned()).lazy(&endpoint(dialled)?, 2 * CONNECT_MAX),
            None => Dialer::Plain.lazy(&endpoint(dialled)?, CONNECT_MAX),
        };
        channels.insert(address.to_owned(), (generation, channel.clone()));
        Ok(channel)
    }

    /// The address to connect to for a peer that advertises `address`.
    pub fn dialled<'a>(&'a self, address: &'a str) -> &'a str {
        self.pool.dial.get(address).map_or(address, String::as_str)
    }

    /// A call that says who makes it.
    pub fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        request.metadata_mut().insert(CLUSTER_KEY, self.pool.cluster.clone());
        request.metadata_mut().insert(NODE_KEY, self.pool.node.clone());
        request
    }
}

fn endpoint(address: &str) -> Result<Endpoint, AddressError> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"));
    let endpoint = endpoint.map_err(|_| AddressError { address: address.to_owned() })?;
    Ok(endpoint
        .http2_keep_alive_interval(KEEPALIVE_AFTER)
        .keep_alive_timeout(KEEPALIVE_WITHIN)
        .keep_alive_while_idle(true)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES))
}
