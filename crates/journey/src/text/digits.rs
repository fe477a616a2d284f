//! Recognises digits that are identifiers rather than quantities, such as the postcode `01067` or the phone number
//! `+493012345`.
//!
//! YAML reads both as numbers, which loses the leading zero or plus sign. Wherever a value of any type is allowed, they
//! stay strings, as do integers that are too large for 64 bits.

/// The minimum length of an international phone number. With fewer digits, a leading `+` is the sign of a number.
const PHONE_DIGITS_MIN: usize = 7;

/// Any number with this many digits fits an `i64`.
const I64_DIGITS_MIN: usize = 18;

/// Whether a string consists of digits that must keep their exact spelling.
pub(crate) fn is_numeric_identifier(text: &str) -> bool {
    let phone = text.strip_prefix('+').filter(|digits| digits.len() >= PHONE_DIGITS_MIN);
    let code = text.strip_prefix('0').filter(|digits| !digits.is_empty());
    let long = (text.len() > I64_DIGITS_MIN && text.parse::<i64>().is_err()).then(|| text.trim_start_matches('-'));
    phone.or(code).or(long).is_some_and(|digits| digits.bytes().all(|digit| digit.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::is_numeric_identifier;

    #[test]
    fn postcodes_and_phone_numbers_are_identifiers() {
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
        assert!(names.into_iter().all(is_numeric_identifier));
        assert!(!numbers.into_iter().any(is_numeric_identifier));
    }
}
