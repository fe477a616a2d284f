//! Determines which entries of the suppression list (addresses that must not get messages) apply to a recipient. An
//! entry is *lifted* when it is deactivated.
//!
//! Entries of the current address apply with their full scope. Entries that a former address had while it was the
//! person's stop only optional messages (marketing, and service messages with a topic), until the person subscribes
//! again. Bounces never follow the person.
//!
//! A customer's newer opt-in reverses their own unsubscribe. Any other one needs the proven holder of the address.

use std::borrow::Cow;

use jiff::Timestamp;

use super::{ContactIntent, CustomerRecipient};
use crate::confirmation::covers_channel;
use crate::event::confirmed_on;
use crate::profile::{Consent, Profile, StatedFact};
use crate::reason::{Reason, ReasonCode};
use crate::send::Category;
use crate::suppression::{SuppressionCause, SuppressionEntry, SuppressionRecord, SuppressionScope};
use crate::taxonomy::{Channel, ChannelKind, Taxonomy};
use crate::text_id::is_spelt_alike;

/// A recipient's records in the suppression list, for one type of channel.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RecipientSuppressions {
    /// The records of the address, one for each form under which it is listed.
    pub own: Vec<SuppressionRecord>,
    /// The records of the person's former addresses and [links](crate::suppression::AddressLink), [as
    /// of](SuppressionRecord::as_of) when they gave each up.
    pub former: Vec<SuppressionRecord>,
    /// The record of the customer's id, which applies on every type of channel.
    pub of_id: Option<SuppressionRecord>,
    /// The list has not been read yet, but will be before the delivery attempt. Until then, an opt-out that it may have
    /// lifted does not block the message.
    pub is_unread: bool,
    /// The cluster has data format 10, whose entries have no author, so an unproven holder can reverse them too.
    pub lacks_authors: bool,
}

impl RecipientSuppressions {
    /// The placeholder within a customer's decision, which must be replayable and so cannot read the list. If the list
    /// refuses the message, that is recorded later as the outcome of the delivery attempt.
    pub const UNREAD: Self =
        Self { own: Vec::new(), former: Vec::new(), of_id: None, is_unread: true, lacks_authors: false };

    /// Returns the customer's profile with the opt-outs that only the list has.
    pub fn complete<'p>(&self, profile: &'p Profile) -> Cow<'p, Profile> {
        let mut completed = Cow::Borrowed(profile);
        for opt_out in self.of_id.iter().flat_map(|record| record.opt_outs_missing_in(profile)) {
            completed.to_mut().record(opt_out);
        }
        completed
    }

    /// Returns whether the address can have had an opt-out from all topics with this time, which has been lifted.
    pub(super) fn may_have_lifted(&self, made_at: Timestamp) -> bool {
        let has_lifted = |record: &SuppressionRecord, entry: &SuppressionEntry| {
            !entry.is_active
                && entry.at >= made_at
                && entry.cause != SuppressionCause::Bounce
                && entry.scope.is_general()
                && entry.author.is_none()
                && record.may_have_had(entry, made_at)
        };
        self.is_unread || self.own.iter().any(|record| record.entries.iter().any(|entry| has_lifted(record, entry)))
    }

    /// Returns whether an opt-in can reverse the unsubscribes that others have made at the person's address.
    pub fn speaks_for_address<T>(
        &self,
        person: CustomerRecipient<'_>,
        opt_in: &StatedFact<T>,
        kind: ChannelKind,
    ) -> bool {
        self.lacks_authors || person.is_proven(opt_in, kind)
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
        let kind = channel.kind;
        let covered =
            |entry: &SuppressionEntry| subject(&entry.scope, contact, kind, taxonomy).filter(|_| entry.is_active);
        let resubscribed_at = |entry: &SuppressionEntry, subject: &SuppressionScope| {
            self.lifted_at(entry, SuppressionCause::Unsubscribe, subject, kind).filter(|_| !subject.is_general())
        };
        let is_taken_back = |entry: &SuppressionEntry, subject: &SuppressionScope| {
            let statements = person.and_then(|it| it.opt_in(subject, kind).zip(entry.own_statement([it.id])));
            statements.is_some_and(|(opt_in, opt_out)| opt_in.reverses(&opt_out))
        };

        for entry in self.own.iter().flat_map(|record| &record.entries) {
            let Some(subject) = covered(entry) else { continue };
            let is_void = match entry.cause {
                // A landline bounces SMS, but takes calls.
                SuppressionCause::Bounce => kind == ChannelKind::Voice,
                SuppressionCause::Unsubscribe => {
                    resubscribed_at(entry, &subject) >= Some(entry.at)
                        || is_taken_back(entry, &subject)
                        || person.is_some_and(|person| self.is_reversed_by_holder(entry, &subject, person, channel))
                }
                SuppressionCause::Stop | SuppressionCause::Complaint | SuppressionCause::Manual => false,
            };
            if !is_void {
                return Some(refusal_reason(entry));
            }
        }
        for entry in self.former.iter().flat_map(|record| &record.entries) {
            let Some(subject) =
                covered(entry).filter(|_| contact.is_optional() && entry.cause != SuppressionCause::Bounce)
            else {
                continue;
            };
            let started_at = self
                .lifted_at(entry, SuppressionCause::Stop, &SuppressionScope::Everything, kind)
                .filter(|_| entry.cause == SuppressionCause::Stop);
            let opted_in_at = person.and_then(|person| person.opted_in_at(&subject, kind));
            let reversed_at = opted_in_at.max(resubscribed_at(entry, &subject)).max(started_at);
            if reversed_at <= Some(entry.at) && !is_taken_back(entry, &subject) {
                let mut reason = refusal_reason(entry);
                reason.detail.insert_str(0, "under the customer's former address, ");
                return Some(reason);
            }
        }
        None
    }

    /// Returns whether the person, as the holder of the address, has opted in since an unsubscribe.
    fn is_reversed_by_holder(
        &self,
        entry: &SuppressionEntry,
        subject: &SuppressionScope,
        person: CustomerRecipient<'_>,
        channel: &Channel,
    ) -> bool {
        let kind = channel.kind;
        // An opt-in that was made under another address does not count for this one.
        let address_since = channel.address_trait().and_then(|name| person.profile.address_since(name));
        let has_opted_in =
            person.opted_in_at(subject, kind).is_some_and(|at| at > entry.at && address_since <= Some(at))
                && person.opt_in(subject, kind).is_some_and(|opt_in| self.speaks_for_address(person, &opt_in, kind));
        let shows_return = |consent: &StatedFact<Consent>| {
            consent.value == Consent::Granted
                && consent.authority.proves_recipient_action()
                && consent.at > entry.at
                && self.speaks_for_address(person, consent, kind)
        };
        // In data format 10, an erasure lists a withdrawn consent as an unsubscribe from all marketing.
        let may_be_withdrawal = entry.is_retained && (self.lacks_authors || entry.scope.is_general());
        has_opted_in
            || (may_be_withdrawal && !person.id.is_visitor() && person.profile.consents.values().any(shows_return))
    }

    /// Returns when the current address's entry with this cause and scope was lifted, if that can end `opt_out`.
    fn lifted_at(
        &self,
        opt_out: &SuppressionEntry,
        cause: SuppressionCause,
        scope: &SuppressionScope,
        kind: ChannelKind,
    ) -> Option<Timestamp> {
        let entries = self.own.iter().filter_map(|record| record.entry(cause, scope));
        // In data format 9, the lift of a double opt-in is stored for every type of channel.
        entries
            .filter(|entry| {
                !entry.is_active && entry.may_end(opt_out) && covers_channel(confirmed_on(&entry.detail), kind)
            })
            .map(|entry| entry.at)
            .max()
    }
}

impl SuppressionRecord {
    /// Returns the entries that would follow the person from this address to another of its type. An opt-in to one
    /// topic leaves a general entry in effect for the others, and so does a subscription to all topics.
    pub fn entries_following<'a>(
        &'a self,
        person: CustomerRecipient<'a>,
        kind: ChannelKind,
    ) -> impl Iterator<Item = &'a SuppressionEntry> {
        self.personal_entries()
            .filter(move |entry| entry.scope.is_general() || person.opted_in_at(&entry.scope, kind) <= Some(entry.at))
    }
}

/// Returns `None` if a scope does not cover the message. Otherwise, returns what an opt-in must be about to reverse it.
fn subject(
    scope: &SuppressionScope,
    contact: &ContactIntent,
    kind: ChannelKind,
    taxonomy: &Taxonomy,
) -> Option<SuppressionScope> {
    let general = || contact.topic.clone().map_or(SuppressionScope::Marketing, SuppressionScope::Topic);
    // An opt-out that arrived before its topic or purpose was published has kept the sender's spelling.
    let names =
        |listed: &str, is_published: bool, id: &str| listed == id || (!is_published && is_spelt_alike(listed, id));
    match scope {
        SuppressionScope::Everything => Some(general()),
        _ if !contact.is_optional() => None,
        SuppressionScope::Marketing => Some(general()),
        SuppressionScope::Topic(listed) => {
            let topic = contact.topic.as_ref()?;
            let mut ids = [Some(topic.clone()), taxonomy.topic_on(topic, kind)].into_iter().flatten();
            let is_published = taxonomy.topics.contains_key(listed);
            ids.find(|id| names(listed.as_str(), is_published, id.as_str())).map(SuppressionScope::Topic)
        }
        SuppressionScope::Purpose(listed) => {
            let purpose = contact.purpose.as_ref().filter(|_| contact.category == Category::Marketing)?;
            names(listed.as_str(), taxonomy.purposes.contains_key(listed), purpose.as_str())
                .then(|| SuppressionScope::Purpose(purpose.clone()))
        }
    }
}

fn refusal_reason(SuppressionEntry { cause, scope, at, by, .. }: &SuppressionEntry) -> Reason {
    let (code, what) = match cause {
        SuppressionCause::Stop => (ReasonCode::Unsubscribed, "the number replied STOP".to_owned()),
        SuppressionCause::Unsubscribe => match scope {
            SuppressionScope::Purpose(id) => {
                (ReasonCode::Consent, format!("the address withdrew its consent to `{id}`"))
            }
            _ => (ReasonCode::Unsubscribed, format!("the address unsubscribed from {scope}")),
        },
        SuppressionCause::Bounce => (ReasonCode::SuppressionList, "the address bounced".to_owned()),
        SuppressionCause::Complaint => (ReasonCode::SuppressionList, "the recipient complained".to_owned()),
        SuppressionCause::Manual => (ReasonCode::SuppressionList, format!("the address was suppressed for {scope}")),
    };
    let detail = format!("{what} at {at:.0}, by {by}");
    if code == ReasonCode::SuppressionList { Reason::suppressed(*cause, detail) } else { Reason::new(code, detail) }
}
