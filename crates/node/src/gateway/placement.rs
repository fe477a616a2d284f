//! Where replicas go: the leader of the system group writes plans and operations, the leader of each shard takes the steps.

use std::collections::BTreeSet;

use baton_consensus::group::leadership::Leadership;
use baton_model::audit::AuditRecord;
use baton_model::catch_up::Finish;
use baton_model::ids::{Epoch, NodeId, ShardId};
use baton_model::kill_switch::{KillSwitch, Scope};
use baton_model::profile::Pause;
use baton_model::time::saturating_add;
use baton_placement::balancer::Balancer;
use baton_placement::operation::{Operation, OperationId, Seen, Sending, Step};
use baton_placement::plan::plan;
use baton_ports::attempts::HeldAttempt;
use baton_ports::gateway::{
    BalancerRequest, Checksum, ClusterError, Drained, DutyRequest, KillSwitchRequest, MoveRequest, NodeDuty, NodePlan,
    OperationView, Placement, PlanView, SettingsChange, Steered,
};
use futures::FutureExt;
use futures::future::BoxFuture;

use super::Gateway;
use super::replicas::checksum_here;
use crate::definitions::LoadDefinitionsError;
use crate::shards::ServedShard;
use crate::system::SystemRowsError;
use crate::system::audit::Call;
use crate::system::placing::Placing;
use crate::system::reconcile::{answering, member_of};

impl Placement for Gateway {
    fn plan(&self) -> PlanView {
        let topology = self.system.topology();
        // Only the leader of the system group knows who is away.
        let before = topology.layout().while_away(&self.system.away(&topology));
        let plan = plan(&before);
        let counts = (before.replicas(), plan.after.replicas(), before.led(), plan.after.led());
        let of = |node: &NodeId| NodePlan {
            node: *node,
            replicas: (counts.0[node], counts.1[node]),
            led_shards: (counts.2[node], counts.3[node]),
        };
        let nodes = before.nodes.keys().map(of).collect();
        PlanView { version: topology.placement_version(), plan, nodes }
    }

    fn apply_plan(&self, version: u64, by: String) -> BoxFuture<'_, Result<Vec<Operation>, ClusterError>> {
        let call = Call::new("apply-plan", &by);
        async move { self.system.administer(call, |placing| placing.apply_plan(version, &by)).await }.boxed()
    }

    fn move_replica(&self, request: MoveRequest) -> BoxFuture<'_, Result<Operation, ClusterError>> {
        let call = Call::new("move", &request.by);
        async move { self.system.administer(call, |placing| placing.begin_move(&request)).await }.boxed()
    }

    fn lead(&self, shard: ShardId, node: NodeId, by: String) -> BoxFuture<'_, Result<(), ClusterError>> {
        let call = Call::new("transfer", by);
        async move { self.system.administer(call, |placing| placing.choose_leader(shard, node)).await }.boxed()
    }

    fn pin(&self, shard: ShardId, node: Option<NodeId>, by: String) -> BoxFuture<'_, Result<(), ClusterError>> {
        let call = Call::new(if node.is_some() { "pin" } else { "pin --off" }, by);
        async move { self.system.administer(call, |placing| placing.pin(shard, node)).await }.boxed()
    }

    fn operations(&self) -> Vec<OperationView> {
        let topology = self.system.topology();
        let view = |operation: &Operation| {
            let (waits_for, transfer) = self.waits.of(operation.id);
            OperationView { operation: operation.clone(), waits_for, transfer }
        };
        topology.operations.values().map(view).collect()
    }

    fn cancel(&self, operation: OperationId, by: String) -> BoxFuture<'_, Result<Operation, ClusterError>> {
        let call = Call::new("cancel", by);
        async move { self.system.administer(call, |placing| placing.cancel(operation)).await }.boxed()
    }

    fn drain(&self, node: NodeId, by: String) -> BoxFuture<'_, Result<Drained, ClusterError>> {
        let (call, led) = (Call::new("drain", by), self.led_by(node));
        async move { self.system.administer(call, |placing| placing.drain(node, &led)).await }.boxed()
    }

    fn set_settings(&self, by: String, change: SettingsChange) -> BoxFuture<'_, Result<(), ClusterError>> {
        let set = async move {
            let unavailable = |error: LoadDefinitionsError| ClusterError::Unavailable { reason: error.to_string() };
            self.definitions.load().await.map_err(unavailable)?;
            let fits = |history| self.definitions.check_history(history).map_err(|error| error.to_string());
            let call = Call::new("settings", by);
            self.system.administer(call, |placing| placing.set_settings(change, fits)).await
        };
        set.boxed()
    }

    fn set_duty(&self, request: DutyRequest) -> BoxFuture<'_, Result<Vec<Operation>, ClusterError>> {
        let set = async move {
            let DutyRequest { node, duty, by, reason, dry_run } = &request;
            let action = match duty {
                NodeDuty::Returns => "maintenance --off",
                NodeDuty::Serves => "recommission",
                NodeDuty::Follows => "maintenance",
                NodeDuty::Leaves => "decommission",
                NodeDuty::Gone => "remove",
            };
            let decide = |placing: &mut Placing| match duty {
                NodeDuty::Returns => placing.end_maintenance(*node).map(|()| Vec::new()),
                NodeDuty::Serves => placing.recommission(*node, by).map(|()| Vec::new()),
                NodeDuty::Follows => placing.begin_maintenance(*node, by, reason).map(|()| Vec::new()),
                NodeDuty::Leaves => placing.decommission(*node, by, reason),
                NodeDuty::Gone => placing.remove(*node).map(|()| Vec::new()),
            };
            let is_removal = matches!(duty, NodeDuty::Gone);
            let behind = if is_removal { self.list.nodes_behind().await } else { Vec::new() };
            if let Some(other) = behind.iter().find(|other| *other != node) {
                let reason = format!("node {other} has no current copy of the suppression list yet: wait for it");
                return Err(ClusterError::Refused { reason });
            }
            if *dry_run {
                return self.system.place(|placing| decide(placing).inspect(|_| placing.forget())).await;
            }
            let begun = self.system.administer(Call::new(action, by), decide).await?;
            if is_removal {
                self.list.until_without(*node).await;
            }
            Ok(begun)
        };
        set.boxed()
    }

    fn set_balancer(&self, by: String, request: BalancerRequest) -> BoxFuture<'_, Result<Balancer, ClusterError>> {
        let action = match request {
            BalancerRequest::Pause { .. } => "pause-balancer",
            BalancerRequest::Resume => "resume-balancer",
            BalancerRequest::Throttle { .. } => "throttle",
        };
        let call = Call::new(action, &by);
        async move { self.system.administer(call, |placing| Ok(placing.set_balancer(by, request))).await }.boxed()
    }

    fn set_kill_switch(&self, request: KillSwitchRequest) -> BoxFuture<'_, Result<Vec<KillSwitch>, ClusterError>> {
        let set = async move {
            let KillSwitchRequest { scope, on, drop_before, by } = request;
            let now = self.clock.now();
            let off = if on.is_some() { "" } else { " --off" };
            let call = Call::new(format!("kill-switch {scope}{off}"), by.as_str());
            let hold = on.map(|(reason, duration)| Pause {
                by,
                reason,
                since: now,
                until: Some(saturating_add(now, duration)),
            });
            let unknown = self.unknown(&scope);
            let turn = |placing: &mut Placing| {
                if let Some(reason) = unknown {
                    return Err(ClusterError::Refused { reason });
                }
                placing
                    .finish_catch_up(scope == Scope::Everything && hold.is_none(), Finish { at: now, drop_before })?;
                placing.set_kill_switch(&scope, hold, now);
                Ok(())
            };
            self.system.administer(call, turn).await?;
            // The rows are applied here; the topology follows in a moment.
            let read = self.system.read_topology().await;
            let read = read.map_err(|error| ClusterError::Unavailable { reason: error.to_string() })?;
            Ok(read.kill_switches.on.iter().filter(|switch| !read.is_backed_up(switch)).cloned().collect())
        };
        set.boxed()
    }

    fn audit(&self, before: Option<u64>, max: usize) -> BoxFuture<'_, Result<Vec<AuditRecord>, ClusterError>> {
        let unavailable = |error: SystemRowsError| ClusterError::Unavailable { reason: error.to_string() };
        async move { self.system.audit(before, max).await.map_err(unavailable) }.boxed()
    }

    fn steer(&self, shard: ShardId, step: Step) -> BoxFuture<'_, Result<Steered, ClusterError>> {
        let steer = async move {
            let Some(served) = self.shards.get(shard) else { return Ok(Steered::default()) };
            if step != Step::Look {
                self.step(&served, step).await?;
            }
            let status = served.handle.status();
            Ok(Steered {
                replica: Some(served.group.replica_id()),
                definitions_version: served.group.gate().definitions_version,
                customers_to_read: status.customers_to_read as u64,
                standby_customers: status.standby_customers as u64,
                seen: self.seen(&served),
            })
        };
        steer.boxed()
    }

    fn held_attempts(&self, shard: ShardId, epoch: Epoch) -> BoxFuture<'_, Result<Vec<HeldAttempt>, ClusterError>> {
        async move {
            let Some(served) = self.shards.get(shard) else { return Ok(Vec::new()) };
            let held = served.handle.held_attempts(epoch).await;
            held.ok_or_else(|| ClusterError::Unavailable { reason: format!("shard {shard} is too busy to say") })
        }
        .boxed()
    }

    fn checksum(&self, shard: ShardId, index: u64) -> BoxFuture<'_, Result<Option<Checksum>, ClusterError>> {
        async move {
            let missing = || ClusterError::Unavailable { reason: format!("no replica of shard {shard} is here") };
            let served = self.shards.get(shard).ok_or_else(missing)?;
            Ok(checksum_here(&served, index).await)
        }
        .boxed()
    }
}

impl Gateway {
    /// The shards that a node leads, as it said last.
    fn led_by(&self, node: NodeId) -> BTreeSet<ShardId> {
        if node == self.here.node {
            return self.led().iter().map(|served| served.shard).collect();
        }
        let clocks = self.leadership.clocks.borrow();
        clocks.leaders.iter().filter(|(_, (_, leader))| *leader == node).map(|(shard, _)| *shard).collect()
    }

    /// Why a switch would hold nothing.
    fn unknown(&self, scope: &Scope) -> Option<String> {
        let definitions = self.definitions.newest();
        let current = definitions.current();
        let known = match scope {
            Scope::Everything => true,
            Scope::Journey(journey) => current.knows(journey),
            Scope::Channel(channel) => current.catalogue.channels.contains_key(channel),
        };
        (!known).then(|| format!("there is no {scope}: baton list shows what there is"))
    }

    async fn step(&self, served: &ServedShard, step: Step) -> Result<(), ClusterError> {
        let unavailable = |reason: String| ClusterError::Unavailable { reason };
        let group = &served.group;
        let changed = match step {
            Step::Look => Ok(()),
            Step::Add(seat) => {
                let topology = self.system.topology();
                // The controller may not know yet that the operation has ended, or this node not yet that it has begun.
                let comes = topology.arrives(served.shard, seat);
                let member = topology.nodes.get(&seat.node).filter(|_| comes).map(member_of);
                let member =
                    member.ok_or_else(|| unavailable(format!("no replica comes to node {} here", seat.node)))?;
                group.add_learner(seat.replica, member).await
            }
            Step::Vote(voters) => group.change_voters(voters).await,
            Step::Remove(replica) => group.remove_learner(replica).await,
            Step::TransferLeadership => {
                let transferred = self.leadership.transfer(served).await;
                let nobody = || unavailable("no follower can take over leadership now".to_owned());
                return transferred.then_some(()).ok_or_else(nobody);
            }
        };
        changed.map_err(|error| unavailable(error.to_string()))
    }

    /// Nothing while the members are being written: the next leader might know other ones.
    fn seen(&self, served: &ServedShard) -> Option<Seen> {
        let group = &served.group;
        let members = group.members();
        let Leadership::Leading { term } = *group.leadership().borrow() else { return None };
        if !members.committed {
            return None;
        }

        Some(Seen {
            leader: self.here.node,
            term,
            members: members.all.into_keys().collect(),
            voters: members.voters,
            joint: members.joint,
            last_index: group.status().last_log_index.unwrap_or(0),
            matched: answering(group),
            sending: group
                .sending()
                .into_iter()
                .map(|(replica, (sent, total))| (replica, Sending { sent, total }))
                .collect(),
        })
    }
}
