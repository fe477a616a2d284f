//! The Raft group of the list. It starts on every node once the system group has founded it, and its members follow those of the system group.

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
use baton_storage::records::suppression_list::ListGroup;
use tokio::time::{Instant, sleep, timeout};

use super::{ListError, SuppressionList};
use crate::system::reconcile::{caught_up, member_of};

/// Beyond the groups of all shards.
pub const LIST_GROUP: GroupId = GroupId(RaftGroup::SuppressionList.number());

/// Between two looks at the members.
const ROUND_EVERY: Duration = Duration::from_millis(100);

/// The wait before a replica that did not start is tried again.
const TRY_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// How long a call waits for a group that is being founded.
const START_WAIT_MAX: Duration = Duration::from_secs(2);

/// How long the removal of a node waits for the list to follow.
const REMOVAL_WAIT_MAX: Duration = Duration::from_secs(3);

impl SuppressionList {
    /// Starts the replica here, if the group is founded and the replica does not run yet.
    pub async fn start(&self, groups: &RaftGroups, records: &Arc<ReplicaStore>) -> Result<(), CreateGroupError> {
        let topology = self.system.topology();
        let Some(ListGroup { founders, first, .. }) = topology.list_group.as_ref().filter(|_| self.group().is_none())
        else {
            return Ok(());
        };
        let replica = self.system.group().replica_id();
        let beginning = if founders.iter().any(|node| node.system_replica == replica) {
            let members = founders.iter().map(|node| (node.system_replica, member_of(node))).collect();
            ReplicaStartMode::Bootstrap { members, first_candidate: *first }
        } else {
            ReplicaStartMode::Join
        };
        let spec = GroupSpec {
            group: LIST_GROUP,
            replica,
            start_mode: beginning,
            eligibility: LeaderEligibility::Always,
            records: Arc::clone(records),
        };
        self.group.send_replace(Some(groups.create_group(spec).await?));
        Ok(())
    }

    /// Starts the replica as soon as the group is founded, and reconciles its members whenever it leads.
    pub async fn keep_group(self: Arc<Self>, groups: RaftGroups, records: Arc<ReplicaStore>) {
        if self.system.watch_topology().wait_for(|topology| topology.list_group.is_some()).await.is_err() {
            return;
        }
        while let Err(error) = self.start(&groups, &records).await {
            tracing::error!(%error, "failed to start the suppression list on this node");
            sleep(TRY_AGAIN_AFTER).await;
        }
        while let Some(group) = self.group() {
            if leads(&group)
                && let Err(error) = self.reconcile(&group).await
            {
                tracing::debug!(%error, "failed to reconcile the members of the suppression list group; will retry");
            }
            sleep(ROUND_EVERY).await;
        }
    }

    /// The term in which this node leads the group.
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

    /// The replica here, as soon as it runs.
    pub(super) async fn running(&self) -> Result<GroupHandle, ListError> {
        if let Some(group) = self.group() {
            return Ok(group);
        }
        let _ = timeout(START_WAIT_MAX, self.group.subscribe().wait_for(Option::is_some)).await;
        self.group().ok_or_else(|| ListError::of("it has not started on this node"))
    }

    /// Waits a few seconds for a removed node to lose its vote, so that it can be stopped.
    pub async fn until_without(&self, node: NodeId) {
        let votes = |group: GroupHandle| {
            let members = group.members();
            let is_its = |voter| members.all.get(voter).is_some_and(|member| member.node == node);
            members.joint || !members.committed || members.voters.iter().any(is_its)
        };
        let end = Instant::now() + REMOVAL_WAIT_MAX;
        while self.group().is_some_and(votes) && Instant::now() < end {
            sleep(ROUND_EVERY).await;
        }
    }

    async fn reconcile(&self, group: &GroupHandle) -> Result<(), MembershipChangeError> {
        let topology = self.system.topology();
        let members = group.members();
        for node in
            topology.nodes.values().filter(|node| members.all.get(&node.system_replica) != Some(&member_of(node)))
        {
            group.add_learner(node.system_replica, member_of(node)).await?;
        }
        if members.joint {
            return group.change_voters(members.voters).await;
        }
        // A node that this copy of the topology does not know yet is not gone.
        let gone: BTreeSet<ReplicaId> = members
            .all
            .iter()
            .filter(|(_, member)| topology.was_removed(member.node))
            .map(|(replica, _)| *replica)
            .collect();
        let of_system = self.system.group().members();
        let is_ready = of_system.voters.difference(&members.voters).all(|replica| caught_up(group, *replica));
        // While the system group is still adding voters, the list keeps those that it has.
        let is_complete = of_system.voters.len() >= members.voters.len().min(3);
        let is_settled = of_system.committed && !of_system.joint && is_complete;
        let wanted = &(if is_ready && is_settled { of_system.voters } else { members.voters.clone() }) - &gone;
        if !wanted.is_empty() && wanted != members.voters {
            return group.change_voters(wanted).await;
        }
        for replica in gone {
            group.remove_learner(replica).await?;
        }
        Ok(())
    }
}

pub(super) fn leads(group: &GroupHandle) -> bool {
    matches!(*group.leadership().borrow(), GroupLeadership::Leading { .. })
}
