//! What governance knows of one customer: the sends, and where suppression policies with a cool-down stand.

mod contents;

use std::collections::{BTreeMap, BTreeSet};

use baton_model::address::AddressHash;
use baton_model::ids::{EnrolmentId, SendId, Visit};
use baton_model::send::{OutboundMessage, SendState};
use baton_model::sends::CustomerSends;
use baton_model::text_id::{ChannelId, PolicyId, StepId};
use jiff::Timestamp;

use crate::carried::Carried;
pub use contents::Contents;

/// The sends, and where policies stand.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Ledger {
    sends: CustomerSends,
    /// Suppression policies with a cool-down: until when they hold although their rule does not.
    cooldowns: BTreeMap<PolicyId, Cooldown>,
    /// The resends, retries and overdue sends. No step waits for one, so each keeps what it is written from.
    resends: BTreeMap<SendId, Resend>,
    /// The sends that the statistics count as unknown, and for which instant. The state alone does not tell: earlier formats counted
    /// such a send as sent, and a dead letter may still have been delivered after an operator has dropped it.
    unknown: BTreeMap<SendId, Timestamp>,
    contents: Contents,
}

/// A send that somebody asked for.
#[derive(Debug, Clone, PartialEq)]
pub struct Resend {
    /// The message that a resend repeats, or that a retry replaces. For an overdue send, the send itself.
    pub of: SendId,
    /// What it is written from; `None` once it is final.
    pub carried: Option<Carried>,
}

/// Where a suppression policy with a cool-down stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cooldown {
    /// Its rule held at the last decision, and can change by itself at that instant.
    Holding {
        /// The rule's next flip.
        next_flip: Option<Timestamp>,
    },
    /// Its rule was found false then; it still holds for its cool-down.
    Since(Timestamp),
}

impl Ledger {
    /// The most pending sends of one customer that a new intent finds in its category and in those that may wait less; else it is refused
    /// `pending_sends`, recorded. So no number of offers that wait for the morning keeps a receipt back.
    pub const PENDING_MAX: usize = 100;

    /// The most ended sends of one customer, so that what a decision writes stays small. [`forget_surplus`](crate::forget_surplus) says
    /// which leave.
    pub const ENDED_MAX: usize = 1_000;

    /// The ledger that was stored.
    pub fn restore(sends: CustomerSends, cooldowns: impl IntoIterator<Item = (PolicyId, Cooldown)>) -> Self {
        Self { sends, cooldowns: cooldowns.into_iter().collect(), ..Self::default() }
    }

    /// The same with what is known of sends that somebody asked for.
    #[must_use]
    pub fn with_resends(self, resends: BTreeMap<SendId, Resend>) -> Self {
        Self { resends, ..self }
    }

    /// The same with the sends that the statistics count as unknown.
    #[must_use]
    pub fn with_unknown(self, unknown: BTreeMap<SendId, Timestamp>) -> Self {
        Self { unknown, ..self }
    }

    /// The sends that the statistics count as unknown, and for which instant.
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

    /// Every send.
    pub fn sends(&self) -> &CustomerSends {
        &self.sends
    }

    /// The send of that id.
    pub fn get(&self, id: SendId) -> Option<OutboundMessage> {
        self.sends.get(id)
    }

    /// The sends that are not final.
    pub fn pending(&self) -> impl ExactSizeIterator<Item = &OutboundMessage> {
        self.sends.pending()
    }

    /// The sends that one visit to a message step made.
    pub fn visit(&self, enrolment: EnrolmentId, step: &StepId, visit: Visit) -> impl Iterator<Item = OutboundMessage> {
        self.visit_and_resends(enrolment, step, visit).filter(move |send| !self.is_requested(send.id))
    }

    /// The same, and those that somebody asked for.
    pub fn visit_and_resends(
        &self,
        enrolment: EnrolmentId,
        step: &StepId,
        visit: Visit,
    ) -> impl Iterator<Item = OutboundMessage> {
        let of_enrolment = self.sends.for_enrolment(enrolment);
        of_enrolment.filter(move |send| send.visit == visit && send.kind.step == *step)
    }

    /// Whether an enrolment has made sends that are not final.
    pub fn is_awaited(&self, enrolment: EnrolmentId) -> bool {
        self.pending().any(|send| send.enrolment == enrolment && !self.is_requested(send.id))
    }

    /// What is known of sends that somebody asked for.
    pub fn resends(&self) -> &BTreeMap<SendId, Resend> {
        &self.resends
    }

    /// Whether the send is a resend or a retry, and so does not belong to its enrolment.
    pub fn is_requested(&self, send: SendId) -> bool {
        self.resends.get(&send).is_some_and(|resend| resend.of != send)
    }

    /// Whether the send was due during a catch-up, and its enrolment has continued as if it had been sent then.
    pub fn is_overdue(&self, send: SendId) -> bool {
        self.resends.get(&send).is_some_and(|resend| resend.of == send)
    }

    /// Whether the send repeats a message that was accepted. Unlike a retry, it is exempt from caps and gaps.
    pub fn is_resend(&self, send: SendId) -> bool {
        self.resends.get(&send).is_some_and(|resend| resend.of != send && resend.of.retry() != send)
    }

    /// The message that a resend repeats; any other send is its own original.
    pub fn original(&self, send: SendId) -> SendId {
        self.resends.get(&send).filter(|_| self.is_resend(send)).map_or(send, |resend| resend.of)
    }

    /// The newest retry of a send, if it has any. Each retry replaces the one before it.
    pub fn last_retry(&self, send: SendId) -> Option<OutboundMessage> {
        let next = |id: &SendId| Some(id.retry()).filter(|retry| self.is_requested(*retry));
        self.get(std::iter::successors(next(&send), next).last()?)
    }

    /// Where suppression policies with a cool-down stand.
    pub fn cooldowns(&self) -> &BTreeMap<PolicyId, Cooldown> {
        &self.cooldowns
    }

    /// Adds a send or replaces the one of its id.
    pub fn put(&mut self, send: OutboundMessage) {
        if send.is_final() {
            // It is not written any more.
            self.contents.items.remove(&send.id);
            if !self.contents.inbox.contains_key(&send.id) {
                self.contents.places.remove(&send.id);
            }
            if let Some(resend) = self.resends.get_mut(&send.id) {
                resend.carried = None;
            }
        }
        if matches!(send.state, SendState::Accepted { .. }) {
            self.unknown.remove(&send.id);
        }
        self.sends.insert(send);
    }

    /// Whether a provider has accepted the send, or may have.
    pub fn may_have_left(&self, send: &OutboundMessage) -> bool {
        let is_in_doubt = match send.state {
            SendState::Attempting { attempts, refused, .. } => attempts > refused,
            SendState::Dead { maybe_delivered, .. } => maybe_delivered,
            _ => false,
        };
        is_in_doubt || send.counted_at().is_some() || self.unknown.contains_key(&send.id)
    }

    /// Adds the sends of a customer who is merged into this one, so that caps count the messages of both.
    pub fn absorb(&mut self, other: &Self) {
        self.sends = self.sends.iter().chain(other.sends.iter()).collect();
        self.resends.extend(other.resends.clone());
        self.unknown.extend(&other.unknown);
        self.contents.items.extend(other.contents.items.clone());
        self.contents.places.extend(&other.contents.places);
        for (send, message) in &other.contents.inbox {
            self.file(*send, message.clone());
        }
        for (policy, theirs) in &other.cooldowns {
            let ours = self.cooldowns.entry(policy.clone()).or_insert(*theirs);
            match (*ours, *theirs) {
                (Cooldown::Since(older), Cooldown::Since(newer)) if older < newer => *ours = *theirs,
                (Cooldown::Since(_), Cooldown::Holding { .. }) => *ours = *theirs,
                _ => {}
            }
        }
    }

    /// What a resend or a retry is rendered from, until it is final.
    pub fn carried_mut(&mut self, send: SendId) -> Option<&mut Carried> {
        self.resends.get_mut(&send)?.carried.as_mut()
    }

    /// Adds a send that somebody asked for.
    pub(crate) fn put_resend(&mut self, send: OutboundMessage, resend: Resend) {
        self.resends.insert(send.id, resend);
        self.put(send);
    }

    /// Has the sends on that channel that do not say where they went say that they went there.
    pub fn note_address(&mut self, channel: &ChannelId, address: AddressHash) {
        self.sends.backfill_address(channel, address);
    }

    /// Removes final sends.
    pub(crate) fn remove(&mut self, leaving: &BTreeSet<SendId>) {
        self.sends.retain_ended(|send| !leaving.contains(&send.id));

        let Self { sends, resends, unknown, contents, .. } = self;
        unknown.retain(|id, _| sends.get(*id).is_some());
        resends.retain(|id, _| sends.get(*id).is_some());
        contents.places.retain(|id, _| sends.get(*id).is_some());
        contents.inbox.retain(|id, _| sends.get(*id).is_some());
    }

    /// Notes where a suppression policy stands; `None` forgets it.
    pub(crate) fn set_cooldown(&mut self, policy: &PolicyId, cooldown: Option<Cooldown>) {
        match cooldown {
            Some(cooldown) => self.cooldowns.insert(policy.clone(), cooldown),
            None => self.cooldowns.remove(policy),
        };
    }
}

/// The last instant at which a send matters by itself.
pub(crate) fn newest(send: &OutboundMessage) -> Timestamp {
    send.counted_at().unwrap_or(send.decided_at).max(send.decided_at)
}
