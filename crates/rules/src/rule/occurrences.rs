//! Finds the events that pass a filter, for `did`, `aggregate` and `sequence`. They come from a *track* (the customer's
//! cached matches), or from scanning the history if there is no cache. A rule is *awaited* if Baton must know when it
//! next changes.

use std::ops::Range;
use std::sync::Arc;

use baton_model::event::EventKind;
use baton_model::history::{InputNumber, StoredEvent};
use baton_model::text_id::MessageId;
use jiff::Timestamp;

use super::condition::{RuleCondition, RuleEvaluator};
use super::selector::EventSelector;
use super::track::{EventFields, EventTrack, KEPT_IDS_MAX, TrackRange, TrackedEvent};
use crate::budget::{EvaluationBudget, NoValueReason};
use crate::facts::RuleScope;
use crate::outcome::earlier;
use crate::trace::{EvaluationTrace, NoopTrace};
use crate::window::EventWindow;

/// The budget for explaining why a filter rejected one event. Filters are short, and this is not charged to the
/// decision.
const EXPLAIN_STEPS_MAX: u64 = 1_000;

/// How many matches or numbers can be read for one budget step.
pub(super) const READ_PER_STEP: usize = 16;

/// The events that a condition reads.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct EventSelection {
    pub(super) selector: Arc<EventSelector>,
    pub(super) window: EventWindow,
    /// How many of the newest events up to now can affect the result. Older ones are not read.
    pub(super) newest_max: usize,
    /// Whether its matches [outlive the history](super::expired).
    pub(super) is_lasting: bool,
}

impl EventSelection {
    /// Lets the matches outlive the history, unless the window moves past them anyway.
    pub(super) fn lasting(self) -> Self {
        Self { is_lasting: !matches!(self.window, EventWindow::Within(_)), ..self }
    }

    /// The name of the events.
    pub(super) fn event(&self) -> &str {
        self.selector.event.as_ref().map_or("", |event| event.as_str())
    }
}

/// One selected event.
#[derive(Debug, Clone, Copy)]
pub(super) enum SelectedEvent<'e> {
    /// From the history.
    Event(&'e StoredEvent),
    /// From a track, and whether it is new enough for explanations to name it.
    Match(&'e TrackedEvent, bool),
}

impl<'e> SelectedEvent<'e> {
    /// The match at a position of a track.
    pub(super) fn from_track(track: &'e EventTrack, position: usize) -> Self {
        Self::Match(&track.matches()[position], track.matches().len() - position <= KEPT_IDS_MAX)
    }

    pub(super) fn number(self) -> InputNumber {
        match self {
            Self::Event(event) => event.number,
            Self::Match(known, _) => known.number,
        }
    }

    /// Names the event in an explanation.
    pub(super) fn record(self, trace: &mut impl EvaluationTrace) {
        match self {
            Self::Event(StoredEvent { message_id: id, .. }) | Self::Match(TrackedEvent { id: Some(id), .. }, true) => {
                trace.event(id);
            }
            Self::Match(..) => {}
        }
    }
}

/// The relevant events in the window, oldest first. For an awaited rule, this includes events that may enter the window
/// later.
#[derive(Debug, Default)]
pub(super) struct SelectedEvents<'e> {
    pub(super) events: Vec<SelectedEvent<'e>>,
    /// When each happened.
    pub(super) times: Vec<Timestamp>,
    /// When time alone can next change the filter's result for any event, including a rejected one.
    pub(super) filter_flip: Option<Timestamp>,
}

impl<'f> RuleEvaluator<'_, 'f> {
    /// The track of a selection; `None` if the history has no state. Exhausts the budget if the track is not available.
    pub(super) fn track(&mut self, selection: &EventSelection) -> Option<Arc<EventTrack>> {
        let history = self.facts.history.tracked()?;
        let mut reach = self.read_range(selection);
        if selection.selector.is_dynamic {
            reach.newest = usize::MAX;
        }
        let track = history.state().track(selection, reach, self.facts, history);
        let track = track.unwrap_or_else(|lack| {
            self.budget.fail(lack);
            Arc::default()
        });
        Some(match history.expired() {
            Some(expired) => expired.complete(selection, track, &self.facts.taxonomy.aliases),
            None => track,
        })
    }

    /// The events of a selection; `None` if the budget does not suffice.
    pub(super) fn occurrences<'e>(
        &mut self,
        selection: &EventSelection,
        track: Option<&'e EventTrack>,
    ) -> Option<SelectedEvents<'e>>
    where
        'f: 'e,
    {
        let reach = self.read_range(selection);
        let selector = &*selection.selector;
        let mut found = SelectedEvents::default();
        match track {
            Some(track) => self.read_track(selector, track, reach, &mut found),
            None => self.scan_history(selector, reach, &mut found),
        }
        found.events.reverse();
        found.times.reverse();
        if self.budget.is_exhausted() { None } else { Some(found) }
    }

    pub(super) fn read_range(&self, selection: &EventSelection) -> TrackRange {
        let at = self.scope.at;
        let zone = self.facts.zone;
        let (after, until) =
            if self.awaited { selection.window.future_bounds(at, zone) } else { selection.window.bounds(at, zone) };
        TrackRange { after, until, at, newest: selection.newest_max }
    }

    /// Collects the events from a track, newest first.
    fn read_track<'e>(
        &mut self,
        selector: &EventSelector,
        track: &'e EventTrack,
        reach: TrackRange,
        found: &mut SelectedEvents<'e>,
    ) {
        let mut past = 0;
        let mut event = None;
        for (position, known) in track.within(reach.after, reach.until) {
            let age = track.matches().len() - position;
            if past == reach.newest || !self.budget.charge(u64::from(age.is_multiple_of(READ_PER_STEP))) {
                break;
            }
            if known.is_unknown {
                return self.budget.fail(NoValueReason::TooExpensive);
            }
            if let Some(filter) = selector.filter.as_ref().filter(|_| selector.is_dynamic)
                && !as_event(selector, known, &mut event).is_some_and(|event| self.passes(filter, event, found))
            {
                continue;
            }
            past += usize::from(known.at <= reach.at);
            found.events.push(SelectedEvent::from_track(track, position));
            found.times.push(known.at);
        }
    }

    /// Collects the events from the history, newest first.
    fn scan_history<'e>(&mut self, selector: &EventSelector, reach: TrackRange, found: &mut SelectedEvents<'e>)
    where
        'f: 'e,
    {
        let history = self.facts.history.events();
        let customer = self.facts.customer;
        let Some(name) = &selector.event else {
            let events = history.within(reach.after, reach.until).take_while(|_| self.budget.charge(1));
            let events = events.filter(|event| selector.sees(event, customer));
            (found.events, found.times) = events.map(|event| (SelectedEvent::Event(event), event.occurred_at)).unzip();
            return;
        };
        let mut past = 0;
        for event in history.newest_first(name, &self.facts.taxonomy.aliases, reach.after, reach.until) {
            if past == reach.newest || !self.budget.charge(1) {
                break;
            }
            if selector.sees(event, customer)
                && selector.filter.as_ref().is_none_or(|filter| self.passes(filter, event, found))
            {
                past += usize::from(event.occurred_at <= reach.at);
                found.events.push(SelectedEvent::Event(event));
                found.times.push(event.occurred_at);
            }
        }
    }

    #[inline]
    fn passes(&mut self, filter: &RuleCondition, event: &StoredEvent, found: &mut SelectedEvents<'_>) -> bool {
        let scope = RuleScope { event: Some(event), ..*self.scope };
        let outcome = RuleEvaluator { scope: &scope, budget: self.budget, ..*self }.condition(filter, &mut NoopTrace);
        found.filter_flip = earlier(found.filter_flip, outcome.next_flip);
        outcome.value
    }

    /// If no event passed the filter, explains why the newest one failed. Often a property has an unexpected type.
    pub(super) fn explain_rejected<T: EvaluationTrace>(
        &self,
        selection: &EventSelection,
        track: Option<&EventTrack>,
        found: &SelectedEvents<'_>,
        trace: &mut T,
    ) {
        let selector = &*selection.selector;
        let (Some(name), Some(filter), true) = (&selector.event, &selector.filter, found.events.is_empty()) else {
            return;
        };
        let (after, until) = selection.window.bounds(self.scope.at, self.facts.zone);
        let mut event = None;
        let newest = if let Some(track) = track {
            let refused = track.last_rejected().filter(|refused| after < Some(refused.at) && refused.at <= until);
            let newest = refused.or_else(|| track.within(after, until).next().map(|(_, known)| known));
            newest.and_then(|known| Some((as_event(selector, known, &mut event)?, SelectedEvent::Match(known, true))))
        } else {
            let mut named = self.facts.history.events().newest_first(name, &self.facts.taxonomy.aliases, after, until);
            let newest = named.find(|event| selector.sees(event, self.facts.customer));
            newest.map(|event| (&**event, SelectedEvent::Event(event)))
        };
        let Some((newest, occurrence)) = newest else { return };
        let scope = RuleScope { event: Some(newest), ..*self.scope };
        let mut budget = EvaluationBudget::new(EXPLAIN_STEPS_MAX);
        let mut inner = RuleEvaluator { facts: self.facts, scope: &scope, budget: &mut budget, awaited: false };
        trace.part(
            || format!("where {filter}"),
            |trace| {
                occurrence.record(trace);
                inner.condition(filter, trace)
            },
        );
    }

    /// Returns a lower bound for the first instant at which `flipped` is true for the events in the window, which are
    /// now `members`. Returns `None` if the rule is not awaited. Each probe is charged, and `flipped` charges for its
    /// own work.
    pub(super) fn next_flip(
        &mut self,
        window: &EventWindow,
        times: &[Timestamp],
        members: Range<usize>,
        mut flipped: impl FnMut(&mut EvaluationBudget, Range<usize>) -> bool,
    ) -> Option<Timestamp> {
        if !self.awaited {
            return None;
        }
        let budget = &mut *self.budget;
        window.next_flip(times, self.scope.at, self.facts.zone, members, |members| {
            !budget.charge(EventWindow::CHANGE_STEPS) || flipped(budget, members)
        })
    }
}

/// Rebuilds from a match the event that its filter sees. `buffer` is reused between calls.
fn as_event<'r>(
    selector: &EventSelector,
    known: &TrackedEvent,
    buffer: &'r mut Option<StoredEvent>,
) -> Option<&'r StoredEvent> {
    let EventFields { properties, context } = known.fields.as_deref()?.clone();
    let (name, message_id) = match buffer.take() {
        Some(before) => (before.name, before.message_id),
        None => (selector.event.clone()?, MessageId::new("match").ok()?),
    };
    Some(buffer.insert(StoredEvent {
        number: known.number,
        message_id,
        client_timestamp: None,
        kind: EventKind::Track,
        name,
        occurred_at: known.at,
        received_at: known.at,
        historical: false,
        origin: None,
        properties,
        context,
    }))
}
