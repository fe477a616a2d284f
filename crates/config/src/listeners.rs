//! Who a node is and where it listens.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use super::address;

/// The `node` section.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct NodeConfig {
    /// Its failure domain.
    pub zone: String,
    /// How much it takes beside others: one with 2 has twice the replicas, and leads twice the shards, of one with 1.
    pub capacity: u32,
    /// Where services and operators call by gRPC. Port 0 takes a free one.
    #[serde(deserialize_with = "address::deserialize")]
    pub grpc: SocketAddr,
    /// Where load balancers and Prometheus ask over HTTP. Port 0 takes a free one.
    #[serde(deserialize_with = "address::deserialize")]
    pub http: SocketAddr,
    /// Where its peers call. Port 0 takes a free one.
    #[serde(deserialize_with = "address::deserialize")]
    pub peer: SocketAddr,
    /// The address by which peers reach `peer` from where they are, as `host:port`; empty: as `peer` was written.
    pub advertise_peer: String,
    /// The address by which services reach `grpc`, as `host:port`; empty: as `grpc` was written.
    pub advertise_grpc: String,
    /// Other addresses to dial for some advertised ones: through a forwarder or a relay, or where names differ.
    pub dial: BTreeMap<String, String>,
    /// Allows plain text on an address that other machines can reach.
    pub insecure_plaintext: bool,
}

impl Default for NodeConfig {
    fn default() -> Self {
        Self {
            zone: "default".to_owned(),
            capacity: 1,
            grpc: SocketAddr::from(([127, 0, 0, 1], 7400)),
            peer: SocketAddr::from(([127, 0, 0, 1], 7401)),
            advertise_peer: String::new(),
            advertise_grpc: String::new(),
            dial: BTreeMap::new(),
            http: SocketAddr::from(([127, 0, 0, 1], 7402)),
            insecure_plaintext: false,
        }
    }
}

impl NodeConfig {
    /// A listener that other machines reach in plain text, if that was not allowed.
    pub fn exposed(&self) -> Option<(&'static str, SocketAddr)> {
        if self.insecure_plaintext {
            return None;
        }
        [("node.grpc", self.grpc), ("node.peer", self.peer), ("node.http", self.http)]
            .into_iter()
            .find(|(_, address)| !address.ip().is_loopback())
    }

    /// Advertises names as they were written: the address that a name has today may be another one tomorrow. `written` says what
    /// stands behind a key of this section.
    pub(super) fn advertise_names(&mut self, written: impl Fn(&str) -> Option<String>) {
        let Self { grpc, peer, advertise_grpc, advertise_peer, .. } = self;
        for (key, listener, advertised) in [("grpc", grpc, advertise_grpc), ("peer", peer, advertise_peer)] {
            let is_name = |text: &String| text.parse::<SocketAddr>().is_err();
            // Nobody else reaches a loopback address, whatever it is called, and port 0 is another one in the end.
            if advertised.is_empty() && !listener.ip().is_loopback() && listener.port() != 0 {
                *advertised = written(key).filter(is_name).unwrap_or_default();
            }
        }
    }
}
