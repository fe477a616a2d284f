//! Decides whether a person may be contacted. Channel selection, the last check before a delivery attempt, recipient
//! pages, previews and syncs to external lists all use [`may_contact`].
//!
//! The [suppression list](crate::suppression) has the opt-outs of each id and address. The profile has a person's
//! opt-ins, and caches their own opt-outs ([statements](PreferenceStatement)). It also lists their former addresses, so
//! that the opt-outs of those follow the person without being copied.

mod email_status;
mod statement;
mod suppressions;

use jiff::Timestamp;

pub use self::email_status::{EmailState, EmailStatus};
pub use self::statement::{Preference, PreferenceStatement, StatementBasis};
pub use self::suppressions::RecipientSuppressions;
use crate::confirmation::covers_channel;
use crate::decision::CheckRecord;
use crate::identity::IdentityStatus;
use crate::profile::{Consent, Profile, StatedFact, Subscription};
use crate::reason::{Reason, ReasonCode};
use crate::send::{Category, MessageStatus};
use crate::suppression::{SuppressionCause, SuppressionScope};
use crate::taxonomy::{Channel, ChannelKind, Taxonomy};
use crate::text_id::is_spelt_alike;
use crate::text_id::{CustomerId, PurposeId, TopicId};

/// The properties of a message that determine which permissions it needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContactIntent {
    /// Its category.
    pub category: Category,
    /// Its purpose, which only marketing needs consent for.
    pub purpose: Option<PurposeId>,
    /// Its topic, which a transactional message needs no subscription to.
    pub topic: Option<TopicId>,
}

/// The recipient of a message.
#[derive(Debug, Clone, Copy)]
pub struct ContactTarget<'a> {
    /// The channel on which the message is sent.
    pub channel: &'a Channel,
    /// `None` unless the message goes to the address in a customer's profile.
    pub person: Option<CustomerRecipient<'a>>,
    /// The recipient's records in the suppression list.
    pub suppressions: &'a RecipientSuppressions,
}

/// A customer as a recipient.
#[derive(Debug, Clone, Copy)]
pub struct CustomerRecipient<'a> {
    /// The customer's id.
    pub id: &'a CustomerId,
    /// The customer's profile.
    pub profile: &'a Profile,
}

/// Returns whether the message is permitted. The checks of the profile are added to `checks`, for a decision record.
///
/// # Errors
///
/// Returns the reason of the first check that forbids the message.
pub fn may_contact(
    contact: &ContactIntent,
    recipient: ContactTarget<'_>,
    taxonomy: &Taxonomy,
    checks: &mut Vec<CheckRecord>,
) -> Result<(), Reason> {
    let ContactTarget { channel, person, suppressions } = recipient;
    let completed = person.map(|person| (person.id, suppressions.complete(person.profile)));
    let person = completed.as_ref().map(|(id, profile)| CustomerRecipient { id, profile });
    if let Some(CustomerRecipient { profile, .. }) = person {
        let mut record_check = |name: &str, code, result: CheckResult| {
            let refusal = result.as_ref().err().map(|detail| Reason::new(code, detail));
            let (Ok(detail) | Err(detail)) = result;
            checks.push(CheckRecord { name: name.to_owned(), passed: refusal.is_none(), detail, explain: None });
            refusal.map_or(Ok(()), Err)
        };
        record_check("suppression_list", ReasonCode::SuppressionList, check_bounces(profile, channel))
            .map_err(|reason| Reason { cause: noted_cause(profile, channel), ..reason })?;
        if contact.category != Category::Transactional && has_only_written(profile) {
            let detail = "the person has only written to us, and has agreed to nothing".to_owned();
            record_check("consent", ReasonCode::Consent, Err(detail))?;
        }
        if let Some(purpose) = contact.purpose.as_ref().filter(|_| contact.category == Category::Marketing) {
            record_check("consent", ReasonCode::Consent, check_consent(profile, purpose, taxonomy))?;
        }
        if let Some(result) = check_subscription(contact, profile, recipient, taxonomy) {
            record_check("subscription", ReasonCode::Unsubscribed, result)?;
        }
    }
    suppressions.refusal(contact, channel, person, taxonomy).map_or(Ok(()), Err)
}

impl ContactIntent {
    /// A message that only a ban on the address can stop.
    pub const TRANSACTIONAL: Self = Self { category: Category::Transactional, purpose: None, topic: None };

    /// Marketing about a topic, regardless of consent.
    pub fn marketing_for(topic: TopicId) -> Self {
        Self { category: Category::Marketing, purpose: None, topic: Some(topic) }
    }

    /// Marketing that an opt-out from `subject` would stop, and that needs no other permission.
    pub fn marketing_in(subject: &SuppressionScope) -> Self {
        let (purpose, topic) = match subject.clone() {
            SuppressionScope::Purpose(purpose) => (Some(purpose), None),
            SuppressionScope::Topic(topic) => (None, Some(topic)),
            SuppressionScope::Everything | SuppressionScope::Marketing => (None, None),
        };
        Self { category: Category::Marketing, purpose, topic }
    }

    /// Returns whether an opt-out from all marketing applies to it.
    pub fn is_optional(&self) -> bool {
        match self.category {
            Category::Marketing => true,
            Category::Service => self.topic.is_some(),
            Category::Transactional => false,
        }
    }
}

impl CustomerRecipient<'_> {
    /// Returns the person's consent or subscription to `subject`, if it is about this type of channel.
    pub fn opt_in(self, subject: &SuppressionScope, kind: ChannelKind) -> Option<StatedFact<()>> {
        let topic = match subject {
            SuppressionScope::Purpose(purpose) => {
                let consent = self.profile.consents.get(purpose)?;
                let is_granted = consent.value == Consent::Granted && covers_channel(consent.confirmed_on, kind);
                return is_granted.then(|| consent.with_value(()));
            }
            SuppressionScope::Topic(topic) => Some(topic),
            SuppressionScope::Everything | SuppressionScope::Marketing => None,
        };
        self.profile.opt_in(topic, kind).map(|stated| stated.with_value(()))
    }

    /// Returns when the person opted in to `subject`, if that can reverse an opt-out that has followed them from
    /// another address. Anyone can type an address into a browser, so a visitor must have confirmed theirs.
    pub fn opted_in_at(self, subject: &SuppressionScope, kind: ChannelKind) -> Option<Timestamp> {
        let statement = self.opt_in(subject, kind)?;
        let owns_address = !self.id.is_visitor()
            && (kind != ChannelKind::Email || self.profile.identity != IdentityStatus::Unverified);
        let is_identified = owns_address || statement.confirmed_on.is_some();
        (is_identified && statement.authority.proves_recipient_action()).then_some(statement.at)
    }

    /// Returns whether an opt-in is known to come from the holder of the person's address on this type of channel.
    pub fn is_proven<T>(self, opt_in: &StatedFact<T>, kind: ChannelKind) -> bool {
        opt_in.confirmed_on == Some(kind.suppression_kind())
            || (kind == ChannelKind::Email && self.profile.identity == IdentityStatus::Proven)
    }
}

/// `Ok` if a check permits the message, `Err` if not. Both contain the detail for the decision record.
type CheckResult = Result<String, String>;

/// Fails if a bounce or complaint was reported for one of the customer's messages on this channel.
fn check_bounces(profile: &Profile, channel: &Channel) -> CheckResult {
    match profile.suppressed.get(&channel.id) {
        Some(statement) => Err(format!("`{}`: {} ({})", channel.id, statement.value, statement.source)),
        None => Ok(String::new()),
    }
}

/// Returns the cause of the profile's note about a channel, which is the status of the message that was reported.
fn noted_cause(profile: &Profile, channel: &Channel) -> Option<SuppressionCause> {
    let noted = &profile.suppressed.get(&channel.id)?.value;
    [(MessageStatus::Bounced, SuppressionCause::Bounce), (MessageStatus::Complained, SuppressionCause::Complaint)]
        .into_iter()
        .find_map(|(status, cause)| (status.name() == noted).then_some(cause))
}

/// Whether the customer is a stranger who has sent us a message. The defaults of topics are not meant for them.
pub fn has_only_written(profile: &Profile) -> bool {
    profile.identity == IdentityStatus::Sender
        && profile.consents.values().all(|statement| statement.value != Consent::Granted)
        && profile.subscriptions.values().all(|statement| statement.value != Subscription::Subscribed)
}

/// Fails unless the customer has explicitly granted the purpose.
fn check_consent(profile: &Profile, purpose: &PurposeId, taxonomy: &Taxonomy) -> CheckResult {
    let exact = profile.consents.get(purpose);
    // A withdrawal keeps the sender's spelling if it is older than its purpose, or than data format 11.
    let misspelt = profile.consents.iter().find(|(id, statement)| {
        statement.value != Consent::Granted
            && *id != purpose
            && is_spelt_alike(id.as_str(), purpose.as_str())
            && !taxonomy.purposes.contains_key(*id)
            && exact.is_none_or(|exact| exact.at <= statement.at)
    });
    match misspelt.map(|(_, statement)| statement).or(exact) {
        Some(statement) if statement.value == Consent::Granted => {
            Ok(format!("`{purpose}` granted ({})", statement.source))
        }
        Some(statement) => Err(format!("`{purpose}` denied ({})", statement.source)),
        None => Err(format!("`{purpose}` never granted")),
    }
}

/// Checks the subscription to the message's topic; `None` if there is nothing to check. Without a statement, the
/// topic's default applies. A topic that is no longer published counts as not subscribed.
fn check_subscription(
    contact: &ContactIntent,
    profile: &Profile,
    recipient: ContactTarget<'_>,
    taxonomy: &Taxonomy,
) -> Option<CheckResult> {
    let ContactTarget { channel, suppressions, .. } = recipient;
    if !contact.is_optional() {
        return None;
    }
    let topic = contact.topic.as_ref();
    let opt_outs = profile.subscriptions.iter().filter(|(_, statement)| statement.value == Subscription::Unsubscribed);
    for (id, opt_out) in opt_outs {
        if let Some(topic) = topic.filter(|topic| taxonomy.topic_on(topic, channel.kind).as_ref() == Some(id)) {
            return Some(Err(format!("`{topic}` unsubscribed on `{}`", channel.id)));
        }
        // This opt-out arrived before its topic was published, and so kept the sender's spelling.
        let name = id.as_str().rsplit_once('/').filter(|(_, kind)| is_spelt_alike(kind, channel.kind.name()));
        let names = |topic: &str| {
            is_spelt_alike(topic, id.as_str()) || name.is_some_and(|(name, _)| is_spelt_alike(topic, name))
        };
        if let Some(topic) = topic.filter(|topic| names(topic.as_str()))
            && !taxonomy.topics.contains_key(id)
            && !profile.opt_in(Some(topic), channel.kind).is_some_and(|opt_in| opt_in.reverses(opt_out))
        {
            return Some(Err(format!("`{topic}` unsubscribed")));
        }
        // This opt-out stands for an entry of the suppression list, so lifting that entry also ends it.
        if *id == channel.kind.all_topics()
            && !suppressions.may_have_lifted(opt_out.at)
            && !profile.opt_in(topic, channel.kind).is_some_and(|opt_in| opt_in.reverses(opt_out))
        {
            return Some(Err(format!("unsubscribed from all topics on `{}`", channel.id)));
        }
    }
    let statement = profile.subscription(topic).map(|statement| statement.value);
    let Some(topic) = topic else { return statement.map(|_| Err("unsubscribed from all topics".to_owned())) };
    Some(match (statement, taxonomy.topics.get(topic).map(|topic| topic.default)) {
        (Some(Subscription::Subscribed), _) => Ok(format!("`{topic}` subscribed")),
        (Some(Subscription::Unsubscribed), _) => Err(format!("`{topic}` unsubscribed")),
        (None, Some(Subscription::Subscribed)) => Ok(format!("`{topic}` subscribed by default")),
        (None, _) => Err(format!("`{topic}` never subscribed")),
    })
}
