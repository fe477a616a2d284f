//! Starts replica moves and splits automatically, on the leader of the system group (the Raft group for cluster-wide
//! state). `baton_placement::balancer` decides when they are needed.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use baton_model::ids::NodeId;
use baton_placement::balancer::{BalancerAction, BalancerState, ClusterView};
use baton_placement::split::PlannedSplit;
use baton_rpc::audit_actor::AuditActor;
use tokio::time::{Instant, sleep};

use super::failures::RepeatedFailure;
use crate::system::SystemGroup;
use crate::system::audit::AuditedCall;
use crate::system::topology::Topology;
use crate::system::update::TopologyUpdate;
use crate::system::update::splitting::SplitTarget;

/// Much shorter than the minimum `patience_ms`, the time for which a problem must last before the balancer acts.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// An idle round rests for this many times its planning, which takes a tenth of a second with 100 nodes.
const REST_FACTOR: u32 = 20;

/// The name under which the balancer's moves are recorded.
pub(super) const AUDIT_ACTOR: &str = "balancer";

/// Rebalances the cluster and repairs the replicas of lost nodes whenever this node leads the system group.
pub async fn balance(system: Arc<SystemGroup>) {
    let mut state_by_term: Option<(u64, BalancerState)> = None;
    let mut failure = RepeatedFailure::default();
    loop {
        sleep(POLL_INTERVAL).await;
        let topology = system.topology();
        let Some((term, led_for)) =
            system.leader_term().filter(|_| topology.balancer.paused_at(system.now()).is_none())
        else {
            state_by_term = None;
            failure = RepeatedFailure::default();
            continue;
        };
        // Observations from an earlier Raft term are discarded.
        let before = state_by_term.take().filter(|(known, _)| *known == term);
        let (_, state) = state_by_term.insert(before.unwrap_or((term, BalancerState::default())));
        act(&system, &topology, led_for, state, &mut failure).await;
    }
}

/// Starts what is due now, if anything.
async fn act(
    system: &SystemGroup,
    topology: &Topology,
    led_for: Duration,
    state: &mut BalancerState,
    failure: &mut RepeatedFailure,
) {
    let began = Instant::now();
    let layout = topology.observed_layout(system.observed(topology));
    let split = system.next_split(topology, &layout);
    let view = ClusterView {
        layout: &layout,
        version: topology.placement_version(),
        silence: system.silence(topology),
        has_running_moves: topology.operations.values().any(|operation| operation.state.may_change_membership())
            || topology.splits.values().any(|split| !split.state.is_finished()),
        split: split.map(|split| split.shard),
    };
    let action = state.evaluate(led_for, topology.balancer.patience(), view);
    let rest = began.elapsed() * REST_FACTOR;
    let call = |action: String| AuditedCall::new(action, &AuditActor::component(AUDIT_ACTOR));
    let started = match (action, split) {
        (Some(BalancerAction::Move { lost, scope }), _) => {
            let balance = |update: &mut TopologyUpdate| Ok(update.balance(&lost, scope, AUDIT_ACTOR)?.len());
            system.administer(call(audit_action(&lost)), balance).await
        }
        (Some(BalancerAction::Split), Some(PlannedSplit { shard, reason })) => {
            let split = |update: &mut TopologyUpdate| {
                update.refuse_while_paused()?;
                Ok(update.request_splits(SplitTarget::Shard(shard), AUDIT_ACTOR)?.len())
            };
            system.administer(call(format!("split shard {shard}, because {reason}")), split).await
        }
        _ => return sleep(rest.min(topology.balancer.patience() / 10)).await,
    };
    failure.note("start the balancer's operations", &started);
    if let Ok(operations) = started {
        tracing::info!(operations, "the balancer started operations");
    }
}

/// Describes the balancer's action for the audit log.
fn audit_action(lost: &BTreeSet<NodeId>) -> String {
    if lost.is_empty() {
        return "rebalance".to_owned();
    }
    let lost: Vec<String> = lost.iter().map(ToString::to_string).collect();
    format!("replace unreachable node {}", lost.join(", "))
}
