//! Decides when a replica may vote and start elections.
//!
//! * After a restart it does neither for one lease period, because it has forgotten which leader it granted a lease.
//! * With [`LeaderEligibility::WhenAllowed`], it starts elections only while its node is allowed to lead.
//!
//! A *lease* is a voter's promise to elect no other leader for a while. A sole voter is exempt from both rules.
//!
//! A replica that may not lead still follows and votes. It rejects leadership transfers, and postpones bootstrapping
//! its group because that starts an election. If it already leads, it continues until leadership is transferred.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use baton_model::ids::ReplicaId;
use tokio::sync::watch;
use tokio::time::sleep;

use super::RaftHandle;
use super::groups::ReplicaStartMode;
use crate::type_config::MemberLocation;

/// Whether leading a group needs the node's permission.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LeaderEligibility {
    /// The replica starts an election whenever Raft calls for one.
    Always,
    /// The replica starts elections only while [`RaftGroups::allow_leading`](super::groups::RaftGroups::allow_leading)
    /// permits it.
    WhenAllowed,
}

/// The conditions under which a starting replica may vote and lead.
pub(super) struct CandidacyRules {
    pub(super) eligibility: LeaderEligibility,
    /// Whether this node may lead.
    pub(super) allowed: watch::Receiver<bool>,
    /// Whether the replica has a stored vote from before this start.
    pub(super) restarted: bool,
    /// How long a leader may rely on its voters.
    pub(super) lease: Duration,
}

/// Tracks whether one replica may vote and start elections.
#[derive(Clone)]
pub(crate) struct Candidacy {
    raft: RaftHandle,
    replica: ReplicaId,
    eligibility: LeaderEligibility,
    allowed: watch::Receiver<bool>,
    may_vote: Arc<AtomicBool>,
    gate: Arc<Mutex<ElectionGate>>,
}

/// The two conditions for starting an election, which different tasks update.
#[derive(Default)]
struct ElectionGate {
    is_eligible: bool,
    yields_to_successor: bool,
}

/// The initial membership of a group that is not initialised yet.
struct PendingBootstrap {
    members: BTreeMap<u64, MemberLocation>,
    /// Whether this replica starts an election immediately. The others wait for their election timeout.
    is_first_candidate: bool,
}

impl Candidacy {
    /// Bootstraps the group if it is new, triggers the first election where appropriate, and enforces `rules` from then
    /// on.
    pub(super) async fn start(
        raft: &RaftHandle,
        replica: ReplicaId,
        start_mode: ReplicaStartMode,
        rules: CandidacyRules,
    ) -> Result<Self, String> {
        let initialized = raft.is_initialized().await.map_err(|fatal| fatal.to_string())?;
        let bootstrap = match start_mode {
            ReplicaStartMode::Bootstrap { members, first_candidate } if !initialized => Some(PendingBootstrap {
                members: members.into_iter().map(|(id, member)| (id.0, member)).collect(),
                is_first_candidate: first_candidate == replica,
            }),
            ReplicaStartMode::Bootstrap { .. } | ReplicaStartMode::Join => None,
        };
        let CandidacyRules { eligibility, allowed, restarted, lease } = rules;
        let raft = raft.clone();
        let candidacy = Self {
            raft,
            replica,
            eligibility,
            allowed,
            may_vote: Arc::new(AtomicBool::new(!restarted)),
            gate: Arc::default(),
        };
        let is_sole_voter = candidacy.is_sole_voter(bootstrap.as_ref());
        if is_sole_voter {
            candidacy.may_vote.store(true, Ordering::Release);
        }
        let bootstrap = candidacy.apply_rules(bootstrap).await?;
        if is_sole_voter {
            // A sole voter needs no pre-vote.
            candidacy.raft.trigger().elect(false).await.map_err(|fatal| fatal.to_string())?;
        }
        if !candidacy.may_vote() || eligibility == LeaderEligibility::WhenAllowed {
            tokio::spawn(candidacy.clone().watch_rules(bootstrap, lease));
        }
        Ok(candidacy)
    }

    pub(crate) fn may_vote(&self) -> bool {
        self.may_vote.load(Ordering::Acquire)
    }

    pub(crate) fn may_lead(&self) -> bool {
        self.eligibility == LeaderEligibility::Always || *self.allowed.borrow() || self.is_sole_voter(None)
    }

    /// Postpones this replica's elections in favour of the preferred successor's, or resumes them.
    pub(super) fn yield_to_successor(&self, yields: bool) {
        self.update_gate(|gate| gate.yields_to_successor = yields);
    }

    fn update_gate(&self, change: impl FnOnce(&mut ElectionGate)) {
        let mut gate = self.gate.lock().unwrap_or_else(PoisonError::into_inner);
        change(&mut gate);
        let is_open = gate.is_eligible && !gate.yields_to_successor;
        // Setting the switch wakes the group, even if its value stays the same.
        if self.raft.runtime_config().is_elect_enabled() != is_open {
            self.raft.runtime_config().elect(is_open);
        }
    }

    fn is_sole_voter(&self, bootstrap: Option<&PendingBootstrap>) -> bool {
        match bootstrap {
            Some(bootstrap) => bootstrap.members.keys().eq([&self.replica.0]),
            None => self.raft.voter_ids().eq([self.replica.0]),
        }
    }

    /// Enables or disables elections, and bootstraps the group if the replica may lead. Returns the bootstrap if it has
    /// to wait.
    async fn apply_rules(&self, bootstrap: Option<PendingBootstrap>) -> Result<Option<PendingBootstrap>, String> {
        let may_lead = self.may_lead() || self.is_sole_voter(bootstrap.as_ref());
        self.update_gate(|gate| gate.is_eligible = may_lead && self.may_vote());
        match bootstrap {
            Some(bootstrap) if may_lead => self.bootstrap(bootstrap).await.map(|()| None),
            bootstrap => Ok(bootstrap),
        }
    }

    async fn bootstrap(&self, bootstrap: PendingBootstrap) -> Result<(), String> {
        let PendingBootstrap { members, is_first_candidate } = bootstrap;
        let is_sole_voter = members.len() == 1;
        // Another initial member may have been elected meanwhile, and replicated the membership.
        if !self.raft.is_initialized().await.map_err(|fatal| fatal.to_string())? {
            self.raft.initialize(members).await.map_err(|error| error.to_string())?;
            if is_first_candidate && !is_sole_voter {
                self.raft.trigger().elect(true).await.map_err(|fatal| fatal.to_string())?;
            }
        }
        Ok(())
    }

    /// Reapplies the rules when the lease expires or the node's permission changes, until the node's groups are
    /// dropped.
    async fn watch_rules(mut self, mut bootstrap: Option<PendingBootstrap>, lease: Duration) {
        let mut lease = Box::pin(sleep(lease));
        loop {
            self.allowed.mark_unchanged();
            bootstrap = match self.apply_rules(bootstrap.take()).await {
                Ok(postponed) => postponed,
                Err(reason) => {
                    // Only the bootstrap can fail. Another initial member will still replicate the membership to this
                    // replica.
                    tracing::debug!(replica = %self.replica, reason, "a replica did not initialise its group");
                    None
                }
            };
            tokio::select! {
                () = &mut lease, if !self.may_vote() => self.may_vote.store(true, Ordering::Release),
                changed = self.allowed.changed() => if changed.is_err() {
                    return;
                },
            }
        }
    }
}
