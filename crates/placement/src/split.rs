//! Which shard to split, and the states of a split, which replaces a parent shard with two children that each own half
//! of its customers. Only the controller, the task that drives placement changes, advances the state.
//!
//! A split goes from `Pending` through `Copying` and `Sealing` to `Done`. Before `Sealing`, it can instead end as
//! `Cancelled` or `Failed`.
//!
//! A sealed parent accepts no more writes. Its leader seals it only in `Sealing`, which cannot be cancelled. Otherwise
//! the children could be deleted while the seal is being replicated.

use std::cmp::Reverse;

use baton_model::ids::ShardId;
use baton_model::slots::SlotTable;

use crate::layout::ClusterLayout;
use crate::plan::{BYTES_MIN, PlanScope, plan_within};

/// A shard that should be split.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PlannedSplit {
    /// The shard.
    pub shard: ShardId,
    /// Why, for operators.
    pub reason: &'static str,
}

/// Chooses the largest shard above `bytes_max`, or the largest of all if there are more nodes than shards to lead. It
/// skips a shard whose nodes cannot make a copy now, and chooses none while an urgent move is possible.
pub fn next_split(layout: &ClusterLayout, slots: &SlotTable, bytes_max: u64) -> Option<PlannedSplit> {
    let observed = &layout.observed;
    let lacks_shards = layout.nodes.keys().filter(|node| layout.may_lead(**node)).count() > layout.shards.len();
    let candidates = slots.ranges().filter_map(|(shard, range)| {
        let bytes = observed.shard_bytes(shard);
        let width = range.end.0 - range.start.0;
        let can_copy = |node| layout.is_eligible(node) && observed.may_receive(node, shard).is_ok();
        let is_possible = width > 1 && layout.shards.get(&shard)?.iter().copied().all(can_copy);
        let is_large = bytes > bytes_max;
        (is_possible && (is_large || lacks_shards)).then(|| (is_large, bytes.max(BYTES_MIN), width, Reverse(shard)))
    });
    let (is_large, .., Reverse(shard)) = candidates.max()?;
    let reason = if is_large { "it is too large" } else { "a node has no shard to lead" };
    plan_within(layout, PlanScope::Urgent).moves.is_empty().then_some(PlannedSplit { shard, reason })
}

/// The progress of a shard split.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SplitState {
    /// The split has not started.
    Pending,
    /// The children exist as Raft groups and receive the parent's rows, but serve no customers yet.
    Copying,
    /// The parent's leader may seal the parent at any moment.
    Sealing,
    /// The children have replaced the parent in the table that maps customers to shards.
    Done,
    /// The split was abandoned because the parent's replicas had to change.
    Failed,
    /// An operator cancelled the split.
    Cancelled,
}

impl SplitState {
    /// Returns the state's name in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Copying => "copying",
            Self::Sealing => "sealing",
            Self::Done => "done",
            Self::Failed => "failed",
            Self::Cancelled => "cancelled",
        }
    }

    /// Returns whether both the parent and the children have replicas.
    pub fn is_running(self) -> bool {
        matches!(self, Self::Copying | Self::Sealing)
    }

    /// Returns whether this is a final state.
    pub fn is_finished(self) -> bool {
        self > Self::Sealing
    }

    /// Returns whether the split can be cancelled, which requires that the parent is certainly not sealed.
    pub fn may_be_cancelled(self) -> bool {
        self < Self::Sealing
    }

    /// Returns the next state of a running split, or `None` if it must wait.
    ///
    /// * `are_copied`: every replica of both children has the complete copy of the parent's rows, so no child could be
    ///   rebuilt from a partial copy.
    /// * `is_sealed`: some replica of the parent has applied the seal.
    pub fn next(self, are_copied: bool, is_sealed: bool) -> Option<Self> {
        match self {
            Self::Copying if are_copied => Some(Self::Sealing),
            Self::Sealing if is_sealed => Some(Self::Done),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests;
