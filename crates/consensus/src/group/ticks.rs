//! Pauses openraft's timer ticks on followers that are in contact with their leader.
//!
//! A leader ticks to send heartbeats, and a follower to detect an election timeout. Right after a heartbeat a
//! follower's ticks do nothing, but they would make up half the cost of an idle node.
//!
//! Ticks resume once the leader has been silent for half the shortest election timeout, so elections are not delayed.
//! If the group has a preferred successor, the other followers resume later, so that it starts its election first.

use std::sync::{Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use baton_model::ids::ReplicaId;
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::groups::GroupsState;

/// How often groups are polled within the successor's delay. This leaves time for one more poll and the first tick
/// before the election timeout.
const POLLS_PER_DELAY: u32 = 3;

/// Tracks when a replica last accepted a request from its leader.
#[derive(Debug, Default)]
pub(crate) struct LeaderContact(Mutex<ContactState>);

#[derive(Debug, Clone, Copy, Default)]
struct ContactState {
    at: Option<Instant>,
    /// Whether the replica has rejected a vote request since `at`.
    has_rejected_candidate: bool,
}

impl LeaderContact {
    /// Records that the replica has just accepted a request from its leader.
    pub(crate) fn record(&self) {
        *self.lock() = ContactState { at: Some(Instant::now()), has_rejected_candidate: false };
    }

    /// Makes ticks resume, because a candidate suggests that the leader is gone.
    pub(crate) fn record_rejected_candidate(&self) {
        self.lock().has_rejected_candidate = true;
    }

    /// Returns the time since the last contact, or `None` if there never was one.
    pub(crate) fn elapsed(&self) -> Option<Duration> {
        self.lock().at.map(|contact| contact.elapsed())
    }

    /// Like [`Self::elapsed`], but returns `None` if a candidate was rejected since the last contact.
    fn elapsed_if_unchallenged(&self) -> Option<Duration> {
        let contact = *self.lock();
        contact.at.filter(|_| !contact.has_rejected_candidate).map(|contact| contact.elapsed())
    }

    fn lock(&self) -> MutexGuard<'_, ContactState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The replicas that should lead a group, in order of preference.
#[derive(Debug, Default)]
pub(crate) struct Succession(Mutex<Vec<ReplicaId>>);

impl Succession {
    pub(crate) fn set(&self, replicas: Vec<ReplicaId>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = replicas;
    }

    pub(crate) fn all(&self) -> Vec<ReplicaId> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the preferred successor: the first replica other than `leader`.
    pub(crate) fn successor_of(&self, leader: Option<ReplicaId>) -> Option<ReplicaId> {
        self.all().into_iter().find(|replica| Some(*replica) != leader)
    }
}

/// How long a leader may be silent before its followers resume ticking.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TickDelays {
    /// The delay of the preferred successor, or of every follower if there is none.
    pub(crate) successor: Duration,
    /// The delay of the other followers, which gives the successor time to start an election. If they reject it, they
    /// resume at once.
    pub(crate) others: Duration,
}

/// Pauses and resumes the ticks of all groups, until `stop` is set or the groups are dropped.
pub(super) async fn run(groups: Weak<GroupsState>, delays: TickDelays, mut stop: watch::Receiver<bool>) {
    let mut polls = interval(delays.successor / POLLS_PER_DELAY);
    polls.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = polls.tick() => {}
            _ = stop.wait_for(|stop| *stop) => return,
        }
        let Some(inner) = groups.upgrade() else { return };
        for group in inner.all() {
            let silence_max = if group.yields_to_successor() { delays.others } else { delays.successor };
            let ticks =
                should_tick(group.is_leader(), group.inner().leader_contact.elapsed_if_unchallenged(), silence_max);
            group.inner().raft.runtime_config().tick(ticks);
        }
    }
}

fn should_tick(leads: bool, silence: Option<Duration>, silence_max: Duration) -> bool {
    leads || silence.is_none_or(|silence| silence >= silence_max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ticks_pause_only_on_followers_with_recent_leader_contact() {
        let ticks = |leads, silence: Option<u64>| {
            should_tick(leads, silence.map(Duration::from_millis), Duration::from_millis(225))
        };
        assert!(!ticks(false, Some(0)));
        assert!(!ticks(false, Some(224)));
        assert!(ticks(false, Some(225)), "its leader is silent");
        assert!(ticks(false, None), "the follower never had a leader");
        assert!(ticks(true, Some(0)), "it has just begun to lead");
    }
}
