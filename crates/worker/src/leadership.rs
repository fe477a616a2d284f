//! Leadership of this node's shards. It returns to each shard's preferred leader once that node is ready, so that nodes lead evenly
//! again after one was away. It goes to any node that can take over when this one stops, or must not lead because of its clock or
//! because other nodes cannot connect to it.
//!
//! Who takes over, and when, is for `baton_placement` to say; this carries it out.

mod steering;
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
use crate::health::clock_agreement::Fitness;
use crate::shards::{ATTEMPTS_END_WITHIN, ServedShard, Shards, be_heard};

/// How often a node looks whether its shards have a preferred successor that can take over. Long beside an election, so that leadership
/// does not follow a node that comes and goes.
const LOOK_EVERY: Duration = Duration::from_secs(3);

/// How long a successor may take to say how many customers it has cached.
const ANSWER_MAX: Duration = Duration::from_secs(1);

/// How long a transfer waits for the attempts at messages that the shard has begun. Meanwhile no other one begins. The next leader asks
/// for what has not ended by then, and a node that stops waits longer.
const ATTEMPTS_END_SOON: Duration = Duration::from_secs(1);

/// How often a node that must not lead tries again to transfer what it leads.
const TRY_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// How often the transfer of a shard that must leave is tried in a row, and until when: a busy shard may need more than one try, and when
/// the node stops, a shard that stays waits for an election.
const TRIES_MAX: usize = 3;
const TRY_WITHIN: Duration = Duration::from_secs(1);

/// The shards that this node leads or could lead, and who else could.
#[derive(Clone)]
pub struct ShardLeadership {
    /// The system group.
    pub system: Arc<SystemGroup>,
    /// The suppression list.
    pub list: Arc<SuppressionList>,
    /// The shards that this node serves.
    pub shards: Arc<Shards>,
    /// Who may lead, as clocks stand.
    pub clocks: watch::Receiver<Fitness>,
    /// Which nodes answer this one, and which cannot connect to it.
    pub peers: Arc<PeerWatch>,
}

impl ShardLeadership {
    /// Transfers shards to their preferred successors, one at a time and with time to read the customers.
    pub async fn return_to_preferred(self, peers: PeerChannels) {
        let mut known = Arc::default();
        let mut successors = BTreeMap::new();
        let mut pacing = TransferPacer::default();
        let began = Instant::now();
        loop {
            sleep(LOOK_EVERY).await;
            let topology = self.system.topology();
            if !Arc::ptr_eq(&known, &topology) {
                successors = plan::successors(&topology.layout());
                known = Arc::clone(&topology);
            }
            // Each time: a shard may have started here since.
            self.set_preferred(&topology, &successors);
            let standbys = self.standbys(&topology, &peers).await;
            for served in self.shards.all() {
                let preferred_leader = preferred_leader(&topology, served.shard).filter(|_| leads(&served.group));
                let standby = standbys.get(&served.shard).copied();
                let successor = || Some(self.preferred_successor(&served.group)?.replica);
                if pacing.may_transfer(served.shard, preferred_leader, standby, began.elapsed())
                    && transfer(&served, ATTEMPTS_END_SOON, successor).await
                {
                    pacing.record_transfer(standby, began.elapsed());
                }
            }
        }
    }

    /// Tells every shard here its preferred leader, and the preferred successor while that one is away: else one node could take over all
    /// that another one led, and read all of its customers.
    fn set_preferred(&self, topology: &Topology, successors: &BTreeMap<ShardId, NodeId>) {
        for served in self.shards.all() {
            let successor = successors.get(&served.shard).and_then(|node| topology.replica_on(served.shard, *node));
            let preferred = preferred_leader(topology, served.shard).into_iter().chain(successor);
            served.group.set_succession(preferred.collect());
        }
    }

    /// How warm the preferred successors are, for each shard that has one. All are asked at once: a slow one keeps no other waiting.
    async fn standbys(&self, topology: &Topology, peers: &PeerChannels) -> BTreeMap<ShardId, StandbyProgress> {
        let asked = self.shards.all().into_iter().map(async |served| {
            let successor = self.preferred_successor(&served.group)?;
            Some((served.shard, standby(&served, successor, topology, peers).await))
        });
        join_all(asked).await.into_iter().flatten().collect()
    }

    /// Transfers everything whenever this node must not lead.
    pub async fn step_down_while_unfit(self) {
        loop {
            sleep(TRY_AGAIN_AFTER).await;
            if !self.peers.unreachable_from().is_empty() {
                self.step_down_at_once().await;
            } else if !self.may_lead() {
                self.step_down().await;
            }
        }
    }

    /// Transfers everything now, as far as there are successors.
    pub(crate) async fn step_down(&self) {
        let _at_rest = self.rest(ATTEMPTS_END_SOON).await;
        self.transfer_all().await;
    }

    /// Transfers all groups at the same time. They are out of the other nodes' reach already, and each transfer is slow, because this node
    /// does not hear from its successor.
    async fn step_down_at_once(&self) {
        let shards = self.shards.all();
        let movable = shards.iter().filter(|served| self.soonest_successor(&served.group).is_some());
        let transfers = join_all(movable.map(|served| self.transfer(served)));
        futures::join!(transfers, self.transfer_list_and_system());
    }

    /// Transfers everything because the node stops. A shard that stays here begins no attempt at a message before the result is dropped.
    pub async fn step_down_to_stop(&self) -> Vec<DeliveryPause> {
        let began = Instant::now();
        let at_rest = self.rest(ATTEMPTS_END_WITHIN).await;
        if at_rest.iter().any(|rest| !rest.all_settled) {
            tracing::warn!("a provider has not responded yet: messages in flight may be sent again");
        }
        be_heard(began).await;
        self.transfer_all().await;
        at_rest
    }

    /// Lets the attempts at messages end that this node has begun, all at once, so that the next leaders know what became of each.
    async fn rest(&self, longest: Duration) -> Vec<DeliveryPause> {
        let shards = self.shards.all();
        join_all(shards.iter().map(|served| served.handle.pause_delivery(longest)))
            .await
            .into_iter()
            .flatten()
            .collect()
    }

    /// Transfers every shard that this node leads, the suppression list and the system group, as far as there are successors. One after the other: each
    /// shard stands still meanwhile, the shorter the fewer they are.
    async fn transfer_all(&self) {
        for served in self.shards.all() {
            let began = Instant::now();
            let successor = || self.soonest_successor(&served.group);
            for _ in 0..TRIES_MAX {
                let is_over = successor().is_none() || transfer(&served, Duration::ZERO, successor).await;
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
        transfer(served, ATTEMPTS_END_SOON, || self.soonest_successor(&served.group)).await
    }

    fn may_lead(&self) -> bool {
        self.clocks.borrow().may_lead() && self.system.topology().may_lead(self.system.node())
    }

    fn preferred_successor(&self, group: &GroupHandle) -> Option<FollowerProgress> {
        self.candidates(group)?.preferred_successor()
    }

    /// Who could take over soonest a group that this node leads.
    pub(crate) fn soonest_successor(&self, group: &GroupHandle) -> Option<ReplicaId> {
        Some(self.candidates(group)?.soonest_successor()?.replica)
    }

    /// Who could lead a group that this node leads; `None` if it does not.
    fn candidates(&self, group: &GroupHandle) -> Option<SuccessorCandidates> {
        if !leads(group) {
            return None;
        }
        let leader = group.replica_id();
        let members = group.members();
        let matched = group.matched();
        let clocks = self.clocks.borrow();
        let topology = self.system.topology();
        let others = members.all.iter().filter(|(replica, _)| **replica != leader);
        let followers = others.map(|(replica, member)| FollowerProgress {
            replica: *replica,
            node: member.node,
            matched: matched.get(replica).copied().flatten(),
            may_lead: members.voters.contains(replica)
                && clocks.may_take(member.node)
                && topology.may_lead(member.node),
        });
        let last_index = group.status().last_log_index;
        let preferred = group.succession();
        Some(SuccessorCandidates { leader, last_index, preferred, followers: followers.collect() })
    }
}

/// How warm the successor of a shard is. One that does not answer has too much to do to lead. A leader without memory for its active
/// customers does not ask: it reads them again and again, and no successor does worse.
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
        request_step(peers, &node.peer_address, served.shard, MembershipStep::Inspect, ANSWER_MAX).await.ok()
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
