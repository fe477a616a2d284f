//! Journeys that let the customer in by themselves: by the calendar, and once those who were in a segment when the journey came.
//!
//! Each date and time that a calendar names lets the customer in once. Up to where that was done is kept as their clock shows it, so
//! whoever goes to another zone neither comes in again at an hour that was served, nor misses one that the way there left out. The same holds
//! of a date that is known of the customer; it is looked at again when what it is computed from changes.
//!
//! Only the [candidates](baton_journey::schedule::Candidates) of a schedule hold an invitation, and so a timer. A customer gets one in the
//! decision that makes them a candidate, and loses it when it is due and they no longer are.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_journey::definitions::Definitions;
use baton_journey::due_date::DueDate;
use baton_journey::journey::{Journey, Trigger};
use baton_journey::schedule::Calendar;
use baton_model::format::DataFormat;
use baton_model::text_id::{JourneyId, SegmentId};
use baton_model::time::saturating_add;
use jiff::civil::DateTime;
use jiff::{SignedDuration, Timestamp};

use super::entries;
use super::pass::touched::Touched;
use crate::TimerKey;
use crate::calendar::random;
use crate::steps::emit;
use crate::stimulus::Stimulus;
use crate::turn::Turn;
use crate::turn::evaluate::View;

/// A customer who adopts a schedule more than this after its time does not enter. Customers outside its audience may adopt it only years
/// later, when they match an edited segment.
const LATE_MAX: SignedDuration = SignedDuration::from_hours(24);

/// When journeys let the customer in, and up to where each calendar has.
#[derive(Debug, Default)]
struct Invitations {
    due: BTreeMap<JourneyId, Timestamp>,
    served: BTreeMap<JourneyId, DateTime>,
}

impl Invitations {
    /// Notes one that comes once.
    fn once(&mut self, journey: &Journey, due: Option<Timestamp>) {
        self.due.extend(due.map(|due| (journey.id.clone(), due)));
    }

    /// Notes the next one of a calendar.
    fn next(&mut self, journey: &Journey, served: DateTime, due: Option<Timestamp>) {
        self.served.insert(journey.id.clone(), served);
        self.once(journey, due);
    }

    /// Notes the next one of a calendar that is not what it was when `noted` was: it counts from `at`. One that is due just now is not
    /// missed for another one.
    fn anew(&mut self, turn: &mut Turn<'_>, journey: &Journey, noted: Option<Timestamp>, at: Timestamp) {
        let missed = noted.filter(|noted| *noted <= at && comes_at(turn, journey, *noted));
        let now = served_until(turn, journey, missed.map_or(at, just_before));
        let due = missed.or_else(|| next_as_candidate(turn, journey, now, at));
        // Most customers are no candidate, or have no such date, and nothing new has to be stored.
        let known = turn.state.enrolments.served.get(&journey.id).copied();
        if let Some(served) = due.map(|_| now).or(known) {
            self.next(journey, served, due);
        }
    }

    fn keep(self, turn: &mut Turn<'_>) {
        let known = &turn.state.enrolments;
        if self.due != known.invitations || self.served != known.served {
            let enrolments = Arc::make_mut(&mut turn.state.enrolments);
            enrolments.invitations = self.due;
            enrolments.served = self.served;
        }
    }
}

/// Notes when the journeys of newly published documents let the customer in. `before` are the documents of the last decision.
pub(crate) fn adopt(turn: &mut Turn<'_>, before: Option<&Arc<Definitions>>) {
    let current = Arc::clone(&turn.current);
    let is_new = |journey: &Journey| {
        let known = before.and_then(|before| before.journeys.get(&journey.id));
        known.is_none_or(|known| known.entry.existing.is_none())
    };
    let mut invitations = Invitations::default();
    for journey in current.journeys.values() {
        let noted = turn.state.enrolments.invitations.get(&journey.id).copied();
        match (&journey.entry.existing, &journey.entry.on) {
            (Some(existing), Trigger::Segment { segment, .. }) if is_new(journey) => {
                let zone = turn.zone_for(journey);
                let latest = existing.spread.map_or(turn.at, |spread| spread.after(turn.at, &zone));
                let is_member = before.is_some() && turn.state.segments.members.contains_key(segment);
                invitations.once(journey, is_member.then(|| random::spread(turn.at, latest, turn.id, &journey.id)));
            }
            (Some(_), _) => invitations.once(journey, noted),
            (None, _) if journey.entry.schedule.is_some() => {
                let from = counts_from(turn, journey, before);
                invitations.anew(turn, journey, noted, from);
                // A shorter spread can move a customer's time into the past, which must not drop them.
                if noted.is_some() && has_same_start(turn, journey, before) {
                    let due = next(turn, journey, DateTime::MIN, Timestamp::MIN);
                    invitations.once(
                        journey,
                        due.map(|due| due.max(turn.at)).filter(|_| !invitations.due.contains_key(&journey.id)),
                    );
                }
            }
            (None, _) => {}
        }
    }
    invitations.keep(turn);
}

/// From when a schedule counts for a customer who adopts it. Shards take a while to visit their customers, so a new or changed schedule
/// counts from its publish.
fn counts_from(turn: &Turn<'_>, journey: &Journey, before: Option<&Arc<Definitions>>) -> Timestamp {
    let is_news = |before: &Arc<Definitions>| {
        let is_same = before.journeys.get(&journey.id).is_some_and(|known| known.digest == journey.digest);
        !is_same
            || before.scheduled_at(&journey.id) != turn.current.scheduled_at(&journey.id)
            || before.is_cancelled(&journey.id)
    };
    if !before.is_some_and(is_news) || has_joined_by_edit(turn, journey) {
        return turn.at;
    }
    let published = turn.current.scheduled_at(&journey.id).unwrap_or(turn.at);
    let from = if journey.entry.broadcast().is_some() { just_before(published) } else { published };
    from.clamp(saturating_add(turn.at, -LATE_MAX), turn.at)
}

/// Whether the customer is in the audience only because its segments were edited after the journey was published.
fn has_joined_by_edit(turn: &Turn<'_>, journey: &Journey) -> bool {
    let library = turn.environment.library;
    let was_meant = |id: &SegmentId| {
        let digest = |set: &Arc<Definitions>| set.segments.iter().find(|it| it.id == *id).map(|it| it.digest);
        let at_publish = || library.version(library.since(&journey.id, turn.current.version)).and_then(digest);
        turn.state
            .segments
            .members
            .get(id)
            .is_some_and(|since| *since < turn.at || at_publish() == digest(&turn.current))
    };
    let required = journey.entry.schedule.as_ref().and_then(|schedule| schedule.candidates.segments.as_ref());
    required.is_some_and(|segments| !segments.iter().any(was_meant))
}

/// Whether a broadcast begins when it did under the documents `before`.
fn has_same_start(turn: &Turn<'_>, journey: &Journey, before: Option<&Arc<Definitions>>) -> bool {
    let start = |set: &Arc<Definitions>| {
        set.scheduled_at(&journey.id)?;
        Some(set.broadcast_period(set.journeys.get(&journey.id)?, &turn.zone_for(journey), turn.at)?.0)
    };
    before.and_then(start).is_some_and(|earlier| start(&turn.current) == Some(earlier))
}

/// Reads schedules off the customer's new clock. What that shows as past already, and nobody has served, is due at once.
pub(crate) fn follow_zone(turn: &mut Turn<'_>) {
    if turn.state.enrolments.invitations.is_empty() {
        return;
    }
    let current = Arc::clone(&turn.current);
    let known = Arc::clone(&turn.state.enrolments);
    let mut invitations = Invitations { due: BTreeMap::new(), served: known.served.clone() };
    for (id, noted) in &known.invitations {
        let Some(journey) = current.journeys.get(id) else { continue };
        match known.served.get(id) {
            Some(served) => invitations.once(journey, next(turn, journey, *served, Timestamp::MIN)),
            // It was noted before that was kept: the calendar counts from now.
            None if journey.entry.schedule.is_some() && *noted > turn.due => {
                let now = served_until(turn, journey, turn.at);
                invitations.next(journey, now, next(turn, journey, now, turn.at));
            }
            None => invitations.once(journey, Some(*noted)),
        }
    }
    invitations.keep(turn);
}

/// Looks again at the schedules whose date may be another now, or whose candidate the customer may have become.
pub(crate) fn follow_facts(turn: &mut Turn<'_>, touched: &Touched, stimulus: &Stimulus) {
    let current = Arc::clone(&turn.current);
    let known = Arc::clone(&turn.state.enrolments);
    let due = turn.due;
    let copy = || Invitations { due: known.invitations.clone(), served: known.served.clone() };
    let mut changed = None;
    // Other timers fire before the invitations of their instant, and events come after them.
    let is_in_time = matches!(stimulus, Stimulus::Timer(timer) if *timer < TimerKey::Invitations);
    let from = if is_in_time { just_before(due) } else { due };
    for position in touched.readers(&current.index.schedules) {
        let journey = &current.index.scheduled[position];
        let Some(schedule) = &journey.entry.schedule else { continue };
        let noted = known.invitations.get(&journey.id).copied();
        let candidates = &schedule.candidates;
        let is_behind = touched.all && !turn.adopted && !candidates.conditions.is_empty();
        if journey.entry.own_date().and_then(DueDate::reads).is_some_and(|reads| touched.has_changed(reads)) {
            let invitations = changed.get_or_insert_with(copy);
            invitations.due.remove(&journey.id);
            invitations.anew(turn, journey, noted, due);
        } else if noted.is_none() && (is_behind || touched.has_changed(&candidates.reads)) {
            // A timer can have been due since before the journey was published.
            let from = current.scheduled_at(&journey.id).map_or(from, |published| from.max(published));
            let served = served_until(turn, journey, from);
            if let Some(next) = next_as_candidate(turn, journey, served, from) {
                changed.get_or_insert_with(copy).next(journey, served, Some(next));
            }
        }
    }
    if let Some(invitations) = changed {
        invitations.keep(turn);
    }
}

/// The next time of the schedule for this customer, whether or not they are a candidate.
pub(crate) fn upcoming(turn: &mut Turn<'_>, journey: &Journey) -> Option<Timestamp> {
    let noted = turn.state.enrolments.invitations.get(&journey.id).copied();
    noted.or_else(|| next(turn, journey, served_until(turn, journey, turn.at), turn.at))
}

/// The next time of the calendar, if the customer is a candidate.
fn next_as_candidate(turn: &mut Turn<'_>, journey: &Journey, served: DateTime, after: Timestamp) -> Option<Timestamp> {
    // The test that fails more cheaply comes first: most single dates have passed, and a recurrence is expensive to compute.
    if journey.entry.is_dated() {
        next(turn, journey, served, after).filter(|_| is_candidate(turn, journey))
    } else {
        is_candidate(turn, journey).then(|| next(turn, journey, served, after)).flatten()
    }
}

/// Whether the schedule may admit the customer without another input. Nodes of earlier releases do not notice that a customer becomes a
/// candidate, so everybody is one while they may lead.
fn is_candidate(turn: &mut Turn<'_>, journey: &Journey) -> bool {
    if turn.environment.settings.format < DataFormat::AUDIENCE_TIMERS {
        return true;
    }
    let view = View { journey: Some(journey), ..View::default() };
    let mut conditions = journey.entry.schedule.iter().flat_map(|schedule| &schedule.candidates.conditions);
    !journey.valid.has_ended(turn.due, &turn.zone_for(journey))
        && conditions.all(|condition| {
            let failures = turn.budget.failures();
            let outcome = turn.evaluate(condition, view);
            // A rule that has no value now may have one at the scheduled time.
            outcome.value || outcome.next_flip.is_some() || turn.budget.failures() != failures
        })
}

/// Lets the customer into the journeys whose time has come.
pub(crate) fn accept(turn: &mut Turn<'_>) {
    let mut due = take_due(turn);
    due.sort_by_key(|journey| (std::cmp::Reverse(journey.priority), journey.id.clone()));
    for journey in due {
        if is_candidate(turn, &journey) {
            invite(turn, &journey);
        } else if turn.state.enrolments.invitations.contains_key(&journey.id) {
            Arc::make_mut(&mut turn.state.enrolments).invitations.remove(&journey.id);
        }
    }
}

/// The journeys whose time has come; the next time that the calendar names is noted in its place. Those that were missed while nobody
/// decided are one.
pub(crate) fn take_due(turn: &mut Turn<'_>) -> Vec<Arc<Journey>> {
    let current = Arc::clone(&turn.current);
    let known = Arc::clone(&turn.state.enrolments);
    let mut invitations = Invitations { due: BTreeMap::new(), served: known.served.clone() };
    let mut due: Vec<Arc<Journey>> = Vec::new();
    for (id, noted) in &known.invitations {
        let Some(journey) = current.journeys.get(id) else { continue };
        if *noted > turn.due {
            invitations.once(journey, Some(*noted));
            continue;
        }
        if journey.entry.schedule.is_some() {
            let served = served_until(turn, journey, *noted).max(served_until(turn, journey, turn.at));
            invitations.next(journey, served, next(turn, journey, served, turn.at));
        }
        due.push(Arc::clone(journey));
    }
    invitations.keep(turn);
    due
}

/// Who is not meant is not told of: nothing was refused.
fn invite(turn: &mut Turn<'_>, journey: &Arc<Journey>) {
    let number = turn.state.head.next_input;
    let event = if let Trigger::Segment { segment, .. } = &journey.entry.on {
        let came_since = turn.state.enrolments.runs.has(&journey.id);
        let is_meant = !came_since && turn.state.segments.members.contains_key(segment);
        is_meant.then(|| emit::segment_changed(segment, true, number))
    } else {
        let audience = journey.entry.schedule.as_ref().and_then(|schedule| schedule.audience.as_ref());
        let view = View { journey: Some(journey), ..View::default() };
        let is_meant = audience.is_none_or(|audience| turn.evaluate(audience, view).value);
        is_meant.then(|| emit::scheduled(&journey.id, number))
    };
    if let Some(event) = event {
        entries::invite(turn, journey, event);
    }
}

/// What the customer's clock shows at an instant, if the calendar has not let them in later than that already.
fn served_until(turn: &Turn<'_>, journey: &Journey, instant: Timestamp) -> DateTime {
    let shown = turn.zone_for(journey).to_datetime(instant);
    turn.state.enrolments.served.get(&journey.id).map_or(shown, |served| shown.max(*served))
}

/// When the calendar lets the customer in next, later than `after`.
fn next(turn: &mut Turn<'_>, journey: &Journey, served: DateTime, after: Timestamp) -> Option<Timestamp> {
    let zone = turn.zone_for(journey);
    match &journey.entry.schedule.as_ref()?.calendar {
        Calendar::Common(recurrence) => recurrence.next_unserved(served, after, &zone),
        Calendar::Once(_) if turn.state.enrolments.runs.has(&journey.id) => None,
        Calendar::Once(_) => {
            let (first, last) = turn.current.broadcast_period(journey, &zone, turn.at)?;
            Some(random::spread(first, last, turn.id, &journey.id)).filter(|due| *due > after)
        }
        Calendar::Own(date) => {
            let view = View { journey: Some(journey), ..View::default() };
            let value = turn.bound_value(&date.date, view)?;
            date.next_unserved(&value, served, after, &zone)
        }
    }
}

/// Whether the calendar lets the customer in at that instant.
fn comes_at(turn: &mut Turn<'_>, journey: &Journey, instant: Timestamp) -> bool {
    let served = turn.state.enrolments.served.get(&journey.id).copied();
    let unserved = served.and_then(|served| next(turn, journey, served, Timestamp::MIN));
    let before = just_before(instant);
    let shown = turn.zone_for(journey).to_datetime(before);
    unserved == Some(instant) || next(turn, journey, shown, before) == Some(instant)
}

fn just_before(instant: Timestamp) -> Timestamp {
    Timestamp::from_millisecond(instant.as_millisecond() - 1).unwrap_or(Timestamp::MIN)
}
