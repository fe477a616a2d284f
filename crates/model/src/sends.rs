//! The sends (outbound messages) of one customer, by id.
//!
//! The few pending sends are kept as structs. There can be a thousand ended sends, which decisions rarely read, so
//! those are kept encoded, in a fifth of the memory.

mod ended;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;

use crate::address::AddressHash;
use crate::ids::{EnrolmentId, SendId};
use crate::send::{OutboundMessage, SendState};
use crate::small_map::{SmallMap, insert_exact};
use crate::text_id::ChannelId;
use crate::tracking::OpenedBy;

pub use ended::EndedSends;

/// The sends of one customer.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct CustomerSends {
    pending: SmallMap<SendId, OutboundMessage>,
    ended: EndedSends,
    /// The sends that only machines have opened. An entry never outlives its send.
    machine_opens: BTreeSet<SendId>,
}

impl From<EndedSends> for CustomerSends {
    fn from(ended: EndedSends) -> Self {
        Self { ended, ..Self::default() }
    }
}

impl FromIterator<OutboundMessage> for CustomerSends {
    fn from_iter<T: IntoIterator<Item = OutboundMessage>>(sends: T) -> Self {
        // If an id occurs twice, the last send wins.
        let by_id: BTreeMap<SendId, OutboundMessage> = sends.into_iter().map(|send| (send.id, send)).collect();
        let (ended, pending): (Vec<OutboundMessage>, Vec<OutboundMessage>) =
            by_id.into_values().partition(OutboundMessage::is_final);
        let mut all = Self::from(EndedSends::from_sorted(&ended));
        for send in pending {
            all.insert(send);
        }
        all
    }
}

impl CustomerSends {
    /// Returns the number of sends.
    pub fn len(&self) -> usize {
        self.pending.len() + self.ended.len()
    }

    /// Returns whether there are no sends.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the send with this id.
    pub fn get(&self, id: SendId) -> Option<OutboundMessage> {
        self.pending.get(&id).cloned().or_else(|| self.ended.get(id))
    }

    /// Returns the pending sends and then the ended ones, each ordered by id.
    pub fn iter(&self) -> impl Iterator<Item = OutboundMessage> {
        self.pending().cloned().chain(self.ended.iter())
    }

    /// Returns the sends that are not [final](OutboundMessage::is_final).
    pub fn pending(&self) -> impl ExactSizeIterator<Item = &OutboundMessage> {
        self.pending.values()
    }

    /// Returns the sends that are final.
    pub fn ended(&self) -> &EndedSends {
        &self.ended
    }

    /// Returns the sends of one journey run.
    pub fn for_enrolment(&self, enrolment: EnrolmentId) -> impl Iterator<Item = OutboundMessage> {
        let pending = self.pending().filter(move |send| send.enrolment == enrolment);
        pending.cloned().chain(self.ended.for_enrolment(enrolment))
    }

    /// Returns the sends that count against frequency caps at a time later than `after`, each with that time, newest
    /// first.
    pub fn counted_after(&self, after: Timestamp) -> Vec<(Timestamp, OutboundMessage)> {
        let pending =
            self.pending().filter_map(|send| Some((send.counted_at().filter(|at| *at > after)?, send.clone())));
        let mut counted: Vec<_> = pending.chain(self.ended.counted_after(after)).collect();
        counted.sort_unstable_by_key(|(at, send)| Reverse((*at, send.id)));
        counted
    }

    /// Returns the sends that are not in `earlier`, or whose state or engagement differs.
    pub fn changed_since<'a>(&'a self, earlier: &'a Self) -> impl Iterator<Item = OutboundMessage> {
        let candidates = self.pending().cloned().chain(self.ended.rewritten_since(&earlier.ended));
        candidates.filter(|new| {
            earlier.get(new.id).is_none_or(|old| old.state != new.state || old.engagement != new.engagement)
        })
    }

    /// Adds a send, or replaces the one with the same id.
    pub fn insert(&mut self, mut send: OutboundMessage) {
        let kinds = self.pending().map(|known| &known.kind).chain(self.ended.parts().0);
        if let Some(known) = kinds.into_iter().find(|known| **known == send.kind) {
            send.kind = Arc::clone(known);
        }
        let id = send.id;
        if self.ended.insert(&send) {
            self.pending.remove(&id);
            if self.pending.is_empty() {
                // Free the capacity, because most customers have no pending send.
                self.pending = SmallMap::new();
            }
        } else if insert_exact(&mut self.pending, id, send).is_none() && self.ended.get(id).is_some() {
            self.ended.retain(|ended| ended.id != id);
        }
    }

    /// Returns who has opened a send. An open from before data format 10 counts as a person's.
    pub fn opened_by(&self, send: &OutboundMessage) -> Option<OpenedBy> {
        if self.machine_opens.contains(&send.id) {
            return Some(OpenedBy::Machine);
        }
        send.engagement.get().opened.map(|_| OpenedBy::Person)
    }

    /// Records who has opened a send.
    pub fn set_opened_by(&mut self, id: SendId, opener: OpenedBy) {
        match opener {
            OpenedBy::Person => self.machine_opens.remove(&id),
            OpenedBy::Machine => self.machine_opens.insert(id),
        };
    }

    /// Returns the sends that only machines have opened.
    pub fn machine_opens(&self) -> &BTreeSet<SendId> {
        &self.machine_opens
    }

    /// Adds the sends of another customer.
    pub fn absorb(&mut self, other: &Self) {
        let machine_opens = &self.machine_opens | &other.machine_opens;
        *self = Self { machine_opens, ..self.iter().chain(other.iter()).collect() };
    }

    /// Returns whether a send on `channel` may have been delivered but has no recorded address.
    pub fn any_lacks_address(&self, channel: &ChannelId) -> bool {
        self.pending().any(|send| lacks_address(send, channel)) || self.ended.any_lacks_address(channel)
    }

    /// Records `address` for the sends on `channel` that may have been delivered and have none.
    pub fn backfill_address(&mut self, channel: &ChannelId, address: AddressHash) {
        for (_, send) in self.pending.iter_mut().filter(|(_, send)| lacks_address(send, channel)) {
            send.went_to = Some(address);
        }
        if self.ended.any_lacks_address(channel) {
            self.ended.backfill_address(channel, address);
        }
    }

    /// Keeps only the ended sends for which `keep` returns true.
    pub fn retain_ended(&mut self, keep: impl FnMut(&OutboundMessage) -> bool) {
        self.ended.retain(keep);
        self.machine_opens.retain(|id| self.pending.get(id).is_some() || self.ended.get(*id).is_some());
    }
}

/// Returns whether a pending send on `channel` may have been delivered but has no recorded address.
fn lacks_address(send: &OutboundMessage, channel: &ChannelId) -> bool {
    send.went_to.is_none() && send.kind.channel == *channel && !matches!(send.state, SendState::Deferred { .. })
}

#[cfg(test)]
mod tests;
