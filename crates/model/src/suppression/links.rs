//! Links an erased customer's id, and their last address, to the addresses that the person had.
//!
//! A profile lists its former addresses, so that their entries follow the person. An erasure deletes the profile, and
//! leaves these links in its place. The entries stay where they are, so lifting one also frees a person who returns.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use jiff::Timestamp;

use super::{
    BY_ERASURE, StatementKind, StoredStatement, SuppressionCause, SuppressionEntry, SuppressionRecord, SuppressionScope,
};
use crate::taxonomy::ChannelKind;

/// Each link costs one lookup per message. Beyond this limit, the oldest become one link to [`AddressLink::UNKNOWN`]
/// for each type of channel.
pub(super) const LINKS_MAX: usize = 128;

/// An address whose entries follow a person who was erased.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AddressLink {
    /// The type of channel on which the entries follow. Where only the hash of an address is known, its type is not, so
    /// a record can have links for types on which it is never read.
    pub kind: ChannelKind,
    /// The keyed hash of the address.
    pub key: u128,
    /// Later statements about the address may be those of another person.
    pub until: Timestamp,
    /// For the link of an address, when it was made, which decides whom of its holders it binds. `None` for an id.
    pub linked_at: Option<Timestamp>,
}

impl AddressLink {
    /// The key that stands for the links beyond a record's limit. It is read as [`SuppressionRecord::unknown`].
    pub const UNKNOWN: u128 = 0;
}

impl SuppressionRecord {
    /// Stands in for records that a limit keeps from being read. They may have any opt-out, so it has an unsubscribe
    /// from all marketing, with the latest time that theirs can have.
    pub fn unknown(until: Timestamp) -> Self {
        let mut record = Self::default();
        record.extend(vec![inherited_unsubscribe(until, SuppressionScope::Marketing)]);
        record
    }

    /// Adds links. An id keeps the furthest link to each address. An address keeps one for each time of linking,
    /// because a holder who left between two of them is bound by the earlier one.
    pub fn link(&mut self, links: Vec<AddressLink>) {
        self.links.extend(links);
        let mut beyond: Vec<_> = self.links.extract_if(.., |link| link.key == AddressLink::UNKNOWN).collect();
        self.links.sort_by_key(|link| (link.key, link.kind, link.linked_at, Reverse(link.until)));
        self.links.dedup_by_key(|link| (link.key, link.kind, link.linked_at));
        self.links.sort_by_key(|link| Reverse((link.linked_at, link.until)));
        beyond.extend(self.links.drain(LINKS_MAX.min(self.links.len())..));
        let mut by_kind = BTreeMap::new();
        for link in beyond {
            let unknown = by_kind.entry(link.kind).or_insert(AddressLink { key: AddressLink::UNKNOWN, ..link });
            unknown.until = unknown.until.max(link.until);
            unknown.linked_at = unknown.linked_at.max(link.linked_at);
        }
        self.links.extend(by_kind.into_values());
    }

    /// Returns the links of an address that bind a person who had it until an instant. Those beyond the limit bind
    /// every holder, because their times are lost.
    pub fn links_as_of(&self, kind: ChannelKind, instant: Timestamp) -> Vec<AddressLink> {
        let binds = |link: &&AddressLink| {
            link.kind == kind && (link.linked_at <= Some(instant) || link.key == AddressLink::UNKNOWN)
        };
        let in_time = |link: &AddressLink| AddressLink { linked_at: link.linked_at.min(Some(instant)), ..*link };
        self.links.iter().filter(binds).map(in_time).collect()
    }

    /// Completes the record of an address, for a reader, with the opt-outs of the record that one of its links names,
    /// [as of](Self::as_of) that link. They count as unsubscribes with the time of the link, so that no earlier opt-in
    /// at this address reverses them.
    pub fn inherit(&mut self, link: AddressLink, linked: &Self) {
        let unsubscribe = |entry: &SuppressionEntry| {
            let scope = if entry.scope.is_general() { SuppressionScope::Marketing } else { entry.scope.clone() };
            inherited_unsubscribe(link.linked_at.unwrap_or(link.until), scope)
        };
        self.extend(linked.personal_entries().map(unsubscribe).collect());
    }

    /// Returns the active entries that follow a person to another address.
    pub fn personal_entries(&self) -> impl Iterator<Item = &SuppressionEntry> {
        self.entries.iter().filter(|entry| entry.is_active && entry.cause != SuppressionCause::Bounce)
    }
}

fn inherited_unsubscribe(at: Timestamp, scope: SuppressionScope) -> StoredStatement {
    StoredStatement { by: BY_ERASURE.to_owned(), ..StoredStatement::new(at, StatementKind::Retained, scope, None) }
}
