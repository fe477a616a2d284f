//! Starts replica moves automatically, on the leader of the system group (the Raft group for cluster-wide state).
//! `baton_placement::balancer` decides when moves are needed.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use baton_model::ids::NodeId;
use baton_placement::balancer::{BalancerAction, BalancerState, ClusterView};
use baton_rpc::audit_actor::AuditActor;
use tokio::time::sleep;

use crate::system::SystemGroup;
use crate::system::audit::AuditedCall;
use crate::system::topology::Topology;

/// Much shorter than the minimum `patience_ms`, the time for which a problem must last before the balancer acts.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The name under which the balancer's moves are recorded.
const AUDIT_ACTOR: &str = "balancer";

/// Rebalances the cluster and replaces lost nodes whenever this node leads the system group.
pub async fn balance(system: Arc<SystemGroup>) {
    let mut state_by_term: Option<(u64, BalancerState)> = None;
    loop {
        sleep(POLL_INTERVAL).await;
        let topology = system.topology();
        let Some((term, led_for)) =
            system.leader_term().filter(|_| topology.balancer.paused_at(system.now()).is_none())
        else {
            state_by_term = None;
            continue;
        };
        system.replace_nodes().await;
        // Observations from an earlier Raft term are discarded.
        let before = state_by_term.take().filter(|(known, _)| *known == term);
        let (_, state) = state_by_term.insert(before.unwrap_or((term, BalancerState::default())));
        let Some(BalancerAction { lost, scope }) = evaluate(&system, &topology, led_for, state) else { continue };
        match system
            .administer(AuditedCall::new(audit_action(&lost), &AuditActor::component(AUDIT_ACTOR)), |update| {
                update.balance(&lost, scope, AUDIT_ACTOR)
            })
            .await
        {
            Ok(begun) => tracing::info!(?lost, operations = begun.len(), "the balancer started moving replicas"),
            Err(error) => tracing::debug!(%error, "the balancer could not start moving replicas; will retry"),
        }
    }
}

/// Returns the plan that should start now, if any.
fn evaluate(
    system: &SystemGroup,
    topology: &Topology,
    led_for: Duration,
    state: &mut BalancerState,
) -> Option<BalancerAction> {
    let silence = system.silence(topology);
    let layout = topology.observed_layout(system.observed(topology));
    let moving = topology.operations.values().any(|operation| operation.state.may_change_membership())
        || topology.splits.values().any(|split| !split.state.is_finished());
    let patience = Duration::from_millis(topology.balancer.patience_ms.into());
    state.evaluate(
        led_for,
        patience,
        ClusterView { layout: &layout, version: topology.placement_version(), silence, has_running_moves: moving },
    )
}

/// Describes the balancer's action for the audit log.
fn audit_action(lost: &BTreeSet<NodeId>) -> String {
    if lost.is_empty() {
        return "rebalance".to_owned();
    }
    let lost: Vec<String> = lost.iter().map(ToString::to_string).collect();
    format!("replace unreachable node {}", lost.join(", "))
}
