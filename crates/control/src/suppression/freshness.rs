//! Whether this node's opt-outs and kill switches are current enough to send by.
//!
//! The node keeps asking the leaders of the system group and of the list how far they are. Once its copies are as far, they hold all that
//! was acknowledged before it *asked*. Heartbeats could not tell that: after a pause or on a congested link, old ones arrive late.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use baton_consensus::group::GroupHandle;
use baton_model::format::DataFormat;
use baton_model::ids::NodeId;
use baton_model::kill_switch::KillSwitches;
use baton_model::send::Category;
use baton_ports::record_store::Records;
use baton_rpc::peer::suppressions::{GroupConfirmation, confirm};
use baton_storage::records::suppression_list::{self as rows, ListGroup};
use baton_storage::records::{NodeRecord, cluster, kill_switches, kill_switches_write};
use futures::future::join_all;
use tokio::time::{Instant, sleep, timeout};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::group::leads;
use super::writing::Leader;
use super::{ListError, SuppressionList};
use crate::system::topology::Topology;

/// No attempt begins on a copy that is older. The rest of the promised second is for the request to get under way.
const AGE_MAX: Duration = Duration::from_millis(750);

const CONFIRM_EVERY: Duration = Duration::from_millis(100);

/// How long one step of a confirmation may take.
const STEP_MAX: Duration = Duration::from_millis(500);

/// A group counts as having no quorum once no node within reach has heard a leader for so long: several elections.
const NO_QUORUM_AFTER: Duration = Duration::from_secs(5);

/// A node that has not confirmed its copies for so long keeps another from being removed. A busy one misses a confirmation or two.
const BEHIND_AFTER: Duration = Duration::from_secs(5);

/// How long an operator's read waits for this node to catch up.
const CATCH_UP_MAX: Duration = Duration::from_secs(4);

/// What this node has confirmed.
#[derive(Debug, Clone, Copy)]
pub(super) struct Freshness {
    started: Instant,
    /// Everything that was acknowledged before is in the copies here.
    as_of: Option<Instant>,
    /// The same, or no quorum was there to acknowledge anything. Enough for transactional messages.
    last_known_as_of: Option<Instant>,
    /// The list has opt-outs.
    pub(super) reads_list: bool,
    /// The system group has opt-outs that the list may lack.
    pub(super) reads_system: bool,
}

impl Default for Freshness {
    fn default() -> Self {
        Self { started: Instant::now(), as_of: None, last_known_as_of: None, reads_list: false, reads_system: true }
    }
}

impl Freshness {
    /// Whether a message of that category may go out now.
    pub(super) fn allows(&self, category: Category) -> bool {
        let as_of = if category == Category::Transactional { self.last_known_as_of } else { self.as_of };
        as_of.is_some_and(|as_of| as_of.elapsed() < AGE_MAX)
    }
}

/// How a copy stands, worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Standing {
    Behind,
    WithoutQuorum,
    Current(Instant),
}

impl SuppressionList {
    /// Whether a message of that category may go out now.
    pub fn allows(&self, category: Category) -> bool {
        self.freshness.borrow().allows(category)
    }

    /// Returns when a message of that category may go out.
    pub async fn until_allows(&self, category: Category) {
        // The sender lives as long as `self`.
        let _ = self.freshness.subscribe().wait_for(|freshness| freshness.allows(category)).await;
    }

    /// The time since the copies here were last confirmed.
    pub fn age(&self) -> Duration {
        let freshness = *self.freshness.borrow();
        freshness.as_of.unwrap_or(freshness.started).elapsed()
    }

    /// Why messages wait while the copies are not confirmed.
    pub fn why_not_current(&self) -> &'static str {
        if self.allows(Category::Transactional) {
            "the suppression list or the kill switches have no quorum: only transactional messages are sent, using \
             the last known copy"
        } else {
            "this node cannot confirm that its suppression list and kill switches are up to date: it sends no \
             messages until it can"
        }
    }

    /// Confirms the copies here again and again, until the node stops.
    pub async fn keep_current(self: Arc<Self>) {
        let mut without_quorum_since = None;
        loop {
            let began = Instant::now();
            let of_system = self.confirm_copy(self.system.group(), false).await;
            // Only now: a list that was founded or filled before `began` is known.
            let topology = self.system.topology();
            let of_list = match (&topology.list_group, self.group()) {
                (None, _) => of_system,
                (Some(_), Some(group)) => self.confirm_copy(&group, true).await,
                (Some(_), None) => Standing::Behind,
            };
            let worst = of_system.min(of_list);
            let mut next = *self.freshness.borrow();
            without_quorum_since = (worst == Standing::WithoutQuorum).then(|| without_quorum_since.unwrap_or(began));
            let confirmed = match worst {
                Standing::Current(as_of) => {
                    next.as_of = Some(as_of);
                    next.as_of
                }
                // Asking nodes that are gone takes long, and nothing can be acknowledged meanwhile.
                _ => without_quorum_since
                    .filter(|since| since.elapsed() >= NO_QUORUM_AFTER)
                    .map(|_| Instant::now() + STEP_MAX),
            };
            if confirmed.is_some() {
                next.last_known_as_of = confirmed;
                next.reads_list = topology.list_group.is_some();
                next.reads_system = reads_system(&topology);
                self.freshness.send_replace(next);
            }
            sleep(CONFIRM_EVERY).await;
        }
    }

    /// Returns when this node's copy of the list holds everything that was acknowledged before the call.
    pub async fn catch_up(&self) -> Result<(), ListError> {
        let end = Instant::now() + CATCH_UP_MAX;
        let group = self.running().await?;
        while !matches!(self.confirm_copy(&group, true).await, Standing::Current(_)) {
            if Instant::now() >= end {
                return Err(ListError::of("it has no quorum, or this node is behind"));
            }
            sleep(CONFIRM_EVERY).await;
        }
        Ok(())
    }

    /// What this node knows of the list's group, or else of the system group.
    pub async fn confirmation(&self, of_list: bool) -> GroupConfirmation {
        let Some(group) = (if of_list { self.group() } else { Some(self.system.group().clone()) }) else {
            return GroupConfirmation::default();
        };
        let is_current = self.freshness.borrow().as_of.is_some_and(|as_of| as_of.elapsed() < BEHIND_AFTER);
        let unconfirmed = GroupConfirmation {
            has_quorum: self.has_quorum(&group, of_list),
            is_current,
            ..GroupConfirmation::default()
        };
        if !leads(&group)
            || !unconfirmed.has_quorum
            || !matches!(timeout(STEP_MAX, group.ensure_linearizable()).await, Ok(Ok(())))
        {
            return unconfirmed;
        }
        let index = *group.applied().borrow();
        let read = |records: &dyn Records| {
            let format = cluster(records)?.map(|cluster| DataFormat(cluster.format));
            Ok(digest(format, &kill_switches(records)?, rows::group(records)?.as_ref()))
        };
        let digest = if of_list { Ok(0) } else { self.system.read(read).await };
        digest.map_or(unconfirmed, |digest| GroupConfirmation { index, digest, has_quorum: true, is_current })
    }

    async fn confirm_copy(&self, group: &GroupHandle, of_list: bool) -> Standing {
        let asked_at = Instant::now();
        let (answer, is_of_leader) = match Leader::of(group) {
            Leader::Here => (Some(self.confirmation(of_list).await), false),
            Leader::At(address) => confirm(&self.peers, &address, of_list, STEP_MAX)
                .await
                .map_or((Some(GroupConfirmation::default()), false), |answer| (answer, true)),
            Leader::Unknown => (Some(GroupConfirmation::default()), false),
        };
        let lacks_quorum = is_of_leader && answer.as_ref().is_some_and(|answer| !answer.has_quorum);
        self.leader_lacks_quorum[usize::from(of_list)].store(lacks_quorum, Ordering::Relaxed);
        let as_of = match answer {
            Some(GroupConfirmation { index: None, .. }) if self.is_leader_heard(group, of_list).await => None,
            Some(GroupConfirmation { index: None, .. }) if self.was_whole(group) => return Standing::WithoutQuorum,
            Some(GroupConfirmation { index: None, .. }) => None,
            // What is still to be applied, such as a catalog, does not concern senders.
            Some(GroupConfirmation { digest, .. }) if !of_list && self.has_digest(digest) => {
                return Standing::Current(asked_at);
            }
            Some(GroupConfirmation { index, .. }) => {
                let reached = timeout(STEP_MAX, group.applied().wait_for(|applied| *applied >= index))
                    .await
                    .is_ok_and(|it| it.is_ok());
                reached.then_some(asked_at)
            }
            // A leader of the release before has only its heartbeats to say so.
            None => group.fresh_as_of().await,
        };
        match as_of {
            Some(as_of) if of_list || self.system.refresh().await.is_ok() => Standing::Current(as_of),
            _ => Standing::Behind,
        }
    }

    /// Whether the copy here has ever been complete. A replica gets its vote only once it is.
    fn was_whole(&self, group: &GroupHandle) -> bool {
        let votes = group.applied().borrow().is_some() && group.members().voters.contains(&group.replica_id());
        votes || self.freshness.borrow().as_of.is_some()
    }

    /// Whether this node is still receiving its first copy of the list. One that has a copy and no quorum to confirm it is not.
    pub fn is_being_copied(&self) -> bool {
        let is_arriving =
            |group: GroupHandle| !self.was_whole(&group) && (group.applied().borrow().is_none() || group.has_quorum());
        self.system.topology().list_group.is_some()
            && self.freshness.borrow().as_of.is_none()
            && self.group().is_none_or(is_arriving)
    }

    /// The nodes that answer but have no current copy, such as a new one that is still receiving the list.
    pub async fn nodes_behind(&self) -> Vec<NodeId> {
        let topology = self.system.topology();
        let ask = async |node: &NodeRecord| {
            let answer = confirm(&self.peers, &node.peer_address, true, 2 * STEP_MAX).await.ok()??;
            (!answer.is_current).then_some(node.node)
        };
        let answers = topology.current_nodes().filter(|_| topology.list_group.is_some()).map(ask);
        join_all(answers).await.into_iter().flatten().collect()
    }

    fn has_digest(&self, of_leader: u64) -> bool {
        let topology = self.system.topology();
        !reads_system(&topology)
            && of_leader == digest(topology.format(), &topology.kill_switches, topology.list_group.as_ref())
    }

    /// A leader that has lost its quorum still sends heartbeats, so its own word counts.
    fn has_quorum(&self, group: &GroupHandle, of_list: bool) -> bool {
        group.has_quorum() && !self.leader_lacks_quorum[usize::from(of_list)].load(Ordering::Relaxed)
    }

    /// Whether this node, or any that it reaches, hears a leader of the group.
    async fn is_leader_heard(&self, group: &GroupHandle, of_list: bool) -> bool {
        if self.has_quorum(group, of_list) {
            return true;
        }
        let topology = self.system.topology();
        let others = topology.nodes.values().filter(|node| node.node != self.system.node());
        let answers =
            join_all(others.map(|node| confirm(&self.peers, &node.peer_address, of_list, STEP_MAX / 2))).await;
        answers.into_iter().flatten().flatten().any(|answer| answer.has_quorum)
    }
}

fn reads_system(topology: &Topology) -> bool {
    topology.list_group.as_ref().is_none_or(|group| group.lacks_opt_outs)
}

/// A hash of what senders need of the system group.
fn digest(format: Option<DataFormat>, switches: &KillSwitches, list: Option<&ListGroup>) -> u64 {
    let rows = std::iter::once(kill_switches_write(switches)).chain(list.map(rows::group_write));
    let seed = format.map_or(0, |format| format.0.into());
    rows.filter_map(|row| row.value).fold(seed, |hash, value| xxh3_64_with_seed(&value, hash))
}
