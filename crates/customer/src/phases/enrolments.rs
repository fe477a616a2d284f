//! Applies an input to the goals, and then to the exits and the current wait of every live enrolment.

use std::cmp::Reverse;

use baton_model::ids::EnrolmentId;

use super::{conversions, event_order, exits, waits};
use crate::phases::pass::changed_facts::ChangedFacts;
use crate::stimulus::Stimulus;
use crate::turn::Turn;

/// Lets every live enrolment react.
pub(crate) fn react(turn: &mut Turn<'_>, stimulus: &Stimulus, changed_facts: &ChangedFacts) {
    if let Some(event) = stimulus.event() {
        conversions::observe(turn, event);
    }
    let mut ended = Vec::new();
    for id in in_priority_order(turn) {
        let at_risk = stimulus.event().and_then(|event| event_order::with_exit_on(turn, id, event));
        if exits::check(turn, id, stimulus, changed_facts).is_continue() {
            waits::check_or_exit(turn, id, stimulus, changed_facts);
        } else {
            ended.extend(at_risk);
        }
    }
    if let Some(event) = stimulus.event() {
        for enrolment in &ended {
            event_order::enter_ignored_trigger(turn, enrolment, event);
        }
    }
}

/// Returns the live enrolments, highest priority first, then oldest first.
pub(crate) fn in_priority_order(turn: &Turn<'_>) -> Vec<EnrolmentId> {
    let live = &turn.state.enrolments.live;
    let mut order: Vec<_> = live
        .values()
        .map(|enrolment| {
            let priority = turn.journey_of(enrolment).map_or(0, |journey| journey.priority);
            (Reverse(priority), enrolment.entered_at, enrolment.id)
        })
        .collect();
    order.sort_unstable();
    order.into_iter().map(|(_, _, id)| id).collect()
}
