//! Infers from its cells whether a column has numbers, booleans, dates or times.

use jiff::civil::Time;
use jiff::tz::TimeZone;
use serde_json::Value;

use super::number::{self, CellNumber};
use super::time::{self, CellTime, CellTimeError};
use super::{CellType, ColumnEvidence, DayOrder, DecimalSign, is_non_text_null_marker, scalar_text, trimmed};
use crate::names::{is_amount_name, is_quantity_name};

/// A longer number is an id, and a double would not hold it.
const DIGITS_MAX: usize = 15;

/// After this many cells, a column that is mostly text is not examined further.
const TEXTS_MAX: u64 = 100;

/// How spreadsheets and databases write booleans. Other answers, such as `yes`, may be meant as words.
const BOOLEANS: [&str; 6] = ["true", "false", "wahr", "falsch", "vrai", "faux"];

/// The types that the cells of a column have had so far.
#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(crate) struct TypeInference {
    /// A number may name its currency in letters.
    is_amount: bool,
    /// The name of the field says that it has numbers, so one is enough.
    expects_numbers: bool,
    numbers: u64,
    booleans: u64,
    dates: u64,
    days_without_year: u64,
    texts: u64,
    has_times: bool,
    /// A cell has a leading zero, plus sign or apostrophe, as codes and phone numbers do.
    has_codes: bool,
    has_ambiguous_date: bool,
    ambiguous_sign: Option<DecimalSign>,
    evidence: ColumnEvidence,
}

impl TypeInference {
    pub(crate) fn new(field: &str) -> Self {
        let is_amount = is_amount_name(field);
        Self { is_amount, expects_numbers: is_amount || is_quantity_name(field), ..Self::default() }
    }

    pub(crate) fn add(&mut self, cell: &Value) {
        if self.has_codes || self.texts > TEXTS_MAX + self.numbers + self.booleans + self.dates {
            return;
        }
        let text = scalar_text(cell).unwrap_or_default();
        let text = trimmed(&text);
        if is_non_text_null_marker(text) {
            return;
        }
        let completed = super::date::with_leap_year(text);
        if let Some(time) = parse_date(completed.as_deref().unwrap_or(text)) {
            self.dates += 1;
            self.days_without_year += u64::from(completed.is_some());
            self.has_times |= !matches!(time, CellTime::Local { time: None | Some(Time::MIN), zone: None, .. });
            self.has_ambiguous_date |= time.date(None, Some(&TimeZone::UTC)) == Err(CellTimeError::AmbiguousOrder);
            self.evidence.add(cell, CellType::Date(None));
        } else if is_code(text) {
            self.has_codes = true;
        } else if is_boolean(text) {
            self.booleans += 1;
        } else if let Some(number) = parse_number(text, self.is_amount) {
            self.numbers += 1;
            if let CellNumber::Ambiguous { sign, .. } = number {
                self.ambiguous_sign = Some(sign);
            }
            self.evidence.add(cell, CellType::Number(None));
        } else {
            self.texts += 1;
        }
    }

    /// Whether most dates are like `03/24`, which can also be a fraction, a size or a month with its year.
    pub(crate) fn lacks_years(&self) -> bool {
        2 * self.days_without_year > self.dates
    }

    /// Whether any cell is no number.
    pub(crate) fn has_other_than_numbers(&self) -> bool {
        self.texts + self.booleans + self.dates > 0
    }

    /// The type of at least nine in ten cells, with the format that they imply or else the given one. For numbers, most
    /// cells are enough, because stocks and prices often have a word such as `sold out`. The second value is whether a
    /// cell needs a format that is not known.
    pub(crate) fn result(&self, order: Option<DayOrder>, assumes_decimal_point: bool) -> Option<(CellType, bool)> {
        let all = self.numbers + self.booleans + self.dates + self.texts;
        let prevails = |count: u64| !self.has_codes && count > 0 && 10 * count >= 9 * all;
        if prevails(self.booleans) {
            return Some((CellType::Bool, false));
        }
        if !self.has_codes && (2 * self.numbers > all || (self.expects_numbers && self.numbers > 0)) {
            let assumed = self.ambiguous_sign.filter(|sign| assumes_decimal_point && *sign == DecimalSign::Point);
            let sign = self.evidence.decimal().or(assumed);
            return Some((CellType::Number(sign), sign.is_none() && self.ambiguous_sign.is_some()));
        }
        let order = self.evidence.or_order(order).order();
        let cell_type = if self.has_times { CellType::Time(order) } else { CellType::Date(order) };
        prevails(self.dates).then_some((cell_type, order.is_none() && self.has_ambiguous_date))
    }
}

/// Whether a cell would have counted for the type that was inferred for its column.
pub(crate) fn fits(inferred: CellType, cell: &Value, is_amount: bool) -> bool {
    let text = scalar_text(cell).unwrap_or_default();
    let text = trimmed(&text);
    is_non_text_null_marker(text)
        || match inferred {
            CellType::Number(_) => !is_code(text) && !has_unit(text, is_amount),
            CellType::Bool => is_boolean(text),
            _ => true,
        }
}

fn is_boolean(text: &str) -> bool {
    BOOLEANS.iter().any(|word| word.eq_ignore_ascii_case(text))
}

fn parse_number(text: &str, is_amount: bool) -> Option<CellNumber> {
    number::parse(text).filter(|_| !has_unit(text, is_amount))
}

fn has_unit(text: &str, is_amount: bool) -> bool {
    text.contains(|sign: char| sign == '%' || (!is_amount && sign.is_alphabetic()))
}

/// Whether a text is a date or a time, and could not just as well be a number or a version.
pub(crate) fn is_date(text: &str) -> bool {
    parse_date(text).is_some()
}

fn parse_date(text: &str) -> Option<CellTime> {
    let groups = || text.split(|sign: char| !sign.is_ascii_digit()).filter(|digits| !digits.is_empty());
    let has_year =
        groups().any(|digits| digits.len() == 4) || groups().all(|digits| digits.len() == 2) || text.contains('/');
    (has_year && groups().count() > 1 && text.parse::<f64>().is_err()).then(|| time::parse(text))?
}

fn is_code(text: &str) -> bool {
    let has_digits_after = |prefix: &str| {
        text.strip_prefix(prefix).is_some_and(|rest| rest.starts_with(|sign: char| sign.is_ascii_digit()))
    };
    let is_zero_date = text.starts_with("0000-00");
    (!is_zero_date && ["0", "+", "'", "=\""].into_iter().any(has_digits_after))
        || (text.len() > DIGITS_MAX && text.bytes().all(|byte| byte.is_ascii_digit()))
}
