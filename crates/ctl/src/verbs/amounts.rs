//! Money and durations in tables.

use std::time::Duration;

use baton_model::number::format_duration;

/// Formats an amount with two decimals, or six if it is below 0.01.
pub(super) fn money(amount: f64) -> String {
    if amount == 0.0 || amount.abs() >= 0.01 { format!("{amount:.2}") } else { format!("{amount:.6}") }
}

/// Formats a measured time. Below a minute, it keeps tenths of a second.
pub(super) fn duration(seconds: f64) -> String {
    match Duration::try_from_secs_f64(seconds.round()) {
        Ok(whole) if seconds >= 60.0 => format_duration(whole.as_secs()),
        _ => format!("{}s", (seconds * 10.0).round() / 10.0),
    }
}
