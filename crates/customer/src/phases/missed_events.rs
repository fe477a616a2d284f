//! In a merge, lets the exits, goals and waits of one id see the events that were sent under the other id. The value of
//! such an event stays with the other id's enrolment if that has counted it for the same journey. After a
//! new alias of an event, they likewise see the events that have arrived under its other name.

use std::sync::Arc;

use baton_journey::definitions::Definitions;
use baton_model::history::StoredEvent;
use baton_model::text_id::{CorrelationKey, JourneyId};
use jiff::Timestamp;

use super::enrolments::in_priority_order;
use super::goals::{self, GoalSignal, ReachedGoal};
use super::pass::changed_facts::ChangedFacts;
use super::{exits, revenue, waits};
use crate::stimulus::Stimulus;
use crate::turn::Turn;
use crate::{Enrolment, Enrolments};

/// What goals need to know about the merge that an event comes from.
pub(super) struct MissedEvents<'m> {
    /// The events of this id, in the order of their arrival.
    own: &'m [Arc<StoredEvent>],
    /// The events of the other id, ending with the current one.
    missed: &'m [Arc<StoredEvent>],
    /// The enrolments of the other id before the merge.
    other: &'m Enrolments,
}

/// Applies the `missed` events to the customer's enrolments, which have seen the `own` events. Both are in the order in
/// which they occurred. No step runs in between, so an order ends a cart journey before any reminder is decided.
pub(crate) fn apply(turn: &mut Turn<'_>, own: &[Arc<StoredEvent>], missed: &[Arc<StoredEvent>], other: &Enrolments) {
    let mut own = own.to_vec();
    own.sort_by_key(|event| event.number);
    let repeated = revenue::repeated_orders(turn, &[&own, missed].concat());
    let order = in_priority_order(turn);
    let no_changes = ChangedFacts::new(false, false);
    for (index, event) in missed.iter().enumerate() {
        let stimulus = Stimulus::Event(Arc::clone(event));
        let at = event.occurred_at;
        let is_new = !repeated.contains(&event.number);
        let mut reached = Vec::new();
        for &id in &order {
            let began_earlier = |it: &&Enrolment| it.entered_at.min(it.event.occurred_at) <= at;
            let Some(enrolment) = turn.enrolment(id).filter(began_earlier) else { continue };
            let was_on_its_step = enrolment.position.entered_at <= at;
            if is_new {
                reached.extend(goals::check_enrolment(turn, id, GoalSignal::Event(event)));
            }
            if !event.historical && exits::check(turn, id, &stimulus, &no_changes).is_continue() && was_on_its_step {
                waits::check_or_exit(turn, id, &stimulus, &no_changes);
            }
        }
        if is_new {
            goals::finish(turn, event, reached, Some(&MissedEvents { own: &own, missed: &missed[..=index], other }));
        }
    }
}

/// Applies the events that have got a further name since the documents `before`, to whatever looks for that name.
pub(crate) fn apply_renamed(turn: &mut Turn<'_>, before: &Arc<Definitions>) {
    let [old, new] = [before, &turn.current].map(|set| &set.taxonomy.aliases);
    if old == new || !goals::is_watching(&turn.state.enrolments) {
        return;
    }
    let is_renamed = |event: &Arc<StoredEvent>| new.names(&event.name).any(|name| !old.are_same(name, &event.name));
    let (renamed, others): (Vec<_>, Vec<_>) = turn.log.trusted_events().into_iter().partition(is_renamed);
    turn.renamed_since = Some(Arc::clone(before));
    apply(turn, &others, &renamed, &Enrolments::default());
    turn.renamed_since = None;
}

impl MissedEvents<'_> {
    /// The events in the order in which this id has learned of them.
    pub(super) fn known(&self) -> Vec<Arc<StoredEvent>> {
        [self.own, self.missed].concat()
    }

    /// Whether the other id has counted the signal's event for the same journey. It then also counts the refunds.
    pub(super) fn was_counted(&self, turn: &Turn<'_>, reached: &ReachedGoal, signal: GoalSignal<'_>) -> bool {
        let journey = &*reached.journey;
        let Some((goal, event)) = journey.goal.as_ref().zip(signal.event()) else { return false };
        if self.own.binary_search_by_key(&event.number, |own| own.number).is_ok() {
            return false;
        }
        let is_alike = |id: &JourneyId, key: Option<&CorrelationKey>| {
            *id == journey.id && (!goal.matches_key() || key == reached.key.as_ref())
        };
        let end = |entered_at| goals::last_instant(turn, journey, goal, entered_at).unwrap_or(Timestamp::MAX);
        let at = event.occurred_at;
        let contains = |since: Timestamp, until| since.as_second() <= at.as_second() && at <= until;
        let live = self.other.live.values().filter(|it| is_alike(&it.journey, it.key.as_ref()));
        let live =
            live.map(|it| it.goal_reached && contains(it.entered_at.min(it.event.occurred_at), end(it.entered_at)));
        let ended = self.other.open_goals.iter().filter(|it| is_alike(&it.journey, it.key.as_ref()));
        let ended = ended.map(|it| {
            it.is_reached
                && goals::first_instant(turn, journey, goal, it).is_some_and(|since| contains(since, it.until))
        });
        live.chain(ended).reduce(|one, other| one || other).unwrap_or_else(|| {
            // An enrolment that has ended after reaching a goal other than revenue leaves only the time of its entry.
            let run = self.other.runs.get(&journey.id, reached.key.as_ref());
            run.is_some_and(|run| contains(run.last_entry, end(run.last_entry)))
        })
    }
}
