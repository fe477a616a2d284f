//! Lets the preferred successor of a failed leader start its election first.
//!
//! The other followers start no election until the leader has been silent for longer than the successor needs, or until
//! they have rejected a candidate.

use std::sync::{Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use baton_model::ids::ReplicaId;
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::groups::GroupsState;
use crate::config::ConsensusConfig;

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

    /// Ends the wait for the successor, because a candidate suggests that the leader is gone.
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

/// Postpones and resumes the elections of all groups, until `stop` is set or the groups are dropped.
pub(super) async fn run(groups: Weak<GroupsState>, config: ConsensusConfig, mut stop: watch::Receiver<bool>) {
    let mut polls = interval(Duration::from_millis(config.heartbeat_ms));
    polls.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = polls.tick() => {}
            _ = stop.wait_for(|stop| *stop) => return,
        }
        let Some(inner) = groups.upgrade() else { return };
        for group in inner.all() {
            let silence = group.inner().leader_contact.elapsed_if_unchallenged();
            let is_successors_turn = silence.is_some_and(|silence| silence < config.successor_head_start());
            group.inner().candidacy.yield_to_successor(is_successors_turn && group.yields_to_successor());
        }
    }
}
