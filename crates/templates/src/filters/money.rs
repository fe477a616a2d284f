//! `| money`, or `| money: "EUR"`: a price as people read it, `€1,234.50`.

use super::{Input, Made};
use crate::number::Number;
use crate::value::Value;

/// Currencies with a sign of their own. Others are written with their code.
const SIGNS: [(&str, &str); 6] = [("EUR", "€"), ("GBP", "£"), ("INR", "₹"), ("JPY", "¥"), ("KRW", "₩"), ("USD", "$")];

/// Currencies without a smaller unit (ISO 4217).
const WHOLE: [&str; 6] = ["CLP", "ISK", "JPY", "KRW", "PYG", "VND"];

pub(super) fn money(input: &Input<'_>) -> Made {
    if input.value.is_nil() {
        return Ok(Value::Nil);
    }
    let currency = input.argument(0).to_text();
    let places = if WHOLE.contains(&&*currency) { 0 } else { 2 };
    let number = Number::of(&input.value)?;
    let written = number.decimal().and_then(|decimal| decimal.written(places));
    let (is_negative, whole, fraction) = written.ok_or_else(|| format!("`{number}` cannot be formatted as a price"))?;
    let sign = match SIGNS.iter().find(|(code, _)| *code == currency) {
        Some((_, sign)) => (*sign).to_owned(),
        None if currency.is_empty() => String::new(),
        None => format!("{currency} "),
    };
    let minus = if is_negative { "-" } else { "" };
    let point = if places > 0 { "." } else { "" };
    Ok(Value::text(format!("{minus}{sign}{}{point}{fraction}", grouped(&whole))))
}

/// `1234567` as `1,234,567`.
fn grouped(digits: &str) -> String {
    let mut grouped = String::new();
    for (at, digit) in digits.char_indices() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    grouped
}
