//! The fields of a `Segment` document, as its author writes them.

use baton_model::text_id::{Owner, SegmentId};
use baton_rules::RuleDocument;

/// A named group of customers, defined by a rule. Baton updates its membership as events arrive and time passes.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Segment")]
pub struct SegmentDocument {
    /// The segment's id, unique among segments.
    pub id: SegmentId,
    /// The name that the console shows. Defaults to the id.
    #[serde(default)]
    pub name: Option<String>,
    /// The person or team responsible for the segment.
    #[serde(default)]
    pub owner: Option<Owner>,
    /// The rule that a customer must match to be in the segment.
    pub rule: RuleDocument,
}
