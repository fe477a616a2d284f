//! A segment: the customers for whom a rule holds.

use baton_model::text_id::SegmentId;
use baton_rules::Rule;

use crate::digest::DocumentDigest;

/// One compiled segment.
#[derive(Debug, Clone)]
pub struct Segment {
    /// Its id.
    pub id: SegmentId,
    /// The rule that members match.
    pub rule: Rule,
    /// The content hash of the document and of the scores that it reads.
    pub digest: DocumentDigest,
}
