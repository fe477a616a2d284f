//! Numbers as people, shops and spreadsheets write them: `1.042,50`, `$12.50`, `13.50 EUR`, `1'250`, `(3.00)`.
//!
//! One point or comma before three digits (`1,250`) is a thousand or a fraction: what the rest of its column proves decides, and a
//! guess never does.

use serde_json::Number;

use super::money;

/// What stands before the fraction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DecimalSign {
    /// `12,50`
    Comma,
    /// `12.50`
    Point,
}

/// A number, taken apart.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Written {
    /// `1.25E+01`, with a point.
    Exponent(String),
    /// Only one reading makes sense.
    Clear { whole: String, fraction: String, proves: Option<DecimalSign> },
    /// One sign and three digits after it.
    Either { sign: DecimalSign, before: String, after: String },
}

/// Why a number is none that can be taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NumberError {
    /// It can be read in two ways.
    Ambiguous,
    /// It has more digits than a number can hold.
    Inexact,
}

/// Spaces, no-break and thin ones too, and apostrophes between thousands.
const GROUPERS: [char; 7] = [' ', '\u{a0}', '\u{202f}', '\u{2009}', '\'', '’', '٬'];

/// Reads a text. `None` if it is no number at all.
pub(super) fn written(text: &str) -> Option<Written> {
    let (is_negative, digits) = without_signs(text)?;
    let minus = if is_negative { "-" } else { "" };
    if digits.contains(['e', 'E']) {
        let plain = digits.replace(',', ".");
        let is_number = plain.starts_with(|first: char| first.is_ascii_digit() || first == '.');
        return (is_number && plain.parse::<f64>().is_ok()).then(|| Written::Exponent(format!("{minus}{plain}")));
    }
    Some(match taken_apart(digits)? {
        Written::Clear { whole, fraction, proves } => {
            Written::Clear { whole: format!("{minus}{whole}"), fraction, proves }
        }
        Written::Either { sign, before, after } => Written::Either { sign, before: format!("{minus}{before}"), after },
        exponent @ Written::Exponent(_) => exponent,
    })
}

impl Written {
    /// What this number proves of its column.
    pub(super) fn proves(&self) -> Option<DecimalSign> {
        match self {
            Self::Clear { proves, .. } => *proves,
            Self::Exponent(_) | Self::Either { .. } => None,
        }
    }

    /// The number, if its column has that sign before fractions.
    pub(super) fn number(self, decimal: Option<DecimalSign>) -> Result<Number, NumberError> {
        match self {
            Self::Exponent(text) => from_decimal(&text).ok_or(NumberError::Inexact),
            Self::Clear { whole, fraction, .. } => exact(&whole, &fraction),
            Self::Either { sign, before, after } => match decimal {
                Some(decimal) if decimal == sign => exact(&before, &after),
                Some(_) => exact(&format!("{before}{after}"), ""),
                None => Err(NumberError::Ambiguous),
            },
        }
    }
}

/// Takes away sign and currency, wherever they stand: `-$5`, `$-5`, `5,00 €-`, `(5)`. `None` if there are two signs.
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

/// Digits, and what is between them.
fn taken_apart(text: &str) -> Option<Written> {
    let is_mark = |one: char| !one.is_ascii_digit();
    let groups: Vec<&str> = text.split(is_mark).collect();
    let marks: Vec<char> = text.chars().filter(|one| is_mark(*one)).collect();
    if text.is_empty() || groups.iter().all(|group| group.is_empty()) {
        return None;
    }
    let Some(last) = marks.last().copied() else {
        return Some(Written::Clear { whole: text.to_owned(), fraction: String::new(), proves: None });
    };
    let (sign, other) = match last {
        ',' => (DecimalSign::Comma, DecimalSign::Point),
        '.' => (DecimalSign::Point, DecimalSign::Comma),
        last if GROUPERS.contains(&last) => {
            return Some(Written::Clear { whole: thousands(&groups, &marks)?, fraction: String::new(), proves: None });
        }
        _ => return None,
    };
    if marks.len() > 1 && marks.iter().all(|mark| *mark == last) {
        // `1.234.567`: what separates thousands separates no fraction.
        return Some(Written::Clear {
            whole: thousands(&groups, &marks)?,
            fraction: String::new(),
            proves: Some(other),
        });
    }
    let (fraction, whole) = groups.split_last()?;
    let whole = thousands(whole, &marks[..marks.len() - 1])?;
    let is_thousand_too = marks.len() == 1 && fraction.len() == 3 && (1..=3).contains(&whole.len());
    if is_thousand_too && !whole.starts_with('0') {
        return Some(Written::Either { sign, before: whole, after: (*fraction).to_owned() });
    }
    Some(Written::Clear { whole, fraction: (*fraction).to_owned(), proves: Some(sign) })
}

/// The digits of groups that are thousands, or `None`. In India all but the last have two digits.
fn thousands(groups: &[&str], marks: &[char]) -> Option<String> {
    let (first, others) = groups.split_first()?;
    let are_alike = marks.iter().all(|mark| *mark == marks[0]);
    let has_known_mark = marks.first().is_none_or(|mark| GROUPERS.contains(mark) || [',', '.'].contains(mark));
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
    // A text of up to 15 digits comes back from a number of 64 bits as it was.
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

    /// What a text is in a column of that decimal sign: the number, or why there is none.
    fn read(text: &str, decimal: Option<DecimalSign>) -> String {
        match written(text).map(|written| written.number(decimal)) {
            None => "none".to_owned(),
            Some(Ok(number)) => number.to_string(),
            Some(Err(error)) => format!("{error:?}"),
        }
    }

    #[test]
    fn numbers_with_one_meaning() {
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
    fn what_is_no_number() {
        let cases = [
            "",
            "many",
            "12 kg",
            "about 12",
            "12.03.2026",
            "1,23,4",
            "--5",
            "(-5)",
            "e5",
            "$",
            "12 34",
            "１２",
            "inf",
            "1/2",
        ];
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
            assert_eq!(written(text).unwrap().proves(), expected, "{text}");
        }
    }
}
