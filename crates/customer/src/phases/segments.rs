//! Updates segment memberships in the decision that changes their facts. Each change is queued as an input for
//! journeys.
//!
//! A *flip* is the next instant at which time alone can change a rule's value. A rule that is too expensive has no
//! value, and its segment is *undecided*.

use std::borrow::Cow;
use std::sync::Arc;

use baton_journey::definitions::Definitions;
use baton_journey::rebuild::SegmentRebuild;
use baton_journey::segment::Segment;
use baton_model::decision::DecisionOutcome;
use baton_model::text_id::SegmentId;
use baton_rules::Rule;

use crate::SegmentMemberChange;
use crate::phases::pass::InternalInput;
use crate::stimulus::SegmentChange;
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;

/// Evaluates the segments whose facts have changed, or whose flip is due.
pub(crate) fn update(turn: &mut Turn<'_>) {
    let current = Arc::clone(&turn.current);
    let readers = &current.index.segments;
    let any_due = turn.state.segments.flips.values().any(|flip| *flip <= turn.due);
    let mut pending =
        if any_due { (0..readers.count).collect() } else { turn.changed_facts.readers(readers, readers.count) };
    while let Some(position) = pending.pop_first() {
        let segment = &current.segments[position];
        let due = any_due && turn.state.segments.flips.get(&segment.id).is_some_and(|flip| *flip <= turn.due);
        if due || turn.changed_facts.affects(segment.rule.reads()) {
            update_segment(turn, segment, true);
        }
        if turn.changed_facts.segments.contains(&segment.id) {
            // Segments that depend on this one come later in the order.
            pending.extend(readers.by_segment.get(&segment.id).into_iter().flatten());
        }
    }
}

/// Updates the memberships for newly published documents, without triggering journeys. `before` are the documents of
/// the last decision. In unchanged segments, flips that have become due since then still trigger journeys afterwards.
pub(crate) fn adopt(turn: &mut Turn<'_>, before: Option<&Arc<Definitions>>) {
    let current = Arc::clone(&turn.current);
    let known = |id: &SegmentId| current.segments.iter().any(|segment| segment.id == *id);
    let gone: Vec<_> = turn.state.segments.members.keys().filter(|id| !known(id)).cloned().collect();
    for segment in gone {
        let segments = Arc::make_mut(&mut turn.state.segments);
        segments.members.remove(&segment);
        turn.output.memberships.push(SegmentMemberChange { segment, entered: false });
    }
    if !turn.state.segments.undecided.iter().chain(turn.state.segments.flips.keys()).all(known) {
        let segments = Arc::make_mut(&mut turn.state.segments);
        segments.undecided.retain(known);
        segments.flips.retain(|id, _| known(id));
    }
    for segment in &current.segments {
        let is_known = before.is_some_and(|before| before.segments.iter().any(|known| known.digest == segment.digest));
        if !is_known {
            turn.new_segments.insert(segment.id.clone());
        }
        update_segment(turn, segment, false);
    }
}

/// Updates one membership. A new segment is evaluated as of now, because it has no missed flips to catch up on.
fn update_segment(turn: &mut Turn<'_>, segment: &Segment, triggers_journeys: bool) {
    let due = turn.due;
    if turn.new_segments.contains(&segment.id) {
        turn.due = turn.at;
    }
    evaluate_and_record(turn, segment, triggers_journeys);
    turn.due = due;
}

/// Brings one membership up to date without a record, in a turn that is not stored.
pub(crate) fn update_without_record(turn: &mut Turn<'_>, segment: &Segment) {
    if let Some(entered) = evaluate(turn, segment) {
        set_member(turn, segment, entered);
    }
}

fn evaluate_and_record(turn: &mut Turn<'_>, segment: &Segment, triggers_journeys: bool) {
    let had_value = !turn.state.segments.undecided.contains(&segment.id);
    if let Some(entered) = evaluate(turn, segment) {
        // After a time without a value it is unknown when the membership changed, so the change triggers nothing.
        record_change(turn, segment, entered, triggers_journeys && had_value);
    }
}

/// Notes whether the rule has a value, and when that can flip. Returns the membership if it has changed. A pending
/// sign-up is in no segment, because it is not a customer yet.
fn evaluate(turn: &mut Turn<'_>, segment: &Segment) -> Option<bool> {
    let failures = turn.budget.failures();
    let outcome = turn.evaluate(&rule_in_effect(turn, segment), EvaluationView::for_segment(&segment.id));
    let has_value = turn.budget.failures() == failures;
    let had_value = !turn.state.segments.undecided.contains(&segment.id);
    if has_value != had_value {
        let undecided = &mut Arc::make_mut(&mut turn.state.segments).undecided;
        undecided.retain(|id| *id != segment.id);
        undecided.extend((!has_value).then(|| segment.id.clone()));
        turn.changed_facts.segments.insert(segment.id.clone());
    }

    // A flip that is not in the future would fire without end.
    let flip = outcome.next_flip.filter(|flip| *flip > turn.due);
    if turn.state.segments.flips.get(&segment.id).copied() != flip {
        let flips = &mut Arc::make_mut(&mut turn.state.segments).flips;
        match flip {
            Some(flip) => flips.insert(segment.id.clone(), flip),
            None => flips.remove(&segment.id),
        };
    }
    let is_member = outcome.value && !turn.id.is_sign_up();
    (has_value && turn.state.segments.members.contains_key(&segment.id) != is_member).then_some(is_member)
}

/// Returns the rule to evaluate. While a segment is frozen for a rebuild, a score without a fitted model counts in
/// favour of the customer's current membership.
pub(crate) fn rule_in_effect<'s>(turn: &Turn<'_>, segment: &'s Segment) -> Cow<'s, Rule> {
    if turn.current.rebuilds.get(&segment.id) != Some(&SegmentRebuild::Frozen) {
        return Cow::Borrowed(&segment.rule);
    }
    Cow::Owned(segment.rule.with_unfitted_scores_for(turn.state.segments.members.contains_key(&segment.id)))
}

fn set_member(turn: &mut Turn<'_>, segment: &Segment, entered: bool) {
    let at = turn.at;
    let members = &mut Arc::make_mut(&mut turn.state.segments).members;
    if entered {
        members.insert(segment.id.clone(), at);
    } else {
        members.remove(&segment.id);
    }
}

fn record_change(turn: &mut Turn<'_>, segment: &Segment, entered: bool, triggers_journeys: bool) {
    set_member(turn, segment, entered);
    turn.changed_facts.segments.insert(segment.id.clone());
    turn.output.memberships.push(SegmentMemberChange { segment: segment.id.clone(), entered });
    let check = turn.check_rule("segment", &segment.rule, EvaluationView::for_segment(&segment.id));
    turn.record(DecisionOutcome::Segment { segment: segment.id.clone(), entered }, vec![check], None);
    if triggers_journeys {
        let change = SegmentChange { segment: segment.id.clone(), entered, cause: None };
        turn.internal_inputs.push_back(InternalInput::Segment(change));
    }
}
