//! A day that comes every year, such as a birthday.

use jiff::civil::Date;

/// A month and a day. Parsing ignores any year or time of day.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct AnnualDay {
    month: i8,
    day: i8,
}

/// A leap year, in which every month and day is a valid date.
const LEAP_YEAR: i16 = 2024;

impl AnnualDay {
    /// Returns the date in `year`. Outside leap years, 29 February becomes the 28th.
    pub(crate) fn in_year(self, year: i16) -> Option<Date> {
        let day = |day| Date::new(year, self.month, day).ok();
        day(self.day).or_else(|| day(self.day - 1))
    }

    /// Reads `1990-03-10` with or without a time, `03-10`, and `--03-10` or `--0310` as address books write it.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let date = text.trim().split(['T', ' ']).next().unwrap_or("");
        let after_year = || date.split_once('-').filter(|(year, _)| year.len() == 4).map(|(_, day)| day);
        let day = date.strip_prefix("--").or_else(after_year).unwrap_or(date);
        let parts = day.split_once('-').or_else(|| day.split_at_checked(2).filter(|(_, rest)| rest.len() == 2));
        let number = |digits: &str| digits.parse().ok().filter(|_| digits.bytes().all(|byte| byte.is_ascii_digit()));
        let (month, day) = parts.and_then(|(month, day)| number(month).zip(number(day)))?;
        let exists = Date::new(LEAP_YEAR, month, day).is_ok();
        exists.then_some(Self { month, day })
    }
}

/// Whether a schedule can read a day from this text, with or without a year.
pub fn is_day(text: &str) -> bool {
    AnnualDay::parse(text).is_some()
}

#[cfg(test)]
mod tests {
    use super::AnnualDay;

    #[track_caller]
    fn check(text: &str, year: i16, expected: &str) {
        let found = AnnualDay::parse(text).and_then(|day| day.in_year(year));
        assert_eq!(found.map_or_else(String::new, |date| date.to_string()), expected, "{text}");
    }

    #[test]
    fn common_birthday_formats_are_parsed() {
        for text in ["1990-03-09", "1990-3-9", "03-09", "--03-09", "--0309", "0000-03-09", " 1990-03-09T23:00:00Z"] {
            check(text, 2026, "2026-03-09");
        }
        for text in ["", "1990", "03", "1990-13-01", "1990-02-30", "09.03.1990", "soon", "--+3-+9", "1990-03"] {
            check(text, 2026, "");
        }
    }

    #[test]
    fn the_29th_of_february_is_the_28th_in_other_years() {
        check("2000-02-29", 2028, "2028-02-29");
        check("2000-02-29", 2026, "2026-02-28");
        // This date does not exist, but a form may have accepted it.
        check("1990-02-29", 2026, "2026-02-28");
    }
}
