//! The `node` section: a node's zone, capacity and addresses.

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
    /// The node's relative weight. With 2, it has twice the replicas and leads twice the shards of a node with 1.
    pub capacity: u32,
    /// The gRPC listen address, for services and operators. Port 0 picks a free port.
    #[serde(deserialize_with = "address::deserialize")]
    pub grpc: SocketAddr,
    /// The HTTP listen address, for load balancers and Prometheus. Port 0 picks a free port.
    #[serde(deserialize_with = "address::deserialize")]
    pub http: SocketAddr,
    /// The listen address for other nodes. Port 0 picks a free port.
    #[serde(deserialize_with = "address::deserialize")]
    pub peer: SocketAddr,
    /// The `host:port` at which other nodes reach `peer`. If empty, `peer` is advertised as written.
    pub advertise_peer: String,
    /// The `host:port` at which services reach `grpc`. If empty, `grpc` is advertised as written.
    pub advertise_grpc: String,
    /// Maps advertised addresses to the addresses to dial instead, for a forwarder, a relay or differing names.
    pub dial: BTreeMap<String, String>,
    /// Lets the node initialise or belong to a cluster that is not secured. It has no effect in a secured one.
    pub insecure_plaintext: bool,
    /// Further DNS names and IP addresses for a managed certificate, such as that of a load balancer.
    pub certificate_names: Vec<String>,
    /// How long a managed certificate is valid. The node renews it after half of that.
    pub certificate_minutes: u32,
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
            certificate_names: Vec::new(),
            certificate_minutes: 30 * 24 * 60,
        }
    }
}

impl NodeConfig {
    /// Advertises host names as they were written, because the address of a name can change. `raw_value` returns the
    /// configured string for a key of this section.
    pub(super) fn advertise_names(&mut self, raw_value: impl Fn(&str) -> Option<String>) {
        let Self { grpc, peer, advertise_grpc, advertise_peer, .. } = self;
        for (key, listener, advertised) in [("grpc", grpc, advertise_grpc), ("peer", peer, advertise_peer)] {
            let is_name = |text: &String| text.parse::<SocketAddr>().is_err();
            // Other machines cannot reach a loopback address under any name, and port 0 is replaced by another port.
            if advertised.is_empty() && !listener.ip().is_loopback() && listener.port() != 0 {
                *advertised = raw_value(key).filter(is_name).unwrap_or_default();
            }
        }
    }
}
