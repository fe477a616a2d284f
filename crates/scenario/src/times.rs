//! Converts between the local times that a scenario writes and instants.

use anyhow::{Context, Result, bail};
use baton_model::span::CalendarSpan;
use jiff::civil::{Date, DateTime, Time};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ToSpan};

use super::expectation::TIME_TOLERANCE;

/// The instant that `text` names after `now`.
pub(crate) fn parse(text: &str, now: Timestamp, zone: &TimeZone) -> Result<Timestamp> {
    if let Some(span) = text.strip_prefix('+') {
        let span: CalendarSpan = span.parse()?;
        return Ok(span.after(now, zone));
    }
    if let Some(span) = text.strip_prefix('-') {
        return Ok(span.parse::<CalendarSpan>()?.before(now, zone));
    }
    if let Ok(instant) = text.parse::<Timestamp>() {
        return Ok(instant);
    }
    if let Ok(local) = text.parse::<DateTime>()
        && text.contains(':')
    {
        return Ok(zone.to_timestamp(local)?);
    }
    if let Ok(date) = text.parse::<Date>() {
        return Ok(zone.to_timestamp(date.at(0, 0, 0, 0))?);
    }
    let time: Time =
        text.parse().ok().with_context(|| format!("invalid time `{text}`: expected 09:00, +3d or 2024-01-08T09:00"))?;
    next_occurrence(time, now, zone)
}

/// The first instant not before `now` at which a clock in `zone` shows `time`.
fn next_occurrence(time: Time, now: Timestamp, zone: &TimeZone) -> Result<Timestamp> {
    let mut date = zone.to_datetime(now).date();
    for _ in 0..3 {
        let instant = zone.to_timestamp(date.to_datetime(time))?;
        if instant >= now {
            return Ok(instant);
        }
        date = date.checked_add(1.day())?;
    }
    bail!("no {time} after {now}")
}

/// Whether an instant is the one that `expected` names: `HH:MM` on the local clock, or a full time.
pub(crate) fn matches(expected: &str, instant: Timestamp, now: Timestamp, zone: &TimeZone) -> bool {
    let expected = match expected.parse::<Time>() {
        Ok(time) if !expected.contains('T') => {
            zone.to_timestamp(zone.to_datetime(instant).date().to_datetime(time)).ok()
        }
        _ => parse(expected, now, zone).ok(),
    };
    expected.is_some_and(|expected| is_close(instant, expected))
}

/// Whether `instant` is at `expected` or just after it. Each timer fires one millisecond late, so that events at its
/// deadline come first, and that adds up over a chain of steps.
fn is_close(instant: Timestamp, expected: Timestamp) -> bool {
    (SignedDuration::ZERO..=TIME_TOLERANCE).contains(&instant.duration_since(expected))
}

/// Formats an instant as a local time.
pub(crate) fn display(instant: Timestamp, zone: &TimeZone) -> String {
    let local = instant.to_zoned_datetime(zone.clone());
    let millis = if local.millisecond() == 0 { "" } else { "%.3f" };
    local.strftime(&format!("%a %Y-%m-%dT%H:%M:%S{millis}")).to_string()
}
