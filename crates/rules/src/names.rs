//! The documents that a rule can refer to. References are checked once, at publish.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_model::taxonomy::Taxonomy;
use baton_model::text_id::{JourneyId, ScoreId, SegmentId, StepId};

use crate::rule::score::ScoreModel;

/// Everything that exists under one version of the documents.
#[derive(Debug, Clone, Copy)]
pub struct RuleNames<'a> {
    /// The segments.
    pub segments: &'a BTreeSet<SegmentId>,
    /// The journeys with their steps.
    pub journeys: &'a BTreeMap<JourneyId, BTreeSet<StepId>>,
    /// The topics, purposes and channels.
    pub taxonomy: &'a Taxonomy,
    /// The scores, if the rule may read them. Only segments do, because all customers must follow each new fit.
    pub scores: Option<&'a BTreeMap<ScoreId, Arc<ScoreModel>>>,
}
