//! Converts phone numbers to international form with libphonenumber's numbering plans. A *trunk prefix* is dialled
//! before a number within its country, such as 0 in Germany.
//!
//! Only the metadata of the `phonenumber` crate is used, because its parser removes digits from national numbers that
//! begin like their country code or trunk prefix. This module tries every interpretation of the digits, and takes the
//! first valid one.

use std::sync::{LazyLock, PoisonError};

use phonenumber::Type;
use phonenumber::country::Id;
use phonenumber::metadata::{DATABASE, Database, Metadata};

/// E.164 allows 15 digits, and prefixes add a few.
const DIGITS_MAX: usize = 20;

/// The plans have about 2,000 patterns, which are compiled on first use. The default of 100 is too few for ten
/// countries.
const PATTERNS_CACHED: usize = 4_096;

static PLANS: LazyLock<&Database> = LazyLock::new(|| {
    DATABASE.cache().lock().unwrap_or_else(PoisonError::into_inner).set_capacity(PATTERNS_CACHED);
    &DATABASE
});

/// The types of number that can be called, the most common first.
const TYPES: [Type; 10] = [
    Type::Mobile,
    Type::FixedLine,
    Type::Voip,
    Type::TollFree,
    Type::PremiumRate,
    Type::SharedCost,
    Type::PersonalNumber,
    Type::Pager,
    Type::Uan,
    Type::Voicemail,
];

/// A valid interpretation of a national number.
pub(super) struct ParsedNumber {
    /// The number's digits, including the country code.
    pub digits: String,
    pub is_fixed_line: bool,
    /// Whether the number was written with a trunk prefix or an international dialling prefix.
    pub has_trunk_prefix: bool,
    /// Whether the country has a trunk prefix that the number was written without.
    pub lacks_trunk_prefix: bool,
}

/// Returns the number that `digits` reach when dialled within `country`, or `None` if they are invalid there.
pub(super) fn parse_national(country: Id, digits: &str) -> Option<ParsedNumber> {
    let plan = PLANS.by_id(country.as_ref()).filter(|_| digits.len() <= DIGITS_MAX)?;
    let after_code = || parse_with_plan(plan, digits.strip_prefix(&plan.country_code().to_string())?);
    let abroad = || {
        let prefix = plan.international_prefix()?.find(digits).filter(|found| found.start() == 0)?;
        let (plan, rest) = split_country_code(&digits[prefix.end()..])?;
        Some(ParsedNumber { has_trunk_prefix: true, lacks_trunk_prefix: false, ..parse_with_plan(plan, rest)? })
    };
    parse_with_plan(plan, digits).or_else(after_code).or_else(abroad)
}

/// Validates a number that begins with its country code, and returns it without any trunk prefix after that code.
pub(super) fn parse_international(digits: &str) -> Option<String> {
    let (plan, rest) = split_country_code(digits)?;
    Some(parse_with_plan(plan, rest)?.digits)
}

/// Returns the numbering plan of a number's country code, and the digits after that code.
pub(super) fn split_country_code(digits: &str) -> Option<(&'static Metadata, &str)> {
    if digits.len() > DIGITS_MAX || digits.starts_with('0') {
        return None;
    }
    (1..=3).find_map(|length| {
        let (code, rest) = digits.split_at_checked(length)?;
        let plans = PLANS.by_code(&code.parse::<u16>().ok()?)?;
        Some((plans.into_iter().min_by_key(|plan| !plan.is_main_country_for_code())?, rest))
    })
}

/// Returns the usual national and international spellings of a number that begins with its country code.
pub(super) fn spellings(digits: &str) -> Vec<String> {
    let Some((plan, rest)) = split_country_code(digits) else { return Vec::new() };
    let code = plan.country_code();
    let trunk_prefix = plan.national_prefix().unwrap_or("0");
    vec![
        digits.to_owned(),
        rest.to_owned(),
        format!("0{rest}"),
        format!("{trunk_prefix}{rest}"),
        format!("{trunk_prefix}0{rest}"),
        format!("{code}0{rest}"),
    ]
}

fn parse_with_plan(plan: &Metadata, digits: &str) -> Option<ParsedNumber> {
    let code = plan.country_code();
    let plans = PLANS.by_code(&code)?;
    let valid = |significant: &str| {
        let kind = TYPES
            .into_iter()
            .find(|kind| [plan].iter().chain(&plans).any(|plan| is_of_type(plan, *kind, significant)))?;
        let has_trunk_prefix = significant != digits;
        Some(ParsedNumber {
            digits: format!("{code}{significant}"),
            is_fixed_line: kind == Type::FixedLine,
            has_trunk_prefix,
            lacks_trunk_prefix: !has_trunk_prefix && plan.national_prefix().is_some(),
        })
    };
    without_trunk_prefix(plan, digits).and_then(|significant| valid(&significant)).or_else(|| valid(digits))
}

fn without_trunk_prefix(plan: &Metadata, digits: &str) -> Option<String> {
    let Some(pattern) = plan.national_prefix_for_parsing() else {
        return digits.strip_prefix(plan.national_prefix()?).map(str::to_owned);
    };
    let groups = pattern.captures(digits)?;
    let prefix = groups.get(0).filter(|found| found.start() == 0)?;
    let mut significant = String::new();
    if let Some(rule) = plan.national_prefix_transform_rule().filter(|_| groups.get(groups.len() - 1).is_some()) {
        groups.expand(rule, &mut significant);
    }
    Some(significant + &digits[prefix.end()..])
}

fn is_of_type(plan: &Metadata, kind: Type, significant: &str) -> bool {
    plan.descriptors().get(kind).is_some_and(|numbers| {
        numbers.national_number().find(significant).is_some_and(|found| found.as_str() == significant)
    })
}
