//! The state that governance stores for one customer.
//!
//! A *send* is one message to one customer on one channel. It is *pending* until it reaches a *final* state, such as
//! accepted or dropped. An operator can *resend* an accepted message or *retry* a failed one, and either creates a new
//! send. An *enrolment* is one run through a journey, and a *dead letter* is a send whose automatic retries are
//! exhausted.

mod contents;

use std::collections::{BTreeMap, BTreeSet};

use baton_model::address::AddressHash;
use baton_model::ids::{EnrolmentId, SendId, Visit};
use baton_model::send::{OutboundMessage, SendState};
use baton_model::sends::CustomerSends;
use baton_model::text_id::{ChannelId, PolicyId, StepId};
use baton_model::tracking::OpenedBy;
use jiff::Timestamp;

use crate::enrolment_data::EnrolmentData;
pub use contents::SendContents;

/// One customer's sends, and the cool-downs of their `suppress_while` policies.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct SendLedger {
    sends: CustomerSends,
    /// The state of each policy that keeps blocking messages for a while after its rule turns false.
    cooldowns: BTreeMap<PolicyId, Cooldown>,
    /// The resends, retries and overdue sends (see [`Self::is_overdue`]).
    detached: BTreeMap<SendId, DetachedSend>,
    /// The sends that the statistics count as having an unknown outcome, and the time whose statistics include each.
    /// This cannot be derived from a send's state: below format 8, such a send was counted as sent, and a dead letter
    /// that an operator has dropped may still have been delivered.
    unknown: BTreeMap<SendId, Timestamp>,
    contents: SendContents,
}

/// Extra data of a send that no journey step waits for, and that therefore keeps its own values for rendering.
#[derive(Debug, Clone, PartialEq)]
pub struct DetachedSend {
    /// The message that a resend repeats, or that a retry replaces. For any other detached send, its own id.
    pub origin: SendId,
    /// The event and context that the send is rendered from. `None` once the send is final.
    pub enrolment_data: Option<EnrolmentData>,
}

/// The state of a `suppress_while` policy that has a cool-down (`resume`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cooldown {
    /// The policy's rule was true at the last decision.
    RuleTrue {
        /// When the rule's value can next change through the passage of time alone.
        next_flip: Option<Timestamp>,
    },
    /// The rule was found false at this time. The policy blocks messages until the cool-down has passed.
    RuleFalseSince(Timestamp),
}

impl SendLedger {
    /// The number of pending sends at which a customer gets no resend and no reply of an agent. The messages of
    /// journeys need [a place](crate::has_place) instead.
    pub const PENDING_MAX: usize = 100;

    /// The maximum number of final sends kept for one customer, which bounds how much a decision writes.
    /// [`evict_surplus_sends`](crate::evict_surplus_sends) enforces it.
    pub const ENDED_MAX: usize = 1_000;

    /// Rebuilds a ledger from its stored sends and cool-downs.
    pub fn restore(sends: CustomerSends, cooldowns: impl IntoIterator<Item = (PolicyId, Cooldown)>) -> Self {
        Self { sends, cooldowns: cooldowns.into_iter().collect(), ..Self::default() }
    }

    /// Sets the stored data of detached sends.
    #[must_use]
    pub fn with_detached(self, detached: BTreeMap<SendId, DetachedSend>) -> Self {
        Self { detached, ..self }
    }

    /// Sets the sends that the statistics count as unknown.
    #[must_use]
    pub fn with_unknown(self, unknown: BTreeMap<SendId, Timestamp>) -> Self {
        Self { unknown, ..self }
    }

    /// Returns the sends that the statistics count as unknown, and the time under which each is counted.
    pub fn unknown(&self) -> &BTreeMap<SendId, Timestamp> {
        &self.unknown
    }

    /// Counts a send as unknown if it may have been delivered, until it is accepted.
    pub fn count_if_unknown(&mut self, id: SendId) {
        if let Some(SendState::Unknown { at, .. } | SendState::Dead { at, maybe_delivered: true }) =
            self.get(id).map(|send| send.state)
        {
            self.unknown.entry(id).or_insert(at);
        }
    }

    /// Returns all sends, pending and final.
    pub fn sends(&self) -> &CustomerSends {
        &self.sends
    }

    /// Returns the send with this id.
    pub fn get(&self, id: SendId) -> Option<OutboundMessage> {
        self.sends.get(id)
    }

    /// Returns the sends that are not final.
    pub fn pending(&self) -> impl ExactSizeIterator<Item = &OutboundMessage> {
        self.sends.pending()
    }

    /// Returns the sends that one visit of an enrolment to a message step created, without resends and retries.
    pub fn visit_sends(
        &self,
        enrolment: EnrolmentId,
        step: &StepId,
        visit: Visit,
    ) -> impl Iterator<Item = OutboundMessage> {
        self.visit_sends_and_resends(enrolment, step, visit).filter(move |send| !self.is_resend_or_retry(send.id))
    }

    /// Like [`Self::visit_sends`], but includes resends and retries.
    pub fn visit_sends_and_resends(
        &self,
        enrolment: EnrolmentId,
        step: &StepId,
        visit: Visit,
    ) -> impl Iterator<Item = OutboundMessage> {
        let enrolment_sends = self.sends.for_enrolment(enrolment);
        enrolment_sends.filter(move |send| send.visit == visit && send.kind.step == *step)
    }

    /// Returns whether the enrolment has pending sends other than resends and retries.
    pub fn has_pending_sends(&self, enrolment: EnrolmentId) -> bool {
        self.pending().any(|send| send.enrolment == enrolment && !self.is_resend_or_retry(send.id))
    }

    /// Returns the data of the detached sends, by send id.
    pub fn detached(&self) -> &BTreeMap<SendId, DetachedSend> {
        &self.detached
    }

    /// Returns whether the send is a resend or a retry, and so does not belong to its enrolment.
    pub fn is_resend_or_retry(&self, send: SendId) -> bool {
        self.detached.get(&send).is_some_and(|entry| entry.origin != send)
    }

    /// Returns whether the send is detached without being a resend or a retry. Typically it came due while a cluster
    /// was catching up after a restore from a backup, and its enrolment has continued as if it had been sent then.
    pub fn is_overdue(&self, send: SendId) -> bool {
        self.detached.get(&send).is_some_and(|entry| entry.origin == send)
    }

    /// Returns whether the send repeats an accepted message. Unlike a retry, a resend is exempt from frequency caps and
    /// gaps.
    pub fn is_resend(&self, send: SendId) -> bool {
        // The id of a retry is derived from its origin's id alone, which distinguishes it from a resend.
        self.detached.get(&send).is_some_and(|entry| entry.origin != send && entry.origin.retry() != send)
    }

    /// Returns the message that a resend repeats. Any other send is its own original.
    pub fn original(&self, send: SendId) -> SendId {
        self.detached.get(&send).filter(|_| self.is_resend(send)).map_or(send, |entry| entry.origin)
    }

    /// Returns whether a retry has replaced the send.
    pub fn is_retried(&self, send: SendId) -> bool {
        !self.detached.is_empty() && self.is_resend_or_retry(send.retry())
    }

    /// Returns the send that a retry replaces.
    pub fn replaced_by_retry(&self, retry: SendId) -> Option<SendId> {
        self.detached.get(&retry).map(|entry| entry.origin).filter(|origin| origin.retry() == retry)
    }

    /// Returns the newest retry of a send, if any. Each retry replaces the one before it.
    pub fn last_retry(&self, send: SendId) -> Option<OutboundMessage> {
        let next = |id: &SendId| Some(id.retry()).filter(|retry| self.is_resend_or_retry(*retry));
        self.get(std::iter::successors(next(&send), next).last()?)
    }

    /// Returns the state of each policy's cool-down.
    pub fn cooldowns(&self) -> &BTreeMap<PolicyId, Cooldown> {
        &self.cooldowns
    }

    /// Inserts a send, or replaces the send with the same id.
    pub fn put(&mut self, send: OutboundMessage) {
        if send.is_final() {
            // A final send is not rendered again, so discard the data for rendering it.
            self.contents.items.remove(&send.id);
            if !self.contents.inbox.contains_key(&send.id) {
                self.contents.positions.remove(&send.id);
            }
            if let Some(entry) = self.detached.get_mut(&send.id) {
                entry.enrolment_data = None;
            }
        }
        if matches!(send.state, SendState::Accepted { .. }) {
            self.unknown.remove(&send.id);
        }
        self.sends.insert(send);
    }

    /// Records who has opened a send.
    pub fn set_opened_by(&mut self, send: SendId, opener: OpenedBy) {
        self.sends.set_opened_by(send, opener);
    }

    /// Returns whether a provider has accepted the send, or may have.
    pub fn may_have_been_sent(&self, send: &OutboundMessage) -> bool {
        let is_outcome_unknown = match send.state {
            SendState::Attempting { attempts, refused, .. } => attempts > refused,
            SendState::Dead { maybe_delivered, .. } => maybe_delivered,
            _ => false,
        };
        is_outcome_unknown || send.counted_at().is_some() || self.unknown.contains_key(&send.id)
    }

    /// Adds the sends of a customer who is merged into this one, so that caps count the messages of both.
    pub fn absorb(&mut self, other: &Self) {
        self.sends.absorb(&other.sends);
        self.detached.extend(other.detached.clone());
        self.unknown.extend(&other.unknown);
        self.contents.items.extend(other.contents.items.clone());
        self.contents.positions.extend(&other.contents.positions);
        for (send, message) in &other.contents.inbox {
            self.add_to_inbox(*send, message.clone());
        }
        for (policy, theirs) in &other.cooldowns {
            // Keep the state that blocks messages for longer.
            let ours = self.cooldowns.entry(policy.clone()).or_insert(*theirs);
            match (*ours, *theirs) {
                (Cooldown::RuleFalseSince(older), Cooldown::RuleFalseSince(newer)) if older < newer => *ours = *theirs,
                (Cooldown::RuleFalseSince(_), Cooldown::RuleTrue { .. }) => *ours = *theirs,
                _ => {}
            }
        }
    }

    /// Returns the event and context that a detached send is rendered from, or `None` once it is final.
    pub fn enrolment_data_mut(&mut self, send: SendId) -> Option<&mut EnrolmentData> {
        self.detached.get_mut(&send)?.enrolment_data.as_mut()
    }

    /// Inserts a send and marks it as detached.
    pub(crate) fn put_detached(&mut self, send: OutboundMessage, entry: DetachedSend) {
        self.detached.insert(send.id, entry);
        self.put(send);
    }

    /// Records `address` as the destination of the sends on `channel` that have none recorded.
    pub fn backfill_address(&mut self, channel: &ChannelId, address: AddressHash) {
        self.sends.backfill_address(channel, address);
    }

    /// Removes final sends.
    pub(crate) fn remove(&mut self, ids: &BTreeSet<SendId>) {
        self.sends.retain_ended(|send| !ids.contains(&send.id));

        let Self { sends, detached, unknown, contents, .. } = self;
        unknown.retain(|id, _| sends.get(*id).is_some());
        detached.retain(|id, _| sends.get(*id).is_some());
        contents.positions.retain(|id, _| sends.get(*id).is_some());
        contents.inbox.retain(|id, _| sends.get(*id).is_some());
    }

    /// Sets the state of a policy's cool-down. `None` removes it.
    pub(crate) fn set_cooldown(&mut self, policy: &PolicyId, cooldown: Option<Cooldown>) {
        match cooldown {
            Some(cooldown) => self.cooldowns.insert(policy.clone(), cooldown),
            None => self.cooldowns.remove(policy),
        };
    }
}

/// Returns the time from which retention measures a send's age: when it was sent, or else when it was created.
pub(crate) fn last_activity_at(send: &OutboundMessage) -> Timestamp {
    send.counted_at().unwrap_or(send.decided_at).max(send.decided_at)
}
