//! Parses time zones that are not exact IANA names: offsets (`GMT+2`, `+02:00`), Windows names
//! (`W. Europe Standard Time`) and labels from drop-down lists (`(GMT+01:00) Berlin`).
//!
//! A known place takes precedence over an offset, because its zone includes daylight saving time. The Windows names and
//! their places come from a CLDR table in the crate's `data` directory.

use jiff::tz::{Offset, TimeZone, TimeZoneDatabase};

use super::from_millis;

/// Longer input is rejected. Real labels are shorter.
const BYTES_MAX: usize = 200;

/// Tab-separated columns: Windows name, IANA name, places.
static WINDOWS: &str = include_str!("../../data/windows_zones.tsv");

/// The IANA regions whose zones are named after cities. Australia is left out, because it also has zones such as
/// `Australia/West`. Its cities are in the Windows table.
const REGIONS: [&str; 7] = ["Europe", "America", "Asia", "Africa", "Atlantic", "Indian", "Pacific"];

/// One time in winter and one in summer, in milliseconds since the Unix epoch: 1 January and 1 July 2025.
const SEASONS: [i64; 2] = [1_735_689_600_000, 1_751_328_000_000];

/// How far a place's offset may differ from the offset in its label. Some tolerance is needed because labels become
/// outdated, and a limit because distant places can share a name.
const OFFSET_DIFFERENCE_SECONDS_MAX: i32 = 3600;

/// Parses a time zone in any supported notation.
pub(super) fn parse(text: &str) -> Option<TimeZone> {
    let text = text.trim_matches(|character: char| character.is_whitespace() || character == '\u{feff}');
    if text.is_empty() || text.len() > BYTES_MAX {
        return None;
    }
    let offset = || parse_offset(text).map(TimeZone::fixed);
    parse_iana(text).or_else(offset).or_else(|| windows_zones(text).next()).or_else(|| parse_label(text))
}

/// Parses an IANA name, which may contain spaces or be written as `europe_slash_berlin`.
fn parse_iana(name: &str) -> Option<TimeZone> {
    let name = name.replace(char::is_whitespace, "_").replace("_slash_", "/");
    TimeZoneDatabase::bundled().get(&name).ok().filter(|zone| !zone.is_unknown())
}

/// Parses an offset such as `+02:00`, `UTC+2`, `GMT -0530` or `Z`. Plus is ahead of UTC, unlike in the IANA name
/// `Etc/GMT+2`.
fn parse_offset(text: &str) -> Option<Offset> {
    if text.eq_ignore_ascii_case("z") {
        return Some(Offset::UTC);
    }
    let after = |name: &str| text.split_at_checked(name.len()).filter(|(start, _)| start.eq_ignore_ascii_case(name));
    let named = ["UTC", "GMT"].into_iter().find_map(after).map(|(_, rest)| rest.trim_start());
    let mut rest = named.unwrap_or(text).chars();
    let sign = match rest.next() {
        Some('+' | '±') => 1,
        Some('-' | '−') => -1,
        Some(_) => return None,
        None => return named.map(|_| Offset::UTC),
    };
    let digits = rest.as_str().trim_start();
    let without_colon = || digits.split_at_checked(digits.len().checked_sub(2)?).filter(|(hours, _)| !hours.is_empty());
    let (hours, minutes) = digits.split_once(':').or_else(without_colon).unwrap_or((digits, "0"));
    let number = |digits: &str| digits.parse::<i32>().ok().filter(|_| digits.bytes().all(|byte| byte.is_ascii_digit()));
    let hours = number(hours)?;
    let minutes = number(minutes)?;
    // The clocks that are furthest from UTC are 14 hours ahead.
    let exists = hours <= 14 && minutes < 60;
    exists.then(|| Offset::from_seconds(sign * (hours * 3600 + minutes * 60)).ok()).flatten()
}

/// Parses a label by the IANA name in it, or else by a place, or else by its offset.
fn parse_label(text: &str) -> Option<TimeZone> {
    let parts = || text.split(['(', ')']).map(str::trim).filter(|part| !part.is_empty());
    if let Some(zone) = parts().filter(|part| part.contains('/')).find_map(parse_iana) {
        return Some(zone);
    }
    let names = parts().flat_map(|part| part.split([',', ':', ';'])).map(str::trim);
    let mut zones = names.flat_map(|name| city_zone(name).into_iter().chain(windows_zones(name)));
    let Some(label_offset) = parts().find_map(parse_offset) else {
        return zones.next();
    };
    let difference = |zone: &TimeZone| {
        let in_season = |at: i64| (zone.to_offset(from_millis(at)).seconds() - label_offset.seconds()).abs();
        SEASONS.map(in_season).into_iter().min().unwrap_or(i32::MAX)
    };
    let closest =
        zones.filter(|zone| difference(zone) <= OFFSET_DIFFERENCE_SECONDS_MAX).min_by_key(|zone| difference(zone));
    Some(closest.unwrap_or_else(|| TimeZone::fixed(label_offset)))
}

/// Returns the zone that is named after a city.
fn city_zone(name: &str) -> Option<TimeZone> {
    REGIONS.into_iter().find_map(|region| parse_iana(&format!("{region}/{name}")))
}

/// Returns the zones that have `name` as their Windows name or as one of their places. Daylight saving names are mapped
/// to standard names first.
fn windows_zones(name: &str) -> impl Iterator<Item = TimeZone> {
    let summer = ["Daylight Time", "Summer Time"].into_iter().find_map(|end| {
        let (start, _) = name
            .split_at_checked(name.len().checked_sub(end.len())?)
            .filter(|(_, rest)| rest.eq_ignore_ascii_case(end))?;
        Some(format!("{start}Standard Time"))
    });
    let name = summer.unwrap_or_else(|| name.to_owned());
    WINDOWS.lines().filter(|line| !line.starts_with('#')).filter_map(move |line| {
        let mut columns = line.split('\t');
        let windows = columns.next()?;
        let zone = columns.next()?;
        let places = columns.next().unwrap_or("");
        let mut names = places.split([',', '(']).map(str::trim).chain([windows]);
        names.any(|known| !known.is_empty() && known.eq_ignore_ascii_case(&name)).then(|| parse_iana(zone)).flatten()
    })
}

#[cfg(test)]
mod tests;
