//! `| money`, or `| money: "EUR"`: a price as people read it, `€1,234.50`.

use baton_model::number::group_thousands;

use super::{FilterInput, FilterResult};
use crate::decimal;
use crate::number::LiquidNumber;
use crate::value::LiquidValue;

/// Currencies that are printed with a symbol. Others are printed with their code.
pub(super) const CURRENCY_SYMBOLS: [(&str, &str); 6] =
    [("EUR", "€"), ("GBP", "£"), ("INR", "₹"), ("JPY", "¥"), ("KRW", "₩"), ("USD", "$")];

/// Currencies without a smaller unit (ISO 4217).
const ZERO_DECIMAL_CURRENCIES: [&str; 6] = ["CLP", "ISK", "JPY", "KRW", "PYG", "VND"];

pub(super) fn money(input: &FilterInput<'_>) -> FilterResult {
    if input.value.is_nil() {
        return Ok(LiquidValue::Nil);
    }
    let currency = input.argument(0).to_text();
    let places = if ZERO_DECIMAL_CURRENCIES.contains(&&*currency) { 0 } else { 2 };
    let number = LiquidNumber::from_value(&input.value)?;
    let written = decimal::to_parts(number, places);
    let (is_negative, whole, fraction) = written.ok_or_else(|| format!("`{number}` cannot be formatted as a price"))?;
    let sign = match CURRENCY_SYMBOLS.iter().find(|(code, _)| *code == currency) {
        Some((_, sign)) => (*sign).to_owned(),
        None if currency.is_empty() => String::new(),
        None => format!("{currency} "),
    };
    let minus = if is_negative { "-" } else { "" };
    let point = if places > 0 { "." } else { "" };
    Ok(LiquidValue::text(format!("{minus}{sign}{}{point}{fraction}", group_thousands(whole))))
}
