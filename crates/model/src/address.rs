//! Normalised email addresses and phone numbers, by which customers are looked up, and short hashes that distinguish
//! the addresses of one customer.

use std::fmt;

use xxhash_rust::xxh3::xxh3_64;

use crate::redaction::Masked;
use crate::taxonomy::ChannelKind;
use crate::value::{Fields, Value};

/// The longest address that is indexed. An email address has at most 254 bytes (RFC 5321 §4.5.3.1.3).
const BYTES_MAX: usize = 254;

/// Returns whether a string is one plain email address at a domain with a dot. Wildcards and quoted names are not.
pub fn is_email(text: &str) -> bool {
    let Some((mailbox, domain)) = text.split_once('@') else { return false };
    let is_word = |word: &str, symbols: &str| {
        !word.is_empty() && word.chars().all(|character| character.is_alphanumeric() || symbols.contains(character))
    };
    text.len() <= BYTES_MAX
        && mailbox != "*"
        && mailbox.split('.').all(|word| is_word(word, "!#$%&'*+-/=?^_`{|}~"))
        && domain.contains('.')
        && domain.split('.').all(|label| is_word(label, "-"))
}

/// A trait by which customers can be looked up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "AddressTrait")]
pub enum AddressKind {
    /// The email address, ignoring case.
    Email,
    /// The phone number, of which only the digits are compared.
    Phone,
}

impl AddressKind {
    /// Every kind.
    pub const ALL: [Self; 2] = [Self::Email, Self::Phone];

    /// Returns the kind of address that a type of channel sends to, if customers can be looked up by it.
    pub fn of_channel(kind: ChannelKind) -> Option<Self> {
        match kind {
            ChannelKind::Email => Some(Self::Email),
            ChannelKind::Sms | ChannelKind::Whatsapp | ChannelKind::Voice => Some(Self::Phone),
            ChannelKind::Chat | ChannelKind::Push | ChannelKind::Inbox | ChannelKind::Webhook => None,
        }
    }

    /// Returns the name of the trait.
    pub fn name(self) -> &'static str {
        match self {
            Self::Email => "email",
            Self::Phone => "phone",
        }
    }

    /// Returns a hash that the spellings of one [normalised](LookupAddress) address have in common. It leaves out what
    /// can be written in several ways: the beginning of a phone number, and an internationalised domain. Different
    /// addresses can therefore have the same fingerprint.
    pub fn fingerprint(self, text: &[u8]) -> AddressHash {
        const PHONE_DIGITS: usize = 8;
        AddressHash::of_bytes(match self {
            Self::Phone => &text[text.len().saturating_sub(PHONE_DIGITS)..],
            Self::Email if text.is_ascii() && !text.windows(4).any(|four| four == b"xn--") => text,
            Self::Email => text.split(|byte| *byte == b'@').next().unwrap_or_default(),
        })
    }
}

/// A normalised email address or phone number. It is part of storage keys, so the normalisation must never change.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct LookupAddress {
    kind: AddressKind,
    text: String,
}

impl LookupAddress {
    /// Normalises an email address to lower case, and a phone number to its digits without a leading `00`. Returns
    /// `None` if the result is empty, is too long or contains a control character.
    pub fn new(kind: AddressKind, raw: &str) -> Option<Self> {
        let text = match kind {
            AddressKind::Email => raw.trim().to_lowercase(),
            AddressKind::Phone => {
                // `+49 (0)30` is dialled without the 0.
                let digits: String = raw.replace("(0)", "").chars().filter(char::is_ascii_digit).collect();
                digits.strip_prefix("00").unwrap_or(&digits).to_owned()
            }
        };
        let fits = (1..=BYTES_MAX).contains(&text.len()) && !text.contains(char::is_control);
        fits.then_some(Self { kind, text })
    }

    /// Like [`Self::new`], for a JSON value. A phone number may also be an integer.
    pub fn from_value(kind: AddressKind, value: &Value) -> Option<Self> {
        match value {
            Value::String(text) => Self::new(kind, text),
            Value::Int(number) if kind == AddressKind::Phone => Self::new(kind, &number.to_string()),
            _ => None,
        }
    }

    /// Reads the address of this kind from a customer's traits.
    pub fn from_traits(kind: AddressKind, traits: &Fields) -> Option<Self> {
        Self::from_value(kind, traits.get(kind.name())?)
    }

    /// Reads the addresses of all kinds from a customer's traits.
    pub fn all_from_traits(traits: &Fields) -> impl Iterator<Item = Self> {
        AddressKind::ALL.into_iter().filter_map(|kind| Self::from_traits(kind, traits))
    }

    /// Returns whether this is an email address or a phone number.
    pub fn kind(&self) -> AddressKind {
        self.kind
    }

    /// Returns the normalised address.
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

impl fmt::Debug for LookupAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("LookupAddress").field(&self.kind).field(&Masked(&self.text)).finish()
    }
}

/// The hash of an email address, a phone number or a device token. It is stored, so the hash function must never
/// change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AddressHash(pub u32);

impl AddressHash {
    /// Hashes an address, ignoring ASCII case and surrounding whitespace.
    pub fn new(address: &str) -> Self {
        Self::of_bytes(address.trim().to_ascii_lowercase().as_bytes())
    }

    fn of_bytes(bytes: &[u8]) -> Self {
        let [a, b, c, d, ..] = xxh3_64(bytes).to_be_bytes();
        Self(u32::from_be_bytes([a, b, c, d]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_normalised() {
        use AddressKind::{Email, Phone};
        for (kind, raw, expected) in [
            (Email, " Zoë@Example.ORG ", Some("zoë@example.org")),
            (Email, " ", None),
            (Email, "a\0b", None),
            (Phone, "+49 (0)30 123-45", Some("493012345")),
            (Phone, "0049 30 12345", Some("493012345")),
            (Phone, "whatsapp:+493012345", Some("493012345")),
            (Phone, "030 12345", Some("03012345")),
            (Phone, "n/a", None),
        ] {
            assert_eq!(LookupAddress::new(kind, raw).as_ref().map(LookupAddress::as_str), expected, "{raw}");
        }
    }

    #[test]
    fn hash_is_stable_and_ignores_case_and_whitespace() {
        let hash = AddressHash::new("ana@example.org");
        assert_eq!(hash, AddressHash(2_992_491_188));
        assert_eq!(hash, AddressHash::new(" Ana@Example.org "));
        assert_ne!(hash, AddressHash::new("ana@example.com"));
    }
}
