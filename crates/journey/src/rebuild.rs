//! Tracks the segments that read a score without an applicable fit (its learned points), and the policies that depend
//! on them.
//!
//! Other changes to a segment need no such state, because each customer applies them before their next decision.

use std::collections::BTreeMap;

use baton_governance::AwaitedSegment;
use baton_model::text_id::SegmentId;

use crate::definitions::Definitions;
use crate::document::DocumentKind;
use crate::segment::Segment;

/// The state of a segment that waits for a fit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SegmentRebuild {
    /// It keeps its previous membership, unless its other conditions decide by themselves.
    Frozen,
    /// It has no previous membership.
    Unbuilt,
}

impl Definitions {
    /// The segments that wait for a fit, if this set replaces `before`.
    pub fn rebuilds_after(&self, before: &Self) -> BTreeMap<SegmentId, SegmentRebuild> {
        let state = |id: &SegmentId| {
            let was_built = before.segments.iter().any(|earlier| earlier.id == *id && !before.lacks_fit(earlier));
            if was_built {
                SegmentRebuild::Frozen
            } else {
                before.rebuilds.get(id).copied().unwrap_or(SegmentRebuild::Unbuilt)
            }
        };
        self.segments
            .iter()
            .filter(|segment| self.lacks_fit(segment))
            .map(|segment| (segment.id.clone(), state(&segment.id)))
            .collect()
    }

    /// Sets [`Self::rebuilds`], and tells each policy which segments it waits for.
    pub fn set_rebuilds(&mut self, rebuilds: BTreeMap<SegmentId, SegmentRebuild>) {
        self.policies.values_mut().for_each(|policy| policy.awaited.clear());
        for segment in
            self.segments.iter().filter(|segment| rebuilds.get(&segment.id) == Some(&SegmentRebuild::Unbuilt))
        {
            let dependants = self.references.dependents().closure(&(DocumentKind::Segment, segment.id.to_string()));
            for policy in self
                .policies
                .values_mut()
                .filter(|policy| dependants.contains(&(DocumentKind::Policy, policy.id.to_string())))
            {
                policy.awaited.push(AwaitedSegment {
                    id: segment.id.clone(),
                    bounds: [false, true].map(|result| segment.rule.with_unfitted_scores_for(result)),
                    is_audience: policy
                        .segment
                        .as_ref()
                        .is_some_and(|id| dependants.contains(&(DocumentKind::Segment, id.to_string()))),
                });
            }
        }
        self.rebuilds = rebuilds;
    }

    /// A sentence for each policy that defers messages, and for each segment that keeps its previous members.
    pub fn rebuild_warnings(&self) -> Vec<String> {
        let deferring = self.policies.values().filter_map(|policy| {
            let segment = &policy.awaited.first()?.id;
            Some(format!(
                "policy `{}` defers its messages until the score of segment `{segment}` is fitted, or they expire",
                policy.id
            ))
        });
        let frozen = self.rebuilds.iter().filter(|(_, state)| **state == SegmentRebuild::Frozen);
        deferring
            .chain(frozen.map(|(id, _)| format!("segment `{id}` keeps its previous members until its score is fitted")))
            .collect()
    }

    fn lacks_fit(&self, segment: &Segment) -> bool {
        segment.rule.scores().iter().any(|score| self.is_unfitted(score))
    }
}
