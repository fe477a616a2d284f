//! Armed timers. A section of each customer's state lists their timers, and a shard-wide index finds those that are
//! due.
//!
//! The section has number 7 and layout version 1. The index has one row of kind 0x20 per timer, ordered by due time,
//! customer and timer. Its value is only the version byte.

use baton_customer::{ArmedTimers, TimerKey};
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};
use jiff::Timestamp;

use super::layout::{layout_enum, layout_struct};
use super::{ReadRowError, key};

/// The section's number in a customer's state.
pub(crate) const SECTION: u8 = 7;
/// The layout version that this release writes.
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

/// A timer's due time, customer and identity. Rows sort in the same order as this tuple.
pub type ArmedTimer = (Timestamp, CustomerId, TimerKey);

/// A position in the timer index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TimerCursor {
    /// After all timers that are due at this instant. As an exception, [`Timestamp::MIN`] is before every timer.
    Instant(Timestamp),
    /// Directly after this timer. Thousands of customers may share its due time.
    Timer(ArmedTimer),
}

impl TimerCursor {
    /// Returns whether the cursor precedes `timer`.
    pub fn is_before(&self, timer: &ArmedTimer) -> bool {
        match self {
            Self::Instant(instant) => *instant < timer.0,
            Self::Timer(last) => last < timer,
        }
    }

    /// Returns whether the cursor has passed every timer that is due at or before `instant`.
    pub fn is_past(&self, instant: Timestamp) -> bool {
        match self {
            Self::Instant(last) => instant <= *last,
            Self::Timer((last, _, _)) => instant < *last,
        }
    }

    /// Returns the smallest key after the cursor.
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

impl From<Timestamp> for TimerCursor {
    fn from(instant: Timestamp) -> Self {
        Self::Instant(instant)
    }
}

/// Reads the first `limit` timers after `after` that are due at or before `until`, in order.
pub fn timers_between(
    records: &dyn Records,
    after: impl Into<TimerCursor>,
    until: Timestamp,
    limit: usize,
) -> Result<Vec<ArmedTimer>, ReadRowError> {
    let range = KeyRange::between(after.into().next_key(), key::timers_from(until.as_millisecond() + 1));
    records.range(range).take(limit).map(|row| Ok(key::read_timer(&row?.key)?)).collect()
}

/// Reads all timers lazily, in order.
pub fn timers(records: &dyn Records) -> impl Iterator<Item = Result<ArmedTimer, ReadRowError>> + use<> {
    let rows = records.range(KeyRange::prefix(key::prefix(key::RowKind::Timer)));
    rows.map(|row| Ok(key::read_timer(&row?.key)?))
}

/// Returns whether a timer is in the index.
pub fn has_timer(records: &dyn Records, armed: &ArmedTimer) -> Result<bool, ReadRowError> {
    let (due, customer, timer) = armed;
    Ok(records.get(&key::timer(*due, customer, *timer))?.is_some())
}
