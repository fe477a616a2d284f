//! Estimates how stale a replica's rows may be.
//!
//! Every request from a leader, including a heartbeat, carries its commit index. Once a follower has applied that
//! index, it has every write that was acknowledged before the request. Network delay is ignored: a request counts from
//! its arrival.
//!
//! The commit index counts only once the leader has committed an entry of its own term. Until then, the leader may not
//! know what earlier leaders acknowledged. A replica that has received no such index has unknown freshness.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::AppendEntriesRequest;
use openraft::vote::RaftLeaderId;
use openraft::{Instant as _, ServerState};
use tokio::time::Instant;

use super::GroupHandle;
use super::leadership::GroupLeadership;
use crate::type_config::TypeConfig;

/// A leader's commit index, and when it arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CommitNotice {
    received_at: Instant,
    committed: u64,
}

impl CommitNotice {
    /// Extracts the commit index from a request that has just arrived. Returns `None` unless the committed entry is of
    /// the leader's own term.
    pub(crate) fn from_request(request: &AppendEntriesRequest<TypeConfig>) -> Option<Self> {
        let committed = request.leader_commit.as_ref()?;
        let is_current_term = committed.committed_leader_id().term == request.vote.leader_id.term();
        is_current_term.then(|| Self { received_at: Instant::now(), committed: committed.index })
    }
}

/// Derives the freshness of a replica's rows from the commit notices that it receives.
#[derive(Debug, Default)]
pub(crate) struct FreshnessTracker(Mutex<FreshnessState>);

#[derive(Debug, Default)]
struct FreshnessState {
    /// The rows include every write that was acknowledged before this instant.
    as_of: Option<Instant>,
    /// The oldest notice whose index is not applied yet. Later ones are dropped, because new notices arrive often.
    pending: Option<CommitNotice>,
}

impl FreshnessTracker {
    /// Records the notice of an accepted request. `applied` is the last applied index.
    pub(crate) fn record(&self, notice: CommitNotice, applied: Option<u64>) {
        let mut state = self.advance(applied);
        if applied >= Some(notice.committed) {
            state.as_of = state.as_of.max(Some(notice.received_at));
        } else if state.pending.is_none() {
            state.pending = Some(notice);
        }
    }

    /// Returns the instant up to which the rows are known to be complete, given the last applied index.
    fn as_of(&self, applied: Option<u64>) -> Option<Instant> {
        self.advance(applied).as_of
    }

    /// Locks the state, and takes the pending notice into account if its index is now applied.
    fn advance(&self, applied: Option<u64>) -> MutexGuard<'_, FreshnessState> {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(notice) = state.pending.take_if(|notice| applied >= Some(notice.committed)) {
            state.as_of = state.as_of.max(Some(notice.received_at));
        }
        state
    }
}

impl GroupHandle {
    /// Returns an instant such that a read which starts now sees every write acknowledged before it, or `None` if no
    /// such instant is known. A follower contacts no other node.
    pub async fn fresh_as_of(&self) -> Option<Instant> {
        let now = Instant::now();
        // Within its lease, a leader knows that there is no other leader. Waiting longer than the lease would be
        // pointless.
        let lease = self.election_timeout();
        if self.is_leader()
            && tokio::time::timeout(lease, self.ensure_linearizable()).await.is_ok_and(|led| led.is_ok())
        {
            return Some(now);
        }
        let applied = *self.applied().borrow();
        self.inner.freshness.as_of(applied).max(self.last_quorum_ack())
    }

    /// Returns how far the rows may lag behind acknowledged writes: zero on a leader with a quorum, and `None` if the
    /// replica has not caught up since it started.
    pub fn lag(&self) -> Option<Duration> {
        if self.leads_quorum() {
            // Remembered, so that the replica does not seem to be behind right after it has transferred its leadership.
            let acked_at = self.last_quorum_ack();
            let mut state = self.inner.freshness.advance(None);
            state.as_of = state.as_of.max(acked_at);
            return Some(Duration::ZERO);
        }
        let applied = *self.applied().borrow();
        self.inner.freshness.as_of(applied).max(self.last_quorum_ack()).map(|as_of| as_of.elapsed())
    }

    /// Whether this replica leads, and a quorum follows it.
    pub fn leads_quorum(&self) -> bool {
        self.is_leader() && self.has_quorum()
    }

    /// Returns the longest election timeout.
    pub fn election_timeout(&self) -> Duration {
        Duration::from_millis(self.inner.raft.config().election_timeout_max)
    }

    /// Returns the longest round trip at which heartbeats work reliably. openraft ignores a response that takes longer
    /// than its heartbeat interval, and a heartbeat spends some of that time in queues.
    pub fn round_trip_max(&self) -> Duration {
        Duration::from_millis(self.inner.raft.config().heartbeat_interval) * 3 / 4
    }

    /// Returns the longest disk sync with which elections work reliably. A candidate waits for less than the shortest
    /// election timeout, and a vote can queue behind another sync.
    pub fn vote_sync_max(&self) -> Duration {
        Duration::from_millis(self.inner.raft.config().election_timeout_min) / 3
    }

    /// Returns whether the group appears to have a leader with a quorum. Within the election timeout, a leader must
    /// have been acknowledged by a quorum, and a follower must have been contacted by its leader.
    pub fn has_quorum(&self) -> bool {
        let allowed = self.election_timeout();
        match &*self.inner.leadership.borrow() {
            GroupLeadership::Stopped | GroupLeadership::Following { leader: None } => false,
            GroupLeadership::Following { leader: Some(_) } => {
                self.inner.leader_contact.elapsed().is_some_and(|silence| silence < allowed)
            }
            GroupLeadership::Leading { .. } => {
                let metrics = self.inner.raft.metrics();
                let metrics = metrics.borrow_watched();
                let is_alone = metrics.membership_config.voter_ids().eq([metrics.id]);
                is_alone || metrics.last_quorum_acked.is_some_and(|acked| acked.elapsed() < allowed)
            }
        }
    }

    /// Returns when a quorum last acknowledged this replica. `None` unless it leads and has applied an entry of its own
    /// term.
    fn last_quorum_ack(&self) -> Option<Instant> {
        let metrics = self.inner.raft.metrics();
        let metrics = metrics.borrow_watched();
        let applied = metrics.last_applied.as_ref()?.committed_leader_id().term;
        let leads = metrics.state == ServerState::Leader && metrics.vote.committed;
        let acked = metrics.last_quorum_acked.filter(|_| leads && applied == metrics.vote.leader_id.term());
        Instant::now().checked_sub(acked?.elapsed())
    }

    /// Records that this replica has accepted a request from its leader.
    pub(crate) fn record_leader_contact(&self, notice: Option<CommitNotice>) {
        self.inner.leader_contact.record();
        if let Some(notice) = notice {
            self.inner.freshness.record(notice, *self.applied().borrow());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Records `notices`, each given as (arrival in ms, commit index, applied index on arrival). Then checks that at
    /// index `applied` the rows are fresh as of `expected` ms.
    fn check(notices: &[(u64, u64, Option<u64>)], applied: Option<u64>, expected: Option<u64>) {
        let start = Instant::now();
        let at = |millis| start + Duration::from_millis(millis);
        let freshness = FreshnessTracker::default();
        for (millis, committed, applied) in notices {
            freshness.record(CommitNotice { received_at: at(*millis), committed: *committed }, *applied);
        }
        assert_eq!(freshness.as_of(applied), expected.map(at), "{notices:?} and {applied:?}");
    }

    #[test]
    fn rows_are_as_fresh_as_the_newest_applied_notice() {
        check(&[], Some(9), None);
        check(&[(1, 5, None)], Some(4), None);
        check(&[(1, 5, Some(5))], Some(5), Some(1));
        check(&[(1, 5, Some(4))], Some(5), Some(1));
        // The second notice is already applied on arrival, and supersedes the first.
        check(&[(1, 5, Some(4)), (2, 5, Some(5))], Some(5), Some(2));
        // The second notice is dropped while the first is pending.
        check(&[(1, 5, Some(4)), (2, 6, Some(4))], Some(9), Some(1));
        check(&[(1, 5, Some(4)), (2, 6, Some(5)), (3, 7, Some(5))], Some(6), Some(2));
        // A notice that is recorded out of order does not reduce freshness.
        check(&[(2, 5, Some(5)), (1, 5, Some(5))], Some(5), Some(2));
    }
}
