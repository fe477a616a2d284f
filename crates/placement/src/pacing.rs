//! Paces the return of leadership to each shard's preferred leader.
//!
//! A node that was down gets its shards back one at a time. Before each transfer, this successor gets time to cache the
//! shard's active customers, which are those in the current leader's memory. A leader that an operator or the balancer
//! has newly chosen does not wait.
//!
//! Times are durations since any fixed instant.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_model::ids::{ReplicaId, ShardId};

/// The assumed rate at which a successor reads customers. Each takes about 0.25 ms, so this leaves most of a core for
/// events.
const CUSTOMERS_PER_SECOND: u64 = 500;

/// A successor that was unable to lead for longer than this is assumed to have been down, and must warm up again.
/// Shorter gaps are normal under load.
const ABSENCE_THRESHOLD: Duration = Duration::from_secs(10);

/// A transfer waits until at most a tenth of the active customers are unread. Those are read afterwards, which delays
/// their events.
const UNREAD_DIVISOR: u64 = 10;

/// After this long, a successor that is still reading takes over anyway. Its node is overloaded or short of memory, and
/// further waiting would not help.
const WARM_UP_MAX: Duration = Duration::from_mins(2);

/// The active customers of a shard, and how many of them its successor has cached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StandbyProgress {
    /// The number of customers that are active on the leader.
    pub active: u64,
    /// The number of customers that the successor has cached.
    pub cached: u64,
    /// The number of customers that the successor has yet to read. `None` if the transfer does not wait for them.
    pub unread: Option<u64>,
}

impl StandbyProgress {
    fn is_warm(self) -> bool {
        self.unread.is_none_or(|unread| unread <= self.active / UNREAD_DIVISOR)
    }

    /// Returns how many customers must be read after the transfer, while their events wait.
    fn uncached(self) -> u64 {
        self.active.saturating_sub(self.cached)
    }
}

/// Decides when the leadership of each shard is transferred. One per node, for the shards that it leads.
#[derive(Debug, Default)]
pub struct TransferPacer {
    /// The preferred leader of each shard when this node was first seen to lead it.
    initial_preferred: BTreeMap<ShardId, ReplicaId>,
    /// For each shard, when a successor became able to lead, and when it was last seen to be able.
    successor_ready: BTreeMap<ShardId, (Duration, Duration)>,
    /// Until this time, the targets of earlier transfers are assumed to be reading their uncached customers.
    busy_until: Duration,
}

impl TransferPacer {
    /// Returns whether to transfer the shard's leadership at `now`. `preferred_leader` is `None` if this node does not
    /// lead the shard. `standby` is `None` if no successor can take over.
    pub fn may_transfer(
        &mut self,
        shard: ShardId,
        preferred_leader: Option<ReplicaId>,
        standby: Option<StandbyProgress>,
        now: Duration,
    ) -> bool {
        let Some(preferred_leader) = preferred_leader else {
            self.initial_preferred.remove(&shard);
            self.successor_ready.remove(&shard);
            return false;
        };
        let preference_changed = *self.initial_preferred.entry(shard).or_insert(preferred_leader) != preferred_leader;
        let Some(standby) = standby else { return false };
        let (since, last) = self.successor_ready.entry(shard).or_insert((now, now));
        if now.saturating_sub(*last) > ABSENCE_THRESHOLD {
            *since = now;
        }
        *last = now;
        let is_warm = standby.is_warm() || now >= *since + WARM_UP_MAX;
        preference_changed || (is_warm && now >= self.busy_until.max(*since + time_to_read(standby.active)))
    }

    /// Records a transfer, which delays the next one by the time needed to read the uncached customers.
    pub fn record_transfer(&mut self, standby: Option<StandbyProgress>, now: Duration) {
        self.busy_until = self.busy_until.max(now + time_to_read(standby.map_or(0, StandbyProgress::uncached)));
    }
}

fn time_to_read(customers: u64) -> Duration {
    Duration::from_secs(customers / CUSTOMERS_PER_SECOND)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PREFERRED: Option<ReplicaId> = Some(ReplicaId(1));

    fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    /// Returns a successor that has cached all `active` customers.
    fn warm(active: u64) -> StandbyProgress {
        StandbyProgress { active, cached: active, unread: Some(0) }
    }

    #[test]
    fn leadership_returns_shard_by_shard_with_time_to_read_the_customers() {
        let mut pacer = TransferPacer::default();
        assert!(pacer.may_transfer(ShardId(0), PREFERRED, Some(warm(400)), at(0)), "a small shard does not wait");
        for second in 0..16 {
            assert!(!pacer.may_transfer(ShardId(1), PREFERRED, Some(warm(8_000)), at(second)));
        }
        assert!(pacer.may_transfer(ShardId(1), PREFERRED, Some(warm(8_000)), at(16)));
        pacer.record_transfer(Some(warm(8_000)), at(16));
        assert!(
            pacer.may_transfer(ShardId(0), PREFERRED, Some(warm(400)), at(16)),
            "the last transfer left no customers to read"
        );
        pacer.record_transfer(Some(StandbyProgress { active: 8_000, cached: 4_000, unread: Some(0) }), at(16));
        pacer.record_transfer(Some(warm(8_000)), at(17));
        assert!(
            !pacer.may_transfer(ShardId(0), PREFERRED, Some(warm(400)), at(23)),
            "an earlier transfer's customers are still being read"
        );
        assert!(pacer.may_transfer(ShardId(0), PREFERRED, Some(warm(400)), at(24)));
        assert!(!pacer.may_transfer(ShardId(1), PREFERRED, None, at(25)), "the successor is behind");
        assert!(
            pacer.may_transfer(ShardId(1), PREFERRED, Some(warm(8_000)), at(26)),
            "a brief lag does not restart the wait"
        );
        assert!(!pacer.may_transfer(ShardId(1), PREFERRED, Some(warm(8_000)), at(50)), "a long gap restarts the wait");
    }

    #[test]
    fn a_transfer_waits_a_limited_time_for_the_successor_to_warm_up() {
        let mut pacer = TransferPacer::default();
        let reads = |unread| Some(StandbyProgress { active: 8_000, cached: 0, unread: Some(unread) });
        for second in 0..120 {
            assert!(!pacer.may_transfer(ShardId(0), PREFERRED, reads(801), at(second)));
        }
        assert!(pacer.may_transfer(ShardId(0), PREFERRED, reads(800), at(119)));
        assert!(pacer.may_transfer(ShardId(0), PREFERRED, reads(801), WARM_UP_MAX));
    }

    #[test]
    fn a_newly_preferred_leader_does_not_wait() {
        let mut pacer = TransferPacer::default();
        let chosen = Some(ReplicaId(2));
        assert!(!pacer.may_transfer(ShardId(0), PREFERRED, None, at(0)), "the preferred leader leads");
        pacer.record_transfer(Some(warm(8_000)), at(0));
        let cold = Some(StandbyProgress { active: 8_000, cached: 0, unread: Some(8_000) });
        assert!(pacer.may_transfer(ShardId(0), chosen, cold, at(0)));
        assert!(!pacer.may_transfer(ShardId(0), None, None, at(0)), "it was transferred");
        assert!(
            !pacer.may_transfer(ShardId(0), chosen, Some(warm(8_000)), at(0)),
            "leadership came back, so the next transfer waits"
        );
    }
}
