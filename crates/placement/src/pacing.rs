//! When leadership returns to the preferred leaders of shards.
//!
//! A node that was away gets its shards back one after the other, each once it had time to read the customers who are active there.
//! A leader that an operator or the balancer chose since does not wait. Instants are times since any moment that stays the same.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_model::ids::{ReplicaId, ShardId};

/// A successor reads the active customers ahead, at a quarter of a millisecond each. So many a second leave most of a processor to
/// events.
const CUSTOMERS_PER_SECOND: u64 = 500;

/// A successor that was not able to lead for so long was away, and has its customers to read. Under load one is behind now and then.
const ABSENCE: Duration = Duration::from_secs(10);

/// The transfer waits until the successor has read all but one in so many of the active customers. The others are read while their
/// events wait.
const UNREAD_ONE_IN: u64 = 10;

/// A successor that still reads after so long takes over all the same: its node has too much to do, or too little memory, and that is
/// no better while others lead for it.
const READING_MAX: Duration = Duration::from_mins(2);

/// The active customers of a shard, and how many of them its successor has cached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WarmStandby {
    /// Active at the leader.
    pub active: u64,
    /// Cached at the successor.
    pub cached: u64,
    /// Those that the successor still has to read; `None` if the transfer does not wait for them.
    pub unread: Option<u64>,
}

impl WarmStandby {
    fn is_warm(self) -> bool {
        self.unread.is_none_or(|unread| unread <= self.active / UNREAD_ONE_IN)
    }

    /// Those who are read after the transfer, while their events wait.
    fn cold(self) -> u64 {
        self.active.saturating_sub(self.cached)
    }
}

/// Decides when the leadership of each shard is transferred. One per node, for the shards that it leads.
#[derive(Debug, Default)]
pub struct Pacing {
    /// The preferred leader of each shard when this node was first seen to lead it.
    preferred_at_first: BTreeMap<ShardId, ReplicaId>,
    /// Since when a successor is able to lead, and when that was last so.
    able: BTreeMap<ShardId, (Duration, Duration)>,
    /// The successors of the last transfers read their customers until then.
    busy_until: Duration,
}

impl Pacing {
    /// Whether a shard goes to its preferred successor at `now`. `preferred_leader` is `None` if this node does not lead the shard, and
    /// `standby` if no successor is able to take over.
    pub fn may_transfer(
        &mut self,
        shard: ShardId,
        preferred_leader: Option<ReplicaId>,
        standby: Option<WarmStandby>,
        now: Duration,
    ) -> bool {
        let Some(preferred_leader) = preferred_leader else {
            self.preferred_at_first.remove(&shard);
            self.able.remove(&shard);
            return false;
        };
        let chosen_since = *self.preferred_at_first.entry(shard).or_insert(preferred_leader) != preferred_leader;
        let Some(standby) = standby else { return false };
        let (since, last) = self.able.entry(shard).or_insert((now, now));
        if now.saturating_sub(*last) > ABSENCE {
            *since = now;
        }
        *last = now;
        let is_warm = standby.is_warm() || now >= *since + READING_MAX;
        chosen_since || (is_warm && now >= self.busy_until.max(*since + time_to_read(standby.active)))
    }

    /// Notes that a shard with these customers was transferred.
    pub fn transferred(&mut self, standby: Option<WarmStandby>, now: Duration) {
        self.busy_until = self.busy_until.max(now + time_to_read(standby.map_or(0, WarmStandby::cold)));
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

    /// So many active customers, all of them cached.
    fn warm(active: u64) -> WarmStandby {
        WarmStandby { active, cached: active, unread: Some(0) }
    }

    #[test]
    fn leadership_returns_shard_by_shard_with_time_to_read_the_customers() {
        let mut pacing = Pacing::default();
        assert!(pacing.may_transfer(ShardId(0), PREFERRED, Some(warm(400)), at(0)), "few are read in no time");
        for second in 0..16 {
            assert!(!pacing.may_transfer(ShardId(1), PREFERRED, Some(warm(8_000)), at(second)));
        }
        assert!(pacing.may_transfer(ShardId(1), PREFERRED, Some(warm(8_000)), at(16)));
        pacing.transferred(Some(warm(8_000)), at(16));
        assert!(pacing.may_transfer(ShardId(0), PREFERRED, Some(warm(400)), at(16)), "nobody is still to be read");
        pacing.transferred(Some(WarmStandby { active: 8_000, cached: 4_000, unread: Some(0) }), at(16));
        pacing.transferred(Some(warm(8_000)), at(17));
        assert!(!pacing.may_transfer(ShardId(0), PREFERRED, Some(warm(400)), at(23)), "one after the other");
        assert!(pacing.may_transfer(ShardId(0), PREFERRED, Some(warm(400)), at(24)));
        assert!(!pacing.may_transfer(ShardId(1), PREFERRED, None, at(25)), "the successor is behind");
        assert!(pacing.may_transfer(ShardId(1), PREFERRED, Some(warm(8_000)), at(26)), "and soon no more");
        assert!(!pacing.may_transfer(ShardId(1), PREFERRED, Some(warm(8_000)), at(50)), "its node was away once more");
    }

    #[test]
    fn a_transfer_waits_for_a_successor_that_still_reads_but_not_for_good() {
        let mut pacing = Pacing::default();
        let reads = |unread| Some(WarmStandby { active: 8_000, cached: 0, unread: Some(unread) });
        for second in 0..120 {
            assert!(!pacing.may_transfer(ShardId(0), PREFERRED, reads(801), at(second)));
        }
        assert!(pacing.may_transfer(ShardId(0), PREFERRED, reads(800), at(119)));
        assert!(pacing.may_transfer(ShardId(0), PREFERRED, reads(801), READING_MAX));
    }

    #[test]
    fn whoever_is_chosen_to_lead_does_not_wait() {
        let mut pacing = Pacing::default();
        let chosen = Some(ReplicaId(2));
        assert!(!pacing.may_transfer(ShardId(0), PREFERRED, None, at(0)), "the preferred leader leads");
        pacing.transferred(Some(warm(8_000)), at(0));
        let cold = Some(WarmStandby { active: 8_000, cached: 0, unread: Some(8_000) });
        assert!(pacing.may_transfer(ShardId(0), chosen, cold, at(0)));
        assert!(!pacing.may_transfer(ShardId(0), None, None, at(0)), "it was transferred");
        assert!(
            !pacing.may_transfer(ShardId(0), chosen, Some(warm(8_000)), at(0)),
            "it is back because that one is away"
        );
    }
}
