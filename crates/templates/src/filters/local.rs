//! The filters that write dates, numbers and money in the language and time zone of the message. A value that they
//! cannot read is printed unchanged, because it may already be formatted.

use jiff::fmt::strtime;
use jiff::{Timestamp, ZonedDateTime};

use super::date::{DIRECTIVE_BYTES, instant, output_zone};
use super::money::CURRENCY_SYMBOLS;
use super::{FilterInput, FilterResult};
use crate::decimal;
use crate::locale::{MessageLocale, NumberStyle};
use crate::number::LiquidNumber;
use crate::value::LiquidValue;

/// The currencies that have no decimal places, and those that have three (ISO 4217).
#[rustfmt::skip]
const WHOLE_CURRENCIES: [&str; 16] =
    ["BIF", "CLP", "DJF", "GNF", "ISK", "JPY", "KMF", "KRW", "PYG", "RWF", "UGX", "VND", "VUV", "XAF", "XOF", "XPF"];
const THREE_PLACE_CURRENCIES: [&str; 7] = ["BHD", "IQD", "JOD", "KWD", "LYD", "OMR", "TND"];

/// The most decimal places of a number.
const PLACES_MAX: u32 = 9;

/// `| local_date`, with an optional format and time zone.
pub(super) fn date(input: &FilterInput<'_>) -> FilterResult {
    let format = if input.argument(0).is_nil() { "%x".into() } else { input.argument(0).to_text() };
    input.budget.charge_each(1 + format.matches('%').count(), DIRECTIVE_BYTES)?;
    let zone = output_zone(input, &format)?;
    // A Unix time that is too large to be in seconds is in milliseconds.
    let in_milliseconds =
        || Some(Timestamp::from_millisecond(input.value.to_text().parse().ok()?).ok()?.to_zoned_datetime(zone.clone()));
    let Some(time) = instant(input, zone.clone()).or_else(in_milliseconds) else { return Ok(input.value.clone()) };
    let text = strtime::format(translate(&format, &time, locale(input)?), &time);
    text.map(LiquidValue::text).map_err(|error| format!("invalid date format `{format}`: {error}"))
}

/// `| local_number`, with an optional number of decimal places.
pub(super) fn number(input: &FilterInput<'_>) -> FilterResult {
    if !is_number(&input.value) {
        return Ok(input.value.clone());
    }
    let places = match input.argument(0) {
        LiquidValue::Nil => None,
        places => Some(
            places
                .to_text()
                .parse()
                .ok()
                .filter(|places| *places <= PLACES_MAX)
                .ok_or_else(|| format!("`local_number` expects 0 to {PLACES_MAX} decimal places"))?,
        ),
    };
    let (sign, digits) = write(&input.value, places, &locale(input)?.number_style())?;
    Ok(LiquidValue::text(format!("{sign}{digits}")))
}

/// `| local_money: "EUR"`.
pub(super) fn money(input: &FilterInput<'_>) -> FilterResult {
    if !is_number(&input.value) {
        return Ok(input.value.clone());
    }
    let code = input.argument(0).to_text().trim().to_ascii_uppercase();
    if code.is_empty() {
        return Err("`local_money` expects a currency such as `EUR`".to_owned());
    }
    let places = match code.as_str() {
        code if WHOLE_CURRENCIES.contains(&code) => 0,
        code if THREE_PLACE_CURRENCIES.contains(&code) => 3,
        _ => 2,
    };
    let locale = locale(input)?;
    let own = locale.currency();
    // In Canada, `$` would be read as the Canadian dollar.
    let foreign = CURRENCY_SYMBOLS.into_iter().filter(|(_, symbol)| *symbol != own.1.replace('￥', "¥"));
    let symbol =
        [own].into_iter().chain(foreign).find(|(known, _)| *known == code).map_or(&*code, |(_, symbol)| symbol);
    let (sign, digits) = write(&input.value, Some(places), &locale.money_style())?;
    Ok(LiquidValue::text(format!("{sign}{}", locale.with_symbol(&digits, symbol))))
}

fn is_number(value: &LiquidValue) -> bool {
    value.to_text().trim().parse().is_ok_and(f64::is_finite)
}

/// Returns the sign and the digits of a number. Without `places`, it has as many as it needs.
fn write(value: &LiquidValue, places: Option<u32>, style: &NumberStyle) -> Result<(&'static str, String), String> {
    let number = LiquidNumber::from_value(value)?;
    let parts = decimal::to_parts(number, places.unwrap_or(PLACES_MAX));
    let (is_negative, whole, fraction) = parts.ok_or_else(|| format!("`{number}` is too large to format"))?;
    let fraction = if places.is_some() { &fraction } else { fraction.trim_end_matches('0') };
    Ok((if is_negative { "-" } else { "" }, style.write(&whole, fraction)))
}

fn locale(input: &FilterInput<'_>) -> Result<MessageLocale, String> {
    input.budget.charge_each(1, DIRECTIVE_BYTES)?;
    Ok(MessageLocale::new(&input.message_field("language")))
}

/// Replaces the directives of a format that depend on the language.
fn translate(format: &str, time: &ZonedDateTime, locale: MessageLocale) -> String {
    let has_day = ["%d", "%-d", "%e", "%-e"].iter().any(|day| format.contains(day));
    let name = |names: &[&str], index: i8| {
        names.get(usize::try_from(index).ok()?).map(|name| name.trim().to_owned()).filter(|name| !name.is_empty())
    };
    let mut translated = String::new();
    let mut rest = format;
    while let Some((text, after)) = rest.split_once('%') {
        let unflagged = after.trim_start_matches(['-', '_', '^', '#']);
        let flags = &after[..after.len() - unflagged.len()];
        let mut characters = unflagged.chars();
        let letter = characters.next();
        let replacement = match letter {
            Some(letter @ ('A' | 'a')) => name(locale.weekdays(letter == 'a'), time.weekday().to_sunday_zero_offset()),
            Some('B') => name(locale.months(has_day), time.month() - 1),
            Some('b' | 'h') => name(locale.short_months(), time.month() - 1),
            Some('p') => name(locale.half_days(), time.hour() / 12),
            Some('x') => Some(translate(&locale.date_format(), time, locale)),
            Some('X') => Some(translate(locale.time_format(), time, locale)),
            Some('c') => Some(translate("%x %X", time, locale)),
            _ => None,
        };
        translated.push_str(text);
        match replacement {
            Some(word) if flags.contains('^') && !word.contains('%') => translated.push_str(&word.to_uppercase()),
            Some(word) => translated.push_str(&word),
            None => translated.extend(['%'].into_iter().chain(flags.chars()).chain(letter)),
        }
        rest = characters.as_str();
    }
    translated + rest
}

#[cfg(test)]
mod tests {
    use baton_model::value::Value;
    use baton_ports::channel::TemplateVariables;

    use crate::compiled_part::CompiledPart;
    use crate::part::MessagePart;

    fn render(expression: &str, language: &str, zone: &str) -> Option<String> {
        let message =
            [("language", language), ("timezone", zone)].map(|(name, text)| (name.to_owned(), Value::from(text)));
        let variables = TemplateVariables { message: message.into_iter().collect(), ..TemplateVariables::default() };
        let compiled = CompiledPart::new(MessagePart::Text, &format!("{{{{ {expression} }}}}")).unwrap();
        compiled.render(&crate::set::roots(&variables, None), &|_| None, None).ok()
    }

    #[test]
    fn dates_are_in_the_language_and_zone_of_the_message() {
        for (arguments, language, zone, expected) in [
            ("'%A, %-d. %B, %X'", "de", "Europe/Berlin", "Dienstag, 10. März, 09:00"),
            ("'%x %X'", "en-US", "America/New_York", "03/10/2026 4:00 AM"),
            ("'%c'", "en-GB", "Europe/London", "10/03/2026 08:00"),
            ("'%c'", "en", "UTC", "10 Mar 2026 09:00"),
            ("'%X', 'Asia/Tokyo'", "fr", "Europe/Paris", "17:00"),
            ("'%-d %B'", "pl", "UTC", "10 marca"),
            ("'%^B 100%%B'", "pl", "UTC", "MARZEC 100%B"),
            ("'%x'", "ja", "UTC", "2026年03月10日"),
            ("'%B'", "tlh", "UTC", "March"),
        ] {
            let expression = format!("'2026-03-10T09:00:00+01:00' | local_date: {arguments}");
            assert_eq!(render(&expression, language, zone).as_deref(), Some(expected), "{arguments}");
        }
        assert_eq!(render("'2026-03-10' | local_date", "de", "America/Denver").as_deref(), Some("10.03.2026"));
    }

    #[test]
    fn date_is_in_the_zone_of_the_message_unless_its_format_says_utc() {
        for (expression, expected) in [
            ("'2026-03-10T15:00:00+01:00' | date: '%H:%M'", "07:00"),
            ("'2026-03-10T15:00:00+01:00' | date: '%H:%M %Z'", "07:00 PDT"),
            ("'2026-03-10T15:00:00+01:00' | date: '%H:%M', 'UTC'", "14:00"),
            ("'2026-03-10T15:00:00+01:00' | date: '%H:%M UTC'", "14:00 UTC"),
            ("'2026-03-10T15:00:00+01:00' | date: '%Y%m%dT%H%M%SZ'", "20260310T140000Z"),
            ("'2026-03-10T15:00:00+01:00' | date: '%FT%T.000Z'", "2026-03-10T14:00:00.000Z"),
            ("'1990-01-07T00:00:00.000Z' | date: '%-d %B'", "7 January"),
            ("'1990-01-07T00:00:00Z' | date: '%-d %B'", "7 January"),
            ("'1990-01-07 00:00:00.000000+00:00' | date: '%-d %B'", "7 January"),
            ("'1990-01-07T00:00:00Z' | date: '%s' | plus: 86400 | date: '%-d %B'", "8 January"),
            ("'1990-01-06T16:00:00-08:00' | date: '%-d %B'", "6 January"),
            ("'1990-01-07T00:00:01Z' | date: '%-d %B'", "6 January"),
            ("'1990-01-07T00:00:00.000Z' | local_date: '%-d %B'", "7 January"),
            ("'1990-01-07T00:00:00.000Z' | local_date: '%-d %B %R'", "6 January 16:00"),
            ("'1990-01-07T00:00:00.000Z' | local_date: '%-d %B', message.timezone", "6 January"),
        ] {
            assert_eq!(render(expression, "en", "America/Los_Angeles").as_deref(), Some(expected), "{expression}");
        }
    }

    #[test]
    fn numbers_and_money_are_in_the_language_of_the_message() {
        for (expression, language, expected) in [
            ("1234.5 | local_money: 'EUR'", "de", Some("1.234,50 €")),
            ("-1234.5 | local_money: 'eur'", "en", Some("-€1,234.50")),
            ("1234.5 | local_money: 'EUR'", "fr", Some("1 234,50 €")),
            ("5 | local_money: 'USD'", "en-CA", Some("USD 5.00")),
            ("5 | local_money: 'CAD'", "en-CA", Some("$5.00")),
            ("1.5 | local_money: 'KWD'", "en", Some("KWD 1.500")),
            ("1500 | local_money: 'JPY'", "en", Some("¥1,500")),
            ("1234567.25 | local_number", "en-IN", Some("12,34,567.25")),
            ("'1200' | local_number", "de-XY", Some("1.200")),
            ("0.25 | local_number: 1", "cs", Some("0,3")),
            ("'12,50' | local_money: 'EUR'", "de", Some("12,50")),
            ("1772633100000 | local_date", "de", Some("04.03.2026")),
            ("'soon' | local_date", "de", Some("soon")),
            ("1 | local_number: 99", "de", None),
        ] {
            assert_eq!(render(expression, language, "UTC").as_deref(), expected, "{expression}");
        }
    }
}
