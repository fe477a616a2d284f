//! `segment` and `in_journey`: what the customer belongs to at this moment. A segment that is still being built has no
//! members, and rules on it are false.

use baton_model::text_id::{JourneyId, SegmentId};
use baton_model::value::Value;

use super::condition::RuleEvaluator;
use crate::budget::NoValueReason;
use crate::outcome::RuleOutcome;
use crate::trace::EvaluationTrace;

impl RuleEvaluator<'_, '_> {
    /// Whether the customer is in a segment.
    pub(super) fn segment<T: EvaluationTrace>(&mut self, segment: &SegmentId, trace: &mut T) -> RuleOutcome {
        if self.facts.undecided.contains(segment) {
            self.budget.fail(NoValueReason::UndecidedSegment);
        }
        let since = self.facts.segments.get(segment);
        if let Some(since) = since {
            trace.operand("since", || Value::String(since.to_string()));
        }
        RuleOutcome::steady(since.is_some())
    }

    /// Whether the customer is in a journey.
    pub(super) fn in_journey(&mut self, journey: &JourneyId) -> RuleOutcome {
        RuleOutcome::steady(self.facts.live_journeys.contains(journey))
    }
}
