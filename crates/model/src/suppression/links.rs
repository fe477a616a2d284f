//! Links a customer's id to the addresses that the person had before an erasure.
//!
//! A profile lists its former addresses, so that their entries follow the person. An erasure deletes the profile, and
//! leaves these links in its place. The entries stay where they are, so lifting one also frees a person who returns.

use std::cmp::Reverse;

use jiff::Timestamp;

use super::SuppressionRecord;
use crate::taxonomy::ChannelKind;

/// Each link costs one lookup per message. Beyond this limit, the oldest is dropped.
const LINKS_MAX: usize = 128;

/// An address whose entries follow a customer like those of a former address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AddressLink {
    /// The type of channel under which the list has the address.
    pub kind: ChannelKind,
    /// The keyed hash of the address.
    pub key: u128,
    /// Later statements about the address may be those of another person.
    pub until: Timestamp,
}

impl SuppressionRecord {
    /// Adds links to the record of an id. Of two links to one address, the later stays.
    pub fn link(&mut self, links: Vec<AddressLink>) {
        self.links.extend(links);
        self.links.sort_by_key(|link| (link.key, Reverse(link.until)));
        self.links.dedup_by_key(|link| link.key);
        self.links.sort_by_key(|link| Reverse(link.until));
        self.links.truncate(LINKS_MAX);
    }
}
