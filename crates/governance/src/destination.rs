//! Canonical forms of addresses. The suppression list is keyed by them, so the form of a given address must never change.
//!
//! A number with `+` or `00` is taken as it is written, whether or not the library knows it. The library completes national numbers,
//! and removes a trunk prefix that was left after the country code.

mod numbering;

use baton_model::address::{AddressKind, LookupAddress};
use baton_model::profile::{FormerAddress, Profile};
use baton_model::suppression::{CanonicalAddress, DestinationAddress};
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::value::{Fields, Value};
use jiff::Timestamp;
use phonenumber::country::Id;

/// Shorter numbers without `+` are never taken for international ones: too many national numbers would be valid as such.
const BARE_INTERNATIONAL_DIGITS_MIN: usize = 11;

/// Fewer digits do not identify a subscriber.
const NATIONAL_DIGITS_MIN: usize = 6;

/// Where a message to an address goes; `None` if the suppression list does not cover that type of channel, or the address is empty.
/// A national phone number is completed with the country in the customer's `traits`, else with `default_country`.
pub fn of(
    kind: ChannelKind,
    written: &str,
    traits: &Fields,
    default_country: Option<&str>,
) -> Option<DestinationAddress> {
    let text = match kind {
        ChannelKind::Email => email(written)?,
        ChannelKind::Chat => Some(written.trim()).filter(|id| !id.is_empty())?.to_owned(),
        ChannelKind::Sms | ChannelKind::Whatsapp | ChannelKind::Voice => {
            return phone(kind.suppression_kind(), written, || country(stated_country(traits), default_country));
        }
        ChannelKind::Push | ChannelKind::Inbox | ChannelKind::Webhook => return None,
    };
    let address = CanonicalAddress { kind, text };
    Some(DestinationAddress { address, corrected: None, other_digits: Vec::new(), national_digits: Vec::new() })
}

/// The same for each former address of a customer that channels of that type would have used, with the time until which they had it.
pub fn former(
    kind: ChannelKind,
    profile: &Profile,
    default_country: Option<&str>,
) -> Vec<(DestinationAddress, Timestamp)> {
    let destination = |former: &FormerAddress| {
        let traits = Fields::from_iter([("country".to_owned(), Value::from(former.country.as_str()))]);
        Some((of(kind, &former.address, &traits, default_country)?, former.until))
    };
    profile.former_addresses.iter().filter(|former| former.serves(kind)).filter_map(destination).collect()
}

/// Where a channel reaches a customer.
pub fn of_profile(channel: &Channel, profile: &Profile, default_country: Option<&str>) -> Option<DestinationAddress> {
    of(channel.kind, &channel.address(profile)?, &profile.country_traits(), default_country)
}

/// Whether two canonical forms reach the same recipient.
pub fn is_same(one: &CanonicalAddress, other: &CanonicalAddress) -> bool {
    let variant = || one.text.strip_prefix('+').and_then(argentine_variant);
    one.text == other.text || variant().is_some_and(|digits| other.text.strip_prefix('+') == Some(&digits))
}

/// The country in a customer's traits, as it is written. A locale does not count, because people everywhere use `en-US`.
pub fn stated_country(traits: &Fields) -> &str {
    let of_address = traits.get("address").and_then(|address| address.at(["country"])).and_then(Value::as_str);
    of_address.or_else(|| traits.get("country")?.as_str()).unwrap_or_default().trim()
}

/// The number with these digits, which begin with its country code, as providers report the sender of a reply.
pub fn international(kind: ChannelKind, digits: &str) -> CanonicalAddress {
    // No country code begins with 0.
    let text = if digits.starts_with('0') {
        digits.to_owned()
    } else {
        format!("+{}", unified(&without_trunk_prefix(digits)))
    };
    CanonicalAddress { kind: kind.suppression_kind(), text }
}

/// An international number without its country code and leading zeros; `None` for any other address.
pub fn national_digits(address: &CanonicalAddress) -> Option<String> {
    let digits =
        address.text.strip_prefix('+').filter(|_| matches!(address.kind, ChannelKind::Sms | ChannelKind::Whatsapp))?;
    Some(numbering::split(digits)?.1.trim_start_matches('0').to_owned())
}

/// The forms in which profiles may have an address, as the index of addresses spells them. Some may belong to other addresses.
pub fn spellings(address: &CanonicalAddress) -> Vec<LookupAddress> {
    let text = address.text.as_str();
    let (kind, mut forms) = match address.kind {
        ChannelKind::Email => {
            let unicode =
                text.rsplit_once('@').map(|(local, domain)| format!("{local}@{}", idna::domain_to_unicode(domain).0));
            (AddressKind::Email, Vec::from_iter(unicode))
        }
        ChannelKind::Sms | ChannelKind::Whatsapp => {
            let mut forms = Vec::from_iter(whatsapp_variant(text.trim_start_matches('+')));
            let digits = text.trim_start_matches('+');
            let variants: Vec<String> = argentine_variant(digits).into_iter().chain([digits.to_owned()]).collect();
            forms.extend(
                variants.iter().filter(|_| text.starts_with('+')).flat_map(|digits| numbering::spellings(digits)),
            );
            (AddressKind::Phone, forms)
        }
        _ => return Vec::new(),
    };
    forms.push(text.to_owned());
    let mut spellings: Vec<LookupAddress> = forms.iter().filter_map(|form| LookupAddress::new(kind, form)).collect();
    spellings.sort();
    spellings.dedup();
    spellings
}

/// Whether numbers can be completed for that country (ISO 3166-1 alpha-2).
pub fn is_country(country: &str) -> bool {
    id(country).is_some()
}

fn email(written: &str) -> Option<String> {
    // `Ada <ada@example.org>`
    let bare = written.rsplit_once('<').map_or(written, |(_, address)| address.trim_end().trim_end_matches('>'));
    let lower = LookupAddress::new(AddressKind::Email, bare)?;
    let Some((local, domain)) = lower.as_str().rsplit_once('@') else { return Some(lower.as_str().to_owned()) };
    let domain = domain.trim_end_matches('.');
    let punycode = if domain.is_ascii() { None } else { idna::domain_to_ascii(domain).ok() };
    Some(format!("{local}@{}", punycode.as_deref().unwrap_or(domain)))
}

fn phone(kind: ChannelKind, written: &str, country: impl FnOnce() -> Option<Id>) -> Option<DestinationAddress> {
    let number = without_extension(written);
    let stored = LookupAddress::new(AddressKind::Phone, number)?.as_str().to_owned();
    let lead = &number[number.find(|letter: char| letter == '+' || letter.is_ascii_digit())?..];
    let has_code = lead.starts_with('+') || lead.starts_with("00");
    let complete = if has_code { Some(without_trunk_prefix(&stored)) } else { completed(number, &stored, country()) };
    let Some(digits) = complete else {
        // Trunk prefixes have up to two digits.
        let candidates = (0..=2).filter_map(|prefix| stored.get(prefix..)).map(|rest| rest.trim_start_matches('0'));
        let mut national_digits: Vec<String> =
            candidates.filter(|digits| digits.len() >= NATIONAL_DIGITS_MIN).map(str::to_owned).collect();
        national_digits.dedup();
        let corrected = (number != written).then(|| number.trim().to_owned());
        let address = CanonicalAddress { kind, text: stored };
        return Some(DestinationAddress { address, corrected, other_digits: Vec::new(), national_digits });
    };
    let corrected = (!has_code || digits != stored || number != written).then(|| format!("+{digits}"));
    let canonical = unified(&digits);
    let other_digits =
        [stored].into_iter().filter(|stored| *stored != canonical).chain(argentine_variant(&canonical)).collect();
    let address = CanonicalAddress { kind, text: format!("+{canonical}") };
    Some(DestinationAddress { address, corrected, other_digits, national_digits: Vec::new() })
}

/// The number up to a word or a separator that follows its digits, as in `+1 415 555 0107 ext. 12`.
fn without_extension(written: &str) -> &str {
    let first_digit = written.find(|letter: char| letter.is_ascii_digit()).unwrap_or(0);
    let end = written[first_digit..].find(|letter: char| letter.is_alphabetic() || "#,;".contains(letter));
    end.map_or(written, |end| &written[..first_digit + end])
}

/// The digits of a number that is written without `+`, with its country code; `None` if that is not known.
fn completed(number: &str, digits: &str, country: Option<Id>) -> Option<String> {
    let may_have_code = digits.len() >= BARE_INTERNATIONAL_DIGITS_MIN && !digits.starts_with('0');
    let with_code = || numbering::international(&unified(digits)).map(|_| digits.to_owned());
    let Some(national) = country.and_then(|country| numbering::national(country, digits)) else {
        return may_have_code.then(with_code)?;
    };
    // Some countries have fixed lines of any length, so nearly every international number is also one of theirs. A number that is
    // stored without its `+` has no separators either.
    let is_ambiguous = national.is_fixed_line
        && (national.lacks_trunk_prefix || (!national.has_trunk_prefix && number.trim() == digits));
    (may_have_code && is_ambiguous).then(with_code).flatten().or(Some(national.digits))
}

/// `+49 0151 …` is dialled without the 0.
fn without_trunk_prefix(digits: &str) -> String {
    // Country codes have up to three digits.
    let may_have_one = digits.bytes().skip(1).take(3).any(|digit| digit == b'0');
    may_have_one.then(|| numbering::international(digits)).flatten().unwrap_or_else(|| digits.to_owned())
}

/// One form for the numbers that chat providers spell differently: Mexican mobile numbers without their former 1, and Brazilian ones with
/// their ninth digit.
fn unified(digits: &str) -> String {
    match digits.as_bytes() {
        [b'5', b'2', b'1', rest @ ..] if rest.len() == 10 => format!("52{}", &digits[3..]),
        [b'5', b'5', _, _, b'6'..=b'9', rest @ ..] if rest.len() == 7 => format!("{}9{}", &digits[..4], &digits[4..]),
        _ => digits.to_owned(),
    }
}

/// The other form of a number that [`unified`] gives.
fn whatsapp_variant(digits: &str) -> Option<String> {
    match digits.as_bytes() {
        [b'5', b'2', rest @ ..] if rest.len() == 10 => Some(format!("521{}", &digits[2..])),
        [b'5', b'5', _, _, b'9', rest @ ..] if rest.len() == 8 => Some(format!("{}{}", &digits[..4], &digits[5..])),
        _ => None,
    }
}

/// Chat providers put a 9 after the country code of Argentina. Both forms have been keys of the list, so neither can replace the other.
fn argentine_variant(digits: &str) -> Option<String> {
    match digits.as_bytes() {
        [b'5', b'4', b'9', rest @ ..] if rest.len() == 10 => Some(format!("54{}", &digits[3..])),
        [b'5', b'4', rest @ ..] if rest.len() == 10 => Some(format!("549{}", &digits[2..])),
        _ => None,
    }
}

/// A country that is stated but not recognised is not the default one either.
fn country(stated: &str, default_country: Option<&str>) -> Option<Id> {
    if stated.is_empty() {
        default_country.and_then(id)
    } else {
        id(stated).or_else(|| id(crate::country::code_of(stated)?))
    }
}

fn id(country: &str) -> Option<Id> {
    country.trim().to_ascii_uppercase().parse().ok()
}

#[cfg(test)]
mod tests;
