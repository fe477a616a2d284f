//! Call deadlines: the client's `grpc-timeout`, less a margin for the response to reach the client, and capped by a
//! server-side maximum.

use std::future::Future;
use std::time::Duration;

use tokio::time::Instant;
use tonic::metadata::MetadataMap;

use crate::request::RequestError;

/// The timeout of an ordinary call. It is longer than a leader election, so a call that exceeds it is stuck.
pub const CALL_TIMEOUT_MAX: Duration = Duration::from_secs(30);

/// The timeout of a cluster-wide call that scans every customer, or advances the test clock by months.
pub const SCAN_TIMEOUT_MAX: Duration = Duration::from_hours(1);

/// A tenth of the client's timeout, up to [`MARGIN_MAX`], is reserved for the response to reach the client.
const MARGIN_DIVISOR: u32 = 10;

const MARGIN_MAX: Duration = Duration::from_millis(100);

/// The most digits that gRPC allows in a timeout.
const DIGITS_MAX: usize = 8;

/// The instant by which a call must complete.
#[derive(Debug, Clone, Copy)]
pub struct CallDeadline(Instant);

impl CallDeadline {
    /// Returns the deadline of a call that starts now, from its `grpc-timeout` header.
    pub fn from_metadata(metadata: &MetadataMap, timeout_max: Duration) -> Result<Self, RequestError> {
        let requested = match metadata.get("grpc-timeout") {
            None => timeout_max,
            Some(value) => {
                let text = value.to_str().unwrap_or_default();
                parse_timeout(text).ok_or_else(|| RequestError::InvalidTimeout { text: text.to_owned() })?
            }
        };
        Ok(Self::after(subtract_margin(requested).min(timeout_max)))
    }

    /// Returns the deadline that is `duration` from now.
    pub fn after(duration: Duration) -> Self {
        Self(Instant::now() + duration)
    }

    /// Returns the earlier of this deadline and `duration` from now.
    #[must_use]
    pub fn at_most(self, duration: Duration) -> Self {
        Self(self.0.min(Instant::now() + duration))
    }

    /// Returns the remaining time, which is zero after the deadline.
    pub fn remaining(self) -> Duration {
        self.0.saturating_duration_since(Instant::now())
    }

    pub(crate) fn has_passed(self) -> bool {
        Instant::now() >= self.0
    }

    /// Awaits `work`. If the deadline passes first, drops `work` and returns an error.
    pub async fn run<T>(self, work: impl Future<Output = T>) -> Result<T, RequestError> {
        tokio::time::timeout_at(self.0, work).await.map_err(|_| RequestError::DeadlineExceeded)
    }
}

fn subtract_margin(timeout: Duration) -> Duration {
    timeout.saturating_sub((timeout / MARGIN_DIVISOR).min(MARGIN_MAX))
}

/// Parses a `grpc-timeout` value, such as `250m` for 250 ms.
fn parse_timeout(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    if digits.is_empty() || digits.len() > DIGITS_MAX || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let number: u64 = digits.parse().ok()?;
    match unit {
        "H" => Some(Duration::from_secs(number * 3600)),
        "M" => Some(Duration::from_secs(number * 60)),
        "S" => Some(Duration::from_secs(number)),
        "m" => Some(Duration::from_millis(number)),
        "u" => Some(Duration::from_micros(number)),
        "n" => Some(Duration::from_nanos(number)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grpc_timeout_headers_are_parsed() {
        let cases = [
            ("1H", Some(Duration::from_hours(1))),
            ("2M", Some(Duration::from_mins(2))),
            ("3S", Some(Duration::from_secs(3))),
            ("250m", Some(Duration::from_millis(250))),
            ("99999999u", Some(Duration::from_micros(99_999_999))),
            ("5n", Some(Duration::from_nanos(5))),
            ("", None),
            ("S", None),
            ("-1S", None),
            ("1.5S", None),
            ("123456789m", None),
            ("10", None),
            ("1ä", None),
        ];
        for (text, expected) in cases {
            assert_eq!(parse_timeout(text), expected, "{text}");
        }
    }

    #[test]
    fn the_margin_is_a_tenth_and_at_most_100_ms() {
        assert_eq!(subtract_margin(Duration::from_millis(200)), Duration::from_millis(180));
        assert_eq!(subtract_margin(Duration::from_secs(10)), Duration::from_millis(9_900));
        assert_eq!(subtract_margin(Duration::ZERO), Duration::ZERO);
    }
}
