//! The message content that a customer's ledger stores: catalog items, and the messages in their in-app inbox. All
//! other content is rendered again when it is needed.
//!
//! A *send* is one message to one customer on one channel.

use std::collections::BTreeMap;

use baton_model::ids::SendId;
use baton_model::inbox::{InboxMessage, InboxPosition};
use baton_model::send::OutboundMessage;
use baton_model::value::EncodedFields;
use jiff::Timestamp;

use super::SendLedger;

/// Limits on the inbox, which is rewritten with every change to the ledger. Expired messages are evicted first, then
/// the oldest.
const INBOX_MESSAGES_MAX: usize = 100;
const INBOX_BYTES_MAX: usize = 64 * 1024;

/// Stored content by send id. An entry never outlives its send.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct SendContents {
    /// The template variables that were fetched from catalogs, kept until the send is final.
    pub items: BTreeMap<SendId, EncodedFields>,
    /// The rendered inbox messages, kept until they are dismissed or evicted.
    pub inbox: BTreeMap<SendId, InboxMessage>,
    /// The sort position and expiry of each message that is in the inbox or released to it. Stored from data format 8
    /// on.
    pub positions: BTreeMap<SendId, InboxPosition>,
}

impl SendContents {
    /// Returns whether no content is stored, as for most customers.
    pub fn is_empty(&self) -> bool {
        self.items.is_empty() && self.inbox.is_empty() && self.positions.is_empty()
    }

    /// Returns the approximate size in bytes.
    pub fn size_bytes(&self) -> usize {
        self.items.values().map(EncodedFields::weight).sum::<usize>() + self.inbox_bytes()
    }

    /// Returns the size of the inbox. `weight` is a message's approximate size in bytes.
    fn inbox_bytes(&self) -> usize {
        self.inbox.values().map(InboxMessage::weight).sum()
    }
}

impl SendLedger {
    /// Sets the stored content.
    #[must_use]
    pub fn with_contents(self, contents: SendContents) -> Self {
        Self { contents, ..self }
    }

    /// Returns the stored content.
    pub fn contents(&self) -> &SendContents {
        &self.contents
    }

    /// Takes a message out of the inbox.
    pub fn dismiss(&mut self, send: SendId) {
        if self.contents.inbox.remove(&send).is_some() {
            self.contents.positions.remove(&send);
        }
    }

    /// Reserves the next position in the inbox for a send that is released for delivery now.
    pub fn reserve_inbox_position(&mut self, send: SendId, released_at: Timestamp, expires_at: Option<Timestamp>) {
        let same_instant = self.contents.positions.values().filter(|position| position.released_at == released_at);
        let number = same_instant.map(|position| position.number.saturating_add(1)).max().unwrap_or(0);
        self.contents.positions.entry(send).or_insert(InboxPosition { released_at, number, expires_at });
    }

    /// Returns the inbox, oldest first, including expired messages that are still stored.
    pub fn inbox(&self) -> Vec<(OutboundMessage, InboxMessage, InboxPosition)> {
        let entry = |(id, message): (&SendId, &InboxMessage)| {
            Some((self.get(*id)?, message.clone(), self.inbox_position(*id)?))
        };
        let mut inbox: Vec<_> = self.contents.inbox.iter().filter_map(entry).collect();
        inbox.sort_by_key(|(send, _, position)| (*position, send.decided_at));
        inbox
    }

    /// Returns the send's reserved position, or else one derived from when it was accepted (`counted_at`) or, failing
    /// that, created.
    fn inbox_position(&self, id: SendId) -> Option<InboxPosition> {
        let from_acceptance = || {
            let send = self.get(id)?;
            Some(InboxPosition {
                released_at: send.counted_at().unwrap_or(send.decided_at),
                number: 0,
                expires_at: None,
            })
        };
        self.contents.positions.get(&id).copied().or_else(from_acceptance)
    }

    /// Discards the send's catalog items, so that the next attempt fetches them again.
    pub fn clear_items(&mut self, send: SendId) {
        self.contents.items.remove(&send);
    }

    /// Stores the send's catalog items, unless it already has some.
    pub(crate) fn store_items(&mut self, send: SendId, items: EncodedFields) {
        self.contents.items.entry(send).or_insert(items);
    }

    /// Adds a message to the inbox, and evicts others to stay within the limits.
    pub(crate) fn add_to_inbox(&mut self, send: SendId, message: InboxMessage) {
        // Other messages count as expired if they were at this one's release. Without a reserved position, the time
        // defaults to 1970, so none has expired and the oldest is evicted.
        let released_at = self.contents.positions.get(&send).map_or_default(|position| position.released_at);
        while self.contents.inbox.len() >= INBOX_MESSAGES_MAX
            || self.contents.inbox_bytes() + message.weight() > INBOX_BYTES_MAX
        {
            let rank =
                |id: &SendId| self.inbox_position(*id).map(|position| (position.is_shown(released_at), position));
            let Some(evicted) = self.contents.inbox.keys().copied().min_by_key(rank) else { break };
            self.dismiss(evicted);
        }
        self.contents.inbox.insert(send, message);
    }
}
