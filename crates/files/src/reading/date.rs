//! Days as people and spreadsheets write them. `01/03/2026` is in January or in March: its column decides, or whoever imports it.

use jiff::civil::Date;

use super::time::TimeError;

/// What comes first where a day is written with numbers only.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DayOrder {
    /// `25/03/2026`
    DayFirst,
    /// `03/25/2026`
    MonthFirst,
}

impl std::fmt::Display for DayOrder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(if *self == Self::DayFirst { "day first" } else { "month first" })
    }
}

/// A day, as it is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Day {
    /// Only one reading makes sense.
    Certain(Date),
    /// Two numbers and a year.
    Numbers {
        first: i8,
        second: i8,
        year: i16,
        /// The year has two digits, so it could be any of the three.
        is_short: bool,
    },
}

/// English names, by their first three letters.
const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];

/// The month of that name, in lower case: `march`, `mar`, `mar.`, `sept`.
pub(super) fn month(name: &str) -> Option<i8> {
    let name = name.trim_end_matches('.');
    let place = MONTHS.iter().position(|month| name.len() >= 3 && month.starts_with(name))?;
    i8::try_from(place + 1).ok()
}

impl Day {
    /// `2026-03-01`, `2026/3/1`, `1.3.2026`, `01/03/2026`, `1-Mar-2026`. `None` if it is no day with three parts.
    pub(super) fn of(word: &str) -> Option<Self> {
        let mark = word.chars().find(|one| !one.is_alphanumeric()).filter(|mark| "-/.".contains(*mark))?;
        let parts: Vec<&str> = word.split(mark).collect();
        let [first, second, third] = parts[..] else { return None };
        let number = |text: &str| text.parse::<i8>().ok().filter(|_| text.len() <= 2);
        if first.len() == 4 {
            return Date::new(first.parse().ok()?, number(second)?, number(third)?).ok().map(Self::Certain);
        }
        let (year, is_short) = year(third)?;
        if let Some(month) = month(&second.to_lowercase()) {
            return Date::new(year, month, number(first)?).ok().map(Self::Certain);
        }
        let first_number = number(first)?;
        let second_number = number(second)?;
        if mark == '.' {
            return Date::new(year, second_number, first_number).ok().map(Self::Certain);
        }
        // Whoever writes the year first writes two digits each.
        let is_short = is_short && first.len() == 2 && second.len() == 2;
        Some(Self::Numbers { first: first_number, second: second_number, year, is_short })
    }

    /// The order in which alone it is a day.
    pub(super) fn proves(self) -> Option<DayOrder> {
        match self {
            Self::Numbers { is_short: false, .. } => {
                match (self.in_order(DayOrder::DayFirst), self.in_order(DayOrder::MonthFirst)) {
                    (Some(_), None) => Some(DayOrder::DayFirst),
                    (None, Some(_)) => Some(DayOrder::MonthFirst),
                    _ => None,
                }
            }
            _ => None,
        }
    }

    /// The day, if its column has that order.
    pub(super) fn date(self, order: Option<DayOrder>) -> Result<Date, TimeError> {
        if let Self::Certain(date) = self {
            return Ok(date);
        }
        if let Some(order) = order.or_else(|| self.proves()) {
            return self.in_order(order).ok_or(TimeError::Day);
        }
        match (self, self.in_order(DayOrder::DayFirst), self.in_order(DayOrder::MonthFirst)) {
            (_, None, None) => Err(TimeError::Day),
            (Self::Numbers { is_short: false, .. }, one, other) if one == other => one.ok_or(TimeError::Day),
            _ => Err(TimeError::Order),
        }
    }

    fn in_order(self, order: DayOrder) -> Option<Date> {
        match (self, order) {
            (Self::Certain(date), _) => Some(date),
            (Self::Numbers { first, second, year, .. }, DayOrder::DayFirst) => Date::new(year, second, first).ok(),
            (Self::Numbers { first, second, year, .. }, DayOrder::MonthFirst) => Date::new(year, first, second).ok(),
        }
    }
}

/// The year, and whether it has two digits only: those are of 1970 to 2069.
fn year(text: &str) -> Option<(i16, bool)> {
    let number = text.parse::<i16>().ok().filter(|_| text.bytes().all(|one| one.is_ascii_digit()))?;
    match text.len() {
        4 => Some((number, false)),
        2 => Some((if number < 70 { 2000 + number } else { 1900 + number }, true)),
        _ => None,
    }
}
