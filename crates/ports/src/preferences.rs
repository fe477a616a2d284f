//! The links and pages with which customers manage their subscriptions to topics, such as "offers", and confirm their
//! consent.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_model::brand::{Brand, TopicTranslation};
use baton_model::confirmation::Confirmation;
use baton_model::form_link::FormLink;
use baton_model::ids::SendId;
use baton_model::language::{Language, TranslatedText};
use baton_model::reason::ReasonCode;
use baton_model::suppression::CanonicalAddress;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::PurposeId;
use baton_model::text_id::{CustomerId, TopicId};
use futures::future::BoxFuture;
use jiff::Timestamp;

use crate::inbox::InboxError;
use crate::surveys::SubmissionOutcome;

/// Creates the unsubscribe and form links in messages.
pub trait UnsubscribeLinks: Send + Sync {
    /// Returns whether the pages have a public URL, without which there are no links.
    fn is_configured(&self) -> bool;

    /// Returns the URL at which the recipient of `send` can unsubscribe from `topic` and see all other topics.
    /// `address` is where the message goes.
    ///
    /// The URL is the same for each attempt. Returns `None` if the page is not configured.
    fn link(
        &self,
        customer: &CustomerId,
        topic: &TopicId,
        send: SendId,
        address: Option<&CanonicalAddress>,
    ) -> Option<String>;

    /// Returns the URL of a survey, a confirmation form or the browser view for `send`, which goes to `address`.
    /// Returns `None` if the page is not configured.
    fn form_link(
        &self,
        customer: &CustomerId,
        send: SendId,
        form: FormLink,
        address: Option<&CanonicalAddress>,
    ) -> Option<String>;
}

/// Serves the preference pages. Each `link` is the unverified token from the URL, which identifies the customer and the
/// topic.
pub trait PreferenceService: Send + Sync {
    /// Returns the customer's subscriptions.
    fn read(&self, link: String) -> BoxFuture<'_, Result<TopicPreferences, PreferencesError>>;

    /// Applies a change and returns the resulting subscriptions. It is idempotent.
    fn change(
        &self,
        link: String,
        change: PreferenceChange,
    ) -> BoxFuture<'_, Result<TopicPreferences, PreferencesError>>;

    /// Reads or changes the subscriptions and consents of the customer to whom an inbox key belongs.
    fn for_app(
        &self,
        inbox_key: String,
        change: Option<AppChange>,
    ) -> BoxFuture<'_, Result<AppPreferences, InboxError>>;

    /// Returns the consent that a confirmation link requests, or `None` if the link has expired. Records nothing.
    fn opt_in(&self, link: String) -> BoxFuture<'_, Result<Option<PendingOptIn>, PreferencesError>>;

    /// Records the consent of a confirmation link, with the `statement` that its page shows.
    fn confirm(&self, link: String, statement: String) -> BoxFuture<'_, Result<SubmissionOutcome, PreferencesError>>;

    /// Returns the topic and the settings of its sign-up form, if it has one.
    fn sign_up_form(&self, topic: &str) -> Option<(TopicChoice, Confirmation)>;

    /// Asks the owner of a valid email address to confirm a subscription. The result does not depend on the address.
    fn sign_up(&self, submission: SignUpSubmission) -> BoxFuture<'_, Result<(), PreferencesError>>;

    /// Returns the HTML of the email behind a "View in browser" link, or `None` if the email is no longer stored.
    fn view(&self, link: String) -> BoxFuture<'_, Result<Option<String>, PreferencesError>>;

    /// Returns the content of an uploaded image.
    fn image(&self, id: String) -> BoxFuture<'_, Result<Option<Vec<u8>>, PreferencesError>>;

    /// Returns the branding of the pages.
    fn brand(&self) -> Arc<Brand>;
}

/// The customer to whom a link was sent.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LinkRecipient {
    /// The address that received the link, masked so that its owner can still recognise it.
    pub masked_address: Option<String>,
    /// The language in the customer's traits.
    pub language: Option<Language>,
    /// Something that the page cannot change stops their marketing, such as a complaint or a withdrawn consent.
    pub is_blocked: bool,
}

/// A consent that waits for its confirmation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingOptIn {
    /// The customer who is to confirm.
    pub recipient: LinkRecipient,
    /// The topic that they also subscribe to.
    pub topic: Option<TopicChoice>,
}

/// What a visitor has entered in a sign-up form.
pub struct SignUpSubmission {
    /// The form's topic.
    pub topic: TopicId,
    /// A valid email address.
    pub email: String,
    /// Their first name, which may be empty.
    pub first_name: String,
    /// Their IP address, or their network for IPv6. It is used only to limit their rate.
    pub visitor: Option<std::net::IpAddr>,
}

/// A change that a customer makes to their subscriptions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PreferenceChange {
    /// Unsubscribes from the link's topic through the email client's one-click button.
    OneClick,
    /// Unsubscribes from the link's topic on the page.
    Unsubscribe,
    /// Unsubscribes from all topics.
    UnsubscribeFromAll,
    /// Subscribes to (`true`) or unsubscribes from each listed topic, or topic on one type of channel. Other topics are
    /// unchanged.
    Choose(BTreeMap<TopicId, bool>),
}

/// A customer's subscriptions, as the preference page shows them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicPreferences {
    /// The topic of the message whose link was followed.
    pub topic: TopicChoice,
    /// The customer to whom the link was sent.
    pub recipient: LinkRecipient,
    /// Every published topic that is not hidden, by name.
    pub topics: Vec<TopicChoice>,
    /// Why the customer got that message, if its journey says so.
    pub why: Option<TranslatedText>,
}

/// What a customer changes on the settings screen of an app.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppChange {
    /// The change of their subscriptions.
    pub topics: PreferenceChange,
    /// The purposes to which they consent (`true`), or no longer consent.
    pub consents: BTreeMap<PurposeId, bool>,
}

/// What the settings screen of an app shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppPreferences {
    /// The customer's subscriptions.
    pub choices: TopicPreferences,
    /// What keeps the messages of each topic from the customer. The list is empty if they get them.
    pub blockers: BTreeMap<TopicId, Vec<TopicBlocker>>,
    /// Whether the customer has consented to each published purpose.
    pub consents: BTreeMap<PurposeId, bool>,
}

/// Why a customer does not get the messages of a topic.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct TopicBlocker {
    /// The reason that such a message would get.
    pub reason: ReasonCode,
    /// The purpose to which the customer has not consented, if that is the reason.
    pub purpose: Option<PurposeId>,
}

/// A topic, and whether a customer is subscribed to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicChoice {
    /// The id of the topic.
    pub id: TopicId,
    /// The display name.
    pub name: String,
    /// The description, which may be empty.
    pub description: String,
    /// Whether the customer is subscribed.
    pub subscribed: bool,
    /// When the customer subscribed, unless they get it by default.
    pub since: Option<Timestamp>,
    /// Its name and description in other languages.
    pub languages: BTreeMap<Language, TopicTranslation>,
    /// The subscription per type of channel, if the topic offers that choice.
    pub channels: Vec<ChannelChoice>,
}

impl TopicChoice {
    /// Returns its name and description in a language, or else the default ones.
    pub fn texts(&self, language: Option<&Language>) -> (&str, &str) {
        let language = language.and_then(|wanted| wanted.nearest(|language| self.languages.contains_key(language)));
        match language.map(|language| &self.languages[&language]) {
            Some(translated) => (&translated.name, translated.description.as_deref().unwrap_or_default()),
            None => (&self.name, &self.description),
        }
    }
}

/// A topic on one type of channel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChannelChoice {
    /// The id under which the choice for this topic and type of channel is recorded.
    pub id: TopicId,
    /// The type of channel.
    pub kind: ChannelKind,
    /// Whether the customer gets the topic there while they are subscribed to it.
    pub subscribed: bool,
}

/// Why a request to a preference page failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PreferencesError {
    /// This cluster did not issue the link, or the link was altered or truncated.
    #[error("this link is invalid or was not issued by this cluster")]
    InvalidLink,
    /// A temporary failure. The change may have been applied, and is safe to repeat.
    #[error("{reason}")]
    Unavailable {
        /// The cause, for operators.
        reason: String,
        /// The suggested delay before a retry.
        after: Duration,
    },
}
