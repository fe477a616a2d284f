//! Evaluates the branch conditions of a `wait_for` step. A *flip* is the next instant at which time alone can change a
//! rule's value.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_journey::step::StepIndex;
use baton_journey::step::wait_for::{OnRepeat, WaitBranch, WaitCondition, WaitEdge};
use baton_model::decision::CheckRecord;
use baton_model::history::StoredEvent;
use baton_model::send::{MessageStatus, OutboundMessage};
use baton_rules::Rule;
use jiff::Timestamp;

use crate::phases::pass::changed_facts::ChangedFacts;
use crate::phases::{digest_items, event_order, patterns};
use crate::steps::StepVisit;
use crate::stimulus::Stimulus;
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::turn::record::check;

/// The state that is collected while a wait's conditions are evaluated.
#[derive(Debug, Clone, Default)]
pub(super) struct WaitEvaluation {
    /// The earliest flip of the rules that were evaluated.
    next: Option<Timestamp>,
    /// A rule was not evaluated, because nothing can have changed it.
    skipped: bool,
    /// The last value of each `edge: new` condition, by branch index.
    pub edges: BTreeMap<u32, bool>,
}

impl WaitEvaluation {
    /// Starts an evaluation from the stored values of `edge: new` conditions.
    pub fn with_edges(edges: BTreeMap<u32, bool>) -> Self {
        Self { edges, ..Self::default() }
    }

    /// Returns the earliest flip after `due`. The previous flip, `known`, still counts if a rule was skipped.
    pub fn flip(&self, due: Timestamp, known: Option<Timestamp>) -> Option<Timestamp> {
        let still = known.filter(|_| self.skipped);
        [still, self.next].into_iter().flatten().min().filter(|flip| *flip > due)
    }

    /// Whether a condition's value selects its branch. With `edge: new`, it must have been false before, and
    /// `can_trigger` must be set.
    fn passes(&mut self, branch_index: usize, edge: WaitEdge, value: bool, can_trigger: bool) -> bool {
        if edge == WaitEdge::Level {
            return value;
        }
        let before = self.edges.insert(edge_key(branch_index), value);
        value && can_trigger && before == Some(false)
    }
}

/// An input, as a branch sees it.
#[derive(Debug, Clone, Copy)]
pub(super) struct BranchInput<'i> {
    /// The input.
    pub stimulus: &'i Stimulus,
    /// Its event, if it is one that still counts.
    pub event: Option<&'i Arc<StoredEvent>>,
    /// The facts that changed.
    pub changed_facts: &'i ChangedFacts,
    /// Whether the wait's flip is due.
    pub due: bool,
}

/// Whether a branch can be taken on arrival. Events and segment changes count only afterwards.
pub(super) fn is_met_on_arrival(
    turn: &mut Turn<'_>,
    step_visit: StepVisit<'_>,
    branch_index: usize,
    branch: &WaitBranch,
    evaluation: &mut WaitEvaluation,
) -> bool {
    let value = match &branch.condition {
        WaitCondition::When(rule) => evaluate_rule(turn, step_visit, rule, evaluation),
        WaitCondition::Message { step, statuses } => has_reached_status(turn, step_visit, *step, statuses),
        WaitCondition::Event(_) | WaitCondition::SegmentEnters(_) | WaitCondition::SegmentExits(_) => return false,
    };
    evaluation.passes(branch_index, branch.edge, value, false)
}

/// Whether an input satisfies a branch.
pub(super) fn is_satisfied(
    turn: &mut Turn<'_>,
    step_visit: StepVisit<'_>,
    branch_index: usize,
    branch: &WaitBranch,
    input: BranchInput<'_>,
    evaluation: &mut WaitEvaluation,
) -> bool {
    let value = match &branch.condition {
        WaitCondition::Event(pattern) => {
            let key = turn.enrolment(step_visit.id).and_then(|enrolment| enrolment.key.clone());
            return input.event.is_some_and(|event| {
                let ends_wait_of_item =
                    pattern.match_key && turn.is_named_by(event, pattern) && branch.on_repeat != OnRepeat::Reset;
                if ends_wait_of_item
                    && let Some(is_last) =
                        digest_items::apply_event(turn, step_visit.journey, step_visit.id, pattern, event)
                {
                    return is_last;
                }
                patterns::matches(turn, pattern, step_visit.journey, step_visit.id, key.as_ref(), event)
                    && !(pattern.match_key && event_order::predates(turn, event, step_visit.id))
            });
        }
        WaitCondition::SegmentEnters(wanted) | WaitCondition::SegmentExits(wanted)
            if turn.state.segments.undecided.contains(wanted) =>
        {
            // The segment was too expensive to evaluate. Counting that as a failure ends the enrolment.
            turn.budget.note_failure();
            return false;
        }
        WaitCondition::SegmentEnters(wanted) => {
            return matches!(input.stimulus, Stimulus::Segment(change) if change.entered && change.segment == *wanted);
        }
        WaitCondition::SegmentExits(wanted) => {
            return matches!(input.stimulus, Stimulus::Segment(change) if !change.entered && change.segment == *wanted);
        }
        WaitCondition::When(rule) if input.due || input.changed_facts.affects(rule.reads()) => {
            evaluate_rule(turn, step_visit, rule, evaluation)
        }
        WaitCondition::When(_) => {
            evaluation.skipped = true;
            return false;
        }
        WaitCondition::Message { step, statuses } => has_reached_status(turn, step_visit, *step, statuses),
    };
    evaluation.passes(branch_index, branch.edge, value, !matches!(input.stimulus, Stimulus::Historical))
}

/// Explains why a branch was taken, for the decision record.
pub(super) fn explain(
    turn: &mut Turn<'_>,
    step_visit: StepVisit<'_>,
    branch_index: usize,
    branch: &WaitBranch,
    event: Option<&StoredEvent>,
) -> CheckRecord {
    let name = format!("branch {}", branch_index + 1);
    match (&branch.condition, event) {
        (WaitCondition::When(rule), _) => {
            turn.check_rule(&name, rule, EvaluationView::for_enrolment(step_visit.journey, step_visit.id))
        }
        (WaitCondition::Event(_), Some(event)) => check(name, true, format!("{} {}", event.name, event.message_id)),
        (WaitCondition::SegmentEnters(segment), _) => check(name, true, format!("entered {segment}")),
        (WaitCondition::SegmentExits(segment), _) => check(name, true, format!("left {segment}")),
        (WaitCondition::Message { step, .. }, _) => {
            let step = step_visit.journey.step(*step).map_or("", |step| step.id.as_str());
            check(name, true, format!("message {step}"))
        }
        (WaitCondition::Event(_), None) => check(name, true, ""),
    }
}

fn evaluate_rule(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, rule: &Rule, evaluation: &mut WaitEvaluation) -> bool {
    let outcome = turn.evaluate(rule, EvaluationView::for_enrolment(step_visit.journey, step_visit.id));
    evaluation.next = [evaluation.next, outcome.next_flip].into_iter().flatten().min();
    outcome.value
}

/// Whether a message from the last visit to a step, or a resend of it, has reached one of the statuses.
fn has_reached_status(turn: &Turn<'_>, step_visit: StepVisit<'_>, step: StepIndex, statuses: &[MessageStatus]) -> bool {
    let Some(step) = step_visit.journey.step(step) else {
        return false;
    };
    let Some(visit) = turn.enrolment(step_visit.id).and_then(|enrolment| enrolment.visits.get(&step.id)) else {
        return false;
    };
    let ledger = &turn.state.ledger;
    let counts = |send: &OutboundMessage| !ledger.is_resend_or_retry(send.id) || send.counted_at().is_some();
    let mut sends = ledger.visit_sends_and_resends(step_visit.id, &step.id, *visit).filter(counts);
    sends.any(|send| statuses.iter().any(|status| send.reached_at(*status).is_some()))
}

fn edge_key(branch_index: usize) -> u32 {
    u32::try_from(branch_index).unwrap_or(u32::MAX)
}
