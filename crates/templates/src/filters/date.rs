//! `| date: "%d %B %Y"`, or `| date: "%H:%M", "Europe/Berlin"`: an instant as text, in UTC or in a zone.
//!
//! The input is a timestamp, a date, seconds since 1970, or `now`: when the message goes out. A time that says no zone is one of the
//! zone it is printed in, so it keeps its hour. As in Liquid, what is no time is printed as it is.

use baton_model::time;
use jiff::civil::{DateTime, Time};
use jiff::fmt::strtime::{self, BrokenDownTime};
use jiff::fmt::{rfc2822, temporal};
use jiff::tz::TimeZone;
use jiff::{Timestamp, Zoned};

use super::{Input, Made};
use crate::value::Value;

/// Dates as people write them, besides those of ISO 8601. Those that could be read in two ways, such as `3/4/2026`, are not there.
const DATES: [&str; 5] = ["%B %d, %Y", "%b %d, %Y", "%d %B %Y", "%d %b %Y", "%Y/%m/%d"];

/// The most that one `%` directive prints, with padding. Parsing the input is charged as one more.
const DIRECTIVE_BYTES: usize = 256;

pub(super) fn date(input: &Input<'_>) -> Made {
    let format = input.argument(0).to_text();
    input.budget.each(1 + format.matches('%').count(), DIRECTIVE_BYTES)?;
    let zone = match input.argument(1) {
        Value::Nil => TimeZone::UTC,
        name => time::zone(&name.to_text()).ok_or_else(|| {
            format!("unknown time zone `{}`: expected an IANA name such as `Europe/Berlin`", name.to_text())
        })?,
    };
    let Some(instant) = instant(input, zone).filter(|_| !format.is_empty()) else { return Ok(input.value.clone()) };
    let text = strtime::format(&*format, &instant);
    text.map(Value::text).map_err(|error| format!("invalid date format `{format}`: {error}"))
}

fn instant(input: &Input<'_>, zone: TimeZone) -> Option<Zoned> {
    let seconds = |seconds| Timestamp::from_second(seconds).ok();
    let text = match &input.value {
        Value::Number(number) => return Some(seconds(number.cut())?.to_zoned(zone)),
        Value::Text(text) if ["now", "today"].contains(&&*text.to_ascii_lowercase()) => input.now?.to_text(),
        Value::Text(text) => text.trim().into(),
        _ => return None,
    };
    let exact = match text.parse() {
        Ok(number) => seconds(number),
        Err(_) => text.parse().ok().or_else(|| with_offset(&text)),
    };
    match exact {
        Some(instant) => Some(instant.to_zoned(zone)),
        None => civil(&text)?.to_zoned(zone).ok(),
    }
}

/// `Mon, 14 Mar 2026 10:00:00 +0100` and `2026-03-14 10:00:00 +0100`.
fn with_offset(text: &str) -> Option<Timestamp> {
    let plain = || BrokenDownTime::parse("%Y-%m-%d %H:%M:%S %z", text).ok()?.to_timestamp().ok();
    rfc2822::DateTimeParser::new().parse_timestamp(text).ok().or_else(plain)
}

/// A date, with a time or at midnight.
fn civil(text: &str) -> Option<DateTime> {
    temporal::DateTimeParser::new().parse_datetime(text).ok().or_else(|| {
        DATES.iter().find_map(|format| {
            let (date, length) = BrokenDownTime::parse_prefix(format, text).ok()?;
            let time = text[length..].trim_start();
            let time = if time.is_empty() { Time::midnight() } else { time.parse().ok()? };
            Some(date.to_date().ok()?.to_datetime(time))
        })
    })
}
