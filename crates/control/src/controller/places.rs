//! Keeps what the cluster knows of its nodes as places for replicas as they are configured, on the leader of the system group: a
//! node may have moved to another zone while it was away.

use std::sync::Arc;
use std::time::Duration;

use baton_rpc::audit_actor::AuditActor;
use baton_rpc::peer::channels::PeerChannels;
use baton_rpc::peer::clock::{AdvertisedConfig, read_clock};
use baton_storage::records::NodeRecord;
use futures::future::join_all;
use tokio::time::sleep;

use crate::system::SystemGroup;
use crate::system::audit::Call;

/// How often nodes are asked.
const ASK_EVERY: Duration = Duration::from_secs(5);

/// How long a node may take to answer.
const ANSWER_MAX: Duration = Duration::from_secs(1);

/// Runs on the leader of the system group. `own` is how it is configured itself.
pub async fn keep(system: Arc<SystemGroup>, peers: PeerChannels, own: AdvertisedConfig) {
    loop {
        sleep(ASK_EVERY).await;

        let topology = system.topology();
        let ask = async |node: &NodeRecord| {
            if node.node == system.node() {
                return Some((node.node, own.clone()));
            }
            // One that does not answer has not changed.
            Some((node.node, read_clock(&peers, node.node, &node.peer_address, ANSWER_MAX).await.ok()?.configured?))
        };
        let known = |node: &NodeRecord| AdvertisedConfig {
            grpc_address: node.grpc_address.clone(),
            zone: node.zone.clone(),
            capacity: node.capacity,
        };
        let answers = join_all(topology.nodes.values().map(ask)).await;
        let changed = |(node, now): &_| topology.nodes.get(node).is_some_and(|node| known(node) != *now);
        for (node, now) in answers.into_iter().flatten().filter(changed) {
            let call = Call::new("configure", &AuditActor::node(node));
            match system.administer(call, |placing| placing.configure(node, now)).await {
                Ok(()) => tracing::info!(%node, "recorded a change to a node's configuration"),
                Err(error) => tracing::debug!(%error, "failed to record a node's configuration; will retry"),
            }
        }
    }
}
