//! Upgrades the cluster's data format once every node supports a newer one.
//!
//! During a rolling upgrade, all nodes write the cluster's current format. Raising it is irreversible, because nodes
//! that do not support the new one are refused afterwards. Set `cluster.format_max` to keep a rollback possible.
//!
//! This release cannot write a format below [`DataFormat::OLDEST`]. A cluster with such a format
//! [does nothing](Topology::is_outdated) until it is raised, and a node stops if a peer would prevent that.

use std::collections::{BTreeMap, BTreeSet};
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
const POLL_INTERVAL: Duration = Duration::from_millis(250);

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
        let formats: Option<Vec<_>> = peer_formats(&system, &peers, &topology).await.into_values().collect();
        let common = formats.and_then(|formats| formats.into_iter().chain([own]).min());
        let Some(common) = common.filter(|common| *common > current) else { continue };
        let polled: BTreeSet<NodeId> = topology.nodes.keys().copied().collect();
        let raise = |update: &mut TopologyUpdate| {
            update.raise_format(common, &polled)?;
            // A cluster of the first four formats has no key for signing links in messages.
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

/// A peer supports none of the formats that this node can write.
#[derive(Debug, Clone, thiserror::Error)]
#[error(
    "node {node} supports only data formats up to {format}, but a rolling upgrade to this release starts from Baton \
     {release} with format {oldest}. Either upgrade every node to {release} first, without `cluster.format_max`, or \
     stop all nodes and then start them all with this release",
    release = DataFormat::OLDEST_RELEASE,
    oldest = DataFormat::OLDEST
)]
pub struct OutdatedPeerError {
    /// The node that cannot continue.
    pub this_node: NodeId,
    node: NodeId,
    format: DataFormat,
}

/// Waits until the cluster has a format that this node can write. Fails if a peer would keep it from getting one.
pub async fn check_peers(system: &SystemGroup, peers: &PeerChannels) -> Result<(), OutdatedPeerError> {
    loop {
        let topology = system.topology();
        // A node that has just joined does not know the format yet.
        if topology.format() >= Some(DataFormat::OLDEST) {
            return Ok(());
        }
        for (node, format) in peer_formats(system, peers, &topology).await {
            if let Some(format) = format.filter(|format| *format < DataFormat::OLDEST) {
                return Err(OutdatedPeerError { this_node: system.node(), node, format });
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns the newest format that each peer supports, or `None` for a peer that does not respond.
async fn peer_formats(
    system: &SystemGroup,
    peers: &PeerChannels,
    topology: &Topology,
) -> BTreeMap<NodeId, Option<DataFormat>> {
    let others = topology.nodes.values().filter(|node| node.node != system.node());
    let polled = others.map(async |node| {
        // The response to a clock request also carries the format.
        let report = read_clock(peers, node.node, &node.peer_address, RESPONSE_TIMEOUT).await;
        (node.node, report.ok().map(|report| report.format))
    });
    join_all(polled).await.into_iter().collect()
}
