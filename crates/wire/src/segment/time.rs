//! Derives an event's time from the up to four timestamps of a Segment call.
//!
//! Segment's servers write `timestamp = receivedAt - (sentAt - originalTimestamp)`. If a call has passed through one,
//! its `timestamp` is already corrected, and `sentAt` must not be applied again. If it comes straight from a library,
//! `timestamp` is by the device's clock, and `sentAt` corrects it.

use jiff::Timestamp;
use serde_json::Value;

use super::CallError;

/// The timestamps of a call, as RFC 3339 strings if they are valid. An empty string means absent.
#[derive(Debug, Default)]
pub(super) struct CallTimes {
    pub timestamp: String,
    pub original: String,
    pub sent_at: String,
    pub received_at: String,
}

impl CallTimes {
    /// Returns the event's `timestamp` and `sent_at`.
    pub(super) fn into_event_times(self) -> (String, String) {
        let has_passed_server = !self.received_at.is_empty() || !self.original.is_empty();
        if !self.timestamp.is_empty() {
            let sent_at = if has_passed_server { String::new() } else { self.sent_at };
            return (self.timestamp, sent_at);
        }
        match corrected(&self.original, &self.sent_at, &self.received_at) {
            Some(timestamp) => (timestamp, String::new()),
            // Without another time, the event happened when it was received.
            None if self.original.is_empty() => (self.received_at, String::new()),
            None => (self.original, self.sent_at),
        }
    }
}

/// The original time by the clock of the server that received the call.
fn corrected(original: &str, sent_at: &str, received_at: &str) -> Option<String> {
    let [original, sent_at, received_at] = [original, sent_at, received_at].map(str::parse::<Timestamp>);
    let ahead = sent_at.ok()?.duration_since(received_at.ok()?);
    Some(original.ok()?.checked_sub(ahead).ok()?.to_string())
}

/// Returns a time as a string. A number is a Unix time in whichever unit puts it between 1973 and 2286.
pub(super) fn read(name: &str, value: Value) -> Result<String, CallError> {
    match value {
        Value::String(text) => Ok(text),
        Value::Number(number) => {
            let instant = number.as_f64().and_then(since_1970);
            let instant = instant.ok_or_else(|| CallError::NotUnixTime { field: name.to_owned(), number })?;
            Ok(instant.to_string())
        }
        other => Err(CallError::wrong_type(name, other, "a timestamp such as `2026-05-01T09:00:00Z`")),
    }
}

/// The instant so many seconds, milliseconds, microseconds or nanoseconds after 1970, to the millisecond.
pub fn since_1970(number: f64) -> Option<Timestamp> {
    let millis = match number {
        1e8..1e10 => number * 1e3,
        1e11..1e13 => number,
        1e14..1e16 => number / 1e3,
        1e17..1e19 => number / 1e6,
        _ => return None,
    };
    #[expect(clippy::cast_possible_truncation, reason = "it is below 2^53")]
    Timestamp::from_millisecond(millis.round() as i64).ok()
}
