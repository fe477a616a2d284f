//! What statistics must remember of a customer. Nothing that is decided depends on this.

use std::collections::BTreeMap;

use baton_model::ids::{EnrolmentId, SendId};
use baton_model::text_id::{CorrelationKey, MeasureId, SegmentId};
use jiff::Timestamp;

/// The part of the enrolments section that only statistics read.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Analytics {
    /// The compared segments that each enrolment began in, oldest first. An enrolment that was in none is absent.
    pub cohorts: Vec<(EnrolmentId, Vec<SegmentId>)>,
    /// What measures wait for, or have seen once.
    pub stopwatches: BTreeMap<(MeasureId, Option<CorrelationKey>), Stopwatch>,
    /// The links that were clicked in each message, oldest first.
    pub clicks: Vec<(SendId, String)>,
}

/// The start of a duration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stopwatch {
    /// When its event occurred.
    pub started_at: Timestamp,
    /// The measured event has followed.
    pub is_completed: bool,
}

impl Analytics {
    /// The most cohorts; the oldest of an ended enrolment leaves first.
    pub const COHORTS_MAX: usize = 200;
    /// The most stopwatches; the oldest with a key leaves first.
    pub const STOPWATCHES_MAX: usize = 500;
    /// The most clicks. A further click on a link that has left is counted again.
    pub const CLICKS_MAX: usize = 50;

    /// The compared segments that an enrolment began in.
    pub fn segments_of(&self, enrolment: EnrolmentId) -> &[SegmentId] {
        self.cohorts.iter().find(|(id, _)| *id == enrolment).map_or(&[], |(_, segments)| segments)
    }

    /// Whether a click on that link of a message was counted.
    pub fn has_clicked(&self, send: SendId, link: &str) -> bool {
        self.clicks.iter().any(|(id, known)| *id == send && known == link)
    }

    /// Adds what a merged customer had, as far as there is room. Of two stopwatches for the same thing, this customer's stays.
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
