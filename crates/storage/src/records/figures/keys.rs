//! The keys of figures, behind kind 0x36:
//!
//! ```text
//! 0x01                                          the last entry that is folded
//! 0x02 depth grain scope 0x00 time version      a page
//! 0x03 number                                   an entry of the journal
//! ```
//!
//! The scope is empty for customers, the id of a journey, or a control character and the id of a measure, a segment or a policy.
//! The time of a day is `yyyymmdd`, that of an hour its first second, and that of a total 0.

use std::ops::Range;

use baton_model::ids::DefinitionsVersion;
use baton_ports::record_store::KeyRange;
use baton_stats::{Depth, Page, Period, Scope, Subject};
use bytes::Bytes;
use jiff::Timestamp;
use jiff::civil::Date;

use super::Whose;
use crate::records::MalformedKey;
use crate::records::key::{Kind, prefix, put_text};

const FOLDED: u8 = 1;
const PAGES: u8 = 2;
const JOURNAL: u8 = 3;

/// What the scopes of a measure, a segment and a policy begin with. Ids hold no control characters.
const MEASURE: char = '\u{1}';
const SEGMENT: char = '\u{2}';
const POLICY: char = '\u{3}';

pub(super) fn folded() -> Bytes {
    part(FOLDED).into()
}

pub(super) fn entry(number: u64) -> Bytes {
    [part(JOURNAL).as_slice(), &number.to_be_bytes()].concat().into()
}

pub(super) fn journal_behind(number: u64) -> KeyRange {
    KeyRange::prefix(part(JOURNAL)).after(entry(number))
}

pub(super) fn is_entry(key: &[u8]) -> bool {
    key.starts_with(&part(JOURNAL))
}

pub(super) fn read_entry(key: &[u8]) -> Result<u64, MalformedKey> {
    let number = key.get(part(JOURNAL).len()..).and_then(|number| number.try_into().ok());
    number.map(u64::from_be_bytes).ok_or_else(|| MalformedKey::new("statistics", key))
}

pub(super) fn page(page: &Page) -> Bytes {
    let start = start_of(page.depth, &page.subject.scope, page.period);
    [start.as_slice(), &page.subject.version.0.to_be_bytes()].concat().into()
}

pub(super) fn totals(depth: Depth, whose: Whose<'_>) -> KeyRange {
    KeyRange::prefix(match whose {
        Whose::All => pages(depth, Period::Total),
        Whose::Of(scope) => pages_of(depth, scope, Period::Total),
    })
}

/// The pages of some days, or of some hours.
pub(super) fn within(depth: Depth, scope: &Scope, periods: &Range<Period>) -> KeyRange {
    KeyRange::between(start_of(depth, scope, periods.start), start_of(depth, scope, periods.end))
}

/// The pages of the days before a day, or of the hours before an hour.
pub(super) fn before(depth: Depth, scope: &Scope, period: Period) -> KeyRange {
    KeyRange::between(pages_of(depth, scope, period), start_of(depth, scope, period))
}

pub(super) fn read_page(key: &[u8]) -> Result<Page, MalformedKey> {
    let read = || {
        let ([depth, grain], rest) = key.get(part(PAGES).len()..)?.split_first_chunk()?;
        let (rest, version) = rest.split_last_chunk()?;
        let (scope, time) = rest.split_last_chunk()?;
        let scope = str::from_utf8(scope.strip_suffix(&[0])?).ok()?;
        let time = i64::from_be_bytes(*time) ^ i64::MIN;
        let scope = match scope.chars().next() {
            None => Scope::Customers,
            Some(MEASURE) => Scope::Measure(scope[1..].parse().ok()?),
            Some(SEGMENT) => Scope::Segment(scope[1..].parse().ok()?),
            Some(POLICY) => Scope::Policy(scope[1..].parse().ok()?),
            Some(_) => Scope::Journey(scope.parse().ok()?),
        };
        let period = match grain {
            1 => Period::Total,
            2 => Period::Day(date(time)?),
            3 => Period::Hour(Timestamp::from_second(time).ok()?),
            _ => return None,
        };
        let depth = [Depth::Journey, Depth::Steps].into_iter().find(|known| depth_byte(*known) == *depth)?;
        Some(Page {
            depth,
            period,
            subject: Subject { scope, version: DefinitionsVersion(u64::from_be_bytes(*version)) },
        })
    };
    read().ok_or_else(|| MalformedKey::new("statistics", key))
}

fn date(time: i64) -> Option<Date> {
    let year = time.div_euclid(10_000);
    let rest = time.rem_euclid(10_000);
    Date::new(year.try_into().ok()?, (rest / 100).try_into().ok()?, (rest % 100).try_into().ok()?).ok()
}

fn start_of(depth: Depth, scope: &Scope, period: Period) -> Vec<u8> {
    let time = match period {
        Period::Total => 0,
        Period::Day(day) => i64::from(day.year()) * 10_000 + i64::from(day.month()) * 100 + i64::from(day.day()),
        Period::Hour(start) => start.as_second(),
    };
    [pages_of(depth, scope, period).as_slice(), &(time ^ i64::MIN).to_be_bytes()].concat()
}

/// What a scope's pages begin with whose periods are as long as that one.
fn pages_of(depth: Depth, scope: &Scope, like: Period) -> Vec<u8> {
    let mut key = pages(depth, like);
    let (mark, id) = match scope {
        Scope::Customers => (None, ""),
        Scope::Journey(id) => (None, id.as_str()),
        Scope::Measure(id) => (Some(MEASURE as u8), id.as_str()),
        Scope::Segment(id) => (Some(SEGMENT as u8), id.as_str()),
        Scope::Policy(id) => (Some(POLICY as u8), id.as_str()),
    };
    key.extend(mark);
    put_text(&mut key, id);
    key
}

fn pages(depth: Depth, like: Period) -> Vec<u8> {
    let grain = match like {
        Period::Total => 1,
        Period::Day(_) => 2,
        Period::Hour(_) => 3,
    };
    let mut key = part(PAGES);
    key.extend([depth_byte(depth), grain]);
    key
}

fn depth_byte(depth: Depth) -> u8 {
    match depth {
        Depth::Journey => 1,
        Depth::Steps => 2,
    }
}

fn part(part: u8) -> Vec<u8> {
    let mut key = prefix(Kind::Figures);
    key.push(part);
    key
}
