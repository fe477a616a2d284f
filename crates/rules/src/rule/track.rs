//! The events that one selector has matched for one customer.
//!
//! Invariant: every event of the history whose place is above the floor is accounted for. A rule that needs older events lowers the floor
//! by reading the history, so raising it never changes a result.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::OnceLock;

use baton_model::history::{InputNumber, StoredEvent};
use baton_model::text_id::MessageId;
use baton_model::time::saturating_add;
use baton_model::value::{EncodedFields, Value};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use super::condition::Evaluation;
use super::occurrences::Selection;
use super::selector::Selector;
use crate::budget::Budget;
use crate::expression::passing;
use crate::facts::{Facts, Scope};
use crate::trace::Silent;
use crate::window::Window;

/// The order of events: by when they happened, then by when they arrived.
pub type Place = (Timestamp, InputNumber);

/// So many of the newest matches keep their message ids, which explanations name.
pub(super) const NAMED_MAX: usize = 32;

/// Matches are kept this much longer than a window in UTC needs them, which covers every time zone.
const ZONE_MARGIN: SignedDuration = SignedDuration::from_hours(48);

/// The floor of a track about which nothing is known.
const TOP: Place = (Timestamp::MAX, InputNumber(u64::MAX));

/// The matches of one selector.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Track {
    floor: Option<Place>,
    matches: VecDeque<Match>,
    refused: Option<Match>,
    /// Of the matches, in bytes.
    weight: usize,
    /// The matches as columns, once an aggregate has read them; `None` inside if some value is no number.
    numbers: OnceLock<Option<Box<Numbers>>>,
}

/// The times and values of all matches, which aggregates read without copying.
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct Numbers {
    pub(super) times: Vec<Timestamp>,
    pub(super) values: Vec<Value>,
}

impl Numbers {
    fn push(mut self: Box<Self>, known: &Match) -> Option<Box<Self>> {
        self.values.push(known.value.clone().filter(|value| value.as_number().is_some())?);
        self.times.push(known.at);
        Some(self)
    }
}

/// What is kept of one event.
#[derive(Debug, Clone, PartialEq)]
pub struct Match {
    /// When it happened.
    pub at: Timestamp,
    /// Its number among the customer's inputs.
    pub number: InputNumber,
    /// Its message id, if it is among the newest.
    pub id: Option<MessageId>,
    /// The property that is aggregated.
    pub value: Option<Value>,
    /// What the filter reads of it, if the filter must be evaluated again.
    pub fields: Option<Box<EventFields>>,
    /// The filter was too expensive, so it is unknown whether the event matches.
    pub is_unknown: bool,
}

/// A part of an event.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct EventFields {
    /// Some of its properties.
    pub properties: EncodedFields,
    /// Some of its context.
    pub context: EncodedFields,
}

/// What an evaluation reads of a track: the events in `(after, until]`, up to `newest` of those that happened by `at`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reach {
    pub(super) after: Option<Timestamp>,
    pub(super) until: Timestamp,
    pub(super) at: Timestamp,
    pub(super) newest: usize,
}

impl Reach {
    /// The most that a selection can need at `at` or later, in any time zone.
    pub(super) fn widest(selection: &Selection, at: Timestamp) -> Self {
        let after = selection.window.reach(at, &TimeZone::UTC).0.map(|after| saturating_add(after, -ZONE_MARGIN));
        let is_closed = matches!(selection.window, Window::Between(..));
        let newest = if is_closed || selection.selector.is_dynamic { usize::MAX } else { selection.newest };
        Self { after, until: Timestamp::MAX, at, newest }
    }
}

impl Track {
    /// A stored track. `matches` are in the order of their places.
    pub fn new(floor: Option<Place>, matches: VecDeque<Match>, refused: Option<Match>) -> Self {
        Self { floor, weight: matches.iter().map(Match::weight).sum(), matches, refused, numbers: OnceLock::new() }
    }

    /// Events at this place or below may be missing; `None` if no event is.
    pub fn floor(&self) -> Option<Place> {
        self.floor
    }

    /// The matches, oldest first.
    pub fn matches(&self) -> &VecDeque<Match> {
        &self.matches
    }

    /// The newest event that the filter refused, which an explanation shows when none matched.
    pub fn refused(&self) -> Option<&Match> {
        self.refused.as_ref()
    }

    /// A track that accounts for no event.
    pub(super) fn unknown() -> Self {
        Self { floor: Some(TOP), ..Self::default() }
    }

    pub(super) fn is_unknown(&self) -> bool {
        self.floor == Some(TOP)
    }

    /// Its approximate size in memory, in bytes.
    pub(super) fn weight(&self) -> usize {
        let numbers = self.numbers.get().map_or(0, |_| self.matches.len() * size_of::<(Timestamp, Value)>());
        size_of::<Self>() + self.weight + numbers + self.refused.as_ref().map_or(0, Match::weight)
    }

    /// The positions of the matches in `(after, until]`.
    pub(super) fn positions(&self, after: Option<Timestamp>, until: Timestamp) -> Range<usize> {
        let from = after.map_or(0, |after| self.matches.partition_point(|known| known.at <= after));
        from..self.matches.partition_point(|known| known.at <= until).max(from)
    }

    /// Those matches with their positions, newest first.
    pub(super) fn within(&self, after: Option<Timestamp>, until: Timestamp) -> impl Iterator<Item = (usize, &Match)> {
        let positions = self.positions(after, until);
        positions.clone().zip(self.matches.range(positions)).rev()
    }

    /// The matches as columns; `None` unless every value is a number.
    pub(super) fn numbers(&self) -> Option<&Numbers> {
        self.numbers.get_or_init(|| self.matches.iter().try_fold(Box::default(), Numbers::push)).as_deref()
    }

    /// How many more matches an evaluation may need from below the floor.
    pub(super) fn missing(&self, reach: Reach) -> usize {
        if self.floor.is_none_or(|floor| reach.after.is_some_and(|after| floor.0 <= after)) {
            return 0;
        }
        let mut missing = reach.newest;
        for (_, known) in self.within(reach.after, reach.until) {
            if missing == 0 || known.is_unknown {
                return 0;
            }
            missing -= usize::from(known.at <= reach.at);
        }
        missing
    }

    /// Evaluates the filter for an event above the floor, and keeps the result. Returns whether the event may match.
    pub(super) fn add(
        &mut self,
        selector: &Selector,
        event: &StoredEvent,
        facts: &Facts<'_>,
        budget: &mut Budget,
    ) -> bool {
        let scope = Scope { event: Some(event), context: None, vars: None, at: event.received_at };
        let filter = selector.filter.as_ref().filter(|_| !selector.is_dynamic);
        let mut evaluation = Evaluation { facts, scope: &scope, budget, awaited: false };
        let passes = filter.is_none_or(|filter| evaluation.condition(filter, &mut Silent).value);
        let is_unknown = !budget.charge(1 + passing(&event.properties));
        let is_refused = !passes && !is_unknown;
        let place = (event.occurred_at, event.number);
        if is_refused && self.refused.as_ref().is_some_and(|newer| newer.place() > place) {
            return false;
        }
        let has_value = passes && !is_unknown && !selector.property.is_empty();
        let known = Match {
            at: event.occurred_at,
            number: event.number,
            id: Some(event.message_id.clone()),
            value: has_value.then(|| event.properties.at(selector.property.iter().map(String::as_str))).flatten(),
            fields: (is_refused || selector.is_dynamic).then(|| Box::new(selector.fields_of(event))),
            is_unknown,
        };
        if is_refused {
            self.refused = Some(known);
        } else {
            if let Some(numbers) =
                self.numbers.take().filter(|_| self.matches.back().is_none_or(|it| it.place() < place))
            {
                self.numbers = OnceLock::from(numbers.and_then(|numbers| numbers.push(&known)));
            }
            self.weight += known.weight();
            self.matches.insert(self.matches.partition_point(|older| older.place() < place), known);
        }
        !is_refused
    }

    /// Whether the track accounts for an event at that place.
    pub(super) fn covers(&self, place: Place) -> bool {
        self.floor.is_none_or(|floor| floor < place)
    }

    /// Notes that all events above `floor` were added.
    pub(super) fn lower_floor(&mut self, floor: Option<Place>) {
        self.floor = self.floor.min(floor);
    }

    /// Removes the events whose numbers `is_gone` accepts; whether there were any.
    pub(super) fn remove(&mut self, is_gone: impl Fn(InputNumber) -> bool) -> bool {
        let before = self.matches.len();
        let weight = &mut self.weight;
        self.matches.retain(|known| {
            let is_gone = is_gone(known.number);
            *weight -= if is_gone { known.weight() } else { 0 };
            !is_gone
        });
        if self.matches.len() < before {
            self.numbers.take();
        }
        self.refused.take_if(|refused| is_gone(refused.number)).is_some() || self.matches.len() < before
    }

    /// Removes the matches that none of the selections can need at `at` or later, and the ids of older ones.
    pub(super) fn trim(&mut self, selections: &[Selection], at: Timestamp) {
        let first_needed = |selection: &Selection| {
            let reach = Reach::widest(selection, at);
            let oldest = self.within(reach.after, at).take(reach.newest).last();
            oldest.map_or_else(|| self.matches.partition_point(|known| known.at <= at), |(position, _)| position)
        };
        let unneeded = selections.iter().map(first_needed).min().unwrap_or(0);
        let newest_removed = self.matches.drain(..unneeded).next_back();
        self.floor = self.floor.max(newest_removed.as_ref().map(Match::place));
        self.matches.iter_mut().rev().skip(NAMED_MAX).for_each(|known| known.id = None);
        self.matches.shrink_to_fit();
        self.numbers.take();
        self.weight = self.matches.iter().map(Match::weight).sum();
    }
}

impl Match {
    fn place(&self) -> Place {
        (self.at, self.number)
    }

    fn weight(&self) -> usize {
        let fields = self.fields.as_ref();
        size_of::<Self>()
            + self.id.as_ref().map_or(0, |id| id.as_str().len())
            + self.value.as_ref().map_or(0, Value::weight)
            + fields.map_or(0, |fields| size_of::<EventFields>() + fields.properties.weight() + fields.context.weight())
    }
}
