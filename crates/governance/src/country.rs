//! Finds a customer's country, and the time zones of a country.
//!
//! The table is `zone1970.tab` of the time zone database (2025b, public domain), shipped unchanged with this crate,
//! because the database compiled into `jiff` has the zones' rules but not their countries.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use baton_model::profile::Profile;
use baton_model::value::Value;
use jiff::tz::TimeZone;

/// The time zones of each country, by country code.
static ZONES: LazyLock<BTreeMap<&'static str, Vec<TimeZone>>> =
    LazyLock::new(|| parse(include_str!("../data/zone1970.tab")));

/// Returns the time zones of a country (ISO 3166-1 alpha-2, upper case), or none if the code is unknown.
pub(crate) fn zones(country: &str) -> &'static [TimeZone] {
    ZONES.get(country).map_or(&[], Vec::as_slice)
}

/// Looks up a country's code by its English name, in `iso3166.tab` of the time zone database.
pub(crate) fn code_from_name(name: &str) -> Option<&'static str> {
    const OTHER_NAMES: [(&str, &str); 12] = [
        ("US", "USA"),
        ("US", "U.S."),
        ("US", "U.S.A."),
        ("US", "United States of America"),
        ("GB", "UK"),
        ("GB", "United Kingdom"),
        ("GB", "Great Britain"),
        ("KR", "South Korea"),
        ("AE", "UAE"),
        ("CZ", "Czechia"),
        ("RU", "Russian Federation"),
        ("TR", "Türkiye"),
    ];
    static CODES: LazyLock<BTreeMap<String, &str>> = LazyLock::new(|| {
        let rows = include_str!("../data/iso3166.tab").lines().filter(|line| !line.starts_with('#'));
        let names = rows.filter_map(|line| line.split_once('\t')).chain(OTHER_NAMES);
        names.map(|(code, name)| (name.replace('&', "and").to_lowercase(), code)).collect()
    });
    CODES.get(&name.replace('&', "and").to_lowercase()).copied()
}

/// Returns whether the table has this country code, ignoring case.
pub(crate) fn is_known(country: &str) -> bool {
    ZONES.contains_key(country.to_ascii_uppercase().as_str())
}

/// Returns the customer's country code in upper case. It is the first known country in the trait `address.country`, the
/// trait `locale`, and the locale last seen in an event.
///
/// The country determines where a national phone number leads. For a customer who has such a number, values from
/// unsigned (unauthenticated) events are therefore ignored.
pub fn from_profile(profile: &Profile) -> Option<String> {
    let trusted = (!profile.unsigned.is_empty() && profile.has_national_phone()).then(|| profile.trusted());
    let profile = trusted.as_ref().unwrap_or(profile);
    let address = profile.traits.get("address").and_then(|address| address.at(["country"])).and_then(Value::as_str);
    let stated = profile.text_trait("locale").and_then(region);
    let seen = profile.last_seen.locale.as_deref().and_then(region);
    let known = |country: &str| is_known(country).then(|| country.to_ascii_uppercase());
    [address.map(str::trim), stated, seen].into_iter().flatten().find_map(known)
}

/// Returns the region of a BCP 47 locale: the first two-letter part after the language, as in `zh-Hant-TW` or `en_US`.
fn region(locale: &str) -> Option<&str> {
    let mut parts = locale.split(['-', '_']).skip(1).take_while(|part| part.len() > 1);
    parts.find(|part| part.len() == 2 && part.bytes().all(|byte| byte.is_ascii_alphabetic()))
}

/// Parses `zone1970.tab`, whose tab-separated columns are countries, coordinates, zone and comments.
fn parse(table: &'static str) -> BTreeMap<&'static str, Vec<TimeZone>> {
    let mut zones: BTreeMap<&str, Vec<TimeZone>> = BTreeMap::new();
    for line in table.lines().filter(|line| !line.starts_with('#')) {
        let mut columns = line.split('\t');
        let (Some(countries), Some(name)) = (columns.next(), columns.nth(1)) else {
            continue;
        };
        let Some(zone) = baton_model::time::zone(name) else {
            continue;
        };
        for country in countries.split(',') {
            zones.entry(country).or_default().push(zone.clone());
        }
    }
    zones
}

#[cfg(test)]
mod tests;
