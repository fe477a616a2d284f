//! Keeps the stored gRPC address, failure zone and capacity of each node in line with its configuration, which may
//! change across a restart.

use std::sync::Arc;
use std::time::Duration;

use baton_rpc::peer::clock::{AdvertisedConfig, read_clock};
use baton_storage::records::NodeRecord;
use futures::future::join_all;
use tokio::time::sleep;

use crate::system::SystemGroup;

const POLL_INTERVAL: Duration = Duration::from_secs(5);

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Calls [`record_changes`] periodically.
pub async fn run(system: Arc<SystemGroup>, own: AdvertisedConfig) {
    loop {
        sleep(POLL_INTERVAL).await;
        record_changes(&system, &own).await;
    }
}

/// Polls the reachable nodes and stores their changes. Must run on the leader of the system group (the Raft group for
/// cluster-wide state). `own` is this node's configuration.
pub async fn record_changes(system: &SystemGroup, own: &AdvertisedConfig) {
    let topology = system.topology();
    let unreachable = system.silent_nodes(&topology);
    let fetch = async |node: &NodeRecord| {
        if node.node == system.node() {
            return Some((node.node, own.clone()));
        }
        // The response to a clock request also carries the configuration. A node that does not respond is treated as
        // unchanged.
        let report =
            read_clock(&system.local().channels, node.node, &node.peer_address, RESPONSE_TIMEOUT).await.ok()?;
        Some((node.node, report.configured?))
    };
    let responses = join_all(topology.nodes.values().filter(|node| !unreachable.contains(&node.node)).map(fetch)).await;
    for (node, configured) in responses.into_iter().flatten() {
        if !topology.has_outdated_config(node, &configured) {
            continue;
        }
        match system.update_topology(|update| update.configure_node(node, configured)).await {
            Ok(()) => tracing::info!(%node, "recorded a change to a node's configuration"),
            Err(error) => {
                tracing::debug!(%error, "failed to record a node's configuration; will retry");
            }
        }
    }
}
