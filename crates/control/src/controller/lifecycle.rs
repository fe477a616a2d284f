//! Takes nodes through the end of their lifecycle, on the leader of the system group.
//!
//! ```text
//! active ──silent──▶ lost ──repaired, and the grace period is over──▶ removed
//!    │  ◀──responds──┘                                                   ▲
//!    └──decommissioned, or replaced at its address──▶ emptied ───────────┘
//! ```
//!
//! A pause of the balancer stops the upper path and replacements, but not what an operator has requested.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_model::format::DataFormat;
use baton_model::ids::NodeId;
use baton_placement::loss::lost_nodes;
use baton_placement::plan::{PlanScope, plan_within};
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_storage::records::NodeRestriction;
use jiff::Timestamp;
use tokio::time::sleep;

use super::balancer::AUDIT_ACTOR;
use super::failures::RepeatedFailure;
use super::operations::PlacementController;
use crate::system::audit::AuditedCall;
use crate::system::reconcile::responsive_match_indices;
use crate::system::topology::Topology;
use crate::system::update::TopologyUpdate;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

impl PlacementController {
    /// Notes lost nodes, empties leaving ones, and removes both, until the task is dropped.
    pub async fn run_lifecycle(self) {
        let mut failure = RepeatedFailure::default();
        loop {
            sleep(POLL_INTERVAL).await;
            failure.note("continue the lifecycle of the nodes", &self.advance_lifecycle().await);
        }
    }

    async fn advance_lifecycle(&self) -> Result<(), ClusterError> {
        let topology = self.system.topology();
        let is_paused = topology.balancer.paused_at(self.system.now()).is_some();
        if !is_paused {
            self.system.replace_nodes().await;
        }
        let lost_since = self.lost_since(&topology);
        if lost_since != topology.placement.lost_since && topology.format() >= Some(DataFormat::UNATTENDED) {
            let lost_since = lost_since.clone();
            let note = |update: &mut TopologyUpdate| {
                update.set_lost_nodes(lost_since);
                Ok(())
            };
            self.system.administer_quietly(call("note lost nodes"), note).await?;
        }
        self.fail_stranded_moves(&topology).await?;
        self.evacuate(&topology).await?;

        let grace = Duration::from_millis(topology.balancer.removal_grace_ms().into());
        let silence = self.system.silence(&topology);
        let is_given_up = |node: &NodeId| {
            let is_overdue = |since: &Timestamp| {
                self.system.now().duration_since(*since).try_into().is_ok_and(|away: Duration| away >= grace)
            };
            // After a stop of the whole cluster, the node gets time to start with the others.
            let has_had_time = silence.get(node).is_some_and(|silence| *silence >= topology.balancer.patience());
            !is_paused && has_had_time && lost_since.get(node).is_some_and(is_overdue)
        };
        let is_leaving = |node: &&NodeId| {
            topology.restriction(**node) == Some(NodeRestriction::Decommissioning) || is_given_up(node)
        };
        for node in topology.nodes.keys().filter(is_leaving) {
            self.remove(*node).await?;
        }
        Ok(())
    }

    /// Returns the lost nodes. One stays lost until it responds, because a new controller has not observed its silence.
    fn lost_since(&self, topology: &Topology) -> BTreeMap<NodeId, Timestamp> {
        let silence = self.system.silence(topology);
        let now = self.system.now();
        let lost = lost_nodes(&topology.layout(), &silence, topology.balancer.patience()).into_iter();
        let mut since: BTreeMap<_, _> =
            lost.map(|node| (node, now.checked_sub(silence[&node]).unwrap_or(now))).collect();
        let responding = responsive_match_indices(self.system.group());
        let is_silent = |node| topology.nodes.get(node).is_some_and(|it| !responding.contains_key(&it.system_replica));
        since.extend(topology.placement.lost_since.iter().filter(|(node, _)| is_silent(*node)));
        since
    }

    /// Rolls back the moves to removed nodes.
    async fn fail_stranded_moves(&self, topology: &Topology) -> Result<(), ClusterError> {
        let removed = topology.stranded_move_targets();
        if removed.is_empty() {
            return Ok(());
        }
        let call = call("cancel moves to removed nodes");
        self.system.administer_quietly(call, |update| update.fail_moves_to(&removed)).await
    }

    /// Moves the replicas that could not leave when their node did, for example because their shard was being split.
    async fn evacuate(&self, topology: &Topology) -> Result<(), ClusterError> {
        let layout = topology.layout();
        if layout.shards.values().flatten().all(|node| layout.is_eligible(*node)) {
            return Ok(());
        }
        let layout = topology.observed_layout(self.system.observed(topology));
        if plan_within(&layout, PlanScope::Evacuation).moves.is_empty() {
            return Ok(());
        }
        self.system
            .administer_quietly(call("empty leaving nodes"), |update| update.continue_evacuation(AUDIT_ACTOR))
            .await
    }

    /// Removes a node if nothing needs it. It first loses its votes, and so cannot be missed by a quorum.
    async fn remove(&self, node: NodeId) -> Result<(), ClusterError> {
        let topology = self.system.topology();
        let observed = self.system.observed(&topology);
        if observed.voters.values().any(|voters| voters.contains(&node))
            || topology.check_removal(node, &observed).is_err()
        {
            return Ok(());
        }
        self.list.check_copies_besides(node).await?;
        let restriction = topology.restriction(node);
        let remove = |update: &mut TopologyUpdate| {
            // An operator may have recommissioned the node meanwhile.
            if update.topology.restriction(node) == restriction { update.remove_node(node) } else { Ok(()) }
        };
        let advice =
            if observed.unreachable.contains(&node) { " (wipe its disk, which erasures no longer reach)" } else { "" };
        self.system.administer_quietly(call(&format!("remove node {node}{advice}")), remove).await
    }
}

fn call(action: &str) -> AuditedCall {
    AuditedCall::new(action, &AuditActor::component(AUDIT_ACTOR))
}
