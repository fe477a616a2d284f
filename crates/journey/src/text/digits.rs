//! Digits that name something, and count nothing: `01067` is a postcode, `+493012345` a phone number.
//!
//! YAML takes both for numbers, and a number has neither a zero in front nor a plus. They keep their digits wherever any value is taken, and so
//! do digits for which a number has no room.

/// Between a plus that somebody writes before a number and that of a country: no phone number with it has fewer digits.
const PHONE_DIGITS_MIN: usize = 7;

/// So many digits fit a whole number of 64 bits, whichever they are.
const I64_DIGITS_MIN: usize = 18;

/// Whether a text is digits that name something.
pub(crate) fn names_something(text: &str) -> bool {
    let phone = text.strip_prefix('+').filter(|digits| digits.len() >= PHONE_DIGITS_MIN);
    let code = text.strip_prefix('0').filter(|digits| !digits.is_empty());
    let long = (text.len() > I64_DIGITS_MIN && text.parse::<i64>().is_err()).then(|| text.trim_start_matches('-'));
    phone.or(code).or(long).is_some_and(|digits| digits.bytes().all(|digit| digit.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::names_something;

    #[test]
    fn postcodes_and_phone_numbers_name_something() {
        let names =
            ["01067", "007", "00", "+493012345", "0049301234567", "9223372036854775808", "-9223372036854775809"];
        let numbers = [
            "0",
            "10",
            "+5",
            "+1000",
            "-05",
            "0.5",
            "0x1F",
            "1067",
            "",
            "+",
            "01e3",
            "9223372036854775807",
            "1.2345678901234567890",
        ];
        assert!(names.into_iter().all(names_something));
        assert!(!numbers.into_iter().any(names_something));
    }
}
