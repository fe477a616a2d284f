//! Raises the format of the cluster once every node reads a newer one, on the leader of the system group.
//!
//! While nodes are replaced by those of the next release, all of them write what the old ones read. There is no way back: a node of the
//! release before is refused afterwards. To keep that way open for a while, set `cluster.format_max`.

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
use crate::system::audit::Call;
use crate::system::placing::{Placing, link_key};
use crate::system::topology::Topology;

/// How often nodes are asked, while there is a newer format than the cluster's.
const ASK_EVERY: Duration = Duration::from_secs(1);

/// How long a node may take to answer.
const ANSWER_MAX: Duration = Duration::from_secs(1);

/// As whom it is raised.
const NAME: &str = "upgrade";

/// Runs on the leader of the system group. `own` is the newest that this node reads.
pub async fn raise(system: Arc<SystemGroup>, peers: PeerChannels, own: DataFormat) {
    loop {
        sleep(ASK_EVERY).await;

        let topology = system.topology();
        let Some(now) = topology.format().filter(|now| *now < own) else { continue };
        let Some(common) = common(&system, &peers, &topology, own).await.filter(|common| *common > now) else {
            continue;
        };
        let asked: BTreeSet<NodeId> = topology.nodes.keys().copied().collect();
        let raise = |placing: &mut Placing| {
            placing.raise_format(common, &asked)?;
            placing.make_link_key(link_key::draw());
            Ok(())
        };
        match system.administer(Call::new("raise-format", &AuditActor::component(NAME)), raise).await {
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
pub struct FormatError {
    /// The cluster's.
    pub cluster: DataFormat,
    /// The newest that this node reads.
    pub own: DataFormat,
}

/// A node that does not read what its cluster writes does not start: it would lose what it is sent.
pub fn check(system: &SystemGroup, own: DataFormat) -> Result<(), FormatError> {
    match system.topology().format() {
        Some(cluster) if cluster > own => Err(FormatError { cluster, own }),
        _ => Ok(()),
    }
}

/// The newest format that every node reads; `None` if one of them does not answer.
async fn common(
    system: &SystemGroup,
    peers: &PeerChannels,
    topology: &Topology,
    own: DataFormat,
) -> Option<DataFormat> {
    let others = topology.nodes.values().filter(|node| node.node != system.node());
    let asked =
        others.map(async |node| Some(read_clock(peers, node.node, &node.peer_address, ANSWER_MAX).await.ok()?.format));
    let formats: Option<Vec<DataFormat>> = join_all(asked).await.into_iter().collect();
    formats?.into_iter().chain([own]).min()
}
