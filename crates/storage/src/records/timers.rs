//! Armed timers: the section that says which are armed, and the rows by which a shard finds those that are due.
//!
//! Section: customer rows, section 7, at most one per customer, layout version 1. Rows: kind 0x20, ordered by due instant,
//! customer and timer; as many as are armed; the value is empty but for its version.

use baton_customer::{ArmedTimers, TimerKey};
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};
use jiff::Timestamp;

use super::layout::{layout_enum, layout_struct};
use super::{ReadError, key};

/// The section's number within the customer.
pub(crate) const SECTION: u8 = 7;
/// The layout this version writes.
pub(crate) const VERSION: u8 = 1;

layout_struct!(ArmedTimers { armed });
layout_enum!(TimerKey {
    1 => PauseEnd,
    2 => Segments,
    3 => Step(enrolment),
    4 => WaitFlip(enrolment),
    5 => ExitFlip(enrolment),
    6 => MaxAge(enrolment),
    7 => Sends,
    8 => Retention,
    9 => Invitations,
});

/// One armed timer: due, whose, which. Rows are ordered so.
pub type ArmedTimer = (Timestamp, CustomerId, TimerKey);

/// A place in the order of the timers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TimerPlace {
    /// Behind every timer of an instant; [`Timestamp::MIN`] is before the first of all.
    Instant(Timestamp),
    /// Behind that timer. Thousands of customers may share its instant.
    Timer(ArmedTimer),
}

impl TimerPlace {
    /// Whether a timer lies behind it.
    pub fn is_before(&self, timer: &ArmedTimer) -> bool {
        match self {
            Self::Instant(instant) => *instant < timer.0,
            Self::Timer(last) => last < timer,
        }
    }

    /// Whether every timer due at an instant or before lies before it.
    pub fn is_past(&self, instant: Timestamp) -> bool {
        match self {
            Self::Instant(last) => instant <= *last,
            Self::Timer((last, _, _)) => instant < *last,
        }
    }

    /// The first key behind it.
    fn next_key(&self) -> Vec<u8> {
        match self {
            Self::Instant(instant) if *instant == Timestamp::MIN => key::timers_from(i64::MIN),
            Self::Instant(instant) => key::timers_from(instant.as_millisecond() + 1),
            Self::Timer((due, customer, timer)) => {
                let mut key = key::timer(*due, customer, *timer).to_vec();
                key.push(0);
                key
            }
        }
    }
}

impl From<Timestamp> for TimerPlace {
    fn from(instant: Timestamp) -> Self {
        Self::Instant(instant)
    }
}

/// The first `limit` timers behind `after` that are due at `until` or before, in order.
pub fn timers_between(
    records: &dyn Records,
    after: impl Into<TimerPlace>,
    until: Timestamp,
    limit: usize,
) -> Result<Vec<ArmedTimer>, ReadError> {
    let range = KeyRange::between(after.into().next_key(), key::timers_from(until.as_millisecond() + 1));
    records.range(range).take(limit).map(|row| Ok(key::read_timer(&row?.key)?)).collect()
}

/// Every timer, in order.
pub fn timers(records: &dyn Records) -> impl Iterator<Item = Result<ArmedTimer, ReadError>> + use<> {
    let rows = records.range(KeyRange::prefix(key::prefix(key::Kind::Timer)));
    rows.map(|row| Ok(key::read_timer(&row?.key)?))
}

/// Whether a timer has its row.
pub fn has_timer(records: &dyn Records, (due, customer, timer): &ArmedTimer) -> Result<bool, ReadError> {
    Ok(records.get(&key::timer(*due, customer, *timer))?.is_some())
}
