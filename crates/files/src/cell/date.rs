//! Parses dates as people and spreadsheets write them. `01/03/2026` is in January or March, so its column or the user
//! must settle the order.

use jiff::civil::Date;

use super::time::CellTimeError;

/// The order of day and month in a numeric date.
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

/// A date whose order of day and month may still be unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CellDate {
    /// An unambiguous date.
    Certain(Date),
    /// Two numbers and a year.
    Numbers {
        first: i8,
        second: i8,
        year: i16,
        /// The year has two digits, so any of the three numbers could be the year.
        is_short: bool,
    },
}

/// Returns a day without a year, such as the birthday `03/24`, as a date in a leap year.
pub(super) fn with_leap_year(text: &str) -> Option<String> {
    let (first, second) = text.split_once('/')?;
    let is_number = |part: &str| (1..=2).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_digit());
    (is_number(first) && is_number(second)).then(|| format!("{text}/2000"))
}

/// The English month names.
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
    let index = MONTHS.iter().position(|month| name.len() >= 3 && month.starts_with(name))?;
    i8::try_from(index + 1).ok()
}

impl CellDate {
    /// Parses a date with three parts: `2026-03-01`, `2026/3/1`, `1.3.2026`, `01/03/2026`, `1-Mar-2026`.
    pub(super) fn parse(word: &str) -> Option<Self> {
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
        // A format that starts with a two-digit year has two digits in every part.
        let is_short = is_short && first.len() == 2 && second.len() == 2;
        Some(Self::Numbers { first: first_number, second: second_number, year, is_short })
    }

    /// Returns the order of day and month, if only one gives a valid date.
    pub(super) fn implied_order(self) -> Option<DayOrder> {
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

    /// Resolves the date with its column's order.
    pub(super) fn date(self, order: Option<DayOrder>) -> Result<Date, CellTimeError> {
        if let Self::Certain(date) = self {
            return Ok(date);
        }
        if let Some(order) = order.or_else(|| self.implied_order()) {
            return self.in_order(order).ok_or(CellTimeError::InvalidDate);
        }
        match (self, self.in_order(DayOrder::DayFirst), self.in_order(DayOrder::MonthFirst)) {
            (_, None, None) => Err(CellTimeError::InvalidDate),
            (Self::Numbers { is_short: false, .. }, one, other) if one == other => {
                one.ok_or(CellTimeError::InvalidDate)
            }
            _ => Err(CellTimeError::AmbiguousOrder),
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

/// Parses a year, and returns whether it has only two digits. Such years are 1970 to 2069.
fn year(text: &str) -> Option<(i16, bool)> {
    let number = text.parse::<i16>().ok().filter(|_| text.bytes().all(|one| one.is_ascii_digit()))?;
    match text.len() {
        4 => Some((number, false)),
        2 => Some((if number < 70 { 2000 + number } else { 1900 + number }, true)),
        _ => None,
    }
}
