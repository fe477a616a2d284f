//! Instants: `google.protobuf.Timestamp` ↔ [`Timestamp`] in whole milliseconds.

use baton_model::time::to_millis;
use jiff::Timestamp;

/// The seconds of 0001-01-01T00:00:00Z, the first instant that `google.protobuf.Timestamp` has.
const SECONDS_MIN: i64 = -62_135_596_800;

/// A protobuf timestamp is out of range.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("invalid timestamp: expected a time from 0001-01-01 to 9999-12-30, with 0 to 999,999,999 nanoseconds")]
pub struct InstantError;

/// Converts a timestamp to protobuf.
pub fn to_pb(instant: Timestamp) -> prost_types::Timestamp {
    let nanos = instant.as_nanosecond();
    let seconds = nanos.div_euclid(1_000_000_000);
    let rest = nanos.rem_euclid(1_000_000_000);
    prost_types::Timestamp {
        seconds: i64::try_from(seconds).expect("an instant has fewer than 2^63 seconds"),
        nanos: i32::try_from(rest).expect("a remainder of 10^9 fits 32 bits"),
    }
}

/// Converts a protobuf timestamp, truncating it to milliseconds.
pub fn from_pb(message: prost_types::Timestamp) -> Result<Timestamp, InstantError> {
    if message.seconds < SECONDS_MIN || !(0..1_000_000_000).contains(&message.nanos) {
        return Err(InstantError);
    }
    Timestamp::new(message.seconds, message.nanos).map(to_millis).map_err(|_| InstantError)
}

/// Returns the earliest time that the API can represent: 0001-01-01T00:00:00Z.
pub(crate) fn earliest() -> Timestamp {
    Timestamp::from_second(SECONDS_MIN).expect("year 1 is within jiff's range")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_round_trip() {
        for text in ["2026-05-01T09:00:00Z", "1969-12-31T23:59:59.999Z", "0001-01-01T00:00:00Z", "9999-12-30T22:00:00Z"]
        {
            let instant: Timestamp = text.parse().unwrap();
            assert_eq!(from_pb(to_pb(instant)), Ok(instant), "{text}");
        }
    }

    #[test]
    fn invalid_timestamps_are_rejected() {
        for (seconds, nanos) in [(0, -1), (0, 1_000_000_000), (SECONDS_MIN - 1, 0), (i64::MAX, 0)] {
            assert_eq!(
                from_pb(prost_types::Timestamp { seconds, nanos }),
                Err(InstantError),
                "{seconds} s, {nanos} ns"
            );
        }
    }

    #[test]
    fn less_than_a_millisecond_is_cut_off_towards_the_past() {
        let instant = from_pb(prost_types::Timestamp { seconds: -1, nanos: 999_999_999 });
        assert_eq!(instant, Ok("1969-12-31T23:59:59.999Z".parse().unwrap()));
    }
}
