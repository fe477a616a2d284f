//! A set of days of the week, written as a list of days and ranges: `[mon..fri, sun]`.

use std::fmt;

use jiff::civil::Weekday;

/// The days from Monday with the names documents use.
const NAMES: [(&str, Weekday); 7] = [
    ("mon", Weekday::Monday),
    ("tue", Weekday::Tuesday),
    ("wed", Weekday::Wednesday),
    ("thu", Weekday::Thursday),
    ("fri", Weekday::Friday),
    ("sat", Weekday::Saturday),
    ("sun", Weekday::Sunday),
];

/// A list of days of the week (`mon`, `tue`, `wed`, `thu`, `fri`, `sat`, `sun`) or ranges of them, such as
/// `[mon..fri, sun]`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, schemars::JsonSchema)]
#[schemars(schema_with = "list_of_days")]
pub struct Weekdays(u8);

/// A string is neither a day nor a range of days.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid day `{text}`: expected `mon`, `tue`, `wed`, `thu`, `fri`, `sat`, `sun`, or a range such as `mon..fri`"
)]
pub struct ParseWeekdaysError {
    /// The invalid input.
    pub text: String,
}

impl Weekdays {
    /// All seven days.
    pub const EVERY: Self = Self(0b111_1111);
    /// The empty set.
    pub const NONE: Self = Self(0);

    /// Returns whether the set contains `day`.
    pub fn contains(self, day: Weekday) -> bool {
        self.0 & bit(day) != 0
    }

    /// Returns whether the set is empty.
    pub fn is_empty(self) -> bool {
        self == Self::NONE
    }

    /// Returns the set with `day` added.
    #[must_use]
    pub fn with(self, day: Weekday) -> Self {
        Self(self.0 | bit(day))
    }

    /// Returns the set with the day or range in `text` added. A range may wrap around the end of the week: `sat..mon`.
    pub fn with_text(self, text: &str) -> Result<Self, ParseWeekdaysError> {
        let unknown = || ParseWeekdaysError { text: text.to_owned() };
        let day = |name: &str| NAMES.iter().find(|(known, _)| *known == name.trim()).map(|(_, day)| *day);
        let (first, last) = text.split_once("..").unwrap_or((text, text));
        let first = day(first).ok_or_else(unknown)?;
        let last = day(last).ok_or_else(unknown)?;
        let after_first = first.cycle_forward().take_while(|day| *day != last).take(NAMES.len());
        Ok(after_first.fold(self, Self::with).with(first).with(last))
    }
}

/// Returns the JSON Schema of what [`Weekdays::with_text`] accepts, as a list.
fn list_of_days(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
    let day = format!(r"\s*({})\s*", NAMES.map(|(name, _)| name).join("|"));
    let pattern = format!(r"^{day}(\.\.{day})?$");
    schemars::json_schema!({"type": "array", "items": {"type": "string", "pattern": pattern}})
}

/// Monday is the lowest bit.
fn bit(day: Weekday) -> u8 {
    1 << day.to_monday_zero_offset()
}

impl fmt::Display for Weekdays {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<_> = NAMES.iter().filter(|(_, day)| self.contains(*day)).map(|(name, _)| *name).collect();
        f.write_str(&names.join(", "))
    }
}

impl<'de> serde::Deserialize<'de> for Weekdays {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let texts = Vec::<String>::deserialize(deserializer)?;
        let days = texts.iter().try_fold(Self::NONE, |days, text| days.with_text(text));
        days.map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::Weekdays;

    #[test]
    fn days_and_ranges_are_parsed() {
        let check = |texts: &[&str], expected: &str| {
            let days = texts.iter().try_fold(Weekdays::NONE, |days, text| days.with_text(text));
            let actual = days.map_or_else(|error| error.to_string(), |days| days.to_string());
            assert!(actual.starts_with(expected), "{texts:?}: {actual}");
        };
        check(&["mon..fri"], "mon, tue, wed, thu, fri");
        check(&["sat..mon"], "mon, sat, sun");
        check(&["sun", "wed"], "wed, sun");
        check(&["mon..mon"], "mon");
        check(&["mon..sun"], "mon, tue, wed, thu, fri, sat, sun");
        check(&["Monday"], "invalid day `Monday`");
        check(&["mon..freitag"], "invalid day `mon..freitag`");
    }
}
