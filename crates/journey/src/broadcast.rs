//! A broadcast: a schedule that fires once, at a time that its document names. Each customer enters it at most once.

use baton_model::span::CalendarSpan;
use baton_model::text_id::JourneyId;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::binding::ValueBinding;
use crate::definitions::Definitions;
use crate::digest::DocumentDigest;
use crate::due_date::DueDate;
use crate::journey::Journey;

/// The value of `at` for a broadcast that begins when it is published.
pub const NOW: &str = "now";

/// When the customers of a broadcast enter.
#[derive(Debug, Clone)]
pub struct Broadcast {
    /// A fixed date, or `None` for [`NOW`].
    pub date: Option<DueDate>,
    /// The period after that time over which the entries are spread.
    pub spread: Option<CalendarSpan>,
    /// Identifies its start, however that is spelt. A cancellation lasts until this changes.
    pub start: DocumentDigest,
}

impl Broadcast {
    pub(crate) fn new(date: Option<DueDate>, spread: Option<CalendarSpan>) -> Self {
        let mut broadcast = Self { date, spread, start: DocumentDigest::default() };
        // Hashing the start in two time zones distinguishes a local time from a fixed instant.
        for zone in [0, 1].map(|hours| TimeZone::fixed(jiff::tz::offset(hours))) {
            let start = broadcast.start_in(&zone, Timestamp::UNIX_EPOCH).unwrap_or_default();
            broadcast.start = broadcast.start.with(DocumentDigest(start.as_nanosecond().cast_unsigned()));
        }
        broadcast
    }

    /// Returns the start in `zone` according to the document, ignoring cancellation and resumption.
    pub(crate) fn start_in(&self, zone: &TimeZone, published: Timestamp) -> Option<Timestamp> {
        match &self.date {
            None => Some(published),
            Some(due @ DueDate { date: ValueBinding::Literal(date), .. }) => due.instant(date, published, zone),
            Some(_) => None,
        }
    }
}

/// The last time that a broadcast was cancelled, or resumed after that.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BroadcastIntervention {
    /// The [start](Broadcast::start) that it applies to.
    pub start: DocumentDigest,
    /// When the broadcast was resumed. `None` while it is cancelled.
    pub resumed_at: Option<Timestamp>,
}

impl Definitions {
    /// Whether a broadcast is cancelled. That outlasts its deletion.
    pub fn is_cancelled(&self, journey: &JourneyId) -> bool {
        self.interventions.get(journey).is_some_and(|it| it.resumed_at.is_none())
    }

    /// When a scheduled journey was last changed or resumed.
    pub fn scheduled_at(&self, journey: &JourneyId) -> Option<Timestamp> {
        self.scheduled_since.get(journey).copied().max(self.resumed_at(journey))
    }

    /// When the first and the last customer of a time zone enter a broadcast, unless it is cancelled.
    pub fn broadcast_period(
        &self,
        journey: &Journey,
        zone: &TimeZone,
        now: Timestamp,
    ) -> Option<(Timestamp, Timestamp)> {
        let broadcast = journey.entry.broadcast().filter(|_| !self.is_cancelled(&journey.id))?;
        let planned = broadcast.start_in(zone, self.scheduled_since.get(&journey.id).copied().unwrap_or(now))?;
        let first = self.resumed_at(&journey.id).map_or(planned, |resumed| resumed.max(planned));
        Some((first, broadcast.spread.map_or(first, |spread| spread.after(first, zone))))
    }

    fn resumed_at(&self, journey: &JourneyId) -> Option<Timestamp> {
        self.interventions.get(journey)?.resumed_at
    }
}
