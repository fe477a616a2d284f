//! Tombstones: the records that remain of erased customers, without any readable id, address or trait.
//!
//! A tombstone makes Baton reject events for the id until an operator allows them again. It also preserves the
//! profile's opt-outs, and has enough data to repeat the erasure in a restored backup. It is never deleted.
//!
//! [`CustomerRetention`] erases inactive customers in the same way, but events for their ids are allowed at once.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use jiff::Timestamp;

use crate::format::DataFormat;
use crate::ids::{Run, Slot};
use crate::permission::{Preference, PreferenceStatement};
use crate::profile::{Consent, Subscription};
use crate::suppression::{AddressLink, SuppressionCause, SuppressionScope};
use crate::text_id::{CustomerId, Owner, PurposeId, TopicId};

/// The id of a customer's tombstone, printed as 35 hexadecimal digits. Ids sort by shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ErasureId {
    /// The customer's slot (hash bucket), so that a restore can find the shard without the customer id.
    pub slot: Slot,
    /// A keyed hash of the customer id.
    pub hash: u128,
}

/// The record of an erasure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tombstone {
    /// Stands in for the customer id.
    pub id: ErasureId,
    /// When the customer was erased. Each erasure of an id has a later time than the one before it.
    pub erased_at: Timestamp,
    /// Who requested it.
    pub by: Owner,
    /// Why, such as the number of a ticket.
    pub reason: String,
    /// When events were allowed again, and by whom.
    pub allowed: Option<(Timestamp, Owner)>,
    /// When the customer's current addresses were suppressed, if that was requested.
    pub suppressed_at: Option<Timestamp>,
    /// What the customer starts with if they return.
    pub kept: RetainedState,
    /// The customer's current and former addresses.
    pub addresses: Vec<HashedAddress>,
    /// The keys that the customer's push tokens have in the suppression list.
    pub tokens: Vec<u128>,
    /// Set if retention erases the customer.
    pub expiry: Option<RetentionExpiry>,
}

/// A tombstone with the links of its erasure, for a restore that has no later copy of the suppression list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExportedTombstone {
    /// The tombstone as it is stored.
    pub tombstone: Tombstone,
    /// The links of its id.
    pub id_links: Vec<AddressLink>,
    /// The links of its addresses, by the key of the address that has them.
    pub address_links: BTreeMap<u128, Vec<AddressLink>>,
    /// The addresses that the id links to, with the entries that follow it.
    pub linked: Vec<HashedAddress>,
}

/// The details of an automatic erasure after inactivity.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RetentionExpiry {
    /// The erasure is skipped if the customer was active at or after this time.
    pub cutoff: Timestamp,
    /// The id has no earlier tombstone.
    pub is_first: bool,
}

/// After how many days without activity customers are erased. Zero means never.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct CustomerRetention {
    /// For anonymous visitors.
    pub visitor_days: u32,
    /// For all customers, including visitors.
    pub silent_days: u32,
}

/// The state that survives an erasure.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RetainedState {
    /// The highest number of any of the customer's journey runs. Numbering continues from here, because the ids of
    /// outbound messages are derived from it, and a provider could discard a message whose id it has seen.
    pub runs_floor: Run,
    /// When each consent was denied.
    pub denied: BTreeMap<PurposeId, Timestamp>,
    /// When the customer unsubscribed from each topic.
    pub unsubscribed: BTreeMap<TopicId, Timestamp>,
}

/// An address, by its keys in the suppression list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HashedAddress {
    /// The key of the address.
    pub key: u128,
    /// The key of its national digits, if it is an international phone number.
    pub national: Option<u128>,
    /// Whether the customer still had it. A former address may now be another person's, so it is never suppressed.
    pub is_current: bool,
    /// The address's active suppressions at the time of the erasure. An older backup may lack them, and an export of
    /// the list omits them.
    pub opt_outs: Vec<RetainedOptOut>,
}

/// An entry of the suppression list, without its readable parts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RetainedOptOut {
    /// Why the address is suppressed.
    pub cause: SuppressionCause,
    /// The messages that are suppressed.
    pub scope: SuppressionScope,
    /// When the suppression began.
    pub at: Timestamp,
}

/// A string is not a valid [`ErasureId`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("invalid erasure id: expected 35 hexadecimal digits")]
pub struct ParseErasureIdError;

impl Tombstone {
    /// The most addresses, and the most tokens, that a tombstone names. The oldest are left out.
    pub const HASHES_MAX: usize = 1_000;

    /// Returns whether somebody asked for the erasure. That of a pending sign-up is an expiry with a cut-off in the
    /// future, which leaves its id free for a new sign-up.
    pub fn is_requested(&self) -> bool {
        self.expiry.is_none_or(|expiry| expiry.cutoff > self.erased_at)
    }

    /// Returns whether the tombstone has to be stored. Most expired visitors leave nothing that is needed if they
    /// return or a backup is restored.
    pub fn is_needed(&self) -> bool {
        let has_opt_outs = self.addresses.iter().any(|address| !address.opt_outs.is_empty());
        let is_repeated = self.expiry.is_some_and(|expiry| !expiry.is_first);
        self.is_requested() || is_repeated || self.kept != RetainedState::default() || has_opt_outs
    }

    /// Returns the addresses that the customer still had, without their opt-outs.
    pub fn last_addresses(&self) -> impl Iterator<Item = HashedAddress> {
        let last = self.addresses.iter().filter(|address| address.is_current);
        last.map(|address| HashedAddress { opt_outs: Vec::new(), ..*address })
    }

    /// Makes the last addresses of `source` last addresses of this customer too.
    pub fn add_last_addresses(&mut self, source: &Self) {
        for address in source.last_addresses() {
            match self.addresses.iter_mut().find(|known| known.key == address.key) {
                Some(known) => known.is_current = true,
                None => self.addresses.push(address),
            }
        }
    }

    /// Adds an entry that stops all messages to each current address.
    pub fn suppress(&mut self, at: Timestamp) {
        self.suppressed_at = Some(at);
        for HashedAddress { opt_outs, .. } in self.addresses.iter_mut().filter(|address| address.is_current) {
            opt_outs.retain(|known| {
                (known.cause, &known.scope) != (SuppressionCause::Manual, &SuppressionScope::Everything)
            });
            opt_outs.push(RetainedOptOut { cause: SuppressionCause::Manual, scope: SuppressionScope::Everything, at });
        }
    }

    /// Combines two copies of one id's tombstone, such as those of two backups.
    #[must_use]
    pub fn merged(self, other: Self) -> Self {
        let (older, mut newer) = if self.erased_at <= other.erased_at { (self, other) } else { (other, self) };
        if older.erased_at == newer.erased_at {
            newer.allowed = newer.allowed.or(older.allowed);
            if older.suppressed_at > newer.suppressed_at {
                newer.suppressed_at = older.suppressed_at;
                newer.addresses = older.addresses;
            }
            newer.kept.add(&older.kept);
        }
        newer
    }
}

impl ExportedTombstone {
    /// Returns the oldest data format whose suppression list can store it.
    pub fn format(&self) -> DataFormat {
        let mut opt_outs = self.tombstone.addresses.iter().flat_map(|address| &address.opt_outs);
        let has_purpose = opt_outs.any(|opt_out| matches!(opt_out.scope, SuppressionScope::Purpose(_)));
        let has_links = !self.id_links.is_empty() || !self.address_links.is_empty();
        if has_purpose || has_links { DataFormat::LISTED_OPT_OUTS } else { DataFormat::OLDEST }
    }
}

impl From<Tombstone> for ExportedTombstone {
    fn from(tombstone: Tombstone) -> Self {
        Self { tombstone, id_links: Vec::new(), address_links: BTreeMap::new(), linked: Vec::new() }
    }
}

impl CustomerRetention {
    /// Returns the days of inactivity after which this customer is erased; `None` means never.
    pub fn days_for(self, customer: &CustomerId) -> Option<u32> {
        if customer.is_sign_up() {
            return Some(crate::confirmation::SIGN_UP_DAYS);
        }
        let as_visitor = customer.is_visitor().then_some(self.visitor_days);
        as_visitor.into_iter().chain([self.silent_days]).filter(|days| *days > 0).min()
    }
}

impl RetainedState {
    /// Returns the opt-outs as statements for a new profile. They keep their times, so only a newer opt-in reverses
    /// them.
    pub fn statements(&self, source: &str) -> impl Iterator<Item = PreferenceStatement> {
        let denied = self.denied.iter().map(|(id, at)| (Preference::Consent(id.clone(), Consent::Denied), *at));
        let unsubscribed = self
            .unsubscribed
            .iter()
            .map(|(id, at)| (Preference::Subscription(id.clone(), Subscription::Unsubscribed), *at));
        denied.chain(unsubscribed).map(move |(preference, at)| PreferenceStatement::new(preference, at, source))
    }

    /// Adds the opt-outs and runs of `other`.
    pub fn add(&mut self, other: &Self) {
        fn add<Id: Ord + Clone>(known: &mut BTreeMap<Id, Timestamp>, more: &BTreeMap<Id, Timestamp>) {
            for (id, at) in more {
                let newest = known.entry(id.clone()).or_insert(*at);
                *newest = (*at).max(*newest);
            }
        }
        self.runs_floor = self.runs_floor.max(other.runs_floor);
        add(&mut self.denied, &other.denied);
        add(&mut self.unsubscribed, &other.unsubscribed);
    }
}

impl fmt::Display for ErasureId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:03x}{:032x}", self.slot.0, self.hash)
    }
}

impl FromStr for ErasureId {
    type Err = ParseErasureIdError;

    fn from_str(text: &str) -> Result<Self, ParseErasureIdError> {
        let parse = || {
            let (slot, hash) = text.split_at_checked(3).filter(|(_, hash)| hash.len() == 32)?;
            Some(Self { slot: Slot(u16::from_str_radix(slot, 16).ok()?), hash: u128::from_str_radix(hash, 16).ok()? })
        };
        parse().ok_or(ParseErasureIdError)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::from_millis;

    fn tombstone(erased_at: i64) -> Tombstone {
        Tombstone {
            id: ErasureId { slot: Slot(Slot::COUNT - 1), hash: 7 },
            erased_at: from_millis(erased_at),
            by: Owner::new("dpo").unwrap(),
            reason: String::new(),
            allowed: None,
            suppressed_at: None,
            kept: RetainedState::default(),
            addresses: Vec::new(),
            tokens: Vec::new(),
            expiry: None,
        }
    }

    #[test]
    fn id_round_trips_through_its_string_form() {
        let id = tombstone(0).id;
        assert_eq!(id.to_string(), "fff00000000000000000000000000000007");
        assert_eq!(id.to_string().parse(), Ok(id));
        assert_eq!("fff7".parse::<ErasureId>(), Err(ParseErasureIdError));
    }

    #[test]
    fn allowing_events_does_not_carry_over_to_a_later_erasure() {
        let allowed = Tombstone { allowed: Some((from_millis(9), Owner::new("dpo").unwrap())), ..tombstone(1) };
        for (other, expected) in [(tombstone(1), allowed.clone()), (tombstone(2), tombstone(2))] {
            assert_eq!(allowed.clone().merged(other.clone()), expected);
            assert_eq!(other.merged(allowed.clone()), expected);
        }
    }
}
