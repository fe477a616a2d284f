//! Transfers the leadership of this node's shards.
//!
//! A shard returns to its preferred leader once that node is ready, which evens out leadership after an outage. It goes
//! to a fitter node when this one is not fit to lead, and so do the system group and the suppression list.
//!
//! `baton_placement` decides which node takes over and when. This module carries that out.

mod membership_steps;
mod transfer;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_actors::DeliveryPause;
use baton_consensus::group::GroupHandle;
use baton_consensus::group::leadership::GroupLeadership;
use baton_control::peer_watch::PeerWatch;
use baton_control::suppression::SuppressionList;
use baton_control::system::SystemGroup;
use baton_control::system::topology::Topology;
use baton_model::ids::{NodeId, ReplicaId, ShardId};
use baton_placement::fitness::{Fitness, is_electable};
use baton_placement::operation::MembershipStep;
use baton_placement::pacing::{StandbyProgress, TransferPacer};
use baton_placement::plan;
use baton_placement::successor::{FollowerProgress, SuccessorCandidates};
use baton_rpc::peer::channels::PeerChannels;
use baton_rpc::peer::membership_step::request_step;
use futures::future::join_all;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use self::transfer::transfer;
use crate::health::clock_agreement::{ClockAgreement, POLL_EVERY, STEADY_AFTER};
use crate::shards::{LocalShards, ServedShard, wait_for_outcome_queries};

/// How often a node checks whether a preferred successor can take over one of its shards. This is long compared with an
/// election, so that leadership does not follow a flapping node.
const CHECK_EVERY: Duration = Duration::from_secs(3);

/// How long a successor may take to report how many customers it has cached.
const PEER_CALL_MAX: Duration = Duration::from_secs(1);

/// How long a transfer waits for delivery attempts in flight. No new attempt begins meanwhile. The next leader queries
/// the outcomes of those that take longer, and a stopping node waits longer.
const TRANSFER_DRAIN_MAX: Duration = Duration::from_secs(1);

/// How long a stopping node waits for its delivery attempts in flight: somewhat longer than the default timeout of an
/// HTTP provider, and shorter than supervisors wait before they kill it.
const SHUTDOWN_DRAIN_MAX: Duration = Duration::from_secs(15);

/// How often a node that is not fit tries again to transfer what it leads.
const TRY_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// How many times in a row, and for how long, a required transfer is tried. A busy shard may need several tries, and a
/// shard that stays on a stopping node has to wait for an election.
const TRIES_MAX: usize = 3;
const TRY_WITHIN: Duration = Duration::from_secs(1);

/// How often a stopping node checks whether its shards have successors.
const SUCCESSOR_CHECK_EVERY: Duration = Duration::from_millis(50);

/// Transfers the leadership of this node's Raft groups to other nodes.
#[derive(Clone)]
pub struct ShardLeadership {
    /// The system group.
    pub system: Arc<SystemGroup>,
    /// The suppression list.
    pub list: Arc<SuppressionList>,
    /// The shards that this node serves.
    pub shards: Arc<LocalShards>,
    /// Whose clocks agree with the cluster's.
    pub clocks: watch::Receiver<ClockAgreement>,
    /// Which nodes respond to this one, and which cannot connect to it.
    pub peers: Arc<PeerWatch>,
}

impl ShardLeadership {
    /// Transfers shards to their preferred successors, one at a time, leaving each successor time to load its
    /// customers.
    pub async fn return_to_preferred(self, peers: PeerChannels) {
        let mut known = Arc::default();
        let mut successors = BTreeMap::new();
        let mut pacing = TransferPacer::default();
        let began = Instant::now();
        loop {
            sleep(CHECK_EVERY).await;
            let topology = self.system.topology();
            if !Arc::ptr_eq(&known, &topology) {
                successors = plan::successors(&topology.layout());
                known = Arc::clone(&topology);
            }
            // Repeated in every round, because a shard may have started here meanwhile.
            self.set_preferred(&topology, &successors);
            let standbys = self.standbys(&topology, &peers).await;
            for served in self.shards.all() {
                let preferred_leader = preferred_leader(&topology, served.shard).filter(|_| leads(&served.group));
                let standby = standbys.get(&served.shard).copied();
                let successor = || Some(self.preferred_successor(&served.group)?.replica);
                if pacing.may_transfer(served.shard, preferred_leader, standby, began.elapsed())
                    && transfer(&served, TRANSFER_DRAIN_MAX, successor).await
                {
                    pacing.record_transfer(standby, began.elapsed());
                }
            }
        }
    }

    /// Gives each local shard its order of succession: the preferred leader, then the preferred successor. Otherwise
    /// one node could take over all shards of a failed node, and have to load all their customers.
    fn set_preferred(&self, topology: &Topology, successors: &BTreeMap<ShardId, NodeId>) {
        for served in self.shards.all() {
            let successor = successors.get(&served.shard).and_then(|node| topology.replica_on(served.shard, *node));
            let preferred = preferred_leader(topology, served.shard).into_iter().chain(successor);
            served.group.set_succession(preferred.collect());
        }
    }

    /// Returns how many customers each shard's preferred successor has cached. The nodes are queried concurrently, so a
    /// slow one delays no other.
    async fn standbys(&self, topology: &Topology, peers: &PeerChannels) -> BTreeMap<ShardId, StandbyProgress> {
        let calls = self.shards.all().into_iter().map(async |served| {
            let successor = self.preferred_successor(&served.group)?;
            Some((served.shard, standby(&served, successor, topology, peers).await))
        });
        join_all(calls).await.into_iter().flatten().collect()
    }

    /// Transfers everything whenever this node is not fit, as far as there are fitter successors.
    pub async fn step_down_while_unfit(self) {
        loop {
            sleep(TRY_AGAIN_AFTER).await;
            match self.fitness() {
                Fitness::Fit => continue,
                // The groups suffer already, and each transfer may be slow.
                Fitness::Degraded | Fitness::Unfit => self.transfer_concurrently().await,
                Fitness::Recovering | Fitness::Excluded => self.transfer_all(TRANSFER_DRAIN_MAX).await,
            }
            // An orderly transfer waits for the entries in flight, which a slow disk or link may never allow.
            join_all(self.system.local().groups.all().iter().map(|group| self.resign(group))).await;
        }
    }

    async fn transfer_concurrently(&self) {
        let shards = self.shards.all();
        let movable = shards.iter().filter(|served| self.soonest_successor(&served.group).is_some());
        let transfers = join_all(movable.map(|served| self.transfer(served)));
        futures::join!(transfers, self.transfer_list_and_system());
    }

    /// Gives up a group without waiting for anything, if this node still leads it and should not.
    async fn resign(&self, group: &GroupHandle) {
        if let Some(to) = self.candidates(group).and_then(|all| all.forced_successor(group.has_quorum()))
            && let Err(error) = group.resign(to.replica).await
        {
            tracing::debug!(%error, group = %group.id(), "failed to resign from a Raft group");
        }
    }

    /// Transfers all groups because the node is stopping. A shard that stays here begins no delivery attempt until the
    /// result is dropped.
    pub async fn step_down_for_shutdown(&self) -> Vec<DeliveryPause> {
        self.wait_for_successors().await;
        let at_rest = self.drain_attempts(SHUTDOWN_DRAIN_MAX).await;
        if at_rest.iter().any(|rest| !rest.all_settled) {
            tracing::warn!("a provider has not responded yet: messages in flight may be sent again");
        }
        wait_for_outcome_queries(&self.shards.all()).await;
        self.transfer_all(Duration::ZERO).await;
        at_rest
    }

    /// Waits briefly until each shard that has followers also has a successor. In a rolling restart, the previous node
    /// reports that it is ready before this one has polled it and found its clock steady.
    async fn wait_for_successors(&self) {
        let lacks_successor = |served: &Arc<ServedShard>| {
            let candidates = self.candidates(&served.group).filter(|_| served.group.has_quorum());
            candidates.is_some_and(|all| !all.followers.is_empty() && all.soonest_successor().is_none())
        };
        let polled_by = Instant::now() + 2 * POLL_EVERY;
        let steady_by = polled_by + STEADY_AFTER + POLL_EVERY;
        let deadline = || if self.clocks.borrow().expects_steady_peer { steady_by } else { polled_by };
        while Instant::now() < deadline() && self.shards.all().iter().any(lacks_successor) {
            sleep(SUCCESSOR_CHECK_EVERY).await;
        }
    }

    /// Waits for the delivery attempts in flight in all shards, so that the next leaders know their outcomes.
    async fn drain_attempts(&self, longest: Duration) -> Vec<DeliveryPause> {
        let shards = self.shards.all();
        join_all(shards.iter().map(|served| served.handle.pause_delivery(longest)))
            .await
            .into_iter()
            .flatten()
            .collect()
    }

    /// Transfers every shard that this node leads, the suppression list and the system group, where there is a
    /// successor. They go one at a time, because a shard pauses during its transfer and concurrent transfers would
    /// lengthen the pause. Each waits up to `drain` for its delivery attempts.
    async fn transfer_all(&self, drain: Duration) {
        for served in self.shards.all() {
            let began = Instant::now();
            let successor = || self.soonest_successor(&served.group);
            for _ in 0..TRIES_MAX {
                let is_over = successor().is_none() || transfer(&served, drain, successor).await;
                if is_over || began.elapsed() > TRY_WITHIN {
                    break;
                }
            }
        }
        self.transfer_list_and_system().await;
    }

    async fn transfer_list_and_system(&self) {
        let transfer = async |group: &GroupHandle| {
            if let Some(to) = self.soonest_successor(group)
                && let Err(error) = group.transfer_leadership(to).await
            {
                tracing::debug!(%error, group = %group.id(), "failed to transfer leadership of a Raft group");
            }
        };
        join_all(self.list.group().iter().chain([self.system.group()]).map(transfer)).await;
    }

    /// Transfers one shard to the follower that can take over soonest. Returns whether another node leads then.
    pub(crate) async fn transfer(&self, served: &ServedShard) -> bool {
        transfer(served, TRANSFER_DRAIN_MAX, || self.soonest_successor(&served.group)).await
    }

    /// Returns this node's fitness to lead.
    pub(crate) fn fitness(&self) -> Fitness {
        self.system.local().fitness.borrow().0
    }

    fn preferred_successor(&self, group: &GroupHandle) -> Option<FollowerProgress> {
        self.candidates(group)?.preferred_successor()
    }

    /// Returns the replica that could soonest take over a group that this node leads.
    fn soonest_successor(&self, group: &GroupHandle) -> Option<ReplicaId> {
        Some(self.candidates(group)?.soonest_successor()?.replica)
    }

    /// Returns the possible successors for a group, or `None` if this node does not lead it.
    fn candidates(&self, group: &GroupHandle) -> Option<SuccessorCandidates> {
        if !leads(group) {
            return None;
        }
        let leader = group.replica_id();
        let members = group.members();
        let matched = group.matched();
        let clocks = self.clocks.borrow();
        let topology = self.system.topology();
        let may_lead = |node| clocks.is_steady(node) && topology.may_lead(node);
        let voters = members.all.iter().filter(|(replica, _)| members.voters.contains(replica));
        let (leader_fitness, own) = self.system.local().fitness.borrow().clone();
        let mut conditions: BTreeMap<_, _> =
            voters.clone().map(|(_, member)| (member.node, self.peers.condition(member.node))).collect();
        conditions.insert(self.system.node(), Some(own));
        let others = voters.filter(|(replica, _)| **replica != leader);
        let followers = others.map(|(replica, member)| FollowerProgress {
            replica: *replica,
            node: member.node,
            matched: matched.get(replica).copied().flatten(),
            fitness: if may_lead(member.node) { self.peers.fitness(member.node) } else { Fitness::Excluded },
            is_electable: is_electable(member.node, &conditions, group.vote_sync_max()),
        });
        let last_index = group.status().last_log_index;
        let preferred = group.succession();
        Some(SuccessorCandidates { leader, leader_fitness, last_index, preferred, followers: followers.collect() })
    }
}

/// Returns how many of a shard's customers the successor has cached. A successor that does not respond counts as too
/// busy to lead.
///
/// A leader that lacks the memory for its active customers skips the query: it keeps reloading them, so no successor
/// would do worse.
async fn standby(
    served: &ServedShard,
    successor: FollowerProgress,
    topology: &Topology,
    peers: &PeerChannels,
) -> StandbyProgress {
    let status = served.handle.status();
    let active = status.active_customers as u64;
    if status.memory_pressure {
        return StandbyProgress { active, cached: 0, unread: None };
    }
    let there = async {
        let node = topology.nodes.get(&successor.node)?;
        request_step(peers, &node.peer_address, served.shard, MembershipStep::Inspect, PEER_CALL_MAX).await.ok()
    };
    let there = there.await.map(|there| (there.standby_customers, there.customers_to_read));
    let (cached, unread) = there.unwrap_or((0, u64::MAX));
    StandbyProgress { active, cached, unread: Some(unread) }
}

/// The first replica of a shard.
fn preferred_leader(topology: &Topology, shard: ShardId) -> Option<ReplicaId> {
    topology.shards.get(&shard)?.replicas.first().map(|placed| placed.replica)
}

fn leads(group: &GroupHandle) -> bool {
    matches!(*group.leadership().borrow(), GroupLeadership::Leading { .. })
}
