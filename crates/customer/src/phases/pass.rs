//! Runs a *pass*: one input through schedules, enrolments, entries, steps and message checks. The *internal inputs*
//! that it causes get further passes in the same decision.
//!
//! Segments are updated first. The pass then consumes the facts that have changed since the previous one, and offers
//! them to every reader. If a limit stops the passes, the remaining changes are handled with the next input.

pub(crate) mod changed_facts;

use baton_governance::Provenance;
use baton_model::event::Event;
use baton_model::ids::EnrolmentId;
use baton_model::reason::{Reason, ReasonCode};

use super::{enrolments, entries, exits, measures, rounds, scheduled_entries, segments};
use crate::TimerKey;
use crate::commands::ingest;
use crate::stimulus::{SegmentChange, Stimulus};
use crate::turn::Turn;
use changed_facts::ChangedFacts;

/// The most internal inputs that one input may cause. A chain of segment changes is only as long as segments are
/// nested, so more indicates a loop. The rest are dropped and `inner_budget` is recorded. Rules see the facts with the
/// next input.
pub(crate) const INTERNAL_INPUTS_MAX: usize = 64;

/// A consequence of an input, queued until the current pass has ended.
#[derive(Debug, Clone)]
pub(crate) enum InternalInput {
    /// The customer entered or left a segment.
    Segment(SegmentChange),
    /// A step emitted an event.
    Emitted(Box<Event>, Provenance),
}

/// Runs the passes for an input and its consequences.
pub(crate) fn react(turn: &mut Turn<'_>, stimulus: Stimulus) {
    update_segments(turn, &stimulus);
    pass(turn, stimulus);
    drain_internal_inputs(turn);
}

/// Re-evaluates rules after historical events. Neither those events nor the segment changes that they cause act as
/// triggers.
pub(crate) fn react_to_historical(turn: &mut Turn<'_>) {
    let before = turn.internal_inputs.len();
    segments::update(turn);
    turn.internal_inputs.truncate(before);
    pass(turn, Stimulus::Historical);
    drain_internal_inputs(turn);
}

/// Checks the exits of enrolments that a publish has moved, and runs their steps. Other enrolments see the new
/// documents with the current input.
pub(crate) fn advance_migrated(turn: &mut Turn<'_>, moved: &[EnrolmentId]) {
    let everything = ChangedFacts::everything();
    for id in moved {
        // An enrolment that exits here needs no further handling.
        let _ = exits::check(turn, *id, &Stimulus::FactsChanged, &everything);
    }
    rounds::run(turn, &everything);
}

/// Runs a pass for each internal input, up to the limit.
fn drain_internal_inputs(turn: &mut Turn<'_>) {
    for _ in 0..INTERNAL_INPUTS_MAX {
        let Some(stimulus) = next_internal_input(turn) else {
            return;
        };
        pass(turn, stimulus);
    }
    segments::update(turn);
    if !turn.internal_inputs.is_empty() || !turn.changed_facts.is_empty() {
        turn.internal_inputs.clear();
        let detail = format!("more than {INTERNAL_INPUTS_MAX} internal inputs in one decision");
        turn.record_limit_reached(Reason::new(ReasonCode::InnerBudget, detail));
    }
}

/// Returns the next queued input, or else `Fact` if the last pass changed any facts.
fn next_internal_input(turn: &mut Turn<'_>) -> Option<Stimulus> {
    segments::update(turn);
    match turn.internal_inputs.pop_front() {
        Some(InternalInput::Segment(change)) => Some(Stimulus::Segment(change)),
        Some(InternalInput::Emitted(mut event, mut provenance)) => {
            provenance.sensitive.0.extend(turn.current.index.extract_sensitive(&mut event).0);
            turn.note_provenance(provenance);
            let stimulus = Stimulus::Event(ingest::ingest_emitted(turn, *event));
            update_segments(turn, &stimulus);
            Some(stimulus)
        }
        None => (!turn.changed_facts.is_empty()).then_some(Stimulus::FactsChanged),
    }
}

/// Updates the segments after an input. If that is an event, it is the cause of their changes.
fn update_segments(turn: &mut Turn<'_>, stimulus: &Stimulus) {
    let queued = turn.internal_inputs.len();
    segments::update(turn);
    for input in turn.internal_inputs.range_mut(queued..) {
        if let InternalInput::Segment(change) = input {
            change.cause = stimulus.event().cloned();
        }
    }
}

/// Runs one pass. Segments must be up to date.
#[expect(clippy::needless_pass_by_value, reason = "each stimulus is consumed by one pass")]
fn pass(turn: &mut Turn<'_>, stimulus: Stimulus) {
    let changed_facts = turn.changed_facts.take();
    if changed_facts.affects_local_times() {
        scheduled_entries::on_zone_change(turn);
    }
    scheduled_entries::on_facts_change(turn, &changed_facts, &stimulus);
    if let Some(event) = stimulus.event() {
        measures::observe(turn, event);
    }
    enrolments::react(turn, &stimulus, &changed_facts);
    match &stimulus {
        Stimulus::Event(event) => entries::react(turn, event),
        Stimulus::Segment(change) => entries::react_to_segment(turn, change),
        Stimulus::Timer(TimerKey::Invitations) => scheduled_entries::enter_due(turn),
        Stimulus::Timer(_) | Stimulus::FactsChanged | Stimulus::Historical => {}
    }
    rounds::run(turn, &changed_facts);
}
