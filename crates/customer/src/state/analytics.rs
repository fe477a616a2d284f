//! Per-customer state for statistics. No decision depends on it.

use std::collections::BTreeMap;

use baton_model::ids::{EnrolmentId, SendId};
use baton_model::text_id::{CorrelationKey, MeasureId, SegmentId};
use jiff::Timestamp;

/// The part of the enrolments section that only statistics read.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AnalyticsState {
    /// For each enrolment, the journey's `compare` segments that the customer was in at entry, oldest first. Enrolments
    /// without any are absent.
    pub cohorts: Vec<(EnrolmentId, Vec<SegmentId>)>,
    /// For each `Measure` document and key, the running duration, or a marker that its first event has been counted.
    pub stopwatches: BTreeMap<(MeasureId, Option<CorrelationKey>), Stopwatch>,
    /// The links that were clicked in each message, oldest first.
    pub clicks: Vec<(SendId, String)>,
}

/// The start of a duration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stopwatch {
    /// When its event occurred.
    pub started_at: Timestamp,
    /// Whether the measured event has followed.
    pub is_completed: bool,
}

impl AnalyticsState {
    /// The most cohorts. The oldest of an ended enrolment is evicted first.
    pub const COHORTS_MAX: usize = 200;
    /// The most stopwatches. The oldest with a key is evicted first.
    pub const STOPWATCHES_MAX: usize = 500;
    /// The most clicks. A further click on an evicted link is counted again.
    pub const CLICKS_MAX: usize = 50;

    /// The compared segments that an enrolment began in.
    pub fn segments_of(&self, enrolment: EnrolmentId) -> &[SegmentId] {
        self.cohorts.iter().find(|(id, _)| *id == enrolment).map_or(&[], |(_, segments)| segments)
    }

    /// Whether a click on that link of a message was counted.
    pub fn has_clicked(&self, send: SendId, link: &str) -> bool {
        self.clicks.iter().any(|(id, known)| *id == send && known == link)
    }

    /// Adds what a merged customer had, as far as there is room. Of two stopwatches for the same thing, this customer's
    /// stays.
    pub(crate) fn absorb(&mut self, theirs: &Self) {
        self.cohorts.extend(theirs.cohorts.iter().take(Self::COHORTS_MAX.saturating_sub(self.cohorts.len())).cloned());
        self.clicks.extend(theirs.clicks.iter().take(Self::CLICKS_MAX.saturating_sub(self.clicks.len())).cloned());
        for (key, stopwatch) in
            theirs.stopwatches.iter().take(Self::STOPWATCHES_MAX.saturating_sub(self.stopwatches.len()))
        {
            self.stopwatches.entry(key.clone()).or_insert(*stopwatch);
        }
    }
}
