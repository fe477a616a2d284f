//! The addresses that a customer has given up. Their marketing opt-outs follow the customer, and an erasure conceals
//! them.

use std::fmt;

use jiff::Timestamp;

use super::Profile;
use crate::address::{AddressKind, LookupAddress};
use crate::redaction::Masked;
use crate::taxonomy::ChannelKind;

/// Each former address costs one lookup per marketing message. Beyond this limit, the oldest is dropped.
const FORMER_ADDRESSES_MAX: usize = 32;

/// A longer address can neither be delivered to nor be on the suppression list.
const ADDRESS_BYTES_MAX: usize = 512;

/// An address that was replaced or removed, or that a merged customer had.
#[derive(Clone, PartialEq, Eq)]
pub struct FormerAddress {
    /// Email, chat, or SMS for any phone number.
    pub kind: ChannelKind,
    /// The address as it was written in the profile.
    pub address: String,
    /// The country that completes a national phone number, as the profile had it.
    pub country: String,
    /// When the customer gave up the address. Later entries of the suppression list do not apply to them.
    pub until: Timestamp,
}

impl FormerAddress {
    /// Returns whether channels of type `kind` use this kind of address.
    pub fn serves(&self, kind: ChannelKind) -> bool {
        self.kind == kind
            || (self.kind == ChannelKind::Sms && matches!(kind, ChannelKind::Whatsapp | ChannelKind::Voice))
    }

    /// Returns whether both are the same address, written in the same way.
    pub fn is_same(&self, other: &Self) -> bool {
        (self.kind, &self.address, &self.country) == (other.kind, &other.address, &other.country)
    }
}

impl fmt::Debug for FormerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("FormerAddress").field(&self.kind).field(&Masked(&self.address)).field(&self.until).finish()
    }
}

impl Profile {
    /// Returns the former email addresses, normalised for the address index.
    pub fn former_emails(&self) -> impl Iterator<Item = LookupAddress> {
        self.former_addresses
            .iter()
            .filter(|former| former.kind == ChannelKind::Email)
            .filter_map(|former| LookupAddress::new(AddressKind::Email, &former.address))
    }

    /// Adds a former address, or extends the time for which it was the customer's.
    pub fn add_former_address(&mut self, former: FormerAddress) {
        let all = &mut self.former_addresses;
        match all.iter_mut().find(|known| known.is_same(&former)) {
            Some(known) => known.until = known.until.max(former.until),
            None if former.address.len() + former.country.len() <= ADDRESS_BYTES_MAX => all.push(former),
            None => {}
        }
        all.sort_by_key(|known| known.until);
        all.drain(..all.len().saturating_sub(FORMER_ADDRESSES_MAX));
    }
}
