//! Tests whether customers would be in one segment of the newest documents, without evaluating unrelated documents.

use baton_journey::definitions::Definitions;
use baton_model::text_id::SegmentId;
use baton_rules::RuleReads;

use crate::phases::segments;
use crate::{Customer, DecisionEnvironment, SectionSet};

/// A segment and those that it depends on.
#[derive(Debug)]
pub struct SegmentQuery {
    segment: SegmentId,
    /// Their positions among the segments, each before its dependencies.
    positions: Vec<usize>,
    reads: RuleReads,
}

impl SegmentQuery {
    /// Returns `None` if the documents have no such segment.
    pub fn new(definitions: &Definitions, segment: &SegmentId) -> Option<Self> {
        let mut positions = Vec::new();
        let mut reads = RuleReads::default();
        for (position, known) in definitions.segments.iter().enumerate().rev() {
            if known.id == *segment || reads.all_segments || reads.segments.contains(&known.id) {
                positions.push(position);
                reads.merge(known.rule.reads());
            }
        }
        (!positions.is_empty()).then(|| Self { segment: segment.clone(), positions, reads })
    }

    /// Whether a customer must be read with their history.
    pub fn reads_events(&self) -> bool {
        self.reads.all_events || !self.reads.events.is_empty()
    }

    /// The sections of a customer's state that [`Self::matches`] reads.
    pub fn sections(&self) -> SectionSet {
        let mut sections = SectionSet::ALL;
        if !self.reads.sends {
            sections = sections.without(SectionSet::LEDGER);
        }
        if self.reads.journeys.is_empty() && !self.reads_events() {
            sections = sections.without(SectionSet::ENROLMENTS);
        }
        sections
    }

    /// Whether the customer would be a member. The newest documents in `environment` must be those passed to
    /// [`Self::new`].
    pub fn matches(&self, customer: &mut Customer, environment: &DecisionEnvironment<'_>) -> bool {
        let current = environment.library.current();
        if customer.state.head.version == current.version {
            return customer.state.segments.members.contains_key(&self.segment);
        }
        let mut turn = customer.dry_run_turn(environment);
        for position in self.positions.iter().rev() {
            segments::update_without_record(&mut turn, &current.segments[*position]);
        }
        turn.state.segments.members.contains_key(&self.segment)
    }
}
