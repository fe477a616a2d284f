//! Entries that a timer triggers: schedules, and the one-time entry of a segment's existing members into a new journey.
//!
//! Each occurrence of a schedule enrols the customer once. Progress is stored as the local time up to which the
//! schedule is *served*, so a change of time zone neither repeats nor skips an occurrence. The same applies to a date
//! from the customer's data, which is recomputed when that data changes.
//!
//! Only the [candidates](baton_journey::schedule::ScheduleCandidates) of a schedule, who may match its audience, have a
//! timer. A customer gets one in the decision that makes them a candidate, and loses it when it is due and they no
//! longer are.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_journey::definitions::Definitions;
use baton_journey::due_date::DueDate;
use baton_journey::journey::{EntryTrigger, Journey};
use baton_journey::schedule::ScheduleKind;
use baton_journey::timetable::{LATE_MAX, TimetableEntry};
use baton_model::format::DataFormat;
use baton_model::text_id::{JourneyId, SegmentId};
use baton_model::time::saturating_add;
use jiff::Timestamp;
use jiff::civil::DateTime;

use super::entries;
use super::pass::changed_facts::ChangedFacts;
use crate::TimerKey;
use crate::calendar::random;
use crate::steps::emit;
use crate::stimulus::{SegmentChange, Stimulus};
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;

/// For each journey, the next entry and the local time up to which its schedule is served.
#[derive(Debug, Default)]
struct ScheduledEntries {
    due: BTreeMap<JourneyId, Timestamp>,
    served: BTreeMap<JourneyId, DateTime>,
}

impl ScheduledEntries {
    /// Sets the journey's next entry, unless `due` is `None`.
    fn set_due(&mut self, journey: &Journey, due: Option<Timestamp>) {
        self.due.extend(due.map(|due| (journey.id.clone(), due)));
    }

    /// Sets a schedule's progress and its next entry. A broadcast needs no progress after its only entry.
    fn set_next(&mut self, journey: &Journey, served: DateTime, due: Option<Timestamp>) {
        if due.is_none() && journey.entry.broadcast().is_some() {
            self.served.remove(&journey.id);
        } else {
            self.served.insert(journey.id.clone(), served);
        }
        self.set_due(journey, due);
    }

    /// Recomputes the next entry of a changed schedule, counting from `at`. If `stored_due` is already due and is still
    /// an occurrence, it is kept so that it is not missed.
    fn reschedule(&mut self, turn: &mut Turn<'_>, journey: &Journey, stored_due: Option<Timestamp>, at: Timestamp) {
        let missed = stored_due.filter(|stored_due| *stored_due <= at && occurs_at(turn, journey, *stored_due));
        let now = served_until(turn, journey, missed.map_or(at, just_before));
        let due = missed.or_else(|| next_as_candidate(turn, journey, now, at));
        // Most customers are not candidates, or have no such date, and nothing new has to be stored.
        let known = turn.state.enrolments.served.get(&journey.id).copied();
        if let Some(served) = due.map(|_| now).or(known) {
            self.set_next(journey, served, due);
        }
    }

    fn store(self, turn: &mut Turn<'_>) {
        let known = &turn.state.enrolments;
        if self.due != known.scheduled_entries || self.served != known.served {
            let enrolments = Arc::make_mut(&mut turn.state.enrolments);
            enrolments.scheduled_entries = self.due;
            enrolments.served = self.served;
        }
    }
}

/// Schedules the entries of newly published documents. `before` are the documents of the last decision.
pub(crate) fn adopt(turn: &mut Turn<'_>, before: Option<&Arc<Definitions>>) {
    let is_new = |journey: &Journey| {
        let known = before.and_then(|before| before.journeys.get(&journey.id));
        known.is_none_or(|known| known.entry.existing.is_none())
    };
    let mut scheduled = ScheduledEntries::default();
    for journey in journeys_to_adopt(turn, before).into_values() {
        let stored_due = turn.state.enrolments.scheduled_entries.get(&journey.id).copied();
        match (&journey.entry.existing, &journey.entry.on) {
            (Some(existing), EntryTrigger::Segment { segment, .. }) if is_new(journey) => {
                let zone = turn.zone_for(journey);
                let latest = existing.spread.map_or(turn.at, |spread| spread.after(turn.at, &zone));
                let is_member = before.is_some() && turn.state.segments.members.contains_key(segment);
                scheduled.set_due(journey, is_member.then(|| random::spread(turn.at, latest, turn.id, &journey.id)));
            }
            (Some(_), _) => scheduled.set_due(journey, stored_due),
            (None, _) if journey.entry.schedule.is_some() => {
                let from = counts_from(turn, journey, before);
                scheduled.reschedule(turn, journey, stored_due, from);
                // A broadcast spreads its entries over a period. Shortening that can move a customer's time into the
                // past, which must not drop them.
                if stored_due.is_some() && has_same_start(turn, journey, before) {
                    let due = next_occurrence(turn, journey, DateTime::MIN, Timestamp::MIN);
                    scheduled.set_due(
                        journey,
                        due.map(|due| due.max(turn.at)).filter(|_| !scheduled.due.contains_key(&journey.id)),
                    );
                }
            }
            (None, _) => {}
        }
    }
    scheduled.store(turn);
}

/// Returns the journeys for which the customer has a timer, or may get one under the newest documents.
fn journeys_to_adopt<'t>(turn: &Turn<'t>, before: Option<&Arc<Definitions>>) -> BTreeMap<&'t JourneyId, &'t Journey> {
    let may_enter = |entry: &&TimetableEntry| {
        entry.end >= turn.at
            || before.is_some_and(|before| before.version < entry.unchanged_since)
            || turn.environment.settings.evaluates_all_rules
    };
    let open = open_at(turn, saturating_add(turn.at, -LATE_MAX)).iter().filter(may_enter).map(|entry| &entry.journey);
    let journeys = &turn.environment.library.current().journeys;
    let with_timer = turn.state.enrolments.scheduled_entries.keys().filter_map(|id| journeys.get(id));
    open.chain(with_timer).map(|journey| (&journey.id, &**journey)).collect()
}

/// Returns the timetable without the broadcasts that were over by `instant`, unless a test evaluates all rules.
fn open_at<'t>(turn: &Turn<'t>, instant: Timestamp) -> &'t [TimetableEntry] {
    let instant = if turn.environment.settings.evaluates_all_rules { Timestamp::MIN } else { instant };
    turn.environment.library.timetable().open_at(instant)
}

/// From when a schedule counts for a customer who adopts it. Shards take a while to visit their customers, so a new or
/// changed schedule counts from its publish.
fn counts_from(turn: &Turn<'_>, journey: &Journey, before: Option<&Arc<Definitions>>) -> Timestamp {
    let has_changed = |before: &Arc<Definitions>| {
        let is_same = before.journeys.get(&journey.id).is_some_and(|known| known.digest == journey.digest);
        !is_same
            || before.scheduled_at(&journey.id) != turn.current.scheduled_at(&journey.id)
            || before.is_cancelled(&journey.id)
    };
    if !before.is_some_and(has_changed) || has_joined_by_edit(turn, journey) {
        return turn.at;
    }
    let published = turn.current.scheduled_at(&journey.id).unwrap_or(turn.at);
    let from = if journey.entry.broadcast().is_some() { just_before(published) } else { published };
    from.clamp(saturating_add(turn.at, -LATE_MAX), turn.at)
}

/// Whether the customer is in the audience only because its segments were edited after the journey was published.
fn has_joined_by_edit(turn: &Turn<'_>, journey: &Journey) -> bool {
    let library = turn.environment.library;
    let was_in_audience = |id: &SegmentId| {
        let digest =
            |definitions: &Arc<Definitions>| definitions.segments.iter().find(|it| it.id == *id).map(|it| it.digest);
        let at_publish = || library.version(library.last_changed(&journey.id, turn.current.version)).and_then(digest);
        turn.state
            .segments
            .members
            .get(id)
            .is_some_and(|since| *since < turn.at || at_publish() == digest(&turn.current))
    };
    let required = journey.entry.schedule.as_ref().and_then(|schedule| schedule.candidates.segments.as_ref());
    required.is_some_and(|segments| !segments.iter().any(was_in_audience))
}

/// Whether a broadcast begins when it did under the documents `before`.
fn has_same_start(turn: &Turn<'_>, journey: &Journey, before: Option<&Arc<Definitions>>) -> bool {
    let start = |definitions: &Arc<Definitions>| {
        definitions.scheduled_at(&journey.id)?;
        Some(definitions.broadcast_period(definitions.journeys.get(&journey.id)?, &turn.zone_for(journey), turn.at)?.0)
    };
    before.and_then(start).is_some_and(|earlier| start(&turn.current) == Some(earlier))
}

/// Recomputes the entries in the customer's new time zone. An unserved occurrence that is already past there is due at
/// once.
pub(crate) fn on_zone_change(turn: &mut Turn<'_>) {
    if turn.state.enrolments.scheduled_entries.is_empty() {
        return;
    }
    let current = Arc::clone(&turn.current);
    let known = Arc::clone(&turn.state.enrolments);
    let mut scheduled = ScheduledEntries { due: BTreeMap::new(), served: known.served.clone() };
    for (id, stored_due) in &known.scheduled_entries {
        let Some(journey) = current.journeys.get(id) else { continue };
        match known.served.get(id) {
            // Before the first entry there is nothing to repeat, so the earlier zone must not hide an occurrence.
            Some(served) if turn.supports(DataFormat::FIRST_OCCURRENCES) && !known.runs.contains_journey(id) => {
                let served = turn.zone_for(journey).to_datetime(turn.at).min(*served);
                scheduled.set_next(journey, served, next_occurrence(turn, journey, served, Timestamp::MIN));
            }
            Some(served) => scheduled.set_due(journey, next_occurrence(turn, journey, *served, Timestamp::MIN)),
            // Layout version 1 of the enrolments has no progress, so the schedule counts from now.
            None if journey.entry.schedule.is_some() && *stored_due > turn.due => {
                let now = served_until(turn, journey, turn.at);
                scheduled.set_next(journey, now, next_occurrence(turn, journey, now, turn.at));
            }
            None => scheduled.set_due(journey, Some(*stored_due)),
        }
    }
    scheduled.store(turn);
}

/// Recomputes the schedules whose date may have changed, or for which the customer may have become a candidate.
pub(crate) fn on_facts_change(turn: &mut Turn<'_>, changed_facts: &ChangedFacts, stimulus: &Stimulus) {
    let open = open_at(turn, turn.due);
    if open.is_empty() {
        return;
    }
    let current = Arc::clone(&turn.current);
    let known = Arc::clone(&turn.state.enrolments);
    let due = turn.due;
    let copy = || ScheduledEntries { due: known.scheduled_entries.clone(), served: known.served.clone() };
    let mut changed = None;
    // At one instant, other timers come before scheduled entries, and events come after them.
    let is_in_time = matches!(stimulus, Stimulus::Timer(timer) if *timer < TimerKey::Invitations);
    let from = if is_in_time { just_before(due) } else { due };
    for position in changed_facts.readers(&turn.environment.library.timetable().readers, open.len()) {
        let journey = &open[position].journey;
        let Some(schedule) = &journey.entry.schedule else { continue };
        let stored_due = known.scheduled_entries.get(&journey.id).copied();
        let candidates = &schedule.candidates;
        let is_behind = changed_facts.all && !turn.adopted && !candidates.conditions.is_empty();
        if journey.entry.customer_date().and_then(DueDate::reads).is_some_and(|reads| changed_facts.has_changed(reads))
        {
            let scheduled = changed.get_or_insert_with(copy);
            scheduled.due.remove(&journey.id);
            scheduled.reschedule(turn, journey, stored_due, due);
        } else if stored_due.is_none() && (is_behind || changed_facts.has_changed(&candidates.reads)) {
            // A timer can have been due since before the journey was published.
            let from = current.scheduled_at(&journey.id).map_or(from, |published| from.max(published));
            let served = served_until(turn, journey, from);
            if let Some(next) = next_as_candidate(turn, journey, served, from) {
                changed.get_or_insert_with(copy).set_next(journey, served, Some(next));
            }
        }
    }
    if let Some(scheduled) = changed {
        scheduled.store(turn);
    }
}

/// The next time of the schedule for this customer, whether or not they are a candidate.
pub(crate) fn upcoming(turn: &mut Turn<'_>, journey: &Journey) -> Option<Timestamp> {
    let stored_due = turn.state.enrolments.scheduled_entries.get(&journey.id).copied();
    stored_due.or_else(|| next_occurrence(turn, journey, served_until(turn, journey, turn.at), turn.at))
}

/// Returns the schedule's next occurrence, if the customer is a candidate.
fn next_as_candidate(turn: &mut Turn<'_>, journey: &Journey, served: DateTime, after: Timestamp) -> Option<Timestamp> {
    // The test that fails more cheaply comes first: most single dates have passed, and a recurrence is expensive to
    // compute.
    if journey.entry.is_dated() {
        next_occurrence(turn, journey, served, after).filter(|_| is_candidate(turn, journey))
    } else {
        is_candidate(turn, journey).then(|| next_occurrence(turn, journey, served, after)).flatten()
    }
}

/// Whether the schedule may admit the customer without another input.
fn is_candidate(turn: &mut Turn<'_>, journey: &Journey) -> bool {
    let view = EvaluationView { journey: Some(journey), ..EvaluationView::default() };
    let mut conditions = journey.entry.schedule.iter().flat_map(|schedule| &schedule.candidates.conditions);
    !journey.valid.has_ended(turn.due, &turn.zone_for(journey))
        && conditions.all(|condition| {
            let failures = turn.budget.failures();
            let outcome = turn.evaluate(condition, view);
            // A rule that has no value now may have one at the scheduled time.
            outcome.value || outcome.next_flip.is_some() || turn.budget.failures() != failures
        })
}

/// Enters the journeys that are due, highest priority first.
pub(crate) fn enter_due(turn: &mut Turn<'_>) {
    let mut due = take_due(turn);
    due.sort_by_key(|journey| (std::cmp::Reverse(journey.priority), journey.id.clone()));
    for journey in due {
        if is_candidate(turn, &journey) {
            enter_if_eligible(turn, &journey);
        } else if turn.state.enrolments.scheduled_entries.contains_key(&journey.id) {
            Arc::make_mut(&mut turn.state.enrolments).scheduled_entries.remove(&journey.id);
        }
    }
}

/// Returns the journeys that are due, and schedules their next entries. Several missed occurrences count as one.
pub(crate) fn take_due(turn: &mut Turn<'_>) -> Vec<Arc<Journey>> {
    let current = Arc::clone(&turn.current);
    let known = Arc::clone(&turn.state.enrolments);
    let mut scheduled = ScheduledEntries { due: BTreeMap::new(), served: known.served.clone() };
    let mut due: Vec<Arc<Journey>> = Vec::new();
    for (id, stored_due) in &known.scheduled_entries {
        let Some(journey) = current.journeys.get(id) else { continue };
        if *stored_due > turn.due {
            scheduled.set_due(journey, Some(*stored_due));
            continue;
        }
        if journey.entry.schedule.is_some() {
            let served = served_until(turn, journey, *stored_due).max(served_until(turn, journey, turn.at));
            scheduled.set_next(journey, served, next_occurrence(turn, journey, served, turn.at));
        }
        due.push(Arc::clone(journey));
    }
    scheduled.store(turn);
    due
}

/// Enters the journey if the customer is in its segment or audience. Otherwise no refusal is recorded.
fn enter_if_eligible(turn: &mut Turn<'_>, journey: &Arc<Journey>) {
    let event = if let EntryTrigger::Segment { segment, .. } = &journey.entry.on {
        let has_entered = turn.state.enrolments.runs.contains_journey(&journey.id);
        let is_eligible = !has_entered && turn.state.segments.members.contains_key(segment);
        let change = SegmentChange { segment: segment.clone(), entered: true, cause: None };
        is_eligible.then(|| entries::segment_event::for_change(turn, &change))
    } else {
        let audience = journey.entry.schedule.as_ref().and_then(|schedule| schedule.audience.as_ref());
        let view = EvaluationView { journey: Some(journey), ..EvaluationView::default() };
        let is_eligible = audience.is_none_or(|audience| turn.evaluate(audience, view).value);
        is_eligible.then(|| emit::scheduled(&journey.id, turn.state.head.next_input))
    };
    if let Some(event) = event {
        entries::enter_with_generated_event(turn, journey, event);
    }
}

/// Returns the customer's local time at `instant`, or the schedule's stored progress if that is later.
fn served_until(turn: &Turn<'_>, journey: &Journey, instant: Timestamp) -> DateTime {
    let local_time = turn.zone_for(journey).to_datetime(instant);
    turn.state.enrolments.served.get(&journey.id).map_or(local_time, |served| local_time.max(*served))
}

/// Returns the schedule's first unserved occurrence after `after`.
fn next_occurrence(turn: &mut Turn<'_>, journey: &Journey, served: DateTime, after: Timestamp) -> Option<Timestamp> {
    let zone = turn.zone_for(journey);
    match &journey.entry.schedule.as_ref()?.kind {
        ScheduleKind::Recurring(recurrence) => recurrence.next_unfired(served, after, &zone),
        ScheduleKind::Once(_) if turn.state.enrolments.runs.contains_journey(&journey.id) => None,
        ScheduleKind::Once(_) => {
            let (first, last) = turn.current.broadcast_period(journey, &zone, turn.at)?;
            Some(random::spread(first, last, turn.id, &journey.id)).filter(|due| *due > after)
        }
        ScheduleKind::CustomerDate(date) => {
            let view = EvaluationView { journey: Some(journey), ..EvaluationView::default() };
            let value = turn.date_value(date, view)?;
            date.next_unfired(&value, served, after, &zone)
        }
    }
}

/// Whether the schedule has an occurrence at `instant`.
fn occurs_at(turn: &mut Turn<'_>, journey: &Journey, instant: Timestamp) -> bool {
    let served = turn.state.enrolments.served.get(&journey.id).copied();
    let unserved = served.and_then(|served| next_occurrence(turn, journey, served, Timestamp::MIN));
    let before = just_before(instant);
    let local_time = turn.zone_for(journey).to_datetime(before);
    unserved == Some(instant) || next_occurrence(turn, journey, local_time, before) == Some(instant)
}

fn just_before(instant: Timestamp) -> Timestamp {
    Timestamp::from_millisecond(instant.as_millisecond() - 1).unwrap_or(Timestamp::MIN)
}
