//! Formats timestamps cheaply, given that most are in the same second as the previous one.

use jiff::Timestamp;

/// The length of an RFC 3339 timestamp in UTC with microseconds.
pub(crate) const LENGTH: usize = 27;

/// The length of the date and time before the fraction.
const WHOLE_SECONDS: usize = 19;

/// Formats timestamps, and caches the text of the last second.
#[derive(Debug)]
pub(crate) struct TimestampFormatter {
    second: i64,
    text: [u8; LENGTH],
}

impl Default for TimestampFormatter {
    fn default() -> Self {
        Self { second: i64::MIN, text: *b"0000-00-00T00:00:00.000000Z" }
    }
}

impl TimestampFormatter {
    /// Formats a timestamp in the years 0 to 9999.
    pub(crate) fn format(&mut self, instant: Timestamp) -> [u8; LENGTH] {
        let microseconds = instant.as_microsecond();
        let second = microseconds.div_euclid(1_000_000);
        let fraction = microseconds.rem_euclid(1_000_000);
        if second != self.second {
            let whole = instant.strftime("%Y-%m-%dT%H:%M:%S").to_string();
            self.text[..WHOLE_SECONDS].copy_from_slice(&whole.as_bytes()[..WHOLE_SECONDS]);
            self.second = second;
        }
        write_digits(&mut self.text[WHOLE_SECONDS + 1..LENGTH - 1], fraction.unsigned_abs());
        self.text
    }
}

/// Fills `buffer` with the last decimal digits of `number`.
pub(crate) fn write_digits(buffer: &mut [u8], mut number: u64) {
    for digit in buffer.iter_mut().rev() {
        *digit = b'0' + u8::try_from(number % 10).unwrap_or_default();
        number /= 10;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_round_trip() {
        let mut text = TimestampFormatter::default();
        for instant in ["2026-12-17T05:00:00.000001Z", "2026-12-17T05:00:00.999999Z", "2027-01-01T00:00:00.5Z"] {
            let instant: Timestamp = instant.parse().unwrap();
            let written = text.format(instant);
            assert_eq!(std::str::from_utf8(&written).unwrap().parse::<Timestamp>().unwrap(), instant);
        }
    }
}
