//! An error that lasts is one line a minute. The same again, of whichever shard or customer, is counted and told when the minute is over.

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

/// A warning or an error is told once in this time.
const ONCE_IN: Duration = Duration::from_mins(1);

/// So many different ones are known at a time. Further ones are all told.
const KNOWN_MAX: usize = 1_000;

/// How often it is looked which minutes are over, whenever something is logged.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Whom a line is about. An error is the same whoever has it.
const WHOM: [&str; 8] = ["caller", "customer", "epoch", "group", "replica", "send", "shard", "term"];

/// Lets each warning and error through once a minute.
#[derive(Default)]
pub(super) struct Repeats(Mutex<Known>);

#[derive(Default)]
struct Known {
    told: BTreeMap<u64, Told>,
    looked: Option<Instant>,
}

/// A line that was told.
struct Told {
    line: String,
    at: Instant,
    /// How often it came since.
    more: u64,
}

impl Known {
    /// Whether to tell a line now.
    fn take(&mut self, key: u64, line: &str, now: Instant) -> bool {
        if let Some(told) = self.told.get_mut(&key).filter(|told| now < told.at + ONCE_IN) {
            told.more += 1;
            return false;
        }
        if self.told.len() < KNOWN_MAX {
            self.told.insert(key, Told { line: line.to_owned(), at: now, more: 0 });
        }
        true
    }

    /// The lines whose minute is over and that came again in it, with how often. All of that age are forgotten.
    fn over(&mut self, now: Instant) -> Vec<(String, u64)> {
        if self.looked.is_some_and(|looked| now < looked + LOOK_EVERY) {
            return Vec::new();
        }
        self.looked = Some(now);
        let over = self.told.extract_if(.., |_, told| now >= told.at + ONCE_IN);
        over.filter(|(_, told)| told.more > 0).map(|(_, told)| (told.line, told.more)).collect()
    }
}

impl<S: Subscriber> Layer<S> for Repeats {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        let about = event.metadata();
        if about.target() == module_path!() {
            return true;
        }
        let now = Instant::now();
        let (is_told, over) = {
            let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            let over = known.over(now);
            let is_told = *about.level() > Level::WARN || {
                let words = Words::of(event);
                known.take(words.key(event), &words.line, now)
            };
            (is_told, over)
        };
        for (line, times) in over {
            tracing::warn!(times, line, "suppressed repeats of a log message within one minute");
        }
        is_told
    }
}

/// What an event says.
#[derive(Default)]
struct Words {
    line: String,
    /// The same without numbers, and without whom it is about.
    what: String,
}

impl Words {
    fn of(event: &Event<'_>) -> Self {
        let mut words = Self::default();
        event.record(&mut words);
        words.line.truncate(words.line.trim_end().len());
        words
    }

    fn key(&self, event: &Event<'_>) -> u64 {
        let mut hasher = DefaultHasher::new();
        event.metadata().callsite().hash(&mut hasher);
        self.what.hash(&mut hasher);
        hasher.finish()
    }
}

impl Visit for Words {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        let name = field.name();
        let text = if name == "message" { format!("{value:?}") } else { format!("{name}={value:?}") };
        // Writing to a text does not fail.
        let _ = write!(self.line, "{text} ");
        if !WHOM.contains(&name) {
            self.what.extend(text.chars().filter(|sign| !sign.is_ascii_digit()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_lasts_is_told_once_a_minute_with_how_often_it_came() {
        let mut known = Known::default();
        let began = Instant::now();
        let at = |seconds| began + Duration::from_secs(seconds);
        let taken: Vec<bool> = [0, 1, 30, 59].map(|second| known.take(7, "the disk fails", at(second))).into();
        assert_eq!(taken, [true, false, false, false]);
        assert!(known.take(8, "another one", at(59)), "it is told however often others come");
        assert_eq!(known.over(at(59)), []);
        assert_eq!(known.over(at(60)), [("the disk fails".to_owned(), 3)]);
        assert!(known.take(7, "the disk fails", at(61)));
        assert_eq!(known.over(at(200)), [], "neither came again");
        assert!(known.told.is_empty());
    }

    #[test]
    fn more_than_can_be_known_is_told() {
        let mut known = Known::default();
        let now = Instant::now();
        for key in 0..KNOWN_MAX as u64 {
            assert!(known.take(key, "", now));
        }
        assert!(known.take(u64::MAX, "", now) && known.take(u64::MAX, "", now));
        assert_eq!(known.told.len(), KNOWN_MAX);
    }
}
