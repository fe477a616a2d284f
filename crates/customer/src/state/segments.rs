//! The segments a customer is in.

use std::collections::BTreeMap;

use baton_model::text_id::SegmentId;
use jiff::Timestamp;

/// The segments section of a customer.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SegmentMemberships {
    /// The customer's segments, each with the time of entry.
    pub members: BTreeMap<SegmentId, Timestamp>,
    /// When time alone can next change each segment's rule. Segments for which it cannot are absent.
    pub flips: BTreeMap<SegmentId, Timestamp>,
    /// The segments whose rules were too expensive to evaluate. Their memberships stay as they were, and no rule may
    /// rely on them.
    pub undecided: Vec<SegmentId>,
}

/// A change of one membership, for the index of members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SegmentMemberChange {
    /// The segment.
    pub segment: SegmentId,
    /// `true` if the customer entered it, `false` if they left it.
    pub entered: bool,
}
