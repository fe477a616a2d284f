//! Keeps the stored gRPC address, failure zone and capacity of each node in line with its configuration, which may
//! change across a restart.

use std::sync::Arc;
use std::time::Duration;

use baton_rpc::audit_actor::AuditActor;
use baton_rpc::peer::channels::PeerChannels;
use baton_rpc::peer::clock::{AdvertisedConfig, read_clock};
use baton_storage::records::NodeRecord;
use futures::future::join_all;
use tokio::time::sleep;

use crate::system::SystemGroup;
use crate::system::audit::AuditedCall;

/// Log filters name this target, so it does not follow the path of the module.
const LOG_TARGET: &str = "baton_control::controller::places";

const POLL_INTERVAL: Duration = Duration::from_secs(5);

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Polls all nodes and stores their changes. Must run on the leader of the system group (the Raft group for
/// cluster-wide state). `own` is this node's configuration.
pub async fn run(system: Arc<SystemGroup>, peers: PeerChannels, own: AdvertisedConfig) {
    loop {
        sleep(POLL_INTERVAL).await;

        let topology = system.topology();
        let fetch = async |node: &NodeRecord| {
            if node.node == system.node() {
                return Some((node.node, own.clone()));
            }
            // The response to a clock request also carries the configuration. A node that does not respond is treated
            // as unchanged.
            Some((
                node.node,
                read_clock(&peers, node.node, &node.peer_address, RESPONSE_TIMEOUT).await.ok()?.configured?,
            ))
        };
        let stored = |node: &NodeRecord| AdvertisedConfig {
            grpc_address: node.grpc_address.clone(),
            zone: node.zone.clone(),
            capacity: node.capacity,
        };
        let responses = join_all(topology.nodes.values().map(fetch)).await;
        let changed = |(node, configured): &_| topology.nodes.get(node).is_some_and(|node| stored(node) != *configured);
        for (node, configured) in responses.into_iter().flatten().filter(changed) {
            let call = AuditedCall::new("configure", &AuditActor::node(node));
            match system.administer(call, |update| update.configure_node(node, configured)).await {
                Ok(()) => tracing::info!(target: LOG_TARGET, %node, "recorded a change to a node's configuration"),
                Err(error) => {
                    tracing::debug!(target: LOG_TARGET, %error, "failed to record a node's configuration; will retry");
                }
            }
        }
    }
}
