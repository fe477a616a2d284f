//! The keys of timer rows, which sort in firing order: by due time, customer and timer.

use baton_customer::TimerKey;
use baton_model::ids::EnrolmentId;
use baton_model::text_id::CustomerId;
use baton_model::time::from_millis;
use bytes::Bytes;
use jiff::Timestamp;

use super::{MalformedKeyError, RowKind, prefix, put_text, take_customer};

/// Returns the key of an armed timer.
pub(crate) fn timer(due: Timestamp, customer: &CustomerId, timer: TimerKey) -> Bytes {
    let mut key = timers_at(due);
    put_text(&mut key, customer.as_str());
    put_timer(&mut key, timer);
    key.into()
}

/// Returns the key prefix of all timers that are due at `due`.
fn timers_at(due: Timestamp) -> Vec<u8> {
    timers_from(due.as_millisecond())
}

/// Returns a key that sorts before all timers due at `millis` (since 1970), and after all earlier ones.
pub(crate) fn timers_from(millis: i64) -> Vec<u8> {
    let mut key = prefix(RowKind::Timer);
    // Flipping the sign bit makes negative numbers sort before positive ones.
    key.extend_from_slice(&(millis ^ i64::MIN).to_be_bytes());
    key
}

/// Reads a timer's key.
pub(crate) fn read_timer(key: &[u8]) -> Result<(Timestamp, CustomerId, TimerKey), MalformedKeyError> {
    let start = prefix(RowKind::Timer).len();
    let read = || {
        let due = key.get(start..start + 8)?.try_into().ok()?;
        let due = from_millis(i64::from_be_bytes(due) ^ i64::MIN);
        let (customer, end) = take_customer(key, start + 8)?;
        Some((due, customer, take_timer(key.get(end..)?)?))
    };
    read().ok_or_else(|| MalformedKeyError::new("timer", key))
}

/// Appends `timer`. The tags must follow the order of [`TimerKey`], in which a customer's simultaneous timers fire.
fn put_timer(key: &mut Vec<u8>, timer: TimerKey) {
    let (tag, enrolment) = match timer {
        TimerKey::PauseEnd => (1, None),
        TimerKey::Segments => (2, None),
        TimerKey::Step(enrolment) => (3, Some(enrolment)),
        TimerKey::WaitFlip(enrolment) => (4, Some(enrolment)),
        TimerKey::ExitFlip(enrolment) => (5, Some(enrolment)),
        TimerKey::MaxAge(enrolment) => (6, Some(enrolment)),
        TimerKey::Sends => (7, None),
        TimerKey::Retention => (8, None),
        TimerKey::Invitations => (9, None),
    };
    key.push(tag);
    if let Some(enrolment) = enrolment {
        key.extend_from_slice(&enrolment.0.to_be_bytes());
    }
}

fn take_timer(bytes: &[u8]) -> Option<TimerKey> {
    let (tag, rest) = bytes.split_first()?;
    let enrolment = rest.try_into().ok().map(|id| EnrolmentId(u128::from_be_bytes(id)));
    match (tag, enrolment, rest.is_empty()) {
        (1, None, true) => Some(TimerKey::PauseEnd),
        (2, None, true) => Some(TimerKey::Segments),
        (3, Some(enrolment), _) => Some(TimerKey::Step(enrolment)),
        (4, Some(enrolment), _) => Some(TimerKey::WaitFlip(enrolment)),
        (5, Some(enrolment), _) => Some(TimerKey::ExitFlip(enrolment)),
        (6, Some(enrolment), _) => Some(TimerKey::MaxAge(enrolment)),
        (7, None, true) => Some(TimerKey::Sends),
        (8, None, true) => Some(TimerKey::Retention),
        (9, None, true) => Some(TimerKey::Invitations),
        _ => None,
    }
}
