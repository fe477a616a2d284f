//! In a merge, lets the exits, goals and waits of one id see the events that were sent under the other id. After a new
//! alias of an event, they likewise see the events that have arrived under its other name.

use std::sync::Arc;

use baton_journey::definitions::Definitions;
use baton_model::history::StoredEvent;

use super::enrolments::in_priority_order;
use super::pass::changed_facts::ChangedFacts;
use super::{conversions, exits, goals, waits};
use crate::stimulus::Stimulus;
use crate::turn::Turn;
use crate::{Enrolment, Enrolments};

/// Applies the `missed` events, which the `other` enrolments have seen, in the order in which they occurred. No step
/// runs in between, so an order ends a cart journey before any reminder is decided. The caller must
/// [count the conversions](conversions::count_changes).
pub(crate) fn apply(turn: &mut Turn<'_>, missed: &[Arc<StoredEvent>], other: &Enrolments) {
    let order = in_priority_order(turn);
    let no_changes = ChangedFacts::new(false, false);
    for event in missed {
        conversions::observe_again(turn, event, other);
        let stimulus = Stimulus::Event(Arc::clone(event));
        let at = event.occurred_at;
        for &id in order.iter().filter(|_| !event.historical) {
            let began_earlier = |it: &&Enrolment| it.entered_at.min(it.event.occurred_at) <= at;
            let Some(enrolment) = turn.enrolment(id).filter(began_earlier) else { continue };
            let was_on_its_step = enrolment.position.entered_at <= at;
            if exits::check(turn, id, &stimulus, &no_changes).is_continue() && was_on_its_step {
                waits::check_or_exit(turn, id, &stimulus, &no_changes);
            }
        }
    }
}

/// Applies the events that have got a further name since the documents `before`, to whatever looks for that name.
pub(crate) fn apply_renamed(turn: &mut Turn<'_>, before: &Arc<Definitions>) {
    let current = Arc::clone(&turn.current);
    let [old, new] = [before, &current].map(|set| &set.taxonomy.aliases);
    if old == new || !goals::is_watching(&turn.state.enrolments) {
        return;
    }
    let is_renamed = |event: &StoredEvent| new.names(&event.name).any(|name| !old.are_same(name, &event.name));
    conversions::recall(turn, |event| !is_renamed(event));
    let mut renamed = turn.log.trusted_events();
    renamed.retain(|event| is_renamed(event));
    turn.renamed_since = Some(Arc::clone(before));
    apply(turn, &renamed, &Enrolments::default());
    turn.renamed_since = None;
    conversions::count_changes(turn);
}
