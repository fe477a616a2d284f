//! Segments: memberships follow the facts in the same decision, and each change is an inner input.

use std::borrow::Cow;
use std::sync::Arc;

use baton_journey::definitions::Definitions;
use baton_journey::rebuild::Rebuild;
use baton_journey::segment::Segment;
use baton_model::decision::DecisionOutcome;
use baton_model::text_id::SegmentId;
use baton_rules::Rule;

use crate::Membership;
use crate::phases::pass::Inner;
use crate::turn::Turn;
use crate::turn::evaluate::View;

/// Evaluates the segments that the facts changed since the last time, or that change by themselves by now.
pub(crate) fn update(turn: &mut Turn<'_>) {
    let current = Arc::clone(&turn.current);
    let readers = &current.index.segments;
    let any_due = turn.state.segments.flips.values().any(|flip| *flip <= turn.due);
    let mut pending = if any_due { (0..readers.count).collect() } else { turn.touched.readers(readers) };
    while let Some(position) = pending.pop_first() {
        let segment = &current.segments[position];
        let due = any_due && turn.state.segments.flips.get(&segment.id).is_some_and(|flip| *flip <= turn.due);
        if due || turn.touched.concerns(segment.rule.reads()) {
            follow(turn, segment, true);
        }
        if turn.touched.segments.contains(&segment.id) {
            // These come later in the order.
            pending.extend(readers.of_segment.get(&segment.id).into_iter().flatten());
        }
    }
}

/// Takes over the segments of newly published documents: who is in a new one was in it before, and enters it without an input. `before`
/// are the documents of the last decision; what changes by itself since then in a segment that they had as well is an input as always.
pub(crate) fn adopt(turn: &mut Turn<'_>, before: Option<&Arc<Definitions>>) {
    let current = Arc::clone(&turn.current);
    let known = |id: &SegmentId| current.segments.iter().any(|segment| segment.id == *id);
    let gone: Vec<_> = turn.state.segments.members.keys().filter(|id| !known(id)).cloned().collect();
    for segment in gone {
        let segments = Arc::make_mut(&mut turn.state.segments);
        segments.members.remove(&segment);
        turn.output.memberships.push(Membership { segment, entered: false });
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
        follow(turn, segment, false);
    }
}

/// Brings one membership up to date. A new segment has no past that would have to be made up for.
fn follow(turn: &mut Turn<'_>, segment: &Segment, announced: bool) {
    let due = turn.due;
    if turn.new_segments.contains(&segment.id) {
        turn.due = turn.at;
    }
    look(turn, segment, announced);
    turn.due = due;
}

/// Brings one membership up to date without a record, in a turn that is not stored.
pub(crate) fn assume(turn: &mut Turn<'_>, segment: &Segment) {
    if let Some(entered) = evaluate(turn, segment) {
        set_member(turn, segment, entered);
    }
}

fn look(turn: &mut Turn<'_>, segment: &Segment, announced: bool) {
    let had_value = !turn.state.segments.undecided.contains(&segment.id);
    if let Some(entered) = evaluate(turn, segment) {
        // After a time without a value it is unknown when the membership changed, so the change triggers nothing.
        change(turn, segment, entered, announced && had_value);
    }
}

/// Notes whether the rule has a value, and when that can flip. Returns the membership if it has changed.
fn evaluate(turn: &mut Turn<'_>, segment: &Segment) -> Option<bool> {
    let failures = turn.budget.failures();
    let outcome = turn.evaluate(&rule_in_effect(turn, segment), View::of_segment(&segment.id));
    let has_value = turn.budget.failures() == failures;
    let had_value = !turn.state.segments.undecided.contains(&segment.id);
    if has_value != had_value {
        let undecided = &mut Arc::make_mut(&mut turn.state.segments).undecided;
        undecided.retain(|id| *id != segment.id);
        undecided.extend((!has_value).then(|| segment.id.clone()));
        turn.touched.segments.insert(segment.id.clone());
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
    (has_value && turn.state.segments.members.contains_key(&segment.id) != outcome.value).then_some(outcome.value)
}

/// In a frozen segment, a score without a fit counts towards the membership that the customer has.
pub(crate) fn rule_in_effect<'s>(turn: &Turn<'_>, segment: &'s Segment) -> Cow<'s, Rule> {
    if turn.current.rebuilds.get(&segment.id) != Some(&Rebuild::Frozen) {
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

fn change(turn: &mut Turn<'_>, segment: &Segment, entered: bool, announced: bool) {
    set_member(turn, segment, entered);
    turn.touched.segments.insert(segment.id.clone());
    turn.output.memberships.push(Membership { segment: segment.id.clone(), entered });
    let check = turn.check_rule("segment", &segment.rule, View::of_segment(&segment.id));
    turn.record(DecisionOutcome::Segment { segment: segment.id.clone(), entered }, vec![check], None);
    if announced {
        turn.inner.push_back(Inner::Segment { segment: segment.id.clone(), entered });
    }
}
