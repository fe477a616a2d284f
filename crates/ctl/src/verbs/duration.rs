//! Parses durations on the command line.

use baton_model::span::CalendarSpan;
use jiff::SignedDuration;

/// Parses a duration such as `36h`, `20d`, `2 weeks` or `P20D`. A day has 24 hours.
pub(super) fn parse_duration(text: &str) -> Result<SignedDuration, String> {
    let span = text.parse::<CalendarSpan>().ok().filter(|span| span.nominal_seconds() >= 0.0);
    let duration = span.and_then(|span| SignedDuration::try_from_secs_f64(span.nominal_seconds()).ok());
    duration.ok_or_else(|| "expected a duration such as `30m`, `36h`, `20d` or `2 weeks`".to_owned())
}

/// Parses a number of days, written as a number or a duration.
pub(super) fn days(text: &str) -> Result<u32, String> {
    parse_whole_units(text, 24).ok_or_else(|| "expected a whole number of days, such as `30` or `4 weeks`".to_owned())
}

/// Parses a number of hours, written as a number or a duration.
pub(super) fn hours(text: &str) -> Result<u32, String> {
    parse_whole_units(text, 1).ok_or_else(|| "expected a whole number of hours, such as `48` or `2d`".to_owned())
}

/// Reads a number of days that is at least 1.
pub(super) fn positive_days(text: &str) -> Result<u32, String> {
    Some(days(text)?).filter(|days| *days > 0).ok_or_else(|| "expected at least 1 day".to_owned())
}

/// Parses a whole number of units of `unit_hours` hours each.
fn parse_whole_units(text: &str, unit_hours: i64) -> Option<u32> {
    if let Ok(count) = text.trim().parse() {
        return Some(count);
    }
    let seconds = parse_duration(text).ok()?.as_secs();
    let unit = unit_hours * 60 * 60;
    (seconds % unit == 0).then(|| u32::try_from(seconds / unit).ok())?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_duration_formats_are_accepted() {
        let table = [
            ("90s", 90),
            ("30m", 30 * 60),
            ("36h", 36 * 3_600),
            ("20d", 20 * 86_400),
            ("20D", 20 * 86_400),
            ("2 weeks", 14 * 86_400),
            ("2 Weeks", 14 * 86_400),
            ("1d 12h", 36 * 3_600),
            ("P20D", 20 * 86_400),
            ("PT36H", 36 * 3_600),
            ("0s", 0),
        ];
        for (text, seconds) in table {
            assert_eq!(parse_duration(text), Ok(SignedDuration::from_secs(seconds)), "{text}");
        }
        for text in ["", "20", "-2h", "soon", "1M", "h"] {
            assert!(parse_duration(text).unwrap_err().contains("`20d`"), "{text}");
        }
    }

    #[test]
    fn days_and_hours_accept_only_whole_durations() {
        assert_eq!((days("30"), days("30d"), days("4 weeks"), days("48h")), (Ok(30), Ok(30), Ok(28), Ok(2)));
        assert_eq!((hours("48"), hours("2d"), hours("PT36H")), (Ok(48), Ok(48), Ok(36)));
        assert!(days("36h").unwrap_err().contains("expected a whole number of days"));
        assert!(hours("90m").unwrap_err().contains("expected a whole number of hours"));
    }
}
