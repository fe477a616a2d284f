//! The events that pass a filter, as `did`, `aggregate` and `sequence` read them: from a track, or by scanning a history that has no state.

use std::ops::Range;
use std::sync::Arc;

use baton_model::event::EventKind;
use baton_model::history::{InputNumber, StoredEvent};
use baton_model::text_id::MessageId;
use jiff::Timestamp;

use super::condition::{Condition, Evaluation};
use super::selector::Selector;
use super::track::{EventFields, Match, NAMED_MAX, Reach, Track};
use crate::budget::{Budget, Lack};
use crate::facts::Scope;
use crate::outcome::earlier;
use crate::trace::{Silent, Trace};
use crate::window::Window;

/// The steps to show why one event is refused: a filter is short, and they are not those of the decision.
const REFUSED_STEPS_MAX: u64 = 1_000;

/// So many matches or numbers are read in one step.
pub(super) const READ_PER_STEP: usize = 16;

/// Which events are looked at.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Selection {
    pub(super) selector: Arc<Selector>,
    pub(super) window: Window,
    /// Only so many events up to now matter, the newest. Older ones are not looked at.
    pub(super) newest: usize,
}

impl Selection {
    /// The name of the events.
    pub(super) fn event(&self) -> &str {
        self.selector.event.as_ref().map_or("", |event| event.as_str())
    }
}

/// One selected event.
#[derive(Debug, Clone, Copy)]
pub(super) enum Occurrence<'e> {
    /// From the history.
    Event(&'e StoredEvent),
    /// From a track, and whether it is new enough for explanations to name it.
    Match(&'e Match, bool),
}

impl<'e> Occurrence<'e> {
    /// The match at a position of a track.
    pub(super) fn of(track: &'e Track, position: usize) -> Self {
        Self::Match(&track.matches()[position], track.matches().len() - position <= NAMED_MAX)
    }

    pub(super) fn number(self) -> InputNumber {
        match self {
            Self::Event(event) => event.number,
            Self::Match(known, _) => known.number,
        }
    }

    /// Names the event in an explanation.
    pub(super) fn note(self, trace: &mut impl Trace) {
        match self {
            Self::Event(StoredEvent { message_id: id, .. }) | Self::Match(Match { id: Some(id), .. }, true) => {
                trace.event(id);
            }
            Self::Match(..) => {}
        }
    }
}

/// The events that are in the window and matter, oldest first; of a rule that somebody waits for, also those that may come to
/// be in it.
#[derive(Debug, Default)]
pub(super) struct Occurrences<'e> {
    pub(super) events: Vec<Occurrence<'e>>,
    /// When each happened.
    pub(super) times: Vec<Timestamp>,
    /// When the filter changes by itself what it says of one of them, or of one that it refuses now.
    pub(super) filter_flip: Option<Timestamp>,
}

impl<'f> Evaluation<'_, 'f> {
    /// The track of a selection; `None` if the history has no state. Exhausts the budget if the track is not available.
    pub(super) fn track(&mut self, selection: &Selection) -> Option<Arc<Track>> {
        let history = self.facts.history.tracked()?;
        let mut reach = self.reach(selection);
        if selection.selector.is_dynamic {
            reach.newest = usize::MAX;
        }
        let track = history.state().track(selection, reach, self.facts, history);
        Some(track.unwrap_or_else(|lack| {
            self.budget.fail(lack);
            Arc::default()
        }))
    }

    /// The events of a selection; `None` if the budget does not suffice.
    pub(super) fn occurrences<'e>(&mut self, selection: &Selection, track: Option<&'e Track>) -> Option<Occurrences<'e>>
    where
        'f: 'e,
    {
        let reach = self.reach(selection);
        let selector = &*selection.selector;
        let mut found = Occurrences::default();
        match track {
            Some(track) => self.read(selector, track, reach, &mut found),
            None => self.scan(selector, reach, &mut found),
        }
        found.events.reverse();
        found.times.reverse();
        if self.budget.is_exhausted() { None } else { Some(found) }
    }

    pub(super) fn reach(&self, selection: &Selection) -> Reach {
        let at = self.scope.at;
        let zone = self.facts.zone;
        let (after, until) =
            if self.awaited { selection.window.reach(at, zone) } else { selection.window.bounds(at, zone) };
        Reach { after, until, at, newest: selection.newest }
    }

    /// Finds them in a track, newest first.
    fn read<'e>(&mut self, selector: &Selector, track: &'e Track, reach: Reach, found: &mut Occurrences<'e>) {
        let mut past = 0;
        let mut event = None;
        for (position, known) in track.within(reach.after, reach.until) {
            let age = track.matches().len() - position;
            if past == reach.newest || !self.budget.charge(u64::from(age.is_multiple_of(READ_PER_STEP))) {
                break;
            }
            if known.is_unknown {
                return self.budget.fail(Lack::Steps);
            }
            if let Some(filter) = selector.filter.as_ref().filter(|_| selector.is_dynamic)
                && !as_event(selector, known, &mut event).is_some_and(|event| self.passes(filter, event, found))
            {
                continue;
            }
            past += usize::from(known.at <= reach.at);
            found.events.push(Occurrence::of(track, position));
            found.times.push(known.at);
        }
    }

    /// Finds them in the history, newest first.
    fn scan<'e>(&mut self, selector: &Selector, reach: Reach, found: &mut Occurrences<'e>)
    where
        'f: 'e,
    {
        let history = self.facts.history.events();
        let Some(name) = &selector.event else {
            let events = history.within(reach.after, reach.until).take_while(|_| self.budget.charge(1));
            (found.events, found.times) = events.map(|event| (Occurrence::Event(event), event.occurred_at)).unzip();
            return;
        };
        let mut past = 0;
        for event in history.named_within(name, reach.after, reach.until).rev() {
            if past == reach.newest || !self.budget.charge(1) {
                break;
            }
            if selector.filter.as_ref().is_none_or(|filter| self.passes(filter, event, found)) {
                past += usize::from(event.occurred_at <= reach.at);
                found.events.push(Occurrence::Event(event));
                found.times.push(event.occurred_at);
            }
        }
    }

    #[inline]
    fn passes(&mut self, filter: &Condition, event: &StoredEvent, found: &mut Occurrences<'_>) -> bool {
        let scope = Scope { event: Some(event), ..*self.scope };
        let outcome = Evaluation { scope: &scope, budget: self.budget, ..*self }.condition(filter, &mut Silent);
        found.filter_flip = earlier(found.filter_flip, outcome.next_flip);
        outcome.value
    }

    /// If no event passed the filter, shows what it says of the newest one: often a property is of another kind than was meant.
    pub(super) fn note_refused<T: Trace>(
        &self,
        selection: &Selection,
        track: Option<&Track>,
        found: &Occurrences<'_>,
        trace: &mut T,
    ) {
        let selector = &*selection.selector;
        let (Some(name), Some(filter), true) = (&selector.event, &selector.filter, found.events.is_empty()) else {
            return;
        };
        let (after, until) = selection.window.bounds(self.scope.at, self.facts.zone);
        let mut event = None;
        let newest = if let Some(track) = track {
            let refused = track.refused().filter(|refused| after < Some(refused.at) && refused.at <= until);
            let newest = refused.or_else(|| track.within(after, until).next().map(|(_, known)| known));
            newest.and_then(|known| Some((as_event(selector, known, &mut event)?, Occurrence::Match(known, true))))
        } else {
            let newest = self.facts.history.events().named_within(name, after, until).next_back();
            newest.map(|event| (&**event, Occurrence::Event(event)))
        };
        let Some((newest, occurrence)) = newest else { return };
        let scope = Scope { event: Some(newest), ..*self.scope };
        let mut budget = Budget::new(REFUSED_STEPS_MAX);
        let mut inner = Evaluation { facts: self.facts, scope: &scope, budget: &mut budget, awaited: false };
        trace.part(
            || format!("where {filter}"),
            |trace| {
                occurrence.note(trace);
                inner.condition(filter, trace)
            },
        );
    }

    /// No later than the first instant at which `flipped` holds of the members of a window, which are `members` now; `None` if
    /// nobody waits for it. Each look is charged; `flipped` charges what it does beyond that.
    pub(super) fn next_flip(
        &mut self,
        window: &Window,
        times: &[Timestamp],
        members: Range<usize>,
        mut flipped: impl FnMut(&mut Budget, Range<usize>) -> bool,
    ) -> Option<Timestamp> {
        if !self.awaited {
            return None;
        }
        let budget = &mut *self.budget;
        window.next_flip(times, self.scope.at, self.facts.zone, members, |members| {
            !budget.charge(Window::CHANGE_STEPS) || flipped(budget, members)
        })
    }
}

/// A match as the event that its filter sees. `room` is used again for the next match.
fn as_event<'r>(selector: &Selector, known: &Match, room: &'r mut Option<StoredEvent>) -> Option<&'r StoredEvent> {
    let EventFields { properties, context } = known.fields.as_deref()?.clone();
    let (name, message_id) = match room.take() {
        Some(before) => (before.name, before.message_id),
        None => (selector.event.clone()?, MessageId::new("match").ok()?),
    };
    Some(room.insert(StoredEvent {
        number: known.number,
        message_id,
        client_timestamp: None,
        kind: EventKind::Track,
        name,
        occurred_at: known.at,
        received_at: known.at,
        historical: false,
        properties,
        context,
    }))
}
