//! A *track* caches the events of one customer that match one selector (an event name and a filter).
//!
//! Invariant: the track accounts for every event of the history that sorts above its *floor*. A rule that needs older
//! events lowers the floor by reading the history, so raising the floor never changes a result.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::OnceLock;

use baton_model::history::{InputNumber, StoredEvent};
use baton_model::text_id::MessageId;
use baton_model::time::saturating_add;
use baton_model::value::{EncodedFields, Value};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use super::condition::RuleEvaluator;
use super::occurrences::EventSelection;
use super::selector::EventSelector;
use crate::budget::EvaluationBudget;
use crate::expression::lookup_steps;
use crate::facts::{CustomerFacts, RuleScope};
use crate::trace::NoopTrace;
use crate::window::EventWindow;

/// The sort key of events: when they happened, then their order of arrival.
pub type EventOrderKey = (Timestamp, InputNumber);

/// How many of the newest matches keep their message ids, which explanations list.
pub(super) const KEPT_IDS_MAX: usize = 32;

/// Matches are kept this much longer than a window in UTC needs them, which covers every time zone.
const ZONE_MARGIN: SignedDuration = SignedDuration::from_hours(48);

/// The floor of a track about which nothing is known.
const UNKNOWN_FLOOR: EventOrderKey = (Timestamp::MAX, InputNumber(u64::MAX));

/// The matches of one selector.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct EventTrack {
    floor: Option<EventOrderKey>,
    matches: VecDeque<TrackedEvent>,
    last_rejected: Option<TrackedEvent>,
    /// The total size of the matches.
    size_bytes: usize,
    /// The matches as columns, built when an aggregate first reads them. Contains `None` if some value is not a number.
    numbers: OnceLock<Option<Box<NumericColumns>>>,
}

/// The times and values of all matches, which aggregates read without copying.
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct NumericColumns {
    pub(super) times: Vec<Timestamp>,
    pub(super) values: Vec<Value>,
}

impl NumericColumns {
    fn push(mut self: Box<Self>, entry: &TrackedEvent) -> Option<Box<Self>> {
        self.values.push(entry.value.clone().filter(|value| value.as_number().is_some())?);
        self.times.push(entry.at);
        Some(self)
    }
}

/// The data that a track keeps about one event.
#[derive(Debug, Clone, PartialEq)]
pub struct TrackedEvent {
    /// When it happened.
    pub at: Timestamp,
    /// Its number among the customer's inputs.
    pub number: InputNumber,
    /// Its message id, if it is among the newest.
    pub id: Option<MessageId>,
    /// The property that is aggregated.
    pub value: Option<Value>,
    /// The fields that the filter reads, if the filter must be evaluated again.
    pub fields: Option<Box<EventFields>>,
    /// The filter was too expensive, so it is unknown whether the event matches.
    pub is_unknown: bool,
}

/// The subset of an event's fields that a filter reads.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct EventFields {
    /// Some of its properties.
    pub properties: EncodedFields,
    /// Some of its context.
    pub context: EncodedFields,
}

/// What an evaluation reads of a track: the events in `(after, until]`, up to `newest` of those that happened by `at`.
#[derive(Debug, Clone, Copy)]
pub(super) struct TrackRange {
    pub(super) after: Option<Timestamp>,
    pub(super) until: Timestamp,
    pub(super) at: Timestamp,
    pub(super) newest: usize,
}

impl TrackRange {
    /// The most that a selection can need at `at` or later, in any time zone.
    pub(super) fn widest(selection: &EventSelection, at: Timestamp) -> Self {
        let after =
            selection.window.future_bounds(at, &TimeZone::UTC).0.map(|after| saturating_add(after, -ZONE_MARGIN));
        let is_closed = matches!(selection.window, EventWindow::Between(..));
        let newest = if is_closed || selection.selector.is_dynamic { usize::MAX } else { selection.newest_max };
        Self { after, until: Timestamp::MAX, at, newest }
    }
}

impl EventTrack {
    /// Restores a stored track. `matches` must be sorted oldest first.
    pub fn new(floor: Option<EventOrderKey>, matches: VecDeque<TrackedEvent>, refused: Option<TrackedEvent>) -> Self {
        Self {
            floor,
            size_bytes: matches.iter().map(TrackedEvent::size_bytes).sum(),
            matches,
            last_rejected: refused,
            numbers: OnceLock::new(),
        }
    }

    /// Returns the key at or below which events may be missing, or `None` if the track is complete.
    pub fn floor(&self) -> Option<EventOrderKey> {
        self.floor
    }

    /// The matches, oldest first.
    pub fn matches(&self) -> &VecDeque<TrackedEvent> {
        &self.matches
    }

    /// The newest event that the filter refused, which an explanation shows when none matched.
    pub fn last_rejected(&self) -> Option<&TrackedEvent> {
        self.last_rejected.as_ref()
    }

    /// A track that accounts for no event.
    pub(super) fn unknown() -> Self {
        Self { floor: Some(UNKNOWN_FLOOR), ..Self::default() }
    }

    pub(super) fn is_unknown(&self) -> bool {
        self.floor == Some(UNKNOWN_FLOOR)
    }

    /// Its approximate size in memory, in bytes.
    pub(super) fn size_bytes(&self) -> usize {
        let numbers = self.numbers.get().map_or(0, |_| self.matches.len() * size_of::<(Timestamp, Value)>());
        size_of::<Self>() + self.size_bytes + numbers + self.last_rejected.as_ref().map_or(0, TrackedEvent::size_bytes)
    }

    /// The positions of the matches in `(after, until]`.
    pub(super) fn positions(&self, after: Option<Timestamp>, until: Timestamp) -> Range<usize> {
        let from = after.map_or(0, |after| self.matches.partition_point(|entry| entry.at <= after));
        from..self.matches.partition_point(|entry| entry.at <= until).max(from)
    }

    /// Returns the matches in `(after, until]` with their positions, newest first.
    pub(super) fn within(
        &self,
        after: Option<Timestamp>,
        until: Timestamp,
    ) -> impl Iterator<Item = (usize, &TrackedEvent)> {
        let positions = self.positions(after, until);
        positions.clone().zip(self.matches.range(positions)).rev()
    }

    /// The matches as columns; `None` unless every value is a number.
    pub(super) fn numbers(&self) -> Option<&NumericColumns> {
        self.numbers.get_or_init(|| self.matches.iter().try_fold(Box::default(), NumericColumns::push)).as_deref()
    }

    /// How many more matches an evaluation may need from below the floor.
    pub(super) fn missing(&self, reach: TrackRange) -> usize {
        if self.floor.is_none_or(|floor| reach.after.is_some_and(|after| floor.0 <= after)) {
            return 0;
        }
        let mut missing = reach.newest;
        for (_, entry) in self.within(reach.after, reach.until) {
            if missing == 0 || entry.is_unknown {
                return 0;
            }
            missing -= usize::from(entry.at <= reach.at);
        }
        missing
    }

    /// Evaluates the filter for an event above the floor, and keeps the result. Returns whether the event may match.
    pub(super) fn add(
        &mut self,
        selector: &EventSelector,
        event: &StoredEvent,
        facts: &CustomerFacts<'_>,
        budget: &mut EvaluationBudget,
    ) -> bool {
        if !selector.sees(event, facts.customer) {
            return false;
        }
        let scope = RuleScope { event: Some(event), context: None, vars: None, at: event.received_at };
        let filter = selector.filter.as_ref().filter(|_| !selector.is_dynamic);
        let mut evaluation = RuleEvaluator { facts, scope: &scope, budget, awaited: false };
        let passes = filter.is_none_or(|filter| evaluation.condition(filter, &mut NoopTrace).value);
        let is_unknown = !budget.charge(1 + lookup_steps(&event.properties));
        let is_refused = !passes && !is_unknown;
        let key = (event.occurred_at, event.number);
        if is_refused && self.last_rejected.as_ref().is_some_and(|newer| newer.order_key() > key) {
            return false;
        }
        let has_value = passes && !is_unknown && !selector.property.is_empty();
        let entry = TrackedEvent {
            at: event.occurred_at,
            number: event.number,
            id: Some(event.message_id.clone()),
            value: has_value.then(|| event.properties.at(selector.property.iter().map(String::as_str))).flatten(),
            fields: (is_refused || selector.is_dynamic).then(|| Box::new(selector.fields_of(event))),
            is_unknown,
        };
        if is_refused {
            self.last_rejected = Some(entry);
        } else {
            if let Some(numbers) =
                self.numbers.take().filter(|_| self.matches.back().is_none_or(|it| it.order_key() < key))
            {
                self.numbers = OnceLock::from(numbers.and_then(|numbers| numbers.push(&entry)));
            }
            self.size_bytes += entry.size_bytes();
            self.matches.insert(self.matches.partition_point(|older| older.order_key() < key), entry);
        }
        !is_refused
    }

    /// Whether the track accounts for an event with this sort key.
    pub(super) fn covers(&self, key: EventOrderKey) -> bool {
        self.floor.is_none_or(|floor| floor < key)
    }

    /// Notes that all events above `floor` were added.
    pub(super) fn lower_floor(&mut self, floor: Option<EventOrderKey>) {
        self.floor = self.floor.min(floor);
    }

    /// Removes the events whose numbers `is_gone` accepts. Returns whether there were any.
    pub(super) fn remove(&mut self, is_gone: impl Fn(InputNumber) -> bool) -> bool {
        let before = self.matches.len();
        let weight = &mut self.size_bytes;
        self.matches.retain(|entry| {
            let is_gone = is_gone(entry.number);
            *weight -= if is_gone { entry.size_bytes() } else { 0 };
            !is_gone
        });
        if self.matches.len() < before {
            self.numbers.take();
        }
        self.last_rejected.take_if(|refused| is_gone(refused.number)).is_some() || self.matches.len() < before
    }

    /// Removes the matches that none of the selections can need at `at` or later, and the ids of older ones.
    pub(super) fn trim(&mut self, selections: &[EventSelection], at: Timestamp) {
        let first_needed = |selection: &EventSelection| {
            let reach = TrackRange::widest(selection, at);
            let oldest = self.within(reach.after, at).take(reach.newest).last();
            oldest.map_or_else(|| self.matches.partition_point(|entry| entry.at <= at), |(position, _)| position)
        };
        let unneeded = selections.iter().map(first_needed).min().unwrap_or(0);
        let newest_removed = self.matches.drain(..unneeded).next_back();
        self.floor = self.floor.max(newest_removed.as_ref().map(TrackedEvent::order_key));
        self.matches.iter_mut().rev().skip(KEPT_IDS_MAX).for_each(|entry| entry.id = None);
        self.matches.shrink_to_fit();
        self.numbers.take();
        self.size_bytes = self.matches.iter().map(TrackedEvent::size_bytes).sum();
    }
}

impl TrackedEvent {
    fn order_key(&self) -> EventOrderKey {
        (self.at, self.number)
    }

    fn size_bytes(&self) -> usize {
        let fields = self.fields.as_ref();
        size_of::<Self>()
            + self.id.as_ref().map_or(0, |id| id.as_str().len())
            + self.value.as_ref().map_or(0, Value::weight)
            + fields.map_or(0, |fields| size_of::<EventFields>() + fields.properties.weight() + fields.context.weight())
    }
}
