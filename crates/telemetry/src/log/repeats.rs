//! Limits a recurring warning or error to one log line a minute. Repeats, even for another shard or customer, are
//! counted and reported when the minute is over.

use std::collections::BTreeMap;
use std::fmt::{Debug, Write};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;

/// How long the repeats of a logged line are suppressed.
const SUPPRESSION_WINDOW: Duration = Duration::from_mins(1);

/// The number of distinct lines that are tracked. Further lines are never suppressed.
const TRACKED_LINES_MAX: usize = 1_000;

/// The minimum time between checks for expired windows, which run when something is logged.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// Fields that identify a line's subject. They are ignored when lines are compared.
const SUBJECT_FIELDS: [&str; 8] = ["caller", "customer", "epoch", "group", "replica", "send", "shard", "term"];

/// The field whose number matters when lines are compared, so that the failure of one node does not hide another's.
const NODE_FIELD: &str = "node";

/// Lets each warning and error through once a minute.
#[derive(Default)]
pub(super) struct RepeatFilter(Mutex<RepeatTracker>);

#[derive(Default)]
struct RepeatTracker {
    logged: BTreeMap<u64, LoggedLine>,
    swept_at: Option<Instant>,
}

/// A line whose repeats are being suppressed.
struct LoggedLine {
    line: String,
    at: Instant,
    /// The number of repeats since it was logged.
    repeats: u64,
}

impl RepeatTracker {
    /// Records an occurrence of a line, and returns whether to log it.
    fn should_log(&mut self, key: u64, line: &str, now: Instant) -> bool {
        if let Some(logged) = self.logged.get_mut(&key).filter(|logged| now < logged.at + SUPPRESSION_WINDOW) {
            logged.repeats += 1;
            return false;
        }
        if self.logged.len() < TRACKED_LINES_MAX {
            self.logged.insert(key, LoggedLine { line: line.to_owned(), at: now, repeats: 0 });
        }
        true
    }

    /// Forgets the lines whose window has expired, and returns those that were repeated, with their counts.
    fn take_expired(&mut self, now: Instant) -> Vec<(String, u64)> {
        if self.swept_at.is_some_and(|swept_at| now < swept_at + SWEEP_INTERVAL) {
            return Vec::new();
        }
        self.swept_at = Some(now);
        let expired = self.logged.extract_if(.., |_, logged| now >= logged.at + SUPPRESSION_WINDOW);
        expired.filter(|(_, logged)| logged.repeats > 0).map(|(_, logged)| (logged.line, logged.repeats)).collect()
    }
}

impl<S: Subscriber> Layer<S> for RepeatFilter {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        let about = event.metadata();
        if about.target() == module_path!() {
            return true;
        }
        let now = Instant::now();
        let (should_log, expired) = {
            let mut tracker = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            let expired = tracker.take_expired(now);
            let should_log = *about.level() > Level::WARN || {
                let words = EventText::from_event(event);
                tracker.should_log(words.key(event), &words.line, now)
            };
            (should_log, expired)
        };
        for (line, times) in expired {
            tracing::warn!(times, line, "suppressed repeats of a log message within one minute");
        }
        should_log
    }
}

/// The formatted fields of a `tracing` event.
#[derive(Default)]
struct EventText {
    line: String,
    /// The line without subject fields and without numbers other than the node's, for comparison.
    normalised: String,
}

impl EventText {
    fn from_event(event: &Event<'_>) -> Self {
        let mut words = Self::default();
        event.record(&mut words);
        words.line.truncate(words.line.trim_end().len());
        words
    }

    fn key(&self, event: &Event<'_>) -> u64 {
        let mut hasher = DefaultHasher::new();
        event.metadata().callsite().hash(&mut hasher);
        self.normalised.hash(&mut hasher);
        hasher.finish()
    }
}

impl Visit for EventText {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        let name = field.name();
        let text = if name == "message" { format!("{value:?}") } else { format!("{name}={value:?}") };
        // Writing to a `String` cannot fail.
        let _ = write!(self.line, "{text} ");
        if name == NODE_FIELD {
            self.normalised.push_str(&text);
        } else if !SUBJECT_FIELDS.contains(&name) {
            self.normalised.extend(text.chars().filter(|sign| !sign.is_ascii_digit()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_line_is_logged_once_a_minute_with_its_count() {
        let mut tracker = RepeatTracker::default();
        let began = Instant::now();
        let at = |seconds| began + Duration::from_secs(seconds);
        let taken: Vec<bool> = [0, 1, 30, 59].map(|second| tracker.should_log(7, "the disk fails", at(second))).into();
        assert_eq!(taken, [true, false, false, false]);
        assert!(tracker.should_log(8, "another one", at(59)), "repeats of one error do not suppress another");
        assert_eq!(tracker.take_expired(at(59)), []);
        assert_eq!(tracker.take_expired(at(60)), [("the disk fails".to_owned(), 3)]);
        assert!(tracker.should_log(7, "the disk fails", at(61)));
        assert_eq!(tracker.take_expired(at(200)), [], "neither error was repeated");
        assert!(tracker.logged.is_empty());
    }

    #[test]
    fn lines_beyond_the_tracking_limit_are_logged() {
        let mut tracker = RepeatTracker::default();
        let now = Instant::now();
        for key in 0..TRACKED_LINES_MAX as u64 {
            assert!(tracker.should_log(key, "", now));
        }
        assert!(tracker.should_log(u64::MAX, "", now) && tracker.should_log(u64::MAX, "", now));
        assert_eq!(tracker.logged.len(), TRACKED_LINES_MAX);
    }
}
