//! Summarises in one word whether a customer gets marketing by email. Only [`may_contact`] decides whether they are
//! subscribed. The rest of this module finds out why they are not.

use jiff::Timestamp;

use super::{ContactIntent, ContactTarget, CustomerRecipient, Preference, RecipientSuppressions, may_contact};
use crate::profile::{ALL_TOPICS, Consent, Profile, StatedFact, Subscription};
use crate::send::Category;
use crate::suppression::{SuppressionCause, SuppressionEntry, SuppressionRecord};
use crate::taxonomy::{Channel, ChannelKind, Taxonomy};

/// Whether a customer gets marketing by email. The first state that applies is theirs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EmailState {
    /// They have no email address.
    NoAddress,
    /// They have reported an email as spam.
    Complained,
    /// Their address has bounced.
    Bounced,
    /// They have opted out, or an operator has suppressed their address, and no marketing is permitted.
    Unsubscribed,
    /// At least one purpose and topic are permitted.
    Subscribed,
    /// They have neither agreed nor opted out.
    NotSubscribed,
}

impl EmailState {
    /// Every state, in the order in which lists offer them.
    pub const ALL: [Self; 6] =
        [Self::Subscribed, Self::NotSubscribed, Self::Unsubscribed, Self::Bounced, Self::Complained, Self::NoAddress];

    /// Returns the name in the API and the CLI.
    pub fn name(self) -> &'static str {
        match self {
            Self::NoAddress => "no_address",
            Self::Complained => "complained",
            Self::Bounced => "bounced",
            Self::Unsubscribed => "unsubscribed",
            Self::Subscribed => "subscribed",
            Self::NotSubscribed => "not_subscribed",
        }
    }

    /// Returns the state with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|state| state.name() == name)
    }
}

/// A customer's state, with the statement behind it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EmailStatus {
    /// The state.
    pub state: EmailState,
    /// The time and the source of the newest statement that causes the state, if one does.
    pub origin: Option<Origin>,
}

/// When and where a statement was made.
type Origin = (Timestamp, String);

impl EmailStatus {
    /// Returns the status of a customer whose email addresses have these records in the suppression list.
    pub fn of(person: CustomerRecipient<'_>, suppressions: &RecipientSuppressions, taxonomy: &Taxonomy) -> Self {
        let placeholder = Channel::placeholder(ChannelKind::Email);
        if placeholder.address(person.profile).is_none() {
            return Self { state: EmailState::NoAddress, origin: None };
        }
        let mut channels: Vec<_> = taxonomy.channels.values().filter(|it| it.kind == ChannelKind::Email).collect();
        if channels.is_empty() {
            channels.push(&placeholder);
        }
        let subscription = channels.iter().find_map(|channel| {
            subscription(ContactTarget { channel, person: Some(person), suppressions }, person.profile, taxonomy)
        });
        if subscription.is_some() {
            return Self { state: EmailState::Subscribed, origin: subscription };
        }
        let refusals = refusals(person.profile, suppressions, &channels, taxonomy);
        let newest = |state| {
            let origin = refusals.iter().filter(|(of, _)| *of == state).map(|(_, origin)| origin).max()?;
            Some(Self { state, origin: Some(origin.clone()) })
        };
        let refused = [EmailState::Complained, EmailState::Bounced, EmailState::Unsubscribed];
        refused.into_iter().find_map(newest).unwrap_or(Self { state: EmailState::NotSubscribed, origin: None })
    }
}

/// Returns the newer of the consent and the subscription that permit some marketing on the channel.
fn subscription(recipient: ContactTarget<'_>, profile: &Profile, taxonomy: &Taxonomy) -> Option<Origin> {
    let topics = taxonomy.topics.values();
    let topics = topics.filter(|topic| topic.channels.is_empty() || topic.channels.contains(&recipient.channel.id));
    let mut topics = topics.map(|topic| Some(&topic.id)).chain(taxonomy.topics.is_empty().then_some(None));
    topics.find_map(|topic| {
        let is_permitted = |purpose| {
            let intent = ContactIntent { category: Category::Marketing, purpose: Some(purpose), topic: topic.cloned() };
            may_contact(&intent, recipient, taxonomy, &mut Vec::new()).is_ok()
        };
        let mut consents = profile.consents.iter().filter(|(purpose, _)| taxonomy.purposes.contains_key(*purpose));
        let (_, consent) = consents.find(|(purpose, _)| is_permitted((*purpose).clone()))?;
        Some(origin(consent)).max(profile.subscription(topic).map(origin))
    })
}

/// Returns every complaint, bounce and opt-out that concerns email, from both the profile and the suppression list.
fn refusals(
    profile: &Profile,
    suppressions: &RecipientSuppressions,
    channels: &[&Channel],
    taxonomy: &Taxonomy,
) -> Vec<(EmailState, Origin)> {
    let own = suppressions.own.iter().flat_map(|record| &record.entries).filter(|entry| entry.is_active);
    let former = suppressions.former.iter().flat_map(SuppressionRecord::personal_entries);
    let listed = own.chain(former).map(|SuppressionEntry { cause, at, by, .. }| {
        let state = match cause {
            SuppressionCause::Complaint => EmailState::Complained,
            SuppressionCause::Bounce => EmailState::Bounced,
            SuppressionCause::Stop | SuppressionCause::Manual | SuppressionCause::Unsubscribe => {
                EmailState::Unsubscribed
            }
        };
        (state, (*at, by.clone()))
    });
    let reported = channels.iter().filter_map(|channel| profile.suppressed.get(&channel.id)).map(|stated| {
        let is_complaint = stated.value == EmailState::Complained.name();
        (if is_complaint { EmailState::Complained } else { EmailState::Bounced }, origin(stated))
    });
    let concerns_email = |id: &str| {
        let topic = id.strip_suffix("/email").unwrap_or(id);
        topic == ALL_TOPICS || taxonomy.topics.contains_key(topic)
    };
    let profile = suppressions.complete(profile);
    let stated = profile.statements().filter(|statement| match &statement.value {
        Preference::Consent(purpose, consent) => *consent == Consent::Denied && taxonomy.purposes.contains_key(purpose),
        Preference::Subscription(topic, state) => {
            *state == Subscription::Unsubscribed && concerns_email(topic.as_str())
        }
    });
    listed.chain(reported).chain(stated.map(|statement| (EmailState::Unsubscribed, origin(&statement)))).collect()
}

fn origin<T>(stated: &StatedFact<T>) -> Origin {
    (stated.at, stated.source.clone())
}
