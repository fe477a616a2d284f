//! Determines which entries of the suppression list (addresses that must not get messages) apply to a recipient. An
//! entry is *lifted* when it is deactivated.
//!
//! Entries of the current address apply with their full scope. Entries that a former address had while it was the
//! person's stop only optional messages (marketing, and service messages with a topic), until the person subscribes
//! again. Bounces never follow the person.

use jiff::Timestamp;

use super::{ContactIntent, CustomerRecipient};
use crate::confirmation::covers_channel;
use crate::event::confirmed_on;
use crate::profile::Consent;
use crate::reason::{Reason, ReasonCode};
use crate::suppression::{BY_ERASURE, SuppressionCause, SuppressionEntry, SuppressionRecord, SuppressionScope};
use crate::taxonomy::{Channel, ChannelKind, Taxonomy};
use crate::text_id::TopicId;

/// How the detail of a refusal describes a bounce and a complaint. Statistics recognise the cause by these words.
pub(super) const ADDRESS_BOUNCED: &str = "the address bounced";
pub(super) const RECIPIENT_COMPLAINED: &str = "the recipient complained";

/// A recipient's records in the suppression list, for one type of channel.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RecipientSuppressions {
    /// The records of the address, one for each form under which it is listed.
    pub own: Vec<SuppressionRecord>,
    /// The records of the person's former addresses, [as of](SuppressionRecord::as_of) when they gave each up.
    pub former: Vec<SuppressionRecord>,
    /// The list has not been read yet, but will be before the delivery attempt. Until then, an opt-out that it may have
    /// lifted does not block the message.
    pub is_unread: bool,
}

impl RecipientSuppressions {
    /// The placeholder within a customer's decision, which must be replayable and so cannot read the list. If the list
    /// refuses the message, that is recorded later as the outcome of the delivery attempt.
    pub const UNREAD: Self = Self { own: Vec::new(), former: Vec::new(), is_unread: true };

    /// Returns whether the address's opt-out from all topics can have been lifted since an instant.
    pub(super) fn may_be_lifted_since(&self, at: Timestamp) -> bool {
        let mut lifted = self.own.iter().flat_map(|record| &record.entries).filter(|entry| !entry.is_active);
        self.is_unread
            || lifted.any(|entry| {
                entry.at >= at
                    && entry.cause != SuppressionCause::Bounce
                    && !matches!(entry.scope, SuppressionScope::Topic(_))
            })
    }

    /// Returns the active entries that follow the person to another address.
    pub fn personal_entries(&self) -> impl Iterator<Item = &SuppressionEntry> {
        let entries = self.own.iter().chain(&self.former).flat_map(|record| &record.entries);
        entries.filter(|entry| entry.is_active && entry.cause != SuppressionCause::Bounce)
    }

    /// Returns why the suppression list blocks the message, if it does.
    pub(super) fn refusal(
        &self,
        contact: &ContactIntent,
        channel: &Channel,
        person: Option<CustomerRecipient<'_>>,
        taxonomy: &Taxonomy,
    ) -> Option<Reason> {
        if self.own.iter().chain(&self.former).all(|record| record.entries.is_empty()) {
            return None;
        }
        let on_channel = contact.topic.as_ref().and_then(|topic| taxonomy.topic_on(topic, channel.kind));
        // `None` if the entry does not cover the message. Otherwise, the topic to which a subscription would reverse
        // the entry.
        let covered = |entry: &SuppressionEntry| match &entry.scope {
            _ if !entry.is_active => None,
            SuppressionScope::Everything => Some(contact.topic.as_ref()),
            _ if !contact.is_optional() => None,
            SuppressionScope::Marketing => Some(contact.topic.as_ref()),
            SuppressionScope::Topic(only) => {
                [contact.topic.as_ref(), on_channel.as_ref()].into_iter().find(|topic| *topic == Some(only))
            }
        };
        let subscribed_at = |topic| person?.subscribed_at(topic, channel.kind);
        let resubscribed_at = |topic: Option<&TopicId>| {
            self.lifted_at(SuppressionCause::Unsubscribe, &SuppressionScope::Topic(topic?.clone()), channel.kind)
        };
        let consented_at = || {
            let consents = person.filter(|person| !person.id.is_visitor())?.profile.consents.values();
            let granted = consents.filter(|it| it.value == Consent::Granted && it.authority.proves_recipient_action());
            granted.map(|it| it.at).max()
        };

        let address_since = person.and_then(|person| person.profile.address_since(channel.address_trait()?));
        for entry in self.own.iter().flat_map(|record| &record.entries) {
            let Some(topic) = covered(entry) else { continue };
            let is_void = match entry.cause {
                // A landline bounces SMS, but takes calls.
                SuppressionCause::Bounce => channel.kind == ChannelKind::Voice,
                SuppressionCause::Unsubscribe => {
                    // A subscription that was made under another address does not count for this one.
                    let subscribed_at = subscribed_at(topic).filter(|at| address_since <= Some(*at));
                    let has_returned = entry.by == BY_ERASURE && consented_at() > Some(entry.at);
                    subscribed_at > Some(entry.at) || resubscribed_at(topic) >= Some(entry.at) || has_returned
                }
                SuppressionCause::Stop | SuppressionCause::Complaint | SuppressionCause::Manual => false,
            };
            if !is_void {
                return Some(refusal_reason(entry));
            }
        }
        for entry in self.former.iter().flat_map(|record| &record.entries) {
            let Some(topic) =
                covered(entry).filter(|_| contact.is_optional() && entry.cause != SuppressionCause::Bounce)
            else {
                continue;
            };
            let started_at = self
                .lifted_at(SuppressionCause::Stop, &SuppressionScope::Everything, channel.kind)
                .filter(|_| entry.cause == SuppressionCause::Stop);
            let reversed_at = subscribed_at(topic).max(resubscribed_at(topic)).max(started_at);
            if reversed_at <= Some(entry.at) {
                let Reason { code, detail } = refusal_reason(entry);
                return Some(Reason::new(code, format!("under the customer's former address, {detail}")));
            }
        }
        None
    }

    /// Returns when the current address's entry with this cause and scope was lifted.
    fn lifted_at(&self, cause: SuppressionCause, scope: &SuppressionScope, kind: ChannelKind) -> Option<Timestamp> {
        let entries = self.own.iter().filter_map(|record| record.entry(cause, scope));
        // In data format 9, the lift of a double opt-in is stored for every type of channel.
        entries
            .filter(|entry| !entry.is_active && covers_channel(confirmed_on(&entry.detail), kind))
            .map(|entry| entry.at)
            .max()
    }
}

fn refusal_reason(SuppressionEntry { cause, scope, at, by, .. }: &SuppressionEntry) -> Reason {
    let (code, what) = match cause {
        SuppressionCause::Stop => (ReasonCode::Unsubscribed, "the number replied STOP".to_owned()),
        SuppressionCause::Unsubscribe => (ReasonCode::Unsubscribed, format!("the address unsubscribed from {scope}")),
        SuppressionCause::Bounce => (ReasonCode::SuppressionList, ADDRESS_BOUNCED.to_owned()),
        SuppressionCause::Complaint => (ReasonCode::SuppressionList, RECIPIENT_COMPLAINED.to_owned()),
        SuppressionCause::Manual => (ReasonCode::SuppressionList, format!("the address was suppressed for {scope}")),
    };
    Reason::new(code, format!("{what} at {at:.0}, by {by}"))
}
