//! The journeys that customers enter by a timer, ordered so that a decision does not visit the finished broadcasts.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::JourneyId;
use baton_model::time::saturating_add;
use baton_rules::EventSelectors;
use jiff::tz::{self, TimeZone};
use jiff::{SignedDuration, Timestamp};

use crate::definitions::Definitions;
use crate::due_date::DueDate;
use crate::index::ReadersByFact;
use crate::journey::Journey;

/// A customer who adopts a schedule (moves to the version that has it) more than this long after its time does not
/// enter. Customers outside its audience may adopt it only years later, when they match an edited segment.
pub const LATE_MAX: SignedDuration = SignedDuration::from_hours(24);

/// Allows for daylight saving time and unusual offsets.
const ZONE_MARGIN: SignedDuration = SignedDuration::from_hours(24);

/// The journeys of one version that have a schedule, or that admit the existing members of a segment.
#[derive(Debug)]
pub struct Timetable {
    /// Latest end first.
    entries: Vec<TimetableEntry>,
    /// The entries by what their dates and audiences read, as positions.
    pub readers: ReadersByFact,
    /// The events that customers track: [`Definitions::selectors`] without those of the broadcasts that had finished
    /// when the latest schedule was published. An enrolment still tracks those of its own journey.
    pub selectors: Arc<EventSelectors>,
}

/// One journey of a [`Timetable`].
#[derive(Debug)]
pub struct TimetableEntry {
    /// The journey.
    pub journey: Arc<Journey>,
    /// No customer's entry is later than this.
    pub end: Timestamp,
    /// Neither the journey nor its times have changed after this version.
    pub unchanged_since: DefinitionsVersion,
}

impl Timetable {
    /// `last_changed` maps each journey to the version that last changed it.
    pub(crate) fn new(set: &Definitions, last_changed: &BTreeMap<JourneyId, DefinitionsVersion>) -> Self {
        let entry = |journey: &Arc<Journey>| {
            let changed = last_changed.get(&journey.id).filter(|_| !set.interventions.contains_key(&journey.id));
            TimetableEntry {
                journey: Arc::clone(journey),
                end: last_entry(set, journey),
                unchanged_since: changed.copied().unwrap_or(set.version),
            }
        };
        let is_timed = |journey: &&Arc<Journey>| journey.entry.schedule.is_some() || journey.entry.existing.is_some();
        let mut entries: Vec<_> = set.journeys.values().filter(is_timed).map(entry).collect();
        entries.sort_by_key(|entry| Reverse(entry.end));
        let mut readers = ReadersByFact::default();
        for TimetableEntry { journey, .. } in &entries {
            let mut reads = journey.entry.customer_date().and_then(DueDate::reads).cloned().unwrap_or_default();
            if let Some(schedule) = &journey.entry.schedule {
                reads.merge(&schedule.candidates.reads);
            }
            readers.push(&reads);
        }
        let cutoff = set.scheduled_since.values().max().map_or(Timestamp::MIN, |at| saturating_add(*at, -LATE_MAX));
        let finished = entries.iter().filter(|entry| entry.end < cutoff).map(|entry| &entry.journey.id).collect();
        let selectors = Arc::new(crate::selectors::collect(set, &finished));
        Self { entries, readers, selectors }
    }

    /// Returns the journeys that a customer may enter at or after `instant`. They are at the first positions.
    pub fn open_at(&self, instant: Timestamp) -> &[TimetableEntry] {
        &self.entries[..self.entries.partition_point(|entry| entry.end >= instant)]
    }
}

/// Returns an upper bound of the journey's last entry in any time zone.
fn last_entry(set: &Definitions, journey: &Journey) -> Timestamp {
    let Some((broadcast, published)) = journey.entry.broadcast().zip(set.scheduled_since.get(&journey.id)) else {
        return Timestamp::MAX;
    };
    let margin =
        if broadcast.date.is_some() || broadcast.spread.is_some() { ZONE_MARGIN } else { SignedDuration::ZERO };
    let period = |hours| set.broadcast_period(journey, &TimeZone::fixed(tz::offset(hours)), *published);
    let ends = [-12, 14].into_iter().filter_map(period).map(|(_, last)| saturating_add(last, margin));
    ends.max().unwrap_or(Timestamp::MIN)
}
