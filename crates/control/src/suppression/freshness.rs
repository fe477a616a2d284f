//! Checks that this node's copies of the suppression list and of the kill switches are current enough to send messages.
//! The list is one Raft group, and the switches are in another, the system group.
//!
//! The node keeps requesting both leaders' applied indices. Once a copy has reached that index, it is *confirmed*: it
//! contains every write acknowledged before the request was *sent*. Heartbeats cannot prove this, because old ones
//! arrive late after a pause or on a congested link.
//!
//! Without a leader, a copy is still good enough for transactional messages if the voters that respond prove that no
//! write has been acknowledged elsewhere. A minority cannot prove that, and sends nothing.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use baton_consensus::group::GroupHandle;
use baton_model::format::DataFormat;
use baton_model::ids::NodeId;
use baton_model::kill_switch::KillSwitches;
use baton_model::send::Category;
use baton_ports::errors::ClusterError;
use baton_ports::record_store::Records;
use baton_rpc::peer::suppressions::{GroupConfirmation, confirm};
use baton_storage::records::rebuilds::{SystemRebuildRecord, system_rebuild, system_rebuild_write};
use baton_storage::records::suppression_list::{self as rows, ListGroup};
use baton_storage::records::{NodeRecord, cluster, kill_switches, kill_switches_write};
use futures::future::{join, join_all};
use futures::stream::{self, StreamExt};
use tokio::time::{Instant, sleep, timeout};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::group::{leads, startable_group};
use super::writing::LeaderLocation;
use super::{SuppressionError, SuppressionList};
use crate::system::topology::Topology;

/// No delivery attempt starts with an older confirmation. Opt-outs are guaranteed to apply within a second, and the
/// rest of that second is left for starting the request to the provider.
const AGE_MAX: Duration = Duration::from_millis(750);

const CONFIRM_INTERVAL: Duration = Duration::from_millis(100);

/// Rounds overlap, so that on a slow network the next confirmation arrives before the last one expires. This many cover
/// the time for which a round waits for nodes that do not respond.
const ROUNDS_IN_FLIGHT_MAX: usize = 16;

/// How long one step of a confirmation may take.
const STEP_TIMEOUT: Duration = Duration::from_millis(500);

/// A group counts as having no quorum once its voters have not seen a leader for this long, which allows for several
/// elections.
const NO_QUORUM_AFTER: Duration = Duration::from_secs(5);

/// A node without a confirmation for this long blocks the removal of other nodes. A busy node may miss one or two.
const BEHIND_AFTER: Duration = Duration::from_secs(5);

/// How long an operator's read waits for this node to catch up.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(4);

/// When this node's copies were last confirmed, and which of them contain opt-outs.
#[derive(Debug, Clone, Copy)]
pub(super) struct ListFreshness {
    started: Instant,
    /// The local copies contain every write that was acknowledged before this instant.
    as_of: Option<Instant>,
    /// Like `as_of`, but also advances while no quorum exists to acknowledge writes. Sufficient for transactional
    /// messages.
    last_known_as_of: Option<Instant>,
    /// Whether the system group must be checked, because it may have opt-outs that are not migrated to the list yet.
    pub(super) reads_system: bool,
    /// Whether the list lacks unsubscribes that profiles have. Those stop no transactional message.
    pub(super) is_incomplete: bool,
}

impl Default for ListFreshness {
    fn default() -> Self {
        Self { started: Instant::now(), as_of: None, last_known_as_of: None, reads_system: true, is_incomplete: false }
    }
}

impl ListFreshness {
    /// Whether the node has had no confirmation for so long that its cluster may have been replaced meanwhile.
    fn is_out_of_touch(&self) -> bool {
        self.as_of.is_some_and(|as_of| as_of.elapsed() >= BEHIND_AFTER)
    }

    /// Returns whether the copies are current and complete enough to send a message of this category.
    pub(super) fn allows(&self, category: Category) -> bool {
        match category {
            Category::Transactional => is_recent(self.last_known_as_of),
            Category::Service | Category::Marketing => is_recent(self.as_of) && !self.is_incomplete,
        }
    }
}

/// The result of confirming one local copy, ordered from worst to best. `Current` has the instant as of which it is
/// confirmed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum CopyStatus {
    Behind,
    WithoutQuorum,
    Current(Instant),
}

/// The result of confirming both copies.
struct ConfirmationRound {
    /// The status of the worse copy.
    status: CopyStatus,
    ended: Instant,
    reads_system: bool,
    is_incomplete: bool,
}

impl SuppressionList {
    /// Returns whether the copies have just been confirmed.
    pub fn is_confirmed(&self) -> bool {
        is_recent(self.freshness.borrow().as_of)
    }

    /// Returns whether messages wait because the list lacks opt-outs that profiles have. Without documents, there are
    /// no messages, and the migration has not begun.
    pub fn is_incomplete(&self) -> bool {
        let lacks_opt_outs = self.system.topology().has_unlisted_opt_outs || self.freshness.borrow().is_incomplete;
        lacks_opt_outs && self.system.has_documents()
    }

    /// Returns whether the copies are current and complete enough to send a message of this category.
    pub fn allows(&self, category: Category) -> bool {
        self.freshness.borrow().allows(category) && !self.system.holds_messages()
    }

    /// Waits until a message of this category may be sent.
    pub async fn wait_until_allowed(&self, category: Category) {
        let is_allowed = |freshness: &ListFreshness| freshness.allows(category) && !self.system.holds_messages();
        // The sender lives as long as `self`.
        let _ = self.freshness.subscribe().wait_for(is_allowed).await;
    }

    /// The time since the copies here were last confirmed.
    pub fn age(&self) -> Duration {
        let freshness = *self.freshness.borrow();
        freshness.as_of.unwrap_or(freshness.started).elapsed()
    }

    /// Explains to operators why messages wait while the copies are unconfirmed or incomplete.
    pub fn staleness_reason(&self) -> &'static str {
        if self.system.is_removed() {
            "this node was removed from the cluster"
        } else if self.is_confirmed() && self.system.holds_messages() {
            "the cluster waits for its archive or its release, or has been replaced: see `baton cluster health`"
        } else if self.is_confirmed() && self.is_incomplete() {
            "the job `earlier-opt-outs` is adding stored opt-outs to the suppression list: only transactional messages \
             are sent until it has finished in every shard"
        } else if self.allows(Category::Transactional) {
            "the suppression list or the kill switches have no quorum: only transactional messages are sent, using \
             the last known copy"
        } else {
            "this node cannot confirm that its suppression list and kill switches are up to date: it sends no \
             messages until it can"
        }
    }

    /// Confirms the local copies periodically, until the node stops.
    pub async fn run_confirmations(self: Arc<Self>) {
        let ticks = stream::repeat(CONFIRM_INTERVAL).then(sleep);
        let mut rounds = ticks.map(|()| self.confirm_both()).buffered(ROUNDS_IN_FLIGHT_MAX).boxed();
        let mut without_quorum_since = None;
        while let Some(ConfirmationRound { status, ended, reads_system, is_incomplete }) = rounds.next().await {
            let mut next = *self.freshness.borrow();
            without_quorum_since = (status == CopyStatus::WithoutQuorum).then(|| without_quorum_since.unwrap_or(ended));
            let confirmed = match status {
                CopyStatus::Current(as_of) => {
                    if next.is_out_of_touch() {
                        self.system.repeat_archive_check();
                    }
                    next.as_of = Some(as_of);
                    next.as_of
                }
                _ => without_quorum_since.filter(|since| ended >= *since + NO_QUORUM_AFTER).map(|_| ended),
            };
            if confirmed.is_some() {
                next.last_known_as_of = confirmed;
                next.reads_system = reads_system;
                next.is_incomplete = is_incomplete;
                self.freshness.send_replace(next);
            }
        }
    }

    async fn confirm_both(&self) -> ConfirmationRound {
        let before = self.system.topology();
        let confirm_list = async {
            before.list_group.as_ref()?;
            let Some(group) = self.group() else { return Some(CopyStatus::Behind) };
            Some(self.confirm_copy(&group, true).await)
        };
        let (system, list) = join(self.confirm_copy(self.system.group(), false), confirm_list).await;
        // If the list was created or migrated meanwhile, its confirmation may predate the opt-outs that it received.
        let after = self.system.topology();
        let is_unchanged = after.list_group == before.list_group;
        let status = if is_unchanged { system.min(list.unwrap_or(system)) } else { CopyStatus::Behind };
        let is_incomplete = before.has_unlisted_opt_outs || after.has_unlisted_opt_outs;
        ConfirmationRound { status, ended: Instant::now(), reads_system: reads_system(&before), is_incomplete }
    }

    /// Waits until the local copy of the list contains every write that was acknowledged before the call.
    pub async fn catch_up(&self) -> Result<(), SuppressionError> {
        let deadline = Instant::now() + CATCH_UP_TIMEOUT;
        let group = self.wait_for_group().await?;
        while !matches!(self.confirm_copy(&group, true).await, CopyStatus::Current(_)) {
            if Instant::now() >= deadline {
                return Err(SuppressionError::new("it has no quorum, or this node is behind"));
            }
            sleep(CONFIRM_INTERVAL).await;
        }
        Ok(())
    }

    /// Responds to a confirmation request for the list (`for_list`) or the system group. Only a leader with a quorum
    /// returns an index.
    pub async fn confirmation(&self, for_list: bool) -> GroupConfirmation {
        let Some(group) = (if for_list { self.group() } else { Some(self.system.group().clone()) }) else {
            return GroupConfirmation::default();
        };
        let is_current = self.freshness.borrow().as_of.is_some_and(|as_of| as_of.elapsed() < BEHIND_AFTER);
        let unconfirmed = GroupConfirmation {
            has_quorum: self.has_quorum(&group, for_list),
            is_current,
            awaits_archive: self.system.topology().archive_check.is_awaited()
                || self.freshness.borrow().is_out_of_touch(),
            applied: group.applied().borrow().unwrap_or(0),
            last_entry: Some(group.last_entry()),
            ..GroupConfirmation::default()
        };
        if !leads(&group)
            || !unconfirmed.has_quorum
            || !matches!(timeout(STEP_TIMEOUT, group.ensure_linearizable()).await, Ok(Ok(())))
        {
            return unconfirmed;
        }
        let index = *group.applied().borrow();
        let read = |records: &dyn Records| {
            let format = cluster(records)?.map(|cluster| DataFormat(cluster.format));
            Ok(digest(
                format,
                &kill_switches(records)?,
                rows::group(records)?.as_ref(),
                system_rebuild(records)?.as_ref(),
            ))
        };
        let digest = if for_list { Ok(0) } else { self.system.read(read).await };
        digest.map_or(unconfirmed, |digest| GroupConfirmation { index, digest, ..unconfirmed })
    }

    async fn confirm_copy(&self, group: &GroupHandle, for_list: bool) -> CopyStatus {
        let requested_at = Instant::now();
        let (response, is_from_leader) = match LeaderLocation::for_group(group) {
            LeaderLocation::Local => (self.confirmation(for_list).await, false),
            LeaderLocation::Remote(address) => confirm(&self.peers, &address, for_list, AGE_MAX)
                .await
                .map_or((GroupConfirmation::default(), false), |response| (response, true)),
            LeaderLocation::Unknown => (GroupConfirmation::default(), false),
        };
        let lacks_quorum = is_from_leader && !response.has_quorum;
        self.leader_lacks_quorum[usize::from(for_list)].store(lacks_quorum, Ordering::Relaxed);
        let as_of = match response {
            GroupConfirmation { index: None, .. } if self.is_latest_without_quorum(group, for_list).await => {
                return CopyStatus::WithoutQuorum;
            }
            GroupConfirmation { index: None, .. } => None,
            // The state that matters for sending equals the leader's, so unapplied entries, such as a catalog, need not
            // be awaited.
            GroupConfirmation { digest, .. } if !for_list && self.has_digest(digest) => {
                return CopyStatus::Current(requested_at);
            }
            GroupConfirmation { index, .. } => {
                let reached = timeout(STEP_TIMEOUT, group.applied().wait_for(|applied| *applied >= index))
                    .await
                    .is_ok_and(|it| it.is_ok());
                reached.then_some(requested_at)
            }
        };
        match as_of {
            Some(as_of) if for_list || self.system.refresh().await.is_ok() => CopyStatus::Current(as_of),
            _ => CopyStatus::Behind,
        }
    }

    /// Returns whether the local copy has ever been complete. A replica becomes a voter only once it is.
    fn was_ever_complete(&self, group: &GroupHandle) -> bool {
        let votes = group.applied().borrow().is_some() && group.members().voters.contains(&group.replica_id());
        votes || self.freshness.borrow().as_of.is_some()
    }

    /// Returns whether this node is still receiving its first copy of the list. `false` if it has a copy but no quorum
    /// to confirm it.
    pub fn is_being_copied(&self) -> bool {
        let is_arriving = |group: GroupHandle| {
            !self.was_ever_complete(&group) && (group.applied().borrow().is_none() || group.has_quorum())
        };
        // This includes a list that is about to be created, or the node would be ready for a moment and then not.
        self.freshness.borrow().as_of.is_none() && self.group().is_none_or(is_arriving)
    }

    /// Checks that `leaving` is not needed for its copy. That is so unless another node responds but has no current
    /// copy, such as a new one that is still receiving the list.
    pub async fn check_copies_besides(&self, leaving: NodeId) -> Result<(), ClusterError> {
        let topology = self.system.topology();
        let poll = async |node: &NodeRecord| {
            let response = confirm(&self.peers, &node.peer_address, true, 2 * STEP_TIMEOUT).await.ok()?;
            (!response.is_current).then_some(node.node)
        };
        let others =
            topology.current_nodes().filter(|node| node.node != leaving && startable_group(&topology).is_some());
        match join_all(others.map(poll)).await.into_iter().flatten().next() {
            Some(node) => Err(ClusterError::not_yet(format!(
                "node {node} does not have an up-to-date copy of the suppression list yet: wait for it to catch up"
            ))),
            None => Ok(()),
        }
    }

    fn has_digest(&self, leader_digest: u64) -> bool {
        let topology = self.system.topology();
        !reads_system(&topology)
            && leader_digest
                == digest(
                    topology.format(),
                    &topology.kill_switches,
                    topology.list_group.as_ref(),
                    topology.system_rebuild.as_ref(),
                )
    }

    /// Returns whether the group has a quorum. Also considers the leader's own report, because a leader that has lost
    /// its quorum still sends heartbeats.
    fn has_quorum(&self, group: &GroupHandle, for_list: bool) -> bool {
        group.has_quorum() && !self.leader_lacks_quorum[usize::from(for_list)].load(Ordering::Relaxed)
    }

    /// Returns whether the group certainly has no leader, and the local copy has every write that it has acknowledged.
    async fn is_latest_without_quorum(&self, group: &GroupHandle, for_list: bool) -> bool {
        let members = group.members();
        if self.has_quorum(group, for_list) || members.joint {
            return false;
        }
        let ask = async |voter| {
            if voter == &group.replica_id() {
                return Some(self.confirmation(for_list).await);
            }
            confirm(&self.peers, &members.all.get(voter)?.address, for_list, STEP_TIMEOUT).await.ok()
        };
        let responses = join_all(members.voters.iter().map(ask)).await;
        let last = group.last_entry();
        *group.applied().borrow() == Some(last.1) && rules_out_other_writes(last, &responses)
    }
}

/// Returns whether the voters' responses show that nothing after the `last` entry is committed, or can be now. Every
/// commit needs a majority, so at least half of the voters must follow no leader and have no later entry.
fn rules_out_other_writes(last: (u64, u64), voters: &[Option<GroupConfirmation>]) -> bool {
    let responses = || voters.iter().flatten();
    2 * responses().count() >= voters.len().max(1)
        && responses().all(|voter| !voter.has_quorum && voter.last_entry.is_some_and(|theirs| theirs <= last))
}

fn is_recent(confirmation: Option<Instant>) -> bool {
    confirmation.is_some_and(|as_of| as_of.elapsed() < AGE_MAX)
}

fn reads_system(topology: &Topology) -> bool {
    topology.list_group.as_ref().is_none_or(|group| group.lacks_opt_outs)
}

/// Hashes the parts of the system group's state that affect sending.
fn digest(
    format: Option<DataFormat>,
    switches: &KillSwitches,
    list: Option<&ListGroup>,
    rebuild: Option<&SystemRebuildRecord>,
) -> u64 {
    let rows = std::iter::once(kill_switches_write(switches)).chain(list.map(rows::group_write));
    let rows = rows.chain(rebuild.map(system_rebuild_write));
    let seed = format.map_or(0, |format| format.0.into());
    rows.filter_map(|row| row.value).fold(seed, |hash, value| xxh3_64_with_seed(&value, hash))
}

#[cfg(test)]
mod tests;
