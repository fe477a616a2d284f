//! What is kept of the contents of sends, which are otherwise written anew: items of catalogs, and what is in the inbox.

use std::collections::BTreeMap;

use baton_model::ids::SendId;
use baton_model::inbox::{InboxMessage, InboxPosition};
use baton_model::send::OutboundMessage;
use baton_model::value::EncodedFields;
use jiff::Timestamp;

use super::Ledger;

/// The most messages of an inbox, and their most bytes: they are written with each change of the ledger. Expired ones leave first,
/// then the oldest.
const INBOX_MAX: usize = 100;
const INBOX_WEIGHT_MAX: usize = 64 * 1024;

/// By send. Nothing outlasts its send.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Contents {
    /// The variables that catalogs gave, until the send is final.
    pub items: BTreeMap<SendId, EncodedFields>,
    /// Until it is dismissed.
    pub inbox: BTreeMap<SendId, InboxMessage>,
    /// Of the messages that are in the inbox or on their way there, from format 8 on.
    pub places: BTreeMap<SendId, InboxPosition>,
}

impl Contents {
    /// Whether nothing is kept, as with most customers.
    pub fn is_empty(&self) -> bool {
        self.items.is_empty() && self.inbox.is_empty() && self.places.is_empty()
    }

    /// Its bytes, roughly.
    pub fn weight(&self) -> usize {
        self.items.values().map(EncodedFields::weight).sum::<usize>() + self.inbox_weight()
    }

    fn inbox_weight(&self) -> usize {
        self.inbox.values().map(InboxMessage::weight).sum()
    }
}

impl Ledger {
    /// The same with what is kept of contents.
    #[must_use]
    pub fn with_contents(self, contents: Contents) -> Self {
        Self { contents, ..self }
    }

    /// What is kept of contents.
    pub fn contents(&self) -> &Contents {
        &self.contents
    }

    /// Takes a message out of the inbox.
    pub fn dismiss(&mut self, send: SendId) {
        if self.contents.inbox.remove(&send).is_some() {
            self.contents.places.remove(&send);
        }
    }

    /// Reserves the next place in the inbox for a send that is released now.
    pub fn reserve_inbox_place(&mut self, send: SendId, released_at: Timestamp, expires_at: Option<Timestamp>) {
        let same_instant = self.contents.places.values().filter(|place| place.released_at == released_at);
        let number = same_instant.map(|place| place.number.saturating_add(1)).max().unwrap_or(0);
        self.contents.places.entry(send).or_insert(InboxPosition { released_at, number, expires_at });
    }

    /// The inbox, oldest first, including expired messages that are still stored.
    pub fn inbox(&self) -> Vec<(OutboundMessage, InboxMessage, InboxPosition)> {
        let entry = |(id, message): (&SendId, &InboxMessage)| Some((self.get(*id)?, message.clone(), self.place(*id)?));
        let mut inbox: Vec<_> = self.contents.inbox.iter().filter_map(entry).collect();
        inbox.sort_by_key(|(send, _, place)| (*place, send.decided_at));
        inbox
    }

    fn place(&self, id: SendId) -> Option<InboxPosition> {
        let of_acceptance = || {
            let send = self.get(id)?;
            Some(InboxPosition {
                released_at: send.counted_at().unwrap_or(send.decided_at),
                number: 0,
                expires_at: None,
            })
        };
        self.contents.places.get(&id).copied().or_else(of_acceptance)
    }

    /// Makes the next attempt read the items of a send again.
    pub fn forget_items(&mut self, send: SendId) {
        self.contents.items.remove(&send);
    }

    /// Keeps the items of a send, unless it has some.
    pub(crate) fn keep_items(&mut self, send: SendId, items: EncodedFields) {
        self.contents.items.entry(send).or_insert(items);
    }

    /// Puts a message into the inbox, and makes room for it.
    pub(crate) fn file(&mut self, send: SendId, message: InboxMessage) {
        let now = self.contents.places.get(&send).map(|place| place.released_at).unwrap_or_default();
        while self.contents.inbox.len() >= INBOX_MAX
            || self.contents.inbox_weight() + message.weight() > INBOX_WEIGHT_MAX
        {
            let rank = |id: &SendId| self.place(*id).map(|place| (place.is_shown(now), place));
            let Some(first) = self.contents.inbox.keys().copied().min_by_key(rank) else { break };
            self.dismiss(first);
        }
        self.contents.inbox.insert(send, message);
    }
}
