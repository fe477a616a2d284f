//! Has replicas move by themselves, on the leader of the system group. When they do is for `baton_placement::balancer` to say.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use baton_model::ids::NodeId;
use baton_placement::balancer::{Sight, Watch};
use baton_rpc::audit_actor::AuditActor;
use tokio::time::sleep;

use crate::system::SystemGroup;
use crate::system::audit::Call;
use crate::system::topology::Topology;

/// How often it looks. Short beside the shortest patience.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// As whom it moves replicas.
const NAME: &str = "balancer";

/// Looks after the cluster whenever this node leads the system group.
pub async fn balance(system: Arc<SystemGroup>) {
    let mut watched: Option<(u64, Watch)> = None;
    loop {
        sleep(LOOK_EVERY).await;
        let topology = system.topology();
        let Some((term, led_for)) = system.led().filter(|_| topology.balancer.paused_at(system.now()).is_none()) else {
            watched = None;
            continue;
        };
        system.replace_nodes().await;
        // A new term has seen nothing.
        let before = watched.take().filter(|(known, _)| *known == term);
        let (_, watch) = watched.insert(before.unwrap_or((term, Watch::default())));
        let Some(lost) = look(&system, &topology, led_for, watch) else { continue };
        match system
            .administer(Call::new(action(&lost), &AuditActor::component(NAME)), |placing| placing.balance(&lost, NAME))
            .await
        {
            Ok(begun) => tracing::info!(?lost, operations = begun.len(), "the balancer started moving replicas"),
            Err(error) => tracing::debug!(%error, "the balancer could not start moving replicas; will retry"),
        }
    }
}

fn look(system: &SystemGroup, topology: &Topology, led_for: Duration, watch: &mut Watch) -> Option<BTreeSet<NodeId>> {
    let silence = system.silence(topology);
    let layout = topology.observed_layout(system.observed(topology));
    let moving = topology.operations.values().any(|operation| operation.state.holds_group())
        || topology.splits.values().any(|split| !split.state.is_over());
    let patience = Duration::from_millis(topology.balancer.patience_ms.into());
    watch.look(led_for, patience, Sight { layout: &layout, version: topology.placement_version(), silence, moving })
}

/// What it does, for the audit log.
fn action(lost: &BTreeSet<NodeId>) -> String {
    if lost.is_empty() {
        return "rebalance".to_owned();
    }
    let lost: Vec<String> = lost.iter().map(ToString::to_string).collect();
    format!("replace unreachable node {}", lost.join(", "))
}
