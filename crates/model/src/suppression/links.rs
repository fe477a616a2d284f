//! Links an erased customer's id, and their last address, to the addresses that the person had.
//!
//! A profile lists its former addresses, so that their entries follow the person. An erasure deletes the profile, and
//! leaves these links in its place. The entries stay where they are, so lifting one also frees a person who returns.

use std::cmp::Reverse;

use jiff::Timestamp;

use super::{
    BY_ERASURE, StatementKind, StoredStatement, SuppressionCause, SuppressionEntry, SuppressionRecord, SuppressionScope,
};
use crate::taxonomy::ChannelKind;

/// Each link costs one lookup per message. Beyond this limit, the oldest is dropped.
const LINKS_MAX: usize = 128;

/// An address whose entries follow a person who was erased.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AddressLink {
    /// The type of channel under which the list has the address.
    pub kind: ChannelKind,
    /// The keyed hash of the address.
    pub key: u128,
    /// Later statements about the address may be those of another person.
    pub until: Timestamp,
    /// When the link was made.
    pub linked_at: Timestamp,
}

impl SuppressionRecord {
    /// Adds links. Of two links to one address, the later stays.
    pub fn link(&mut self, links: Vec<AddressLink>) {
        self.links.extend(links);
        self.links.sort_by_key(|link| (link.key, Reverse((link.until, link.linked_at))));
        self.links.dedup_by_key(|link| link.key);
        self.links.sort_by_key(|link| Reverse(link.until));
        self.links.truncate(LINKS_MAX);
    }

    /// Completes the record of an address, for a reader, with the opt-outs in the record that one of its links names.
    /// They count as unsubscribes with the time of the link, so that no earlier opt-in at this address reverses them.
    pub fn inherit(&mut self, link: AddressLink, linked: Self) {
        let unsubscribe = |entry: &SuppressionEntry| {
            let scope = if entry.scope.is_general() { SuppressionScope::Marketing } else { entry.scope.clone() };
            let statement = StoredStatement::new(link.linked_at, StatementKind::Retained, scope, None);
            StoredStatement { by: BY_ERASURE.to_owned(), ..statement }
        };
        self.extend(linked.as_of(link.until).personal_entries().map(unsubscribe).collect());
    }

    /// Returns the active entries that follow a person to another address.
    pub fn personal_entries(&self) -> impl Iterator<Item = &SuppressionEntry> {
        self.entries.iter().filter(|entry| entry.is_active && entry.cause != SuppressionCause::Bounce)
    }
}
