//! Parses numbers as people, shops and spreadsheets write them: `1.042,50`, `$12.50`, `13.50 EUR`, `1'250`, `(3.00)`.
//!
//! A single point or comma before three digits (`1,250`) may separate thousands or a fraction. The rest of the column
//! decides; this module never guesses.

use serde_json::Number;
use unicode_normalization::UnicodeNormalization as _;

use super::money;

/// The decimal separator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DecimalSign {
    /// `12,50`
    Comma,
    /// `12.50`
    Point,
}

/// A number whose decimal sign may still be unknown.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum CellNumber {
    /// `1.25E+01`, with a point.
    Exponent(String),
    /// A number with only one possible value.
    Unambiguous { whole: String, fraction: String, implied_sign: Option<DecimalSign> },
    /// One separator, followed by three digits.
    Ambiguous { sign: DecimalSign, before: String, after: String },
}

/// Why a number cannot be converted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NumberError {
    /// Its separator could mark either thousands or a fraction.
    Ambiguous,
    /// It has more digits than a number can hold.
    Inexact,
}

/// Spaces, no-break and thin ones too, and apostrophes between thousands.
const THOUSANDS_SEPARATORS: [char; 7] = [' ', '\u{a0}', '\u{202f}', '\u{2009}', '\'', '’', '٬'];

/// Parses a string. Returns `None` if it is not a number.
pub(super) fn parse(text: &str) -> Option<CellNumber> {
    if text.contains(|sign| ('０'..='９').contains(&sign)) {
        return parse(&text.nfkc().collect::<String>());
    }
    let (is_negative, digits) = without_signs(text)?;
    let minus = if is_negative { "-" } else { "" };
    if digits.contains(['e', 'E']) {
        let plain = digits.replace(',', ".");
        let is_number = plain.starts_with(|first: char| first.is_ascii_digit() || first == '.');
        return (is_number && plain.parse::<f64>().is_ok()).then(|| CellNumber::Exponent(format!("{minus}{plain}")));
    }
    Some(match parse_digits(digits)? {
        CellNumber::Unambiguous { whole, fraction, implied_sign } => {
            CellNumber::Unambiguous { whole: format!("{minus}{whole}"), fraction, implied_sign }
        }
        CellNumber::Ambiguous { sign, before, after } => {
            CellNumber::Ambiguous { sign, before: format!("{minus}{before}"), after }
        }
        exponent @ CellNumber::Exponent(_) => exponent,
    })
}

impl CellNumber {
    /// Returns the decimal sign that this number implies for its column.
    pub(super) fn implied_sign(&self) -> Option<DecimalSign> {
        match self {
            Self::Unambiguous { implied_sign, .. } => *implied_sign,
            Self::Exponent(_) | Self::Ambiguous { .. } => None,
        }
    }

    /// Resolves the number with its column's decimal sign.
    pub(super) fn number(self, decimal: Option<DecimalSign>) -> Result<Number, NumberError> {
        match self {
            Self::Exponent(text) => from_decimal(&text).ok_or(NumberError::Inexact),
            Self::Unambiguous { whole, fraction, .. } => exact(&whole, &fraction),
            Self::Ambiguous { sign, before, after } => match decimal {
                Some(decimal) if decimal == sign => exact(&before, &after),
                Some(_) => exact(&format!("{before}{after}"), ""),
                None => Err(NumberError::Ambiguous),
            },
        }
    }
}

/// Strips the sign and currency from `-$5`, `$-5`, `5,00 €-` or `(5)`. Returns whether the number is negative and the
/// rest, or `None` if it is negated twice.
fn without_signs(text: &str) -> Option<(bool, &str)> {
    let text = text.trim();
    let bracketed = text.strip_prefix('(').and_then(|text| text.strip_suffix(')'));
    let mut is_negative = bracketed.is_some();
    let mut rest = money::without_empty_fraction(bracketed.unwrap_or(text));
    loop {
        let before = rest;
        rest = money::without_currency(rest.trim());
        let minus = ['-', '−'];
        if let Some(positive) = rest.strip_prefix(minus).or_else(|| rest.strip_suffix(minus)) {
            if is_negative {
                return None;
            }
            is_negative = true;
            rest = positive;
        }
        rest = rest.strip_prefix('+').unwrap_or(rest);
        if rest.len() == before.len() {
            return Some((is_negative, rest));
        }
    }
}

/// Parses groups of digits and their separators.
fn parse_digits(text: &str) -> Option<CellNumber> {
    let is_mark = |one: char| !one.is_ascii_digit();
    let groups: Vec<&str> = text.split(is_mark).collect();
    let marks: Vec<char> = text.chars().filter(|one| is_mark(*one)).collect();
    if text.is_empty() || groups.iter().all(|group| group.is_empty()) {
        return None;
    }
    let Some(last) = marks.last().copied() else {
        return Some(CellNumber::Unambiguous { whole: text.to_owned(), fraction: String::new(), implied_sign: None });
    };
    let (sign, other) = match last {
        ',' => (DecimalSign::Comma, DecimalSign::Point),
        '.' => (DecimalSign::Point, DecimalSign::Comma),
        last if THOUSANDS_SEPARATORS.contains(&last) => {
            return Some(CellNumber::Unambiguous {
                whole: thousands(&groups, &marks)?,
                fraction: String::new(),
                implied_sign: None,
            });
        }
        _ => return None,
    };
    if marks.len() > 1 && marks.iter().all(|mark| *mark == last) {
        // In `1.234.567`, the thousands separator cannot also be the decimal sign.
        return Some(CellNumber::Unambiguous {
            whole: thousands(&groups, &marks)?,
            fraction: String::new(),
            implied_sign: Some(other),
        });
    }
    let (fraction, whole) = groups.split_last()?;
    let whole = thousands(whole, &marks[..marks.len() - 1])?;
    let is_thousand_too = marks.len() == 1 && fraction.len() == 3 && (1..=3).contains(&whole.len());
    if is_thousand_too && !whole.starts_with('0') {
        return Some(CellNumber::Ambiguous { sign, before: whole, after: (*fraction).to_owned() });
    }
    Some(CellNumber::Unambiguous { whole, fraction: (*fraction).to_owned(), implied_sign: Some(sign) })
}

/// Joins the groups if they are valid thousands groups. In India, all but the last have two digits.
fn thousands(groups: &[&str], marks: &[char]) -> Option<String> {
    let (first, others) = groups.split_first()?;
    let are_alike = marks.iter().all(|mark| *mark == marks[0]);
    let has_known_mark =
        marks.first().is_none_or(|mark| THOUSANDS_SEPARATORS.contains(mark) || [',', '.'].contains(mark));
    let are_groups = match others.split_last() {
        None => true,
        Some((last, middle)) => {
            let of = |digits: usize| middle.iter().all(|group| group.len() == digits);
            last.len() == 3 && (1..=3).contains(&first.len()) && (of(3) || of(2))
        }
    };
    (are_alike && has_known_mark && are_groups).then(|| groups.concat())
}

/// The number with exactly these digits.
fn exact(whole: &str, fraction: &str) -> Result<Number, NumberError> {
    let fraction = fraction.trim_end_matches('0');
    if fraction.is_empty() {
        let whole = if whole.is_empty() || whole == "-" { "0" } else { whole };
        let number = whole.parse::<i64>().map(Number::from).or_else(|_| whole.parse::<u64>().map(Number::from));
        return number.map_err(|_| NumberError::Inexact);
    }
    let text = format!("{whole}.{fraction}");
    let number = text.parse::<f64>().map_err(|_| NumberError::Inexact)?;
    // Up to 15 digits always survive a round trip through `f64`.
    let digits = |text: &str| text.trim_start_matches(['-', '0', '.']).chars().filter(char::is_ascii_digit).count();
    let is_exact = digits(&text) <= 15 || same_digits(&text, &number.to_string());
    if is_exact { Number::from_f64(number).ok_or(NumberError::Inexact) } else { Err(NumberError::Inexact) }
}

fn same_digits(one: &str, other: &str) -> bool {
    let digits = |text: &str| text.trim_start_matches(['-', '0']).to_owned();
    digits(one) == digits(other)
}

/// A number with an exponent; whole ones become whole numbers.
fn from_decimal(text: &str) -> Option<Number> {
    let number = text.parse::<f64>().ok().filter(|number| number.is_finite())?;
    let plain = number.to_string();
    plain.parse::<i64>().map(Number::from).ok().or_else(|| Number::from_f64(number))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses `text` with this decimal sign, and formats the number or the error.
    fn read(text: &str, decimal: Option<DecimalSign>) -> String {
        match parse(text).map(|written| written.number(decimal)) {
            None => "none".to_owned(),
            Some(Ok(number)) => number.to_string(),
            Some(Err(error)) => format!("{error:?}"),
        }
    }

    #[test]
    fn unambiguous_numbers_are_parsed() {
        let cases = [
            ("12", "12"),
            ("12.50", "12.5"),
            ("12,50", "12.5"),
            ("1.042,50", "1042.5"),
            ("1,234.50", "1234.5"),
            ("1 234,567", "1234.567"),
            ("1\u{202f}234", "1234"),
            ("1'250.5", "1250.5"),
            ("1.234.567", "1234567"),
            ("12,34,567.00", "1234567"),
            ("0,125", "0.125"),
            ("1042.750", "1042.75"),
            (".5", "0.5"),
            ("$12.50", "12.5"),
            ("-$12.50", "-12.5"),
            ("13.50 EUR", "13.5"),
            ("R$ 1.234,50", "1234.5"),
            ("1.234,50 zł", "1234.5"),
            ("(12.50)", "-12.5"),
            ("12,50-", "-12.5"),
            ("12,-", "12"),
            ("1.25E+01", "12.5"),
            ("1,25E+01", "12.5"),
            ("9007199254740993", "9007199254740993"),
            ("18446744073709551615", "18446744073709551615"),
            ("18446744073709551616", "Inexact"),
            ("0.1234567890123456789", "Inexact"),
            ("12345678901234.56", "12345678901234.56"),
            ("-0.5", "-0.5"),
            ("001", "1"),
        ];
        for (text, expected) in cases {
            assert_eq!(read(text, None), expected, "{text}");
        }
    }

    #[test]
    fn non_numbers_are_rejected() {
        let cases =
            ["", "many", "12 kg", "about 12", "12.03.2026", "1,23,4", "--5", "(-5)", "e5", "$", "12 34", "inf", "1/2"];
        for text in cases {
            assert_eq!(read(text, None), "none", "{text}");
        }
    }

    #[test]
    fn a_sign_before_three_digits_needs_its_column() {
        let check = |text: &str, expected: [&str; 3]| {
            let found = [None, Some(DecimalSign::Comma), Some(DecimalSign::Point)].map(|decimal| read(text, decimal));
            assert_eq!(found, expected, "{text}");
        };
        check("1,250", ["Ambiguous", "1.25", "1250"]);
        check("-1.250 €", ["Ambiguous", "-1250", "-1.25"]);
        check("12,50", ["12.5", "12.5", "12.5"]);
    }

    #[test]
    fn a_number_proves_the_decimal_sign_of_its_column() {
        let cases = [
            ("12,5", Some(DecimalSign::Comma)),
            ("1.234.567", Some(DecimalSign::Comma)),
            ("1,234.5", Some(DecimalSign::Point)),
            ("1.250", None),
            ("1250", None),
        ];
        for (text, expected) in cases {
            assert_eq!(parse(text).unwrap().implied_sign(), expected, "{text}");
        }
    }
}
