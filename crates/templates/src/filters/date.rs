//! The `date` filter, which formats a time in the zone of the message or in a given one:
//! `| date: "%H:%M", "Europe/Berlin"`.
//!
//! The input is a timestamp, a date, a Unix time in seconds, or `now`, the time of sending. A time without a zone is
//! read in the output zone, so it keeps its hour. As in Liquid, any other input is printed unchanged.

use baton_model::time;
use jiff::civil::{DateTime, Time};
use jiff::fmt::strtime::{self, BrokenDownTime};
use jiff::fmt::{rfc2822, temporal};
use jiff::tz::{Offset, TimeZone};
use jiff::{Timestamp, ZonedDateTime};

use super::{FilterInput, FilterResult};
use crate::value::LiquidValue;

/// The accepted date formats besides ISO 8601. Ambiguous ones, such as `3/4/2026`, are not accepted.
const DATE_FORMATS: [&str; 5] = ["%B %d, %Y", "%b %d, %Y", "%d %B %Y", "%d %b %Y", "%Y/%m/%d"];

/// The most that one `%` directive prints, with padding. Parsing the input is charged as one more.
pub(super) const DIRECTIVE_BYTES: usize = 256;

pub(super) fn date(input: &FilterInput<'_>) -> FilterResult {
    let format = input.argument(0).to_text();
    input.budget.charge_each(1 + format.matches('%').count(), DIRECTIVE_BYTES)?;
    let zone = output_zone(input, &format)?;
    let Some(instant) = instant(input, zone).filter(|_| !format.is_empty()) else { return Ok(input.value.clone()) };
    let text = strtime::format(&*format, &instant);
    text.map(LiquidValue::text).map_err(|error| format!("invalid date format `{format}`: {error}"))
}

/// Returns the zone in which a format prints the input: that of the second argument, or else that of the message.
pub(super) fn output_zone(input: &FilterInput<'_>, format: &str) -> Result<TimeZone, String> {
    if !input.argument(1).is_nil() {
        let name = input.argument(1).to_text();
        return time::zone(&name)
            .ok_or_else(|| format!("unknown time zone `{name}`: expected an IANA name such as `Europe/Berlin`"));
    }
    let text = input.value.to_text();
    let is_day = !input.prints_times && !prints_time(format) && is_midnight_utc(&text, input);
    if is_day || names_utc(format) {
        return Ok(TimeZone::UTC);
    }
    // UTC usually means that no zone is known, so a time then keeps the offset that it was written in.
    let known = time::zone(&input.message_field("timezone")).filter(|zone| zone.iana_name() != Some("UTC"));
    let written = || Some(temporal::Pieces::parse(text.trim()).ok()?.to_numeric_offset()?.to_time_zone());
    Ok(known.or_else(written).unwrap_or(TimeZone::UTC))
}

/// Whether a value is midnight UTC, which is how most languages write a day without a time. The time of sending is no
/// such day, and neither is a Unix time that may have been computed from it.
fn is_midnight_utc(text: &str, input: &FilterInput<'_>) -> bool {
    const DAY_SECONDS: i64 = 24 * 60 * 60;
    let now = input.now.map(LiquidValue::to_text);
    let Ok(seconds) = text.trim().parse::<i64>() else {
        let Ok(pieces) = temporal::Pieces::parse(text.trim()) else { return false };
        let is_utc = pieces.to_numeric_offset().is_some_and(Offset::is_zero);
        return is_utc && pieces.time() == Some(Time::midnight()) && now.as_deref() != Some(text);
    };
    let now = now.and_then(|now| now.parse::<Timestamp>().ok());
    seconds % DAY_SECONDS == 0 && now.is_none_or(|now| now.as_second() % DAY_SECONDS != 0)
}

/// Whether a format has a directive with one of these letters.
pub(crate) fn has_directive(format: &str, letters: &str) -> bool {
    let mut directives = format.split('%').skip(1).filter_map(|rest| rest.chars().find(char::is_ascii_alphabetic));
    directives.any(|letter| letters.contains(letter))
}

/// Whether a format prints the time of day.
pub(crate) fn prints_time(format: &str) -> bool {
    has_directive(format, "HIklRrTXc")
}

/// Whether the literal text of a format says that the time is in UTC, as in `%H:%M UTC` or `%Y%m%dT%H%M%SZ`.
fn names_utc(format: &str) -> bool {
    let has_zulu = format.match_indices('Z').any(|(at, _)| {
        matches!(
            format.as_bytes()[..at],
            [.., b'%', b'M' | b'S' | b'T' | b'R' | b'L' | b'N' | b'f'] | [.., b'0'..=b'9' | b'.', b'N' | b'f' | b'0']
        )
    });
    has_zulu
        || (["UTC", "GMT", "+00:00", "+0000"].iter().any(|name| format.contains(name)) && !has_directive(format, "z"))
}

pub(super) fn instant(input: &FilterInput<'_>, zone: TimeZone) -> Option<ZonedDateTime> {
    let seconds = |seconds| Timestamp::from_second(seconds).ok();
    let text = match &input.value {
        LiquidValue::Number(number) => return Some(seconds(number.truncate())?.to_zoned_datetime(zone)),
        LiquidValue::Text(text) if ["now", "today"].contains(&&*text.to_ascii_lowercase()) => input.now?.to_text(),
        LiquidValue::Text(text) => text.trim().into(),
        _ => return None,
    };
    let exact = match text.parse() {
        Ok(number) => seconds(number),
        Err(_) => text.parse().ok().or_else(|| with_offset(&text)),
    };
    match exact {
        Some(instant) => Some(instant.to_zoned_datetime(zone)),
        None => civil(&text)?.to_zoned_datetime(zone).ok(),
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
        DATE_FORMATS.iter().find_map(|format| {
            let (date, length) = BrokenDownTime::parse_prefix(format, text).ok()?;
            let time = text[length..].trim_start();
            let time = if time.is_empty() { Time::midnight() } else { time.parse().ok()? };
            Some(date.to_date().ok()?.to_datetime(time))
        })
    })
}
