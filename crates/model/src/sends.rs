//! The sends of one customer, by id.
//!
//! Those to which something can still happen are few, and kept as they are. Those that are over are up to a thousand, and hardly any
//! decision looks at one: they are kept as bytes, which take a fifth of the memory.

mod ended;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;

use crate::address::AddressHash;
use crate::ids::{EnrolmentId, SendId};
use crate::send::{Send, SendState};
use crate::small_map::{SmallMap, insert_exact};
use crate::text_id::ChannelId;

pub use ended::EndedSends;

/// The sends of one customer.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Sends {
    pending: SmallMap<SendId, Send>,
    ended: EndedSends,
}

impl From<EndedSends> for Sends {
    fn from(ended: EndedSends) -> Self {
        Self { pending: SmallMap::new(), ended }
    }
}

impl FromIterator<Send> for Sends {
    fn from_iter<T: IntoIterator<Item = Send>>(sends: T) -> Self {
        // The last of an id counts.
        let by_id: BTreeMap<SendId, Send> = sends.into_iter().map(|send| (send.id, send)).collect();
        let (ended, pending): (Vec<Send>, Vec<Send>) = by_id.into_values().partition(Send::is_final);
        let mut all = Self::from(EndedSends::of_sorted(&ended));
        for send in pending {
            all.insert(send);
        }
        all
    }
}

impl Sends {
    /// How many there are.
    pub fn len(&self) -> usize {
        self.pending.len() + self.ended.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The send of that id.
    pub fn get(&self, id: SendId) -> Option<Send> {
        self.pending.get(&id).cloned().or_else(|| self.ended.get(id))
    }

    /// Every send: those that are not final first, and of both those with smaller ids.
    pub fn iter(&self) -> impl Iterator<Item = Send> {
        self.pending().cloned().chain(self.ended.iter())
    }

    /// The sends that are not [final](Send::is_final).
    pub fn pending(&self) -> impl ExactSizeIterator<Item = &Send> {
        self.pending.values()
    }

    /// The sends that are final.
    pub fn ended(&self) -> &EndedSends {
        &self.ended
    }

    /// The sends of an enrolment.
    pub fn of_enrolment(&self, enrolment: EnrolmentId) -> impl Iterator<Item = Send> {
        let pending = self.pending().filter(move |send| send.enrolment == enrolment);
        pending.cloned().chain(self.ended.of_enrolment(enrolment))
    }

    /// The sends that caps count by instant and that were counted after `reach`, newest first.
    pub fn counted_after(&self, reach: Timestamp) -> Vec<(Timestamp, Send)> {
        let pending =
            self.pending().filter_map(|send| Some((send.counted_at().filter(|at| *at > reach)?, send.clone())));
        let mut counted: Vec<_> = pending.chain(self.ended.counted_after(reach)).collect();
        counted.sort_unstable_by_key(|(at, send)| Reverse((*at, send.id)));
        counted
    }

    /// The sends that are new since an earlier state, or have another state or another report.
    pub fn changed_since<'a>(&'a self, earlier: &'a Self) -> impl Iterator<Item = Send> {
        let candidates = self.pending().cloned().chain(self.ended.rewritten_since(&earlier.ended));
        candidates.filter(|new| {
            earlier.get(new.id).is_none_or(|old| old.state != new.state || old.engagement != new.engagement)
        })
    }

    /// Adds a send or replaces the one of its id.
    pub fn insert(&mut self, mut send: Send) {
        let kinds = self.pending().map(|known| &known.kind).chain(self.ended.parts().0);
        if let Some(known) = kinds.into_iter().find(|known| **known == send.kind) {
            send.kind = Arc::clone(known);
        }
        let id = send.id;
        if self.ended.insert(&send) {
            self.pending.remove(&id);
            if self.pending.is_empty() {
                // Most customers have none, and would keep the room for one.
                self.pending = SmallMap::new();
            }
        } else if insert_exact(&mut self.pending, id, send).is_none() && self.ended.get(id).is_some() {
            self.ended.retain(|ended| ended.id != id);
        }
    }

    /// Whether a send on that channel may have gone out and does not say where.
    pub fn lack_address(&self, channel: &ChannelId) -> bool {
        self.pending().any(|send| lacks_address(send, channel)) || self.ended.lack_address(channel)
    }

    /// Has the sends on that channel that do not say where they went say that they went there.
    pub fn note_address(&mut self, channel: &ChannelId, address: AddressHash) {
        for (_, send) in self.pending.iter_mut().filter(|(_, send)| lacks_address(send, channel)) {
            send.went_to = Some(address);
        }
        if self.ended.lack_address(channel) {
            self.ended.note_address(channel, address);
        }
    }

    /// Removes the final sends of which `stays` says no.
    pub fn retain_ended(&mut self, stays: impl FnMut(&Send) -> bool) {
        self.ended.retain(stays);
    }
}

/// Whether a pending send may have gone out on that channel and does not say where.
fn lacks_address(send: &Send, channel: &ChannelId) -> bool {
    send.went_to.is_none() && send.kind.channel == *channel && !matches!(send.state, SendState::Deferred { .. })
}

#[cfg(test)]
mod tests;
