//! Makes entries, exits and waits follow the order in which their events happened, because webhooks arrive in any
//! order.
//!
//! Two events are compared by time only if their senders gave both a timestamp. Otherwise, and if the times are equal,
//! the event that arrived later counts as the later one.

use std::cmp::Ordering;
use std::sync::Arc;

use baton_governance::EventTrust;
use baton_journey::journey::{EntryTrigger, EventPattern, Journey, OnDuplicateKey, journey_started_by};
use baton_journey::step::{JourneyStep, StepKind, StepTarget};
use baton_model::history::StoredEvent;
use baton_model::ids::EnrolmentId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::text_id::CorrelationKey;
use baton_model::time::saturating_add;
use jiff::{SignedDuration, Timestamp};

use super::{entries, patterns};
use crate::Enrolment;
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;

/// When an event happened.
#[derive(Debug, Clone, Copy)]
pub(crate) struct EventTime {
    pub at: Timestamp,
    /// Whether the sender stated the time. Otherwise it is the time of receipt.
    pub is_stated: bool,
}

impl EventTime {
    pub fn of(event: &StoredEvent) -> Self {
        Self { at: event.occurred_at, is_stated: event.client_timestamp.is_some() }
    }

    /// Whether this time is after an event that arrived later. A historical event arrived so late that even a time of
    /// receipt shows the order.
    pub fn has_overtaken(self, event: &StoredEvent) -> bool {
        let other = Self::of(event);
        let are_comparable = event.historical || (self.is_stated && other.is_stated);
        // A timestamp in whole seconds stands for any moment of its second.
        let is_same_second = other.at.subsec_nanosecond() == 0 && other.at.as_second() == self.at.as_second();
        are_comparable && self.at > other.at && !is_same_second
    }
}

/// Whether an event happened before the one that an enrolment runs on, and therefore cannot end it or its wait.
pub(crate) fn predates(turn: &Turn<'_>, event: &StoredEvent, id: EnrolmentId) -> bool {
    turn.enrolment(id).is_some_and(|enrolment| EventTime::of(&enrolment.event).has_overtaken(event))
}

/// Refuses a trigger that has been overtaken by an exit, or by another trigger that would have replaced it. `live` is
/// the enrolment with the same key.
pub(super) fn check_entry(
    turn: &mut Turn<'_>,
    journey: &Journey,
    event: &StoredEvent,
    key: Option<&CorrelationKey>,
    live: Option<EnrolmentId>,
) -> Result<(), Reason> {
    let replaces = turn.on_duplicate_key(journey) != OnDuplicateKey::Ignore;
    let can_be_overtaken = replaces || journey.exit_events().next().is_some();
    if !can_be_overtaken || !is_ordered(turn, event) {
        return Ok(());
    }
    let overtaking = match live.and_then(|live| turn.enrolment(live)) {
        // A later exit would have ended this enrolment, so the history need not be read.
        Some(live) => (replaces && predates(turn, event, live.id)).then(|| Arc::clone(&live.event)),
        None => overtaking_events(turn, event).into_iter().find(|later| {
            let view = EvaluationView { context: Some(&event.properties), ..view(journey, later) };
            journey.exit_events().any(|pattern| patterns::matches_in(turn, pattern, journey, view, key, later))
                || (replaces && is_trigger(turn, journey, later, key))
        }),
    };
    let Some(later) = overtaking else { return Ok(()) };
    let detail = format!("`{}` arrived earlier, but happened later, at {}", later.name, later.occurred_at);
    Err(Reason::for_check(ReasonCode::TooOld, "superseded", detail))
}

/// Returns a copy of an enrolment if the event may end it, and may have been overtaken.
pub(super) fn with_exit_on(turn: &Turn<'_>, id: EnrolmentId, event: &StoredEvent) -> Option<Enrolment> {
    let enrolment = turn.enrolment(id).filter(|_| event.occurred_at < turn.at)?;
    let has_exit = turn.journey_of(enrolment)?.exit_events().any(|pattern| turn.is_named_by(event, pattern));
    (has_exit && is_ordered(turn, event)).then(|| enrolment.clone())
}

/// Enters a trigger that happened after the exit, but was ignored because the `ended` enrolment was still live when it
/// arrived.
pub(super) fn enter_ignored_trigger(turn: &mut Turn<'_>, ended: &Enrolment, exit: &StoredEvent) {
    let Some(journey) = turn.current.journeys.get(&ended.journey).cloned() else { return };
    let ignores_duplicates =
        turn.on_duplicate_key(&journey) == OnDuplicateKey::Ignore && !turn.runs_for_each_event(&journey);
    // A stored event has lost its sensitive values.
    if !ignores_duplicates || !journey.sensitive.is_empty() {
        return;
    }
    // An enrolment that was itself entered here has taken the place of an earlier one.
    let was_ignored =
        |later: &StoredEvent| later.number > ended.event.number || ended.entered_at > ended.event.received_at;
    let ignored = overtaking_events(turn, exit)
        .into_iter()
        .filter(|later| was_ignored(later) && is_trigger(turn, &journey, later, ended.key.as_ref()))
        .min_by_key(|later| (later.occurred_at, later.number));
    if let Some(trigger) = ignored {
        entries::try_enter(turn, &[journey], &trigger);
    }
}

/// Returns an event for the enrolment's key that happened after its entry event, but arrived before the enrolment
/// reached this wait. The first step that waits sees all such events, and a later one those that arrived during the
/// messages directly before it. No event then counts twice, and a `delay` still ignores what happens during it.
pub(crate) fn arrived_before_wait(
    turn: &mut Turn<'_>,
    journey: &Journey,
    id: EnrolmentId,
    pattern: &EventPattern,
) -> Option<Arc<StoredEvent>> {
    let enrolment = turn.enrolment(id).filter(|it| pattern.match_key && it.key.is_some())?;
    let is_wait = |step| journey.find(step).is_some_and(|(_, step)| step.kind.is_wait());
    let waits: u32 = enrolment.visits.iter().filter(|(step, _)| is_wait(step)).map(|(_, visits)| visits.0).sum();
    if enrolment.provenance().is_guest() {
        return None;
    }
    let received_after = if waits > 1 { preceding_messages_began(turn, journey, enrolment)? } else { Timestamp::MIN };
    let key = enrolment.key.clone();
    let entry = Arc::clone(&enrolment.event);
    let happened_later = |other: &StoredEvent| match other.number.cmp(&entry.number) {
        Ordering::Less => EventTime::of(other).has_overtaken(&entry),
        Ordering::Equal => false,
        Ordering::Greater => !EventTime::of(&entry).has_overtaken(other),
    };
    // An event with the same time, or with a timestamp in whole seconds, may still be the later one.
    let recent = turn.log.later_than(saturating_add(entry.occurred_at, SignedDuration::from_secs(-1)));
    let mut events: Vec<_> = recent
        .filter(|other| turn.is_named_by(other, pattern) && other.received_at > received_after)
        .filter(|other| happened_later(other) && counts_for_order(turn, other))
        .cloned()
        .collect();
    events.sort_by_key(|event| (event.occurred_at, event.number));
    events.into_iter().find(|event| patterns::matches(turn, pattern, journey, id, key.as_ref(), event))
}

/// When the enrolment began the run of `message` steps that has led it to its current step.
fn preceding_messages_began(turn: &Turn<'_>, journey: &Journey, enrolment: &Enrolment) -> Option<Timestamp> {
    let mut current = &enrolment.position.step;
    let mut began = None;
    // Each step is passed at most once, even if the messages form a loop.
    for _ in &journey.steps {
        let (index, _) = journey.find(current)?;
        let leads_here = |step: &&JourneyStep| {
            matches!(step.kind, StepKind::Message(_))
                && step.next == StepTarget::Step(index)
                && enrolment.visits.get(&step.id) == Some(&enrolment.position.visit)
        };
        let Some(message) = journey.steps.iter().find(leads_here) else { break };
        let sends = turn.state.ledger.sends().for_enrolment(enrolment.id);
        let of_visit = sends.filter(|send| send.kind.step == message.id && send.visit == enrolment.position.visit);
        began = of_visit.map(|send| send.decided_at).chain(began).min();
        current = &message.id;
    }
    began
}

/// Whether an event is compared with the customer's other events. That of a guest is another person's.
fn is_ordered(turn: &Turn<'_>, event: &StoredEvent) -> bool {
    event.client_timestamp.is_some() && !turn.provenance_of(event).is_guest()
}

/// The events that arrived before this one and happened after it.
fn overtaking_events(turn: &Turn<'_>, event: &StoredEvent) -> Vec<Arc<StoredEvent>> {
    let later = turn.log.later_than(event.occurred_at);
    later.filter(|later| EventTime::of(later).has_overtaken(event) && counts_for_order(turn, later)).cloned().collect()
}

/// Historical events do not count, nor do those that a stranger may have sent.
fn counts_for_order(turn: &Turn<'_>, event: &StoredEvent) -> bool {
    !event.historical && turn.provenance_of(event).trust == EventTrust::Customer
}

fn is_trigger(turn: &mut Turn<'_>, journey: &Journey, event: &StoredEvent, key: Option<&CorrelationKey>) -> bool {
    let started = journey_started_by(&event.name, &event.properties).map(EntryTrigger::Started);
    (journey.entry.events.contains(&event.name) || started.as_ref() == Some(&journey.entry.on))
        && patterns::key_of(turn, journey, event).as_ref() == key
        && journey.entry.filter.as_ref().is_none_or(|filter| turn.evaluate(filter, view(journey, event)).value)
}

fn view<'v>(journey: &'v Journey, event: &'v StoredEvent) -> EvaluationView<'v> {
    EvaluationView {
        journey: Some(journey),
        event: Some(event),
        context: Some(&event.properties),
        ..EvaluationView::default()
    }
}
