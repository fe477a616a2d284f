//! Applies an input to every live enrolment: first its goal, then its exits, then the wait of its current step.

use std::cmp::Reverse;

use baton_model::ids::EnrolmentId;

use super::attribution;
use super::goals::GoalSignal;
use super::{exits, goals, waits};
use crate::phases::pass::changed_facts::ChangedFacts;
use crate::stimulus::Stimulus;
use crate::turn::Turn;

/// Lets every live enrolment react.
pub(crate) fn react(turn: &mut Turn<'_>, stimulus: &Stimulus, changed_facts: &ChangedFacts) {
    let mut reached = Vec::new();
    for id in in_priority_order(turn) {
        if let Some(event) = stimulus.event() {
            reached.extend(goals::check_enrolment(turn, id, GoalSignal::Event(event)));
        }
        if exits::check(turn, id, stimulus, changed_facts).is_continue() {
            waits::check_or_exit(turn, id, stimulus, changed_facts);
        }
    }
    if let Some(event) = stimulus.event() {
        goals::finish(turn, event, reached, attribution::credit);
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
