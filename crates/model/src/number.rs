//! The range of exact integers in JSON, and how numbers and durations are shown to people.

use std::fmt::Display;

/// 2⁵³. A double represents every integer of a smaller magnitude, and no two of them round to the same double.
const EXACT_INTEGER_END: u64 = 1 << 53;

/// Returns whether an integer survives a round trip through a double, as in JSON or a spreadsheet.
pub fn fits_double(integer: i64) -> bool {
    integer.unsigned_abs() < EXACT_INTEGER_END
}

/// Returns whether a double is too small to be the rounded form of another integer. `NaN` and the infinities are not.
#[expect(clippy::cast_precision_loss, reason = "a power of two converts exactly")]
pub fn is_in_exact_range(double: f64) -> bool {
    double.abs() < EXACT_INTEGER_END as f64
}

/// Formats an unsigned integer, or its digits, with thousands separators: `1,234,567`.
pub fn group_thousands(digits: impl Display) -> String {
    let digits = digits.to_string();
    let mut grouped = String::new();
    for (index, digit) in digits.char_indices() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    grouped
}

/// Formats seconds in their two largest units, such as `3d 4h`. The second unit is left out if it is zero.
pub fn format_duration(seconds: u64) -> String {
    let units = [(seconds / 86_400, 'd'), (seconds / 3_600 % 24, 'h'), (seconds / 60 % 60, 'm'), (seconds % 60, 's')];
    let largest = units.into_iter().skip_while(|(count, _)| *count == 0).take(2);
    let parts: Vec<_> = largest.filter(|(count, _)| *count > 0).map(|(count, unit)| format!("{count}{unit}")).collect();
    if parts.is_empty() { "0s".to_owned() } else { parts.join(" ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_has_its_two_largest_units() {
        for (seconds, text) in [(0, "0s"), (59, "59s"), (61, "1m 1s"), (3_600, "1h"), (3_601, "1h"), (90_061, "1d 1h")]
        {
            assert_eq!(format_duration(seconds), text);
        }
    }

    #[test]
    fn the_exact_range_ends_below_two_to_the_53() {
        assert_eq!([(1 << 53) - 1, 1 << 53, -(1 << 53), i64::MIN].map(fits_double), [true, false, false, false]);
        let end = 9_007_199_254_740_992.0;
        assert_eq!([end - 1.0, end, -end, f64::NAN].map(is_in_exact_range), [true, false, false, false]);
    }

    #[test]
    fn thousands_are_grouped() {
        assert_eq!([0, 999, 1_000, 12_345_678].map(group_thousands), ["0", "999", "1,000", "12,345,678"]);
    }
}
