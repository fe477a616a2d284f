//! Time zones as systems and people write them who do not write the name of IANA: offsets (`GMT+2`, `+02:00`), the names of Windows
//! (`W. Europe Standard Time`) and labels of a list to choose from (`(GMT+01:00) Berlin`).
//!
//! A place stands for its zone, which knows summer time; an offset counts where no place is known. What the names of Windows mean and
//! which places belong to them is in a table of CLDR beside this crate.

use jiff::tz::{Offset, TimeZone, TimeZoneDatabase};

use super::from_millis;

/// The longest text that is looked at; labels are shorter.
const BYTES_MAX: usize = 200;

/// Name of Windows, IANA name, places; apart by tabs.
static WINDOWS: &str = include_str!("../../data/windows_zones.tsv");

/// The continents and oceans whose zones are named after cities. Those of Australia are named after its states as well, of which some
/// have the name of a point of the compass; its cities are in the table.
const REGIONS: [&str; 7] = ["Europe", "America", "Asia", "Africa", "Atlantic", "Indian", "Pacific"];

/// A winter and a summer, in milliseconds since 1970: 1 January and 1 July 2025.
const SEASONS: [i64; 2] = [1_735_689_600_000, 1_751_328_000_000];

/// Labels are older than what some countries have decided since. So a place is the one that is meant if its clock differs by no more
/// seconds from the offset beside it; there are places of one name far from each other.
const OUTDATED_MAX: i32 = 3600;

/// The zone that a text means, if it can be told.
pub(super) fn read(text: &str) -> Option<TimeZone> {
    let text = text.trim_matches(|character: char| character.is_whitespace() || character == '\u{feff}');
    if text.is_empty() || text.len() > BYTES_MAX {
        return None;
    }
    let offset = || offset(text).map(TimeZone::fixed);
    iana(text).or_else(offset).or_else(|| in_table(text).next()).or_else(|| label(text))
}

/// The zone of an IANA name, also of one with spaces in it, or written as `europe_slash_berlin`.
fn iana(name: &str) -> Option<TimeZone> {
    let name = name.replace(char::is_whitespace, "_").replace("_slash_", "/");
    TimeZoneDatabase::bundled().get(&name).ok().filter(|zone| !zone.is_unknown())
}

/// What `+02:00`, `UTC+2`, `GMT -0530` or `Z` says. Plus is ahead of UTC, unlike in the IANA name `Etc/GMT+2`.
fn offset(text: &str) -> Option<Offset> {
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

/// What a label says: the zone that it names, else that of a place in it, else the offset in it.
fn label(text: &str) -> Option<TimeZone> {
    let parts = || text.split(['(', ')']).map(str::trim).filter(|part| !part.is_empty());
    if let Some(zone) = parts().filter(|part| part.contains('/')).find_map(iana) {
        return Some(zone);
    }
    let names = parts().flat_map(|part| part.split([',', ':', ';'])).map(str::trim);
    let mut zones = names.flat_map(|name| city(name).into_iter().chain(in_table(name)));
    let Some(said) = parts().find_map(offset) else {
        return zones.next();
    };
    let away = |zone: &TimeZone| {
        let in_season = |at: i64| (zone.to_offset(from_millis(at)).seconds() - said.seconds()).abs();
        SEASONS.map(in_season).into_iter().min().unwrap_or(i32::MAX)
    };
    let meant = zones.filter(|zone| away(zone) <= OUTDATED_MAX).min_by_key(|zone| away(zone));
    Some(meant.unwrap_or_else(|| TimeZone::fixed(said)))
}

/// The zone that is named after a city.
fn city(name: &str) -> Option<TimeZone> {
    REGIONS.into_iter().find_map(|region| iana(&format!("{region}/{name}")))
}

/// The zones that Windows gives that name, or in whose labels it stands as a place. In summer the names of zones are others.
fn in_table(name: &str) -> impl Iterator<Item = TimeZone> {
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
        names.any(|known| !known.is_empty() && known.eq_ignore_ascii_case(&name)).then(|| iana(zone)).flatten()
    })
}

#[cfg(test)]
mod tests;
