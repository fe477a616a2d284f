//! Parses Unix timestamps, and times as shops, warehouses, CRMs and spreadsheets write them.
//!
//! Nothing is guessed. A time without an offset needs a time zone, and `01/03/2026` needs an order of day and month,
//! from its column or from the user.

use jiff::civil::{Date, DateTime, Time};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use super::date::{CellDate, DayOrder, month};
use super::offset;

/// A time that may still need a time zone or a date order.
#[derive(Debug, Clone)]
pub(super) enum CellTime {
    /// An absolute instant.
    Instant(Timestamp),
    /// A date, with an optional time of day and time zone.
    Local { day: CellDate, time: Option<Time>, zone: Option<TimeZone> },
}

/// Why a time cannot be resolved.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum CellTimeError {
    /// The order of day and month is ambiguous.
    AmbiguousOrder,
    /// The time zone is unknown.
    MissingZone,
    /// There is no such day.
    InvalidDate,
}

/// Words that are ignored within a time.
const FILLERS: [&str; 18] = [
    "at",
    "mon",
    "tue",
    "tues",
    "wed",
    "thu",
    "thur",
    "thurs",
    "fri",
    "sat",
    "sun",
    "monday",
    "tuesday",
    "wednesday",
    "thursday",
    "friday",
    "saturday",
    "sunday",
];

/// Parses a string. Returns `None` if it is not in a supported format.
pub(super) fn parse(text: &str) -> Option<CellTime> {
    let text = text.trim();
    if let Some(instant) = epoch(text).or_else(|| text.parse().ok()) {
        return Some(CellTime::Instant(instant));
    }
    if let Some(time) = compact(text) {
        return Some(time);
    }
    TimeParts::parse(without_zone_abbreviation(text))?.finish()
}

/// Go writes the abbreviation of the time zone after the offset, as in `+0100 CET` or `+0530 +0530`.
fn without_zone_abbreviation(text: &str) -> &str {
    let is_offset = |word: &str| word.len() == 5 && word.starts_with(['+', '-']) && offset::parse_zone(word).is_some();
    match text.rsplit_once(' ') {
        Some((rest, last))
            if !last.starts_with(|sign: char| sign.is_ascii_digit())
                && rest.rsplit(' ').next().is_some_and(is_offset) =>
        {
            rest
        }
        _ => text,
    }
}

impl CellTime {
    /// Returns the order of day and month that this time implies for its column.
    pub(super) fn implied_order(&self) -> Option<DayOrder> {
        match self {
            Self::Instant(_) => None,
            Self::Local { day, .. } => day.implied_order(),
        }
    }

    /// Resolves the instant with its column's date order. `zone` applies if the time has no offset.
    pub(super) fn instant(&self, order: Option<DayOrder>, zone: Option<&TimeZone>) -> Result<Timestamp, CellTimeError> {
        match self {
            Self::Instant(instant) => Ok(*instant),
            Self::Local { day, time, zone: own_zone } => {
                let local = DateTime::from_parts(day.date(order)?, time.unwrap_or(Time::midnight()));
                let zone = own_zone.as_ref().or(zone).ok_or(CellTimeError::MissingZone)?;
                // At a daylight saving change, a repeated time means its first occurrence, and a skipped time moves
                // forward.
                zone.to_timestamp(local).map_err(|_| CellTimeError::InvalidDate)
            }
        }
    }

    /// Returns the date as written or, for an absolute instant, its date in `zone` or UTC.
    pub(super) fn date(&self, order: Option<DayOrder>, zone: Option<&TimeZone>) -> Result<Date, CellTimeError> {
        match self {
            Self::Instant(instant) => Ok(instant.to_zoned_datetime(zone.cloned().unwrap_or(TimeZone::UTC)).date()),
            Self::Local { day, .. } => day.date(order),
        }
    }
}

/// Seconds, milliseconds, microseconds or nanoseconds since 1970, by the number of digits: those of 2001 to 2286.
fn epoch(text: &str) -> Option<Timestamp> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let are_digits = |text: &str| text.bytes().all(|one| one.is_ascii_digit());
    if !are_digits(whole) || !are_digits(fraction) || whole.starts_with('0') {
        return None;
    }
    let number = whole.parse::<i64>().ok()?;
    match whole.len() {
        10 => {
            let nanos = format!("{fraction:0<9}").get(..9)?.parse::<i32>().ok()?;
            Timestamp::from_duration(SignedDuration::new(number, nanos)).ok()
        }
        13 => Timestamp::from_millisecond(number).ok(),
        16 => Timestamp::from_microsecond(number).ok(),
        19 => Timestamp::from_nanosecond(number.into()).ok(),
        _ => None,
    }
}

/// `20260301` and `20260301090000`.
fn compact(text: &str) -> Option<CellTime> {
    let digits = |from: usize, to: usize| text.get(from..to)?.parse::<i8>().ok();
    if ![8, 14].contains(&text.len()) || !text.bytes().all(|one| one.is_ascii_digit()) {
        return None;
    }
    let date = Date::new(text[..4].parse().ok()?, digits(4, 6)?, digits(6, 8)?).ok()?;
    let time =
        if text.len() == 8 { None } else { Some(Time::new(digits(8, 10)?, digits(10, 12)?, digits(12, 14)?, 0).ok()?) };
    Some(CellTime::Local { day: CellDate::Certain(date), time, zone: None })
}

/// The components found in the words of a time, each at most once.
#[derive(Default)]
struct TimeParts {
    day: Option<CellDate>,
    time: Option<Time>,
    zone: Option<TimeZone>,
    /// For `Mar 1, 2026` and `1 March 2026`.
    month: Option<i8>,
    numbers: Vec<i16>,
    is_afternoon: Option<bool>,
}

impl TimeParts {
    fn parse(text: &str) -> Option<Self> {
        // `Sun Mar 01 2026 09:00:00 GMT+0100 (Central European Standard Time)`
        let text = text.split_once(" (").map_or(text, |(text, _)| text);
        let mut parts = Self::default();
        for word in text.split(|one: char| one == ',' || one.is_whitespace()).filter(|word| !word.is_empty()) {
            // `2026-03-01T09:00` is a day and a time.
            let is_digit = |one: char| one.is_ascii_digit();
            let halves = word.split_once(['T', 't']);
            match halves.filter(|(day, time)| day.ends_with(is_digit) && time.starts_with(is_digit)) {
                Some((day, time)) => {
                    parts.add_word(day)?;
                    parts.add_word(time)?;
                }
                None => parts.add_word(word)?,
            }
        }
        Some(parts)
    }

    /// Adds a word. Returns `None` if it is unrecognised or repeats a component.
    fn add_word(&mut self, word: &str) -> Option<()> {
        let lower = word.to_lowercase();
        if FILLERS.contains(&lower.trim_end_matches('.')) {
            return Some(());
        }
        if let "am" | "pm" | "a.m." | "p.m." = lower.as_str() {
            return set_once(&mut self.is_afternoon, lower.starts_with('p'));
        }
        if word.contains(':') && word.starts_with(|first: char| first.is_ascii_digit()) {
            return self.time_of_day(&lower);
        }
        if let Some(number) = month(&lower) {
            return set_once(&mut self.month, number);
        }
        if let Some(day) = CellDate::parse(word) {
            return set_once(&mut self.day, day);
        }
        if let Some(number) = day_or_year(&lower) {
            self.numbers.push(number);
            return (self.numbers.len() <= 2).then_some(());
        }
        set_once(&mut self.zone, offset::parse_zone(word)?)
    }

    /// `9:00`, `09:00:00.123`, `9:00pm`, `09:00:00+02:00`
    fn time_of_day(&mut self, word: &str) -> Option<()> {
        let end = word.find(|one: char| !one.is_ascii_digit() && !":.,".contains(one)).unwrap_or(word.len());
        let (clock, rest) = word.split_at(end);
        let (clock, fraction) = clock.split_once(['.', ',']).unwrap_or((clock, ""));
        let numbers = clock.split(':').map(|part| part.parse::<i8>().ok()).collect::<Option<Vec<i8>>>()?;
        let (hour, minute, second) = match numbers[..] {
            [hour, minute] => (hour, minute, 0),
            [hour, minute, second] => (hour, minute, second),
            _ => return None,
        };
        let nanos = if fraction.is_empty() { 0 } else { format!("{fraction:0<9}").get(..9)?.parse().ok()? };
        set_once(&mut self.time, Time::new(hour, minute, second, nanos).ok()?)?;
        match rest {
            "" => Some(()),
            "am" | "pm" => set_once(&mut self.is_afternoon, rest == "pm"),
            zone => set_once(&mut self.zone, offset::parse_zone(zone)?),
        }
    }

    fn finish(self) -> Option<CellTime> {
        let day = match (self.day, self.month, &self.numbers[..]) {
            (Some(day), None, []) => day,
            // The year has four digits, the day has not.
            (None, Some(month), [one, other]) => {
                let (day, year) = if *one > 31 { (*other, *one) } else { (*one, *other) };
                CellDate::Certain(Date::new(year, month, day.try_into().ok()?).ok().filter(|_| year > 31)?)
            }
            _ => return None,
        };
        let time = match (self.time, self.is_afternoon) {
            (Some(time), Some(is_afternoon)) if (1..=12).contains(&time.hour()) => {
                let hour = time.hour() % 12 + if is_afternoon { 12 } else { 0 };
                Some(time.with().hour(hour).build().ok()?)
            }
            (time, None) => time,
            _ => return None,
        };
        Some(CellTime::Local { day, time, zone: self.zone })
    }
}

/// Fills `slot`. Returns `None` if it was already filled.
fn set_once<T>(slot: &mut Option<T>, value: T) -> Option<()> {
    slot.is_none().then(|| *slot = Some(value))
}

/// `1`, `1st`, `1.` and `2026`.
fn day_or_year(word: &str) -> Option<i16> {
    let ordinals = ["st", "nd", "rd", "th", "."];
    let digits = ordinals.iter().find_map(|ending| word.strip_suffix(ending)).unwrap_or(word);
    digits.parse().ok().filter(|_| digits.starts_with(|first: char| first.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str, order: Option<DayOrder>, zone: Option<&TimeZone>) -> String {
        match parse(text).map(|time| time.instant(order, zone)) {
            None => "none".to_owned(),
            Some(Ok(instant)) => instant.to_string(),
            Some(Err(error)) => format!("{error:?}"),
        }
    }

    /// Nine o'clock in London on the first of March 2026, as exports write it.
    #[test]
    fn times_with_an_offset_are_parsed() {
        let cases = [
            "2026-03-01T09:00:00Z",
            "2026-03-01 11:00:00 +0200",
            "2026-03-01 09:00:00 UTC",
            "2026-03-01 09:00:00.000000 UTC",
            "2026-03-01 09:00:00 Z",
            "2026-03-01 10:00:00.000000 +0100 CET",
            "2026-03-01 14:30:00 +0530 +0530",
            "2026-03-01 09:00:00+00",
            "2026-03-01T09:00:00+0000",
            "2026-03-01 01:00:00.000 -0800",
            "2026-03-01T10:00:00+01:00[Europe/Berlin]",
            "2026-03-01 10:00 Europe/Berlin",
            "Sun, 01 Mar 2026 09:00:00 GMT",
            "Sun Mar 01 2026 10:00:00 GMT+0100 (Central European Standard Time)",
            "March 1, 2026 at 9:00 AM UTC",
            "1 Mar 2026 09:00 UTC",
            "1st March 2026, 4:00 a.m. EST",
            "2026/03/01 18:00:00 +0900",
            "01.03.2026 10:00 +01:00",
            "25/02/2026 09:00 Z",
            "1772355600",
            "1772355600.000",
            "1772355600000",
            "1772355600000000",
            "1772355600000000000",
        ];
        for text in cases {
            let expected = if text.starts_with("25/") { "2026-02-25T09:00:00Z" } else { "2026-03-01T09:00:00Z" };
            assert_eq!(read(text, None, None), expected, "{text}");
        }
    }

    #[test]
    fn times_without_an_offset_need_a_zone() {
        let berlin = baton_model::time::zone("Europe/Berlin").unwrap();
        let cases = [
            ("2026-03-01 10:00", "2026-03-01T09:00:00Z"),
            ("2026-07-01T10:00:00.250", "2026-07-01T08:00:00.25Z"),
            ("2026-03-01", "2026-02-28T23:00:00Z"),
            ("20260301", "2026-02-28T23:00:00Z"),
            ("20260301100000", "2026-03-01T09:00:00Z"),
            ("01.03.26 10:00", "2026-03-01T09:00:00Z"),
            ("3/25/2026 12:30 AM", "2026-03-24T23:30:00Z"),
            ("1-Mar-2026 1:00 pm", "2026-03-01T12:00:00Z"),
            ("2/2/2026", "2026-02-01T23:00:00Z"),
        ];
        for (text, expected) in cases {
            assert_eq!(read(text, None, None), "MissingZone", "{text}");
            assert_eq!(read(text, None, Some(&berlin)), expected, "{text}");
        }
    }

    #[test]
    fn day_and_month_need_an_order() {
        let check = |text: &str, expected: [&str; 3]| {
            let orders = [None, Some(DayOrder::DayFirst), Some(DayOrder::MonthFirst)];
            assert_eq!(orders.map(|order| read(text, order, Some(&TimeZone::UTC))), expected, "{text}");
        };
        check("01/03/2026", ["AmbiguousOrder", "2026-03-01T00:00:00Z", "2026-01-03T00:00:00Z"]);
        check("01-03-2026 09:00", ["AmbiguousOrder", "2026-03-01T09:00:00Z", "2026-01-03T09:00:00Z"]);
        check("25/03/2026", ["2026-03-25T00:00:00Z", "2026-03-25T00:00:00Z", "InvalidDate"]);
        // A two-digit year may come first or last.
        check("25/03/26", ["AmbiguousOrder", "2026-03-25T00:00:00Z", "InvalidDate"]);
        check("3/25/26", ["2026-03-25T00:00:00Z", "InvalidDate", "2026-03-25T00:00:00Z"]);
        check("31/02/2026", ["InvalidDate", "InvalidDate", "InvalidDate"]);
    }

    #[test]
    fn non_times_are_rejected() {
        let cases = [
            "",
            "yesterday",
            "09:00",
            "2026",
            "46082.375",
            "1.2E+11",
            "2026-13-01",
            "March 2026",
            "Berlin",
            "1 2 3",
            "12345678901",
            "2026-03-01 25:00",
            "2026-03-01 09:00 somewhere",
            "2026-03-01 2026-03-02",
            "5 PM",
        ];
        for text in cases {
            assert_eq!(read(text, None, Some(&TimeZone::UTC)), "none", "{text}");
        }
    }
}
