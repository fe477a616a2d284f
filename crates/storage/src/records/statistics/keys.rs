//! The keys of statistics rows. Increments are appended to a journal, and later folded into pages of sums. After the
//! prefix of kind 0x36, a key is one of:
//!
//! ```text
//! 0x01                                          the number of the last folded journal entry
//! 0x02 depth grain scope 0x00 time version      a page
//! 0x03 number                                   a journal entry
//! ```
//!
//! The depth is per journey or per step, and the grain is total, day or hour. The scope is empty for customer counts, a
//! journey's id, or a control character and the id of a measure, segment or policy, or of a journey for its recent
//! outcomes. The time is `yyyymmdd` for a day, the first Unix second for an hour, and 0 for a total.

use std::ops::Range;

use baton_model::ids::DefinitionsVersion;
use baton_ports::record_store::KeyRange;
use baton_stats::{StatsDepth, StatsPageKey, StatsPeriod, StatsScope, StatsSubject};
use bytes::Bytes;
use jiff::Timestamp;
use jiff::civil::Date;

use super::SubjectFilter;
use crate::records::MalformedKeyError;
use crate::records::key::{RowKind, prefix, put_text};

const FOLDED: u8 = 1;
const PAGES: u8 = 2;
const JOURNAL: u8 = 3;

/// The prefixes of the other scopes. Ids contain no control characters, so these cannot clash with a journey.
const MEASURE: char = '\u{1}';
const SEGMENT: char = '\u{2}';
const POLICY: char = '\u{3}';
const DELIVERY: char = '\u{4}';

pub(super) fn folded() -> Bytes {
    part_prefix(FOLDED).into()
}

pub(super) fn entry(number: u64) -> Bytes {
    [part_prefix(JOURNAL).as_slice(), &number.to_be_bytes()].concat().into()
}

pub(super) fn journal_after(number: u64) -> KeyRange {
    KeyRange::prefix(part_prefix(JOURNAL)).after(entry(number))
}

pub(super) fn is_entry(key: &[u8]) -> bool {
    key.starts_with(&part_prefix(JOURNAL))
}

pub(super) fn read_entry(key: &[u8]) -> Result<u64, MalformedKeyError> {
    let number = key.get(part_prefix(JOURNAL).len()..).and_then(|number| number.try_into().ok());
    number.map(u64::from_be_bytes).ok_or_else(|| MalformedKeyError::new("statistics", key))
}

pub(super) fn page(page: &StatsPageKey) -> Bytes {
    let start = period_prefix(page.depth, &page.subject.scope, page.period);
    [start.as_slice(), &page.subject.version.0.to_be_bytes()].concat().into()
}

pub(super) fn totals(depth: StatsDepth, filter: SubjectFilter<'_>) -> KeyRange {
    KeyRange::prefix(match filter {
        SubjectFilter::All => grain_prefix(depth, StatsPeriod::Total),
        SubjectFilter::Deliveries => [grain_prefix(depth, StatsPeriod::Total), vec![DELIVERY as u8]].concat(),
        SubjectFilter::Only(scope) => scope_prefix(depth, scope, StatsPeriod::Total),
    })
}

/// Returns the key range of the daily or hourly pages in `periods`.
pub(super) fn within(depth: StatsDepth, scope: &StatsScope, periods: &Range<StatsPeriod>) -> KeyRange {
    KeyRange::between(period_prefix(depth, scope, periods.start), period_prefix(depth, scope, periods.end))
}

/// Returns the key range of the pages that precede `period` and have the same grain.
pub(super) fn before(depth: StatsDepth, scope: &StatsScope, period: StatsPeriod) -> KeyRange {
    KeyRange::between(scope_prefix(depth, scope, period), period_prefix(depth, scope, period))
}

pub(super) fn read_page(key: &[u8]) -> Result<StatsPageKey, MalformedKeyError> {
    let read = || {
        let ([depth, grain], rest) = key.get(part_prefix(PAGES).len()..)?.split_first_chunk()?;
        let (rest, version) = rest.split_last_chunk()?;
        let (scope, time) = rest.split_last_chunk()?;
        let scope = str::from_utf8(scope.strip_suffix(&[0])?).ok()?;
        let time = i64::from_be_bytes(*time) ^ i64::MIN;
        let scope = match scope.chars().next() {
            None => StatsScope::Customers,
            Some(MEASURE) => StatsScope::Measure(scope[1..].parse().ok()?),
            Some(SEGMENT) => StatsScope::Segment(scope[1..].parse().ok()?),
            Some(POLICY) => StatsScope::Policy(scope[1..].parse().ok()?),
            Some(DELIVERY) => StatsScope::Delivery(scope[1..].parse().ok()?),
            Some(_) => StatsScope::Journey(scope.parse().ok()?),
        };
        let period = match grain {
            1 => StatsPeriod::Total,
            2 => StatsPeriod::Day(date(time)?),
            3 => StatsPeriod::Hour(Timestamp::from_second(time).ok()?),
            _ => return None,
        };
        let depth = [StatsDepth::Journey, StatsDepth::Steps].into_iter().find(|known| depth_byte(*known) == *depth)?;
        Some(StatsPageKey {
            depth,
            period,
            subject: StatsSubject { scope, version: DefinitionsVersion(u64::from_be_bytes(*version)) },
        })
    };
    read().ok_or_else(|| MalformedKeyError::new("statistics", key))
}

fn date(time: i64) -> Option<Date> {
    let year = time.div_euclid(10_000);
    let rest = time.rem_euclid(10_000);
    Date::new(year.try_into().ok()?, (rest / 100).try_into().ok()?, (rest % 100).try_into().ok()?).ok()
}

fn period_prefix(depth: StatsDepth, scope: &StatsScope, period: StatsPeriod) -> Vec<u8> {
    let time = match period {
        StatsPeriod::Total => 0,
        StatsPeriod::Day(day) => i64::from(day.year()) * 10_000 + i64::from(day.month()) * 100 + i64::from(day.day()),
        StatsPeriod::Hour(start) => start.as_second(),
    };
    [scope_prefix(depth, scope, period).as_slice(), &(time ^ i64::MIN).to_be_bytes()].concat()
}

/// Returns the key prefix of a scope's pages that have the same grain as `period`.
fn scope_prefix(depth: StatsDepth, scope: &StatsScope, period: StatsPeriod) -> Vec<u8> {
    let mut key = grain_prefix(depth, period);
    let (mark, id) = match scope {
        StatsScope::Customers => (None, ""),
        StatsScope::Journey(id) => (None, id.as_str()),
        StatsScope::Measure(id) => (Some(MEASURE as u8), id.as_str()),
        StatsScope::Segment(id) => (Some(SEGMENT as u8), id.as_str()),
        StatsScope::Policy(id) => (Some(POLICY as u8), id.as_str()),
        StatsScope::Delivery(id) => (Some(DELIVERY as u8), id.as_str()),
    };
    key.extend(mark);
    put_text(&mut key, id);
    key
}

fn grain_prefix(depth: StatsDepth, period: StatsPeriod) -> Vec<u8> {
    let grain = match period {
        StatsPeriod::Total => 1,
        StatsPeriod::Day(_) => 2,
        StatsPeriod::Hour(_) => 3,
    };
    let mut key = part_prefix(PAGES);
    key.extend([depth_byte(depth), grain]);
    key
}

fn depth_byte(depth: StatsDepth) -> u8 {
    match depth {
        StatsDepth::Journey => 1,
        StatsDepth::Steps => 2,
    }
}

fn part_prefix(part: u8) -> Vec<u8> {
    let mut key = prefix(RowKind::Statistics);
    key.push(part);
    key
}
