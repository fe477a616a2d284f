//! Runs the Raft group of the suppression list. A replica starts on every node once the system group has recorded the
//! list's initial members. From then on, its membership mirrors the system group's.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use baton_consensus::group::GroupHandle;
use baton_consensus::group::candidacy::LeaderEligibility;
use baton_consensus::group::error::CreateGroupError;
use baton_consensus::group::groups::{GroupSpec, RaftGroups, ReplicaStartMode};
use baton_consensus::group::leadership::GroupLeadership;
use baton_consensus::group::membership::MembershipChangeError;
use baton_consensus::state_machine::generations::{GroupId, ReplicaStore};
use baton_model::ids::{NodeId, ReplicaId};
use baton_placement::observed::RaftGroup;
use baton_storage::records::NodeRestriction;
use baton_storage::records::suppression_list::ListGroup;
use tokio::time::{Instant, sleep, timeout};

use super::{SuppressionError, SuppressionList};
use crate::system::GroupWriteError;
use crate::system::reconcile::{is_caught_up, raft_member};
use crate::system::topology::Topology;

/// The id of the list's group, which is higher than that of any shard.
pub const LIST_GROUP: GroupId = GroupId(RaftGroup::SuppressionList.number());

/// How often the membership is checked.
const RECONCILE_INTERVAL: Duration = Duration::from_millis(100);

/// The wait before a replica that did not start is tried again.
const START_RETRY_DELAY: Duration = Duration::from_secs(1);

/// How long a call waits for the local replica to start.
const START_WAIT_MAX: Duration = Duration::from_secs(2);

/// How long a call waits for a node to lose its vote. The node may first have to transfer its leadership.
const REMOVAL_WAIT_MAX: Duration = Duration::from_secs(8);

impl SuppressionList {
    /// Starts the local replica, if the group may run and the replica is not running yet.
    pub async fn start(&self, groups: &RaftGroups, records: &Arc<ReplicaStore>) -> Result<(), CreateGroupError> {
        let topology = self.system.topology();
        let Some(ListGroup { initial_voters, first, .. }) =
            startable_group(&topology).filter(|_| self.group().is_none())
        else {
            return Ok(());
        };
        let replica = self.system.group().replica_id();
        let start_mode = if initial_voters.iter().any(|node| node.system_replica == replica) {
            let members = initial_voters.iter().map(|node| (node.system_replica, raft_member(node))).collect();
            ReplicaStartMode::Bootstrap { members, first_candidate: *first }
        } else {
            ReplicaStartMode::Join
        };
        let spec = GroupSpec {
            group: LIST_GROUP,
            replica,
            start_mode,
            eligibility: LeaderEligibility::Always,
            records: Arc::clone(records),
        };
        self.group.send_replace(Some(groups.create_group(spec).await?));
        Ok(())
    }

    /// Starts the replica as soon as the group may run, and reconciles the membership whenever this node leads.
    pub async fn run_group(self: Arc<Self>, groups: RaftGroups, records: Arc<ReplicaStore>) {
        if self.system.watch_topology().wait_for(|topology| startable_group(topology).is_some()).await.is_err() {
            return;
        }
        while let Err(error) = self.start(&groups, &records).await {
            tracing::error!(%error, "failed to start the suppression list on this node");
            sleep(START_RETRY_DELAY).await;
        }
        let mut voters = BTreeSet::new();
        while let Some(group) = self.group() {
            let members = group.members();
            if leads(&group) && members.committed && !members.joint && members.voters != voters {
                voters = members.voters;
                tracing::info!(voters = voters.len(), "the voters of the suppression list are settled");
            }
            if leads(&group)
                && let Err(error) = self.reconcile(&group).await
            {
                tracing::debug!(%error, "failed to reconcile the members of the suppression list group; will retry");
            }
            sleep(RECONCILE_INTERVAL).await;
        }
    }

    /// Returns the Raft term if this node leads the group.
    pub fn term(&self) -> Option<u64> {
        if let GroupLeadership::Leading { term } = *self.group()?.leadership().borrow() { Some(term) } else { None }
    }

    /// The node that leads the group, as far as this one knows.
    pub fn leader(&self) -> Option<NodeId> {
        match &*self.group()?.leadership().borrow() {
            GroupLeadership::Leading { .. } => Some(self.system.node()),
            GroupLeadership::Following { leader } => Some(leader.as_ref()?.member.as_ref()?.node),
            GroupLeadership::Stopped => None,
        }
    }

    /// Returns the local replica, waiting up to `START_WAIT_MAX` for it to start.
    pub(super) async fn wait_for_group(&self) -> Result<GroupHandle, SuppressionError> {
        if let Some(group) = self.group() {
            return Ok(group);
        }
        if self.system.topology().is_outdated() {
            return Err(SuppressionError::new(GroupWriteError::OutdatedFormat));
        }
        let _ = timeout(START_WAIT_MAX, self.group.subscribe().wait_for(Option::is_some)).await;
        self.group().ok_or_else(|| SuppressionError::new("it has not started on this node"))
    }

    /// Waits a few seconds for a node to lose its vote, so that it can be stopped. The system group goes first.
    pub async fn wait_for_voter_removal(&self, node: NodeId) {
        let votes = |group: GroupHandle| {
            let members = group.members();
            let is_on_node = |voter| members.all.get(voter).is_some_and(|member| member.node == node);
            members.joint || !members.committed || members.voters.iter().any(is_on_node)
        };
        let deadline = Instant::now() + REMOVAL_WAIT_MAX;
        while self.group().is_some_and(votes) && Instant::now() < deadline {
            sleep(RECONCILE_INTERVAL).await;
        }
    }

    async fn reconcile(&self, group: &GroupHandle) -> Result<(), MembershipChangeError> {
        let topology = self.system.topology();
        let members = group.members();
        for node in
            topology.nodes.values().filter(|node| members.all.get(&node.system_replica) != Some(&raft_member(node)))
        {
            group.add_learner(node.system_replica, raft_member(node)).await?;
        }
        if members.joint {
            return group.finish_joint_consensus().await;
        }
        // A node that is merely missing from a stale topology must not be treated as removed.
        let removed: BTreeSet<ReplicaId> = members
            .all
            .iter()
            .filter(|(_, member)| topology.was_removed(member.node))
            .map(|(replica, _)| *replica)
            .collect();
        let system_members = self.system.group().members();
        let is_ready = system_members.voters.difference(&members.voters).all(|replica| is_caught_up(group, *replica));
        // While the system group is still adding voters, the list keeps those that it has.
        let is_leaving = |replica: &ReplicaId| {
            let restriction = members.all.get(replica).and_then(|member| topology.restriction(member.node));
            restriction == Some(NodeRestriction::Decommissioning)
        };
        let staying = members.voters.iter().filter(|replica| !is_leaving(replica)).count();
        let is_complete = system_members.voters.len() >= staying.min(3);
        let is_settled = system_members.committed && !system_members.joint && is_complete;
        let wanted = &(if is_ready && is_settled { system_members.voters } else { members.voters.clone() }) - &removed;
        if !wanted.is_empty() && wanted != members.voters {
            return group.change_voters(wanted).await;
        }
        for replica in removed {
            group.remove_learner(replica).await?;
        }
        Ok(())
    }
}

/// The group may run once it has been created, and the data format is not outdated.
pub(super) fn startable_group(topology: &Topology) -> Option<&ListGroup> {
    topology.list_group.as_ref().filter(|_| !topology.is_outdated())
}

pub(super) fn leads(group: &GroupHandle) -> bool {
    matches!(*group.leadership().borrow(), GroupLeadership::Leading { .. })
}
