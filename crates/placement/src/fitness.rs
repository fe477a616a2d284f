//! Decides whether a node is fit to lead Raft groups. Stepping down, the choice of a successor and readiness all follow
//! from [`assess`].
//!
//! A measurement counts against a node only if a peer's is clearly better. A single node therefore stays fit, and so do
//! the nodes of a cluster that is slow everywhere or has lost a member.

mod history;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use baton_model::ids::NodeId;
use jiff::{SignedDuration, Timestamp};

pub use history::FitnessHistory;

/// A disk whose syncs take longer is slow. A message waits for at least two of them.
pub const SYNC_MAX: Duration = Duration::from_millis(500);

/// A peer's disk or link is clearly better if it is this many times as fast.
const SPEED_FACTOR: u32 = 3;

/// A peer's success at a provider counts only if it was at most this long before this node's first failure.
const SUCCESS_AGE_MAX: SignedDuration = SignedDuration::from_secs(10);

/// How suitable a node is as a leader, from best to worst. Leadership moves only towards the better end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum Fitness {
    /// Nothing speaks against the node.
    #[default]
    Fit,
    /// An impairment has ended, but the quiet period after it has not.
    Recovering,
    /// Some node would be a better leader. This one stays ready.
    Degraded,
    /// The node must not lead, whatever the state of the others.
    Excluded,
    /// Most nodes work better than this one. It must not lead, and is not ready.
    Unfit,
}

/// What a node measures about itself, and reports to its peers.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NodeCondition {
    /// Why the node cannot use its files or make decisions, if it cannot.
    pub failure: Option<String>,
    /// How long a disk sync takes, or how long an unfinished one has taken so far.
    pub sync: Duration,
    /// The round trip to each peer with which connections work in both directions.
    pub links: BTreeMap<NodeId, Duration>,
    /// Whether the node's suppression list is confirmed, without which it cannot send messages.
    pub is_confirmed: bool,
    /// The latest run of attempts at each provider, by its name.
    pub providers: BTreeMap<String, ProviderRun>,
}

/// Consecutive attempts at a provider that have all failed, or have all succeeded without a long gap.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProviderRun {
    /// Whether they have failed.
    pub is_failing: bool,
    /// When the first ended, by the wall clock.
    pub first: Timestamp,
    /// When the last ended.
    pub last: Timestamp,
}

/// Everything on which a node's fitness depends.
#[derive(Debug, Clone, Default)]
pub struct FitnessEvidence {
    /// The reasons why the node must not lead at all.
    pub exclusions: Vec<Exclusion>,
    /// The node's own measurements.
    pub own: NodeCondition,
    /// The measurements of the peers that respond and have reported.
    pub peers: Vec<NodeCondition>,
    /// All other members of the cluster.
    pub members: BTreeSet<NodeId>,
    /// The peers that respond, but cannot connect to this node.
    pub inbound_failures: BTreeSet<NodeId>,
    /// The peers that call this node, but do not respond to it in time.
    pub outbound_failures: BTreeSet<NodeId>,
    /// A link with a longer round trip is too slow for Raft's heartbeats.
    pub round_trip_max: Duration,
}

/// Why a node must not lead, whatever the state of the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exclusion {
    /// The node is shutting down.
    Stopping,
    /// Its clock is not known to agree with the cluster's.
    Clock,
    /// Its disk is almost full.
    DiskFull,
    /// The other nodes reject its certificate.
    Certificate,
    /// It no longer belongs to the cluster.
    Removed,
    /// An operator has put it into maintenance, or is decommissioning it.
    Restricted,
}

/// What makes a node a worse leader than others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Impairment {
    /// It cannot use its files or make decisions, for this reason.
    Failure(String),
    /// A disk sync takes this long.
    SlowDisk(Duration),
    /// These nodes, which are most of its peers, cannot connect to it.
    Inbound(BTreeSet<NodeId>),
    /// It cannot connect to these nodes, which are most of its peers.
    Outbound(BTreeSet<NodeId>),
    /// Its links to these nodes have this round trip, or are broken.
    Links(BTreeMap<NodeId, Option<Duration>>),
    /// It cannot confirm its suppression list.
    Unconfirmed,
    /// These providers fail here, and work on another node.
    Providers(BTreeSet<String>),
}

/// The result of [`assess`].
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct FitnessVerdict {
    /// The reasons why the node must not lead at all.
    exclusions: Vec<Exclusion>,
    /// How the node compares with its peers, regardless of exclusions.
    pub rank: Fitness,
    /// Why the rank is `Degraded` or `Unfit`.
    pub impairment: Option<Impairment>,
}

impl FitnessVerdict {
    /// Returns how suitable the node is as a leader. An unfit node stays unfit in maintenance.
    pub fn fitness(&self) -> Fitness {
        if self.exclusions.is_empty() { self.rank } else { self.rank.max(Fitness::Excluded) }
    }

    /// Returns whether the node may stand for election in a shard. A poor leader may, as long as it does no harm: it
    /// can be the only replica whose log is long enough to win, and it transfers leadership a moment later.
    pub fn may_stand(&self) -> bool {
        self.exclusions.iter().all(|exclusion| matches!(exclusion, Exclusion::Certificate | Exclusion::Restricted))
    }
}

/// Judges a node at one moment. [`FitnessHistory`] keeps the result from flapping.
pub fn assess(evidence: &FitnessEvidence) -> FitnessVerdict {
    let FitnessEvidence { own, inbound_failures, outbound_failures, .. } = evidence;
    let providers = evidence.providers_that_work_elsewhere();
    // Causes come before their effects, because the first of the worst findings is reported.
    let findings = [
        (
            evidence.rank(|peer| own.failure.is_some() && peer.failure.is_none()),
            Impairment::Failure(own.failure.clone().unwrap_or_default()),
        ),
        (evidence.rank(|peer| is_slower(own.sync, peer.sync, SYNC_MAX)), Impairment::SlowDisk(own.sync)),
        (evidence.rank_one_way(inbound_failures), Impairment::Inbound(inbound_failures.clone())),
        (evidence.rank_one_way(outbound_failures), Impairment::Outbound(outbound_failures.clone())),
        (evidence.rank_links(), Impairment::Links(evidence.poor_links())),
        (evidence.rank(|peer| !own.is_confirmed && peer.is_confirmed), Impairment::Unconfirmed),
        // The node can still take events and forward them, so it stays ready.
        (if providers.is_empty() { Fitness::Fit } else { Fitness::Degraded }, Impairment::Providers(providers)),
    ];
    let worst = findings.into_iter().rev().filter(|(rank, _)| *rank > Fitness::Fit).max_by_key(|(rank, _)| *rank);
    let (rank, impairment) = worst.unzip();
    FitnessVerdict { exclusions: evidence.exclusions.clone(), rank: rank.unwrap_or_default(), impairment }
}

/// Returns whether a majority of `voters` can elect the candidate. Each needs a link to it, and must sync its vote
/// within `sync_max`. A node that has not reported its condition is assumed to work.
///
/// A leader keeps committing on disks that are too slow for that, so a transfer would only leave the group without one.
pub fn is_electable(candidate: NodeId, voters: &BTreeMap<NodeId, Option<NodeCondition>>, sync_max: Duration) -> bool {
    let condition = |node: &NodeId| voters.get(node).and_then(Option::as_ref);
    let syncs_in_time = |node: &NodeId| condition(node).is_none_or(|condition| condition.sync <= sync_max);
    let is_linked =
        |node: &NodeId| *node == candidate || condition(&candidate).is_none_or(|own| own.links.contains_key(node));
    let votes = voters.keys().filter(|voter| is_linked(voter) && syncs_in_time(voter)).count();
    syncs_in_time(&candidate) && 2 * votes > voters.len()
}

impl FitnessEvidence {
    /// Ranks the node by how many peers are better. Only a majority makes it unfit, so most nodes stay ready.
    fn rank(&self, is_better: impl Fn(&NodeCondition) -> bool) -> Fitness {
        match self.peers.iter().filter(|peer| is_better(peer)).count() {
            0 => Fitness::Fit,
            better if 2 * better > self.peers.len() + 1 => Fitness::Unfit,
            _ => Fitness::Degraded,
        }
    }

    /// If one direction fails with most peers, the fault is this node's. That needs no comparison, which a node that
    /// cannot connect to its peers could not make.
    fn rank_one_way(&self, failures: &BTreeSet<NodeId>) -> Fitness {
        if 2 * failures.len() > self.members.len() { Fitness::Unfit } else { Fitness::Fit }
    }

    /// Compares the node's fastest link with each peer's fastest, its second with their second, and so on. A fault
    /// beyond the links that a quorum needs may be the other side's, so it never makes the node unfit.
    fn rank_links(&self) -> Fitness {
        let own = self.own.sorted_round_trips();
        let has_better_links =
            |peer: &NodeCondition, count: usize| {
                peer.sorted_round_trips().into_iter().take(count).enumerate().any(|(index, theirs)| {
                    own.get(index).is_none_or(|own| is_slower(*own, theirs, self.round_trip_max))
                })
            };
        let to_quorum = self.rank(|peer| has_better_links(peer, self.members.len().div_ceil(2)));
        let to_all = self.rank(|peer| has_better_links(peer, self.members.len()));
        to_quorum.max(to_all.min(Fitness::Degraded))
    }

    /// Returns the providers that have failed here while they worked for a peer. Successes that begin only after the
    /// last failure do not count, because the provider itself may have recovered.
    fn providers_that_work_elsewhere(&self) -> BTreeSet<String> {
        let works_elsewhere = |(name, own): &(&String, &ProviderRun)| {
            let overlaps = |theirs: &ProviderRun| {
                theirs.first <= own.last && own.first.duration_since(theirs.last) <= SUCCESS_AGE_MAX
            };
            let mut runs = self.peers.iter().filter_map(|peer| peer.providers.get(*name));
            own.is_failing && runs.any(|theirs| !theirs.is_failing && overlaps(theirs))
        };
        self.own.providers.iter().filter(works_elsewhere).map(|(name, _)| name.clone()).collect()
    }

    fn poor_links(&self) -> BTreeMap<NodeId, Option<Duration>> {
        let links = self.members.iter().map(|node| (*node, self.own.links.get(node).copied()));
        links.filter(|(_, round_trip)| round_trip.is_none_or(|round_trip| round_trip > self.round_trip_max)).collect()
    }
}

impl NodeCondition {
    fn sorted_round_trips(&self) -> Vec<Duration> {
        let mut round_trips: Vec<_> = self.links.values().copied().collect();
        round_trips.sort_unstable();
        round_trips
    }
}

/// Returns whether `own` exceeds the limit, and `theirs` is clearly shorter.
fn is_slower(own: Duration, theirs: Duration, limit: Duration) -> bool {
    own > limit && own / SPEED_FACTOR > theirs
}

#[cfg(test)]
mod tests;
