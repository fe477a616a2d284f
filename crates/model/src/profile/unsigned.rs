//! Tracks which values of a profile come from unsigned browser events, whose customer id the site's server has not
//! signed. Anyone can send those, so such a value never becomes an address, even if a channel that reads it is
//! published later. A value stops being unsigned when a trusted sender sets it.

use std::collections::BTreeSet;

use super::Profile;

use crate::value::{Fields, Value};

/// The values of a profile that were last set by an unsigned event.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct UnsignedValues {
    /// The names of such traits.
    pub traits: BTreeSet<String>,
    /// Whether [`LastSeen::locale`](super::LastSeen::locale) is such a value.
    pub locale: bool,
}

impl UnsignedValues {
    /// Returns whether the whole profile comes from trusted senders.
    pub fn is_empty(&self) -> bool {
        self.traits.is_empty() && !self.locale
    }
}

impl Profile {
    /// Returns a trait, unless an unsigned event set it.
    pub fn trusted_trait(&self, name: &str) -> Option<&Value> {
        self.traits.get(name).filter(|_| !self.unsigned.traits.contains(name))
    }

    /// Returns whether an unsigned value may fill a trait, because no trusted sender has set or removed it.
    pub fn is_gap(&self, name: &str) -> bool {
        self.unsigned.traits.contains(name) || (!self.traits.contains_key(name) && self.trait_time(name).is_none())
    }

    /// Returns a copy without the values that unsigned events set.
    #[must_use]
    pub fn trusted(&self) -> Self {
        let mut trusted = self.clone();
        let UnsignedValues { traits, locale } = std::mem::take(&mut trusted.unsigned);
        trusted.traits.retain(|name, _| !traits.contains(name));
        trusted.last_seen.locale.take_if(|_| locale);
        trusted
    }

    /// Marks every value that differs from `before` as unsigned, and keeps the marks of `before`.
    pub fn mark_unsigned_since(&mut self, before: &Self) {
        let changed = self.traits.iter().filter(|(name, value)| before.trusted_trait(name) != Some(*value));
        self.unsigned = UnsignedValues {
            traits: changed.map(|(name, _)| name.clone()).collect(),
            locale: before.unsigned.locale || self.last_seen.locale != before.last_seen.locale,
        };
    }

    /// Returns the trusted traits that determine the country of a national phone number.
    pub fn country_traits(&self) -> Fields {
        let names = ["address", "country"].into_iter().filter(|_| self.has_national_phone());
        names.filter_map(|name| Some((name.to_owned(), self.trusted_trait(name)?.clone()))).collect()
    }

    /// Returns whether the trait `phone` lacks a leading `+` or `00`, so that the customer's country decides which
    /// number it is.
    pub fn has_national_phone(&self) -> bool {
        let is_international = |text: &str| ["+", "00"].iter().any(|prefix| text.trim_start().starts_with(prefix));
        self.traits.get("phone").is_some_and(|phone| !phone.as_str().is_some_and(is_international))
    }
}
