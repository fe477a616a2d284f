//! Converts email addresses, phone numbers and chat ids to canonical forms. The suppression list is keyed by them, so
//! the form of a given address must never change.
//!
//! A number with `+` or `00` is accepted as written, whether or not libphonenumber considers it valid. Its numbering
//! plans are used to add the country code to national numbers, and to remove a trunk prefix (such as a leading 0) that
//! was left after the country code.

mod numbering;

use baton_model::address::{AddressKind, LookupAddress};
use baton_model::profile::{FormerAddress, Profile};
use baton_model::suppression::{CanonicalAddress, DestinationAddress};
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::value::{Fields, Value};
use jiff::Timestamp;
use phonenumber::country::Id;

/// Shorter numbers without `+` are never read as international, because too many national numbers would also be valid
/// that way.
const BARE_INTERNATIONAL_DIGITS_MIN: usize = 11;

/// Fewer digits do not identify a subscriber.
const NATIONAL_DIGITS_MIN: usize = 6;

/// Returns the canonical destination of an address, or `None` if the address is empty or the suppression list does not
/// cover this type of channel. A national phone number gets the code of the country in `traits`, or else of
/// `default_country`.
pub fn from_address(
    kind: ChannelKind,
    raw: &str,
    traits: &Fields,
    default_country: Option<&str>,
) -> Option<DestinationAddress> {
    let text = match kind {
        ChannelKind::Email => canonical_email(raw)?,
        ChannelKind::Chat => Some(raw.trim()).filter(|id| !id.is_empty())?.to_owned(),
        ChannelKind::Sms | ChannelKind::Whatsapp | ChannelKind::Voice => {
            return phone_destination(kind.suppression_kind(), raw, || {
                resolve_country(stated_country(traits), default_country)
            });
        }
        ChannelKind::Push | ChannelKind::Inbox | ChannelKind::Webhook => return None,
    };
    let address = CanonicalAddress { kind, text };
    Some(DestinationAddress { address, corrected: None, other_digits: Vec::new(), national_digits: Vec::new() })
}

/// Returns the destinations of the customer's former addresses for this type of channel, each with the time until which
/// the customer had it.
pub fn from_former_addresses(
    kind: ChannelKind,
    profile: &Profile,
    default_country: Option<&str>,
) -> Vec<(DestinationAddress, Timestamp)> {
    let destination = |former: &FormerAddress| {
        let traits = Fields::from_iter([("country".to_owned(), Value::from(former.country.as_str()))]);
        Some((from_address(kind, &former.address, &traits, default_country)?, former.until))
    };
    profile.former_addresses.iter().filter(|former| former.serves(kind)).filter_map(destination).collect()
}

/// Returns the destination of the customer's current address on `channel`.
pub fn from_profile(channel: &Channel, profile: &Profile, default_country: Option<&str>) -> Option<DestinationAddress> {
    from_address(channel.kind, &channel.address(profile)?, &profile.country_traits(), default_country)
}

/// Returns whether two canonical addresses reach the same recipient.
pub fn is_same(one: &CanonicalAddress, other: &CanonicalAddress) -> bool {
    let variant = || one.text.strip_prefix('+').and_then(argentine_variant);
    one.text == other.text || variant().is_some_and(|digits| other.text.strip_prefix('+') == Some(&digits))
}

/// Returns the text that an address has in common with all that are [the same](is_same).
pub fn common_text(address: &CanonicalAddress) -> String {
    let variant = address.text.strip_prefix('+').and_then(argentine_variant).map(|digits| format!("+{digits}"));
    variant.filter(|variant| variant.len() < address.text.len()).unwrap_or_else(|| address.text.clone())
}

/// Returns the country in a customer's traits as written, or an empty string. The locale is ignored, because people
/// everywhere use `en-US`.
pub fn stated_country(traits: &Fields) -> &str {
    let in_address = traits.get("address").and_then(|address| address.at(["country"])).and_then(Value::as_str);
    in_address.or_else(|| traits.get("country")?.as_str()).unwrap_or_default().trim()
}

/// Returns the canonical form of `digits` that begin with a country code, which is how providers report the sender of a
/// reply.
pub fn international(kind: ChannelKind, digits: &str) -> CanonicalAddress {
    // No country code begins with 0.
    let text = if digits.starts_with('0') {
        digits.to_owned()
    } else {
        format!("+{}", normalise_mobile(&without_trunk_prefix(digits)))
    };
    CanonicalAddress { kind: kind.suppression_kind(), text }
}

/// Returns an international number without its country code and leading zeros, or `None` for any other address.
pub fn national_digits(address: &CanonicalAddress) -> Option<String> {
    let digits =
        address.text.strip_prefix('+').filter(|_| matches!(address.kind, ChannelKind::Sms | ChannelKind::Whatsapp))?;
    Some(numbering::split_country_code(digits)?.1.trim_start_matches('0').to_owned())
}

/// Returns the keys under which the address index may list customers who have this address. Some keys may also match
/// other addresses.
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

/// Returns whether there is a numbering plan for this country (ISO 3166-1 alpha-2).
pub fn is_country(country: &str) -> bool {
    parse_country(country).is_some()
}

fn canonical_email(raw: &str) -> Option<String> {
    // Strip a display name, as in `Ada <ada@example.org>`.
    let bare = raw.rsplit_once('<').map_or(raw, |(_, address)| address.trim_end().trim_end_matches('>'));
    let lower = LookupAddress::new(AddressKind::Email, bare)?;
    let Some((local, domain)) = lower.as_str().rsplit_once('@') else { return Some(lower.as_str().to_owned()) };
    let domain = domain.trim_end_matches('.');
    let punycode = if domain.is_ascii() { None } else { idna::domain_to_ascii(domain).ok() };
    Some(format!("{local}@{}", punycode.as_deref().unwrap_or(domain)))
}

fn phone_destination(kind: ChannelKind, raw: &str, country: impl FnOnce() -> Option<Id>) -> Option<DestinationAddress> {
    let number = without_extension(raw);
    let stored = LookupAddress::new(AddressKind::Phone, number)?.as_str().to_owned();
    let dialled = &number[number.find(|letter: char| letter == '+' || letter.is_ascii_digit())?..];
    let has_code = dialled.starts_with('+') || dialled.starts_with("00");
    let complete =
        if has_code { Some(without_trunk_prefix(&stored)) } else { with_country_code(number, &stored, country()) };
    let Some(digits) = complete else {
        // Trunk prefixes have up to two digits.
        let candidates = (0..=2).filter_map(|prefix| stored.get(prefix..)).map(|rest| rest.trim_start_matches('0'));
        let mut national_digits: Vec<String> =
            candidates.filter(|digits| digits.len() >= NATIONAL_DIGITS_MIN).map(str::to_owned).collect();
        national_digits.dedup();
        let corrected = (number != raw).then(|| number.trim().to_owned());
        let address = CanonicalAddress { kind, text: stored };
        return Some(DestinationAddress { address, corrected, other_digits: Vec::new(), national_digits });
    };
    let corrected = (!has_code || digits != stored || number != raw).then(|| format!("+{digits}"));
    let canonical = normalise_mobile(&digits);
    let other_digits =
        [stored].into_iter().filter(|stored| *stored != canonical).chain(argentine_variant(&canonical)).collect();
    let address = CanonicalAddress { kind, text: format!("+{canonical}") };
    Some(DestinationAddress { address, corrected, other_digits, national_digits: Vec::new() })
}

/// Cuts the number at the first word or separator after its digits, as in `+1 415 555 0107 ext. 12`.
fn without_extension(raw: &str) -> &str {
    let first_digit = raw.find(|letter: char| letter.is_ascii_digit()).unwrap_or(0);
    let end = raw[first_digit..].find(|letter: char| letter.is_alphabetic() || "#,;".contains(letter));
    end.map_or(raw, |end| &raw[..first_digit + end])
}

/// Returns the international digits of a number that is written without `+`, or `None` if its country code cannot be
/// determined.
fn with_country_code(number: &str, digits: &str, country: Option<Id>) -> Option<String> {
    let may_have_code = digits.len() >= BARE_INTERNATIONAL_DIGITS_MIN && !digits.starts_with('0');
    let with_code = || numbering::parse_international(&normalise_mobile(digits)).map(|_| digits.to_owned());
    let Some(national) = country.and_then(|country| numbering::parse_national(country, digits)) else {
        return may_have_code.then(with_code)?;
    };
    // Some countries have fixed-line numbers of any length, so nearly every international number is also valid there.
    // An international number that is stored without `+` has no separators either.
    let is_ambiguous = national.is_fixed_line
        && (national.lacks_trunk_prefix || (!national.has_trunk_prefix && number.trim() == digits));
    (may_have_code && is_ambiguous).then(with_code).flatten().or(Some(national.digits))
}

/// Removes a trunk prefix after the country code: `+49 0151 …` is dialled without the 0.
fn without_trunk_prefix(digits: &str) -> String {
    // Country codes have up to three digits.
    let may_have_prefix = digits.bytes().skip(1).take(3).any(|digit| digit == b'0');
    may_have_prefix.then(|| numbering::parse_international(digits)).flatten().unwrap_or_else(|| digits.to_owned())
}

/// Picks one form for numbers that chat providers spell differently: Mexican mobile numbers without their former 1, and
/// Brazilian ones with their ninth digit.
fn normalise_mobile(digits: &str) -> String {
    match digits.as_bytes() {
        [b'5', b'2', b'1', rest @ ..] if rest.len() == 10 => format!("52{}", &digits[3..]),
        [b'5', b'5', _, _, b'6'..=b'9', rest @ ..] if rest.len() == 7 => format!("{}9{}", &digits[..4], &digits[4..]),
        _ => digits.to_owned(),
    }
}

/// Reverses [`normalise_mobile`]. Returns `None` for a number that has only one form.
fn whatsapp_variant(digits: &str) -> Option<String> {
    match digits.as_bytes() {
        [b'5', b'2', rest @ ..] if rest.len() == 10 => Some(format!("521{}", &digits[2..])),
        [b'5', b'5', _, _, b'9', rest @ ..] if rest.len() == 8 => Some(format!("{}{}", &digits[..4], &digits[5..])),
        _ => None,
    }
}

/// Adds or removes the 9 that chat providers put after Argentina's country code. Both forms have been stored as keys of
/// the suppression list, so neither can replace the other.
fn argentine_variant(digits: &str) -> Option<String> {
    match digits.as_bytes() {
        [b'5', b'4', b'9', rest @ ..] if rest.len() == 10 => Some(format!("54{}", &digits[3..])),
        [b'5', b'4', rest @ ..] if rest.len() == 10 => Some(format!("549{}", &digits[2..])),
        _ => None,
    }
}

/// Resolves a country code or name. The default applies only if `stated` is empty, not if it is unrecognised.
fn resolve_country(stated: &str, default_country: Option<&str>) -> Option<Id> {
    if stated.is_empty() {
        default_country.and_then(parse_country)
    } else {
        parse_country(stated).or_else(|| parse_country(crate::country::code_from_name(stated)?))
    }
}

fn parse_country(country: &str) -> Option<Id> {
    country.trim().to_ascii_uppercase().parse().ok()
}

#[cfg(test)]
mod tests;
