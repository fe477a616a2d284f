//! Carries out the steps of a replica move on the shard's leader, at the request of the controller (the leader of the
//! system group).

use baton_consensus::group::leadership::GroupLeadership;
use baton_control::controller::operations::MembershipExecutor;
use baton_control::system::reconcile::{raft_member, responsive_match_indices};
use baton_model::ids::ShardId;
use baton_placement::operation::{GroupView, MembershipStep, SnapshotProgress};
use baton_ports::errors::ClusterError;
use baton_rpc::peer::membership_step::ShardReplicaReport;
use futures::FutureExt;
use futures::future::BoxFuture;

use super::ShardLeadership;
use crate::shards::ServedShard;
use crate::split;

impl MembershipExecutor for ShardLeadership {
    fn execute_step(
        &self,
        shard: ShardId,
        step: MembershipStep,
    ) -> BoxFuture<'_, Result<ShardReplicaReport, ClusterError>> {
        let steer = async move {
            let Some(served) = self.shards.get(shard) else {
                let Some(child) = self.shards.group(shard) else { return Ok(ShardReplicaReport::default()) };
                let progress = split::progress(&child).await.map_err(ClusterError::unavailable)?;
                return Ok(ShardReplicaReport {
                    is_copied: progress.is_some_and(|progress| progress.is_scanned()),
                    ..ShardReplicaReport::default()
                });
            };
            if step != MembershipStep::Inspect {
                self.step(&served, step).await?;
            }
            let status = served.handle.status();
            Ok(ShardReplicaReport {
                replica: Some(served.group.replica_id()),
                definitions_version: served.group.gate().definitions_version,
                customers_to_read: status.customers_to_read as u64,
                standby_customers: status.standby_customers as u64,
                group: self.group_view(&served),
                is_copied: false,
                is_sealed: served.group.gate().is_sealed(),
            })
        };
        steer.boxed()
    }
}

impl ShardLeadership {
    async fn step(&self, served: &ServedShard, step: MembershipStep) -> Result<(), ClusterError> {
        let unavailable = |reason: String| ClusterError::Unavailable { reason };
        let group = &served.group;
        let changed = match step {
            MembershipStep::Inspect => Ok(()),
            MembershipStep::AddLearner(seat) => {
                let topology = self.system.topology();
                // The controller may not know yet that the operation has ended, or this node not yet that it has begun.
                let comes = topology.is_incoming(served.shard, seat);
                let member = topology.nodes.get(&seat.node).filter(|_| comes).map(raft_member);
                let member = member.ok_or_else(|| {
                    unavailable(format!("no replica of this shard is being moved to node {}", seat.node))
                })?;
                group.add_learner(seat.replica, member).await
            }
            MembershipStep::SetVoters(voters) => group.change_voters(voters).await,
            MembershipStep::Remove(replica) => group.remove_learner(replica).await,
            MembershipStep::TransferLeadership => {
                let transferred = self.transfer(served).await;
                let no_successor = || unavailable("no follower can take over leadership now".to_owned());
                return transferred.then_some(()).ok_or_else(no_successor);
            }
        };
        changed.map_err(|error| unavailable(error.to_string()))
    }

    /// Returns the leader's view of the group. `None` during a membership change, because the next leader might have
    /// different members.
    fn group_view(&self, served: &ServedShard) -> Option<GroupView> {
        let group = &served.group;
        let members = group.members();
        let GroupLeadership::Leading { term } = *group.leadership().borrow() else { return None };
        if !members.committed {
            return None;
        }

        Some(GroupView {
            leader: self.system.node(),
            term,
            members: members.all.into_keys().collect(),
            voters: members.voters,
            joint: members.joint,
            last_index: group.status().last_log_index.unwrap_or(0),
            matched: responsive_match_indices(group),
            snapshots: group
                .snapshot_progress()
                .into_iter()
                .map(|(replica, bytes)| (replica, SnapshotProgress { sent: bytes.received, total: bytes.total }))
                .collect(),
        })
    }
}
