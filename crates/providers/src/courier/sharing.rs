//! Keeps each gate at this node's [share](crate::delivery::lending) of its provider's rate.

use std::collections::BTreeMap;
use std::sync::{MutexGuard, PoisonError};

use baton_model::ids::NodeId;

use super::ProviderCourier;
use crate::delivery::lending::{RATE_PARTS, RateDemand, RateShare};

impl ProviderCourier {
    /// Returns the demand for each provider whose shared rate keeps messages waiting on this node.
    pub fn demands(&self) -> BTreeMap<String, RateDemand> {
        let now = self.clock.machine_now();
        let demands =
            self.by_name.iter().filter_map(|(name, index)| Some((name.clone(), self.share_of(*index)?.demand(now))));
        demands.filter(|(_, demand)| *demand != RateDemand::Idle).collect()
    }

    /// Starts a lending round. This node gets `own` parts of every shared rate, plus the parts `borrowed` from other
    /// nodes for each provider.
    pub fn set_shares(&self, own: u32, borrowed: &BTreeMap<String, u32>) {
        for (name, index) in &self.by_name {
            self.change_share(*index, |share| {
                share.own = own;
                share.borrowed = borrowed.get(name).copied().unwrap_or(0);
            });
        }
        // Waiting sends check the gates again, which also renews their demand.
        self.capacity_freed.notify_waiters();
    }

    /// Returns the parts of a provider's rate that another node may use for its next round.
    pub fn lend(&self, provider: &str, to: NodeId, demand: RateDemand) -> u32 {
        let lend = |share: &mut RateShare| share.lend(to, demand, self.clock.machine_now());
        self.by_name.get(provider).and_then(|index| self.change_share(*index, lend)).unwrap_or(0)
    }

    pub(super) fn share_of(&self, index: usize) -> Option<MutexGuard<'_, RateShare>> {
        Some(self.providers[index].cluster_rate.as_ref()?.1.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn change_share<T>(&self, index: usize, change: impl FnOnce(&mut RateShare) -> T) -> Option<T> {
        let rate = self.providers[index].cluster_rate.as_ref()?.0;
        let mut gates = self.gates();
        let mut share = self.share_of(index)?;
        let result = change(&mut share);
        let now = self.clock.machine_now();
        gates.gate_mut(index).set_rate(rate.share(share.parts(now), RATE_PARTS), now);
        Some(result)
    }
}
