//! Detects that reads of a replica's rows keep failing. Each reader sees only its own error, so the failures are
//! collected here.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use baton_ports::record_store::{KeyRange, RecordError, Records, Rows};
use bytes::Bytes;
use tokio::time::Instant;

use super::GroupHandle;

/// Failures further apart than this belong to different streaks.
const STREAK_GAP_MAX: Duration = Duration::from_secs(2);

/// A shorter streak may be a coincidence, and is not reported.
const FAILURES_MIN: u32 = 3;

/// Tracks the latest streak of read failures of one replica.
#[derive(Debug, Default)]
pub(crate) struct ReadFailureTracker(Mutex<Option<FailureStreak>>);

#[derive(Debug, Clone)]
struct FailureStreak {
    since: Instant,
    last: Instant,
    count: u32,
    reason: String,
}

impl ReadFailureTracker {
    /// Records a failed read.
    pub(crate) fn record(&self, error: &RecordError) {
        self.record_at(Instant::now(), &format_error_chain(error));
    }

    fn record_at(&self, now: Instant, reason: &str) {
        let mut streak = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match streak.as_mut().filter(|streak| now < streak.last + STREAK_GAP_MAX) {
            Some(streak) => (streak.last, streak.count) = (now, streak.count + 1),
            None => *streak = Some(FailureStreak { since: now, last: now, count: 1, reason: reason.to_owned() }),
        }
    }

    /// Returns the first error of the streak, if the streak has lasted at least `min` and is still going.
    fn persistent_failure(&self, now: Instant, min: Duration) -> Option<String> {
        let streak = self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()?;
        let is_persistent =
            now < streak.last + STREAK_GAP_MAX && streak.last >= streak.since + min && streak.count >= FAILURES_MIN;
        is_persistent.then_some(streak.reason)
    }
}

impl GroupHandle {
    /// Returns the error message if reads of this replica have failed repeatedly for at least `min`, and still do.
    pub fn persistent_read_failure(&self, min: Duration) -> Option<String> {
        self.inner.read_failures.persistent_failure(Instant::now(), min)
    }
}

/// A view of rows that reports every read error to a [`ReadFailureTracker`].
pub(crate) struct MonitoredRecords<'r> {
    pub(crate) records: &'r dyn Records,
    pub(crate) read_failures: &'r Arc<ReadFailureTracker>,
}

impl Records for MonitoredRecords<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RecordError> {
        self.records.get(key).inspect_err(|error| self.read_failures.record(error))
    }

    fn range(&self, range: KeyRange) -> Rows {
        let tracker = Arc::clone(self.read_failures);
        Box::new(self.records.range(range).inspect(move |row| {
            if let Err(error) = row {
                tracker.record(error);
            }
        }))
    }
}

/// Formats an error with all its sources.
fn format_error_chain(error: &dyn std::error::Error) -> String {
    let cause = error.source().map_or_default(|cause| format!(": {}", format_error_chain(cause)));
    format!("{error}{cause}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_sustained_failures_are_reported() {
        let began = Instant::now();
        let at = |millis| began + Duration::from_millis(millis);
        let check = |failures: &[u64], now, expected: Option<&str>| {
            let tracker = ReadFailureTracker::default();
            for millis in failures {
                tracker.record_at(at(*millis), "too many files");
            }
            assert_eq!(
                tracker.persistent_failure(at(now), Duration::from_secs(1)).as_deref(),
                expected,
                "{failures:?} at {now}"
            );
        };
        check(&[], 0, None);
        check(&[0, 1, 2, 3], 3, None);
        check(&[0, 1_500], 1_500, None);
        check(&[0, 500, 1_000], 1_000, Some("too many files"));
        check(&[0, 500, 1_000], 3_000, None);
        check(&[0, 5_000, 10_000, 10_100], 10_100, None);
    }
}
