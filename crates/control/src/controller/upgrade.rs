//! Upgrades the cluster's data format once every node supports a newer one.
//!
//! During a rolling upgrade, all nodes write the format that the old release reads. Raising the format is irreversible:
//! nodes of the old release are refused afterwards. Set `cluster.format_max` to keep a rollback possible.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use baton_model::format::DataFormat;
use baton_model::ids::NodeId;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::peer::channels::PeerChannels;
use baton_rpc::peer::clock::read_clock;
use futures::future::join_all;
use tokio::time::sleep;

use crate::system::SystemGroup;
use crate::system::audit::AuditedCall;
use crate::system::topology::Topology;
use crate::system::update::{TopologyUpdate, link_key};

/// How often nodes are polled while this node supports a newer format than the cluster uses.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The name under which the audit log records an upgrade.
const AUDIT_ACTOR: &str = "upgrade";

/// Raises the format whenever possible. Must run on the leader of the system group. `own` is the newest format that
/// this node supports.
pub async fn run(system: Arc<SystemGroup>, peers: PeerChannels, own: DataFormat) {
    loop {
        sleep(POLL_INTERVAL).await;

        let topology = system.topology();
        let Some(current) = topology.format().filter(|current| *current < own) else { continue };
        let Some(common) = common_format(&system, &peers, &topology, own).await.filter(|common| *common > current)
        else {
            continue;
        };
        let polled: BTreeSet<NodeId> = topology.nodes.keys().copied().collect();
        let raise = |update: &mut TopologyUpdate| {
            update.raise_format(common, &polled)?;
            // Older formats have no key for signing links in messages, so the upgrade creates it.
            update.ensure_link_key(link_key::generate());
            Ok(())
        };
        match system.administer(AuditedCall::new("raise-format", &AuditActor::component(AUDIT_ACTOR)), raise).await {
            Ok(()) => tracing::info!(
                format = %common,
                "upgraded the cluster's data format: every node supports the new format"
            ),
            Err(error) => tracing::debug!(%error, "failed to upgrade the data format; will retry"),
        }
    }
}

/// The cluster writes a format that this node cannot read.
#[derive(Debug, thiserror::Error)]
#[error(
    "the cluster uses data format {cluster}, but this node supports only formats up to {own}: run the same release as \
     the other nodes, without `cluster.format_max`"
)]
pub struct UnsupportedFormatError {
    /// The format that the cluster uses.
    pub cluster: DataFormat,
    /// The newest format that this node supports.
    pub own: DataFormat,
}

/// Checks that this node supports the cluster's format. Otherwise it must not start, because it would lose data that it
/// receives.
pub fn check(system: &SystemGroup, own: DataFormat) -> Result<(), UnsupportedFormatError> {
    match system.topology().format() {
        Some(cluster) if cluster > own => Err(UnsupportedFormatError { cluster, own }),
        _ => Ok(()),
    }
}

/// Returns the newest format that every node supports, or `None` if a node does not respond.
async fn common_format(
    system: &SystemGroup,
    peers: &PeerChannels,
    topology: &Topology,
    own: DataFormat,
) -> Option<DataFormat> {
    let others = topology.nodes.values().filter(|node| node.node != system.node());
    // The response to a clock request also carries the newest format that the node supports.
    let polled = others
        .map(async |node| Some(read_clock(peers, node.node, &node.peer_address, RESPONSE_TIMEOUT).await.ok()?.format));
    let formats: Option<Vec<DataFormat>> = join_all(polled).await.into_iter().collect();
    formats?.into_iter().chain([own]).min()
}
