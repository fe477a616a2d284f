//! The interfaces for rendering and delivering messages.
//!
//! A [`MessageRenderer`] turns a template and variables into a [`RenderedMessage`]. A [`Provider`] makes one attempt to
//! deliver it. The caller is responsible for retries, rate limits, backoff and failover.
//!
//! A *send* is one message to one customer. Every attempt carries the send id as its idempotency key, along with the
//! epoch and attempt number, so that a receiver can distinguish a retry from a new message.

mod email_html;
mod extras;
mod feed_notice;
mod list_change;
mod outcome;

use std::collections::BTreeMap;
use std::fmt;

use baton_model::ids::{DefinitionsVersion, Epoch, SendId};
use baton_model::language::Language;
use baton_model::profile::Device;
use baton_model::redaction::Masked;
use baton_model::selection::FieldSelection;
use baton_model::send::Category;
use baton_model::sensitive::SensitiveValues;
use baton_model::text_id::{ChannelId, CustomerId, JourneyId, TemplateId};
use baton_model::tracking::Tracking;
use baton_model::value::Fields;
use bytes::Bytes;
use futures::future::BoxFuture;
use jiff::Timestamp;

use crate::items::ItemsError;
pub use email_html::{EmailHtml, HtmlLink, HtmlPiece, SharedHtml};
pub use extras::{EmailAttachment, EmailExtras};
pub use feed_notice::FeedNotice;
pub use list_change::ExternalListChange;
pub use outcome::ProviderOutcome;

/// Delivers the messages of a channel, for example through one account at an SMTP relay.
pub trait Provider: Send + Sync {
    /// The name that configuration, logs and metrics use.
    fn name(&self) -> &str;

    /// Returns whether the provider accepts [`RenderedMessage::List`].
    fn changes_lists(&self) -> bool {
        false
    }

    /// Returns whether delivery waits for another system, which may be slow.
    fn is_remote(&self) -> bool {
        true
    }

    /// Returns how many attempts the provider can make at once now, if it has learned a limit.
    fn concurrency_limit(&self) -> Option<u32> {
        None
    }

    /// Returns the default sender mailbox of an email provider.
    fn sender(&self) -> Option<String> {
        None
    }

    /// Returns how many calls were blocked because of their host or address. `None` unless journeys choose the URL.
    fn refused_calls(&self) -> Option<u64> {
        None
    }

    /// Returns whether the provider reaches devices of this platform, as apps name it.
    fn serves_platform(&self, _platform: &str) -> bool {
        true
    }

    /// Returns how many responses could not be interpreted. `None` unless the provider is defined by a recipe, which
    /// describes an HTTP API.
    fn unreadable_responses(&self) -> Option<u64> {
        None
    }

    /// Downloads an attachment. Returns `None` unless this provider makes service calls.
    fn download<'a>(&'a self, _url: &'a str) -> Option<BoxFuture<'a, Result<Bytes, ItemsError>>> {
        None
    }

    /// Makes one attempt. Never panics and always ends: each adapter bounds its attempt in time.
    fn deliver(&self, delivery: DeliveryAttempt) -> BoxFuture<'_, ProviderOutcome>;
}

/// One attempt to deliver one send.
#[derive(Debug, Clone, PartialEq)]
pub struct DeliveryAttempt {
    /// The id of the message, which is the same for every attempt and provider.
    pub send_id: SendId,
    /// The activation of the shard that permitted this attempt.
    pub epoch: Epoch,
    /// Which attempt this is within the epoch, from 1.
    pub attempt: u32,
    /// The recipient.
    pub customer_id: CustomerId,
    /// The journey that sends it. A test send has none.
    pub journey: Option<JourneyId>,
    /// The channel it goes out on.
    pub channel: ChannelId,
    /// The message's category. Transactional messages go first when a provider is at capacity.
    pub category: Category,
    /// For a push message, the device whose token is the address.
    pub device: Option<Device>,
    /// The tracking to add to an email, if the customer has consented.
    pub tracking: Option<Tracking>,
    /// The wall-clock start of the attempt. Signatures include it, so it never comes from the test clock.
    pub attempted_at: Timestamp,
    /// The wall-clock time after which the message is no longer worth delivering. A test send has none.
    pub deadline: Option<Timestamp>,
    /// The content.
    pub message: RenderedMessage,
    /// The values in the message that must be removed from the provider's response.
    pub sensitive: SensitiveValues,
}

/// A message that is ready for a provider.
#[derive(Debug, Clone, PartialEq)]
pub enum RenderedMessage {
    /// An email.
    Email(EmailMessage),
    /// A short message for push, SMS, chat or a webhook.
    Note(ShortMessage),
    /// A journey's call to an HTTP service.
    Request(ServiceRequest),
    /// Additions to an external list, or removals from it.
    List(ExternalListChange),
    /// Changes from the change feed, or a notice about it.
    Feed(FeedNotice),
}

impl RenderedMessage {
    /// Returns the destination: an address, a URL or a list id. Empty for the change feed.
    pub fn to(&self) -> &str {
        match self {
            Self::Email(email) => &email.to,
            Self::Note(note) => &note.to,
            Self::Request(request) => &request.url,
            Self::List(change) => &change.list,
            Self::Feed(_) => "",
        }
    }
}

/// An email, which has `text`, `html` or both.
#[derive(Clone, PartialEq, Eq)]
pub struct EmailMessage {
    /// The sender's mailbox, such as `Shop <hello@shop.example>`; without one, the provider's own.
    pub from: Option<String>,
    /// The address for replies, if it is not the sender's.
    pub reply_to: Option<String>,
    /// The customer's mailbox.
    pub to: String,
    /// The URL for one-click unsubscribing (RFC 8058), if the email offers it.
    pub unsubscribe: Option<String>,
    /// The subject, on one line.
    pub subject: String,
    /// The plain text.
    pub text: Option<String>,
    /// The HTML.
    pub html: Option<EmailHtml>,
    /// Copies, custom headers and attachments.
    pub extras: Box<EmailExtras>,
}

impl fmt::Debug for EmailMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EmailMessage")
            .field("to", &Masked(&self.to))
            .field("subject", &Masked(&self.subject))
            .finish_non_exhaustive()
    }
}

/// A short message: what push, SMS, chat and webhooks have in common.
#[derive(Clone, PartialEq)]
pub struct ShortMessage {
    /// The customer's address on the channel: a telephone number, a device token, or their id at the receiver.
    pub to: String,
    /// A one-line title, for channels that show one.
    pub title: Option<String>,
    /// The text.
    pub body: String,
    /// Fields for the receiving program, such as a deep link.
    pub data: Fields,
    /// Replaces the text at providers that host their own templates.
    pub hosted_template: Option<HostedTemplate>,
}

/// A template that is stored at a provider and approved by it.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct HostedTemplate {
    /// The provider's name for the template.
    pub name: String,
    /// The provider's language code, such as `en_US`.
    pub language: String,
    /// The values of the placeholders, in order.
    pub parameters: Vec<String>,
    /// The URL of the header's image.
    pub image: Option<String>,
    /// What follows the approved URL of each link button, by the button's position from 1.
    pub links: Vec<(u32, String)>,
}

/// Omits the parameters, which are personal data.
impl fmt::Debug for HostedTemplate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HostedTemplate")
            .field("name", &self.name)
            .field("language", &self.language)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for ShortMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ShortMessage")
            .field("data", &self.data)
            .field("to", &Masked(&self.to))
            .field("body", &Masked(&self.body))
            .finish_non_exhaustive()
    }
}

/// A call of a service over HTTP.
#[derive(Clone, PartialEq)]
pub struct ServiceRequest {
    /// The HTTP method, such as `POST`.
    pub method: String,
    /// The URL to call.
    pub url: String,
    /// Additional headers.
    pub headers: BTreeMap<String, String>,
    /// The fields of the JSON body. Without fields, no body is sent.
    pub body: Fields,
}

impl fmt::Debug for ServiceRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ServiceRequest")
            .field("method", &self.method)
            .field("body", &self.body)
            .field("url", &Masked(&self.url))
            .finish_non_exhaustive()
    }
}

/// Renders messages from templates. Rendering is pure: it uses no clock and no network.
pub trait MessageRenderer: Send + Sync {
    /// Renders one message.
    fn render(&self, request: &RenderRequest) -> Result<RenderedMessage, RenderError>;

    /// Returns the variables that a template may read. Rendering with only these gives the same result.
    fn variables_used(&self, _version: DefinitionsVersion, _template: &TemplateId) -> FieldSelection {
        FieldSelection::All
    }
}

/// The input for rendering one message.
#[derive(Clone, PartialEq)]
pub struct RenderRequest {
    /// The version of the published documents that contains the template.
    pub version: DefinitionsVersion,
    /// The template.
    pub template: TemplateId,
    /// What kind of message the channel carries.
    pub form: MessageFormat,
    /// The customer's address on the channel.
    pub to: String,
    /// The customer's language, if it is known.
    pub language: Option<Language>,
    /// The URL for one-click unsubscribing, if any.
    pub unsubscribe: Option<String>,
    /// Set for marketing. Each body of an email that does not show that URL then gets it as a link with this text.
    pub unsubscribe_label: Option<String>,
    /// The values that the template can use.
    pub variables: TemplateVariables,
}

impl fmt::Debug for RenderRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RenderRequest")
            .field("version", &self.version)
            .field("template", &self.template)
            .field("variables", &self.variables)
            .field("to", &Masked(&self.to))
            .finish_non_exhaustive()
    }
}

/// What kind of message a channel carries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MessageFormat {
    /// An email.
    Email {
        /// The sender, unless the template sets one. `None` uses the provider's default.
        from: Option<String>,
    },
    /// A short message; the template's subject is its title, the step's `vars` are its data.
    Note,
}

/// The five top-level variables of a template, as of the decision that permitted the attempt.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TemplateVariables {
    /// The customer's traits.
    pub customer: Fields,
    /// The event that started the enrolment, which is the customer's run through the journey.
    pub event: Fields,
    /// The values that the enrolment has captured so far.
    pub context: Fields,
    /// The `vars` of the step.
    pub vars: Fields,
    /// The send itself: its id, channel, journey and step.
    pub message: Fields,
}

/// Why a message could not be rendered. The send ends as `render_error` with this error's message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RenderError {
    /// This version of the documents is not compiled on this node.
    #[error("definitions version {version} is not compiled on this node")]
    UnknownVersion {
        /// The requested version.
        version: DefinitionsVersion,
    },
    /// The version has no such template.
    #[error("template `{template}` is not in definitions version {version}")]
    UnknownTemplate {
        /// The requested template.
        template: TemplateId,
        /// The version that was searched.
        version: DefinitionsVersion,
    },
    /// The template uses a variable that has no value.
    #[error(
        "{part} of template `{template}`: `{variable}` has no value for customer `{customer}`: give it one, or write `| default: …` or `{{% if %}}`"
    )]
    MissingVariable {
        /// The template.
        template: TemplateId,
        /// The part of the message, such as `subject` or `languages.de.subject`.
        part: String,
        /// The path of the variable, as the template writes it.
        variable: String,
        /// The id of the customer who lacks it.
        customer: String,
    },
    /// A part would be longer than a message may be.
    #[error("{part} of template `{template}` is longer than {bytes_max} bytes")]
    TooLong {
        /// The template.
        template: TemplateId,
        /// The part of the message.
        part: String,
        /// The most bytes it may have.
        bytes_max: usize,
    },
    /// The template failed on these values for another reason.
    #[error("{part} of template `{template}`: {reason}")]
    Failed {
        /// The template.
        template: TemplateId,
        /// The part of the message.
        part: String,
        /// What went wrong.
        reason: String,
    },
}
