//! Converts and formats counts and durations for the report.

use std::time::Duration;

/// Converts a count to a float. Exact up to 2⁵³, which no run reaches.
#[expect(clippy::cast_precision_loss, reason = "no run counts to 2⁵³")]
pub(crate) fn float(count: u64) -> f64 {
    count as f64
}

/// Microseconds as milliseconds.
pub(crate) fn milliseconds(microseconds: u64) -> f64 {
    float(microseconds) / 1_000.0
}

/// Converts a duration to microseconds, the unit of the histograms.
pub(crate) fn microseconds(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

/// Formats a number with fewer decimals the larger it is: 12345, 123, 12.3, 1.23, 0.0123.
pub(crate) fn format_number(number: f64) -> String {
    let decimals = match number.abs() {
        size if size >= 100.0 => 0,
        size if size >= 10.0 => 1,
        size if size >= 1.0 || size == 0.0 => 2,
        _ => 4,
    };
    format!("{number:.decimals$}")
}
