//! Chooses the node for each call. It is pure: time is an argument.
//!
//! * A shard's leader is learned from `GetCluster` and from hints. Information from an older epoch (period of
//!   leadership) is ignored.
//! * A leader is forgotten when it reports that it does not lead, or does not respond.
//! * A node that cannot reach a leader is skipped the next time, because another node may reach it.
//! * A node that did not respond is *suspect* for a while, longer each time, and is called only if all nodes are
//!   suspect. An address that is unreachable from here, for example behind a proxy, is therefore tried less and less
//!   often.

mod suspicion;

use std::collections::BTreeMap;
use std::time::Duration;

use baton_model::ids::{Epoch, ShardId};
use baton_model::slots::SlotTable;
use baton_model::text_id::CustomerId;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as Answered;
use baton_wire::slots;

use crate::address::Address;
use crate::failure::CallFailure;
use crate::hint::ShardLeaderHint;
use suspicion::SuspectNodes;

/// The minimum time between queries for the leaders. An election takes longer, and many clients query at once.
const REFRESH_INTERVAL_MIN: Duration = Duration::from_millis(500);

/// The retry reason that a node returns if it does not lead the shard.
pub(crate) const NO_LEADER: &str = "no_leader";

/// A client's view of the cluster's nodes and shard leaders.
#[derive(Debug)]
pub(crate) struct ClientRoutes {
    /// The known nodes in order of preference: the configured endpoints, then those that the cluster advertised.
    addresses: Vec<Address>,
    /// How many leading `addresses` are configured endpoints, which are never removed.
    endpoint_count: usize,
    /// The mapping from customers to shards, once it is known.
    slots: Option<SlotTable>,
    leaders: BTreeMap<ShardId, Leader>,
    suspects: SuspectNodes,
    /// Whether the routes need a refresh.
    is_stale: bool,
    refreshed: Option<Duration>,
    /// The node that was queried in the last refresh.
    refreshed_by: Option<Address>,
}

#[derive(Debug, Default)]
struct Leader {
    /// `None` after the leader has been forgotten.
    address: Option<Address>,
    epoch: Epoch,
    /// A node that could not reach the leader after it was forgotten.
    unknown_to: Option<Address>,
}

impl ClientRoutes {
    /// Creates routes that know only `endpoints`, which must not be empty.
    pub(crate) fn new(endpoints: Vec<Address>) -> Self {
        Self {
            endpoint_count: endpoints.len(),
            addresses: endpoints,
            slots: None,
            leaders: BTreeMap::new(),
            suspects: SuspectNodes::default(),
            is_stale: true,
            refreshed: None,
            refreshed_by: None,
        }
    }

    /// Returns the leader of the customer's shard if it is known and not suspect. Otherwise returns any node, avoiding
    /// the one that could not reach the leader.
    pub(crate) fn node_for_customer(&self, customer: &str, now: Duration) -> Address {
        let leader = || self.leaders.get(&self.shard(customer)?);
        let unknown_to = || leader()?.unknown_to.as_ref();
        self.owner(customer, now).unwrap_or_else(|| self.any_node(now, unknown_to())).clone()
    }

    /// Returns the next node after `last` that is not suspect, or else the one whose suspicion ends first.
    pub(crate) fn any_node(&self, now: Duration, last: Option<&Address>) -> &Address {
        let begin =
            last.and_then(|last| self.addresses.iter().position(|candidate| candidate == last)).map_or(0, |at| at + 1);
        let in_turn = || self.addresses[begin..].iter().chain(&self.addresses[..begin]);
        let trusted = in_turn().find(|candidate| !self.suspects.is_suspect(candidate, now));
        let soonest = || in_turn().min_by_key(|candidate| self.suspects.until(candidate));
        trusted.or_else(soonest).expect("there is at least one endpoint")
    }

    /// Whether `address` belongs to a known node or leader.
    pub(crate) fn is_known(&self, address: &Address) -> bool {
        self.addresses.contains(address) || self.leaders.values().any(|leader| leader.address.as_ref() == Some(address))
    }

    /// Starts a refresh if one is due, and returns the node to query. Nodes take turns, because one may not reach all
    /// others.
    pub(crate) fn begin_refresh(&mut self, now: Duration) -> Option<Address> {
        let is_due = self.is_stale && self.refreshed.is_none_or(|last| now >= last + REFRESH_INTERVAL_MIN);
        if !is_due {
            return None;
        }
        self.refreshed = Some(now);
        self.refreshed_by = Some(self.any_node(now, self.refreshed_by.as_ref()).clone());
        self.refreshed_by.clone()
    }

    /// Updates the nodes and leaders from a `GetCluster` response.
    pub(crate) fn learn_cluster(&mut self, cluster: &admin::Cluster) {
        let reached = |node: &admin::Node| {
            Address::parse(&node.address).ok()?.with_transport_of(&self.addresses[..self.endpoint_count])
        };
        let named = cluster.nodes.iter().filter_map(|node| Some((node.id, reached(node)?)));
        let nodes: BTreeMap<u64, Address> = named.collect();
        self.addresses.truncate(self.endpoint_count);
        self.addresses.extend(
            nodes.values().filter(|candidate| !self.addresses.contains(candidate)).cloned().collect::<Vec<_>>(),
        );
        // Until the shards are created, there is no slot table.
        if let Some(table) = slots::table(&cluster.shards)
            && self.slots.as_ref().is_none_or(|known| table.was_split() && known.count() < table.count())
        {
            self.leaders.retain(|shard, _| table.slots(*shard).is_some());
            self.slots = Some(table);
        }
        for shard in &cluster.shards {
            if let Some(address) = nodes.get(&shard.leader) {
                let id = ShardId(shard.id);
                let epoch = Epoch(shard.epoch);
                self.learn(ShardLeaderHint { shard: id, address: address.clone(), epoch });
            }
        }
        let is_led = |shard: &admin::Shard| self.leaders.get(&ShardId(shard.id)).is_some_and(|it| it.address.is_some());
        self.is_stale = cluster.shards.is_empty() || !cluster.shards.iter().all(is_led);
    }

    /// Applies a hint, unless a newer epoch is known.
    pub(crate) fn learn(&mut self, hint: ShardLeaderHint) {
        let Some(address) = hint.address.with_transport_of(&self.addresses[..self.endpoint_count]) else { return };
        // An unknown shard is the child of a split.
        self.is_stale |= !self.leaders.contains_key(&hint.shard)
            && self.slots.as_ref().is_some_and(|known| known.slots(hint.shard).is_none());
        let known = self.leaders.get(&hint.shard).map_or(Epoch(0), |leader| leader.epoch);
        if hint.epoch == Epoch(0) || hint.epoch >= known {
            let leader = Leader { address: Some(address), epoch: hint.epoch.max(known), unknown_to: None };
            self.leaders.insert(hint.shard, leader);
        }
    }

    /// Updates the routes from a node's result for one event.
    pub(crate) fn record_result(&mut self, from: &Address, customer: &str, result: &pb::EventResult) {
        match &result.result {
            Some(Answered::Retry(retry)) if retry.reason == NO_LEADER => self.record_not_leader(from, customer),
            // The node may be partitioned and still believe that it leads, so query the others.
            Some(Answered::Unknown(_)) => self.is_stale = true,
            _ => {}
        }
    }

    /// Records that `node` does not lead the customer's shard.
    pub(crate) fn record_not_leader(&mut self, node: &Address, customer: &str) {
        if let Some(shard) = self.shard(customer) {
            self.forget(|id, leader| *id == shard && leader == node);
            let leader = self.leaders.entry(shard).or_default();
            if leader.address.is_none() {
                leader.unknown_to = Some(node.clone());
            }
        }
    }

    /// Records that a node responded.
    pub(crate) fn mark_reachable(&mut self, address: &Address) {
        self.suspects.clear(address);
    }

    /// Records that a call to a node failed.
    pub(crate) fn record_failure(&mut self, address: &Address, failure: CallFailure, now: Duration) {
        match failure {
            CallFailure::NotSent | CallFailure::ConnectionLost => self.avoid(address, now),
            CallFailure::NotApplied { .. } | CallFailure::Unknown { .. } | CallFailure::Permanent => {
                self.mark_reachable(address);
            }
        }
    }

    /// Avoids a node for a while, because it is unreachable or refuses all work, as during a shutdown.
    pub(crate) fn avoid(&mut self, address: &Address, now: Duration) {
        self.suspects.record_failure(address, now);
        self.forget(|_, leader| leader == address);
    }

    fn owner(&self, customer: &str, now: Duration) -> Option<&Address> {
        let address = self.leaders.get(&self.shard(customer)?)?.address.as_ref()?;
        (!self.suspects.is_suspect(address, now)).then_some(address)
    }

    fn shard(&self, customer: &str) -> Option<ShardId> {
        let customer = CustomerId::new(customer).ok()?;
        Some(self.slots.as_ref()?.shard_of(&customer))
    }

    fn forget(&mut self, is_meant: impl Fn(&ShardId, &Address) -> bool) {
        for (shard, leader) in &mut self.leaders {
            if leader.address.as_ref().is_some_and(|address| is_meant(shard, address)) {
                leader.address = None;
                self.is_stale = true;
            }
        }
    }
}

#[cfg(test)]
mod tests;
