//! Instants as text, cheaply: most fall into the same second as the one before.

use jiff::Timestamp;

/// RFC 3339 with microseconds, in UTC: always this long.
pub(super) const LENGTH: usize = 27;

/// The part that the second decides: date and time of day.
const WHOLE_SECONDS: usize = 19;

/// Writes instants and remembers the last second.
#[derive(Debug)]
pub(super) struct InstantText {
    second: i64,
    text: [u8; LENGTH],
}

impl Default for InstantText {
    fn default() -> Self {
        Self { second: i64::MIN, text: *b"0000-00-00T00:00:00.000000Z" }
    }
}

impl InstantText {
    /// The text of an instant in the years 0 to 9999.
    pub(super) fn of(&mut self, instant: Timestamp) -> [u8; LENGTH] {
        let microseconds = instant.as_microsecond();
        let second = microseconds.div_euclid(1_000_000);
        let fraction = microseconds.rem_euclid(1_000_000);
        if second != self.second {
            let whole = instant.strftime("%Y-%m-%dT%H:%M:%S").to_string();
            self.text[..WHOLE_SECONDS].copy_from_slice(&whole.as_bytes()[..WHOLE_SECONDS]);
            self.second = second;
        }
        digits(&mut self.text[WHOLE_SECONDS + 1..LENGTH - 1], fraction.unsigned_abs());
        self.text
    }
}

/// Fills the place with the last digits of a number.
pub(super) fn digits(place: &mut [u8], mut number: u64) {
    for digit in place.iter_mut().rev() {
        *digit = b'0' + u8::try_from(number % 10).unwrap_or_default();
        number /= 10;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instants_read_back_as_they_were() {
        let mut text = InstantText::default();
        for instant in ["2026-12-17T05:00:00.000001Z", "2026-12-17T05:00:00.999999Z", "2027-01-01T00:00:00.5Z"] {
            let instant: Timestamp = instant.parse().unwrap();
            let written = text.of(instant);
            assert_eq!(std::str::from_utf8(&written).unwrap().parse::<Timestamp>().unwrap(), instant);
        }
    }
}
