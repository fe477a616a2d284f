//! What the senders of the outbox need from the world: something that writes a message, and something that carries it.
//!
//! A [`Renderer`] turns a template and variables into a [`Rendered`] message; a [`Provider`] makes one attempt to deliver
//! it and says how that ended. Neither retries, waits or counts: limits, backoff and fail-over are the sender's. The send
//! id travels with every attempt as the provider's idempotency key, the epoch and the attempt number beside it, so that
//! whoever receives can tell a repeated attempt from a second message.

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
use baton_model::text_id::{ChannelId, CustomerId, TemplateId};
use baton_model::tracking::Tracking;
use baton_model::value::Fields;
use bytes::Bytes;
use futures::future::BoxFuture;
use jiff::Timestamp;

use crate::items::ItemsError;
pub use extras::{Attachment, Extras};
pub use feed_notice::FeedNotice;
pub use list_change::ListChange;
pub use outcome::Outcome;

/// Carries messages of one channel to the outside, such as one account at one mail relay.
pub trait Provider: Send + Sync {
    /// The name that configuration, logs and metrics use.
    fn name(&self) -> &str;

    /// Whether it takes a [`ListChange`].
    fn changes_lists(&self) -> bool {
        false
    }

    /// Whether it waits for another system, which may be slow.
    fn is_remote(&self) -> bool {
        true
    }

    /// The mailbox that mails come from unless they name one, if it carries mails.
    fn sender(&self) -> Option<String> {
        None
    }

    /// How many calls it has refused for their host or address, if journeys say where it goes.
    fn refused_calls(&self) -> Option<u64> {
        None
    }

    /// Whether it reaches devices of that platform, as their apps name it.
    fn serves(&self, _platform: &str) -> bool {
        true
    }

    /// How many of its answers it could not read, if a recipe reads them.
    fn unread_answers(&self) -> Option<u64> {
        None
    }

    /// Downloads an attachment, if it is a provider that calls services.
    fn download<'a>(&'a self, _url: &'a str) -> Option<BoxFuture<'a, Result<Bytes, ItemsError>>> {
        None
    }

    /// Makes one attempt. Never panics and always ends: each adapter bounds its attempt in time.
    fn deliver(&self, delivery: Delivery) -> BoxFuture<'_, Outcome>;
}

/// One attempt to deliver one send.
#[derive(Debug, Clone, PartialEq)]
pub struct Delivery {
    /// The message; the same for every attempt, on every provider of the channel.
    pub send_id: SendId,
    /// The activation of the shard that permitted this attempt.
    pub epoch: Epoch,
    /// Which attempt this is within the epoch, from 1.
    pub attempt: u32,
    /// Whom the message is for.
    pub customer_id: CustomerId,
    /// The channel it goes out on.
    pub channel: ChannelId,
    /// Transactional messages go first where a provider has no room for all.
    pub category: Category,
    /// Whose token the address is, for a push message.
    pub device: Option<Device>,
    /// What is to be tracked of a mail, with the customer's consent.
    pub tracking: Option<Tracking>,
    /// When the attempt starts, on the wall clock. Signatures carry it, so it is never the clock of the rules.
    pub attempted_at: Timestamp,
    /// What is sent.
    pub message: Rendered,
    /// The values in the message that must be removed from the provider's response.
    pub sensitive: SensitiveValues,
}

/// A message as it goes out.
#[derive(Debug, Clone, PartialEq)]
pub enum Rendered {
    /// For mail relays.
    Email(Email),
    /// For push, SMS, chat and webhooks.
    Note(Note),
    /// For a service that a journey asks.
    Request(Request),
    /// Additions to an external list, or removals from it.
    List(ListChange),
    /// Changes from the change feed, or a notice about it.
    Feed(FeedNotice),
}

impl Rendered {
    /// The address it goes to.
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

/// A mail. At least one of `text` and `html` is there.
#[derive(Clone, PartialEq, Eq)]
pub struct Email {
    /// The sender's mailbox, such as `Shop <hello@shop.example>`; without one, the provider's own.
    pub from: Option<String>,
    /// Where answers go, if not to the sender.
    pub reply_to: Option<String>,
    /// The customer's mailbox.
    pub to: String,
    /// Where one `POST` unsubscribes the customer (RFC 8058), if the mail can be unsubscribed from.
    pub unsubscribe: Option<String>,
    /// One line.
    pub subject: String,
    /// The plain text.
    pub text: Option<String>,
    /// The HTML.
    pub html: Option<String>,
    /// Copies, custom headers and attachments.
    pub extras: Box<Extras>,
}

impl fmt::Debug for Email {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Email")
            .field("to", &Masked(&self.to))
            .field("subject", &Masked(&self.subject))
            .finish_non_exhaustive()
    }
}

/// A short message: what push, SMS, chat and webhooks have in common.
#[derive(Clone, PartialEq)]
pub struct Note {
    /// The customer's address on the channel: a telephone number, a device token, or their id at the receiver.
    pub to: String,
    /// One line, where the channel shows one.
    pub title: Option<String>,
    /// The text.
    pub body: String,
    /// Fields for the receiving program, such as a deep link.
    pub data: Fields,
    /// What goes out in place of the text where the provider holds templates.
    pub held: Option<HeldTemplate>,
}

/// A template that a provider holds and has approved.
#[derive(Clone, PartialEq, Eq)]
pub struct HeldTemplate {
    /// As the provider calls it.
    pub name: String,
    /// As the provider writes it, such as `en_US`.
    pub language: String,
    /// What stands in its places, in their order.
    pub parameters: Vec<String>,
}

/// Without its parameters, which are about a person.
impl fmt::Debug for HeldTemplate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HeldTemplate")
            .field("name", &self.name)
            .field("language", &self.language)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Note")
            .field("data", &self.data)
            .field("to", &Masked(&self.to))
            .field("body", &Masked(&self.body))
            .finish_non_exhaustive()
    }
}

/// A call of a service over HTTP.
#[derive(Clone, PartialEq)]
pub struct Request {
    /// Such as `POST`.
    pub method: String,
    /// Where to.
    pub url: String,
    /// Headers of its own.
    pub headers: BTreeMap<String, String>,
    /// JSON; none if there are no fields.
    pub body: Fields,
}

impl fmt::Debug for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Request")
            .field("method", &self.method)
            .field("body", &self.body)
            .field("url", &Masked(&self.url))
            .finish_non_exhaustive()
    }
}

/// Writes messages from templates. Rendering is a function of its input: it reads no clock and no network.
pub trait Renderer: Send + Sync {
    /// The message that `request` asks for.
    fn render(&self, request: &RenderRequest) -> Result<Rendered, RenderError>;

    /// The fields of [`Variables`] that a template may read. Rendering with only these gives the same text.
    fn reads(&self, _version: DefinitionsVersion, _template: &TemplateId) -> FieldSelection {
        FieldSelection::All
    }
}

/// What one rendering needs.
#[derive(Clone, PartialEq)]
pub struct RenderRequest {
    /// The set of documents whose template counts.
    pub version: DefinitionsVersion,
    /// The template.
    pub template: TemplateId,
    /// What kind of message the channel carries.
    pub form: Form,
    /// The customer's address on the channel.
    pub to: String,
    /// The customer's language, if it is known.
    pub language: Option<Language>,
    /// As [`Email::unsubscribe`].
    pub unsubscribe: Option<String>,
    /// What the template may refer to.
    pub variables: Variables,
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
pub enum Form {
    /// A mail, from this mailbox or the provider's own, unless the template names one.
    Email {
        /// As [`Email::from`].
        from: Option<String>,
    },
    /// A short message; the template's subject is its title, the step's `vars` are its data.
    Note,
}

/// The five names a template may refer to. All come with the permit of the attempt.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Variables {
    /// The customer's traits.
    pub customer: Fields,
    /// The event that started the enrolment.
    pub event: Fields,
    /// What the enrolment captured on its way.
    pub context: Fields,
    /// The `vars` of the step.
    pub vars: Fields,
    /// The send itself: its id, channel, journey and step.
    pub message: Fields,
}

/// Why a message could not be written. The send ends as `render_error` with this text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RenderError {
    /// No such set of documents is compiled on this node.
    #[error("definitions version {version} is not compiled on this node")]
    UnknownVersion {
        /// The version that was asked for.
        version: DefinitionsVersion,
    },
    /// The set has no such template.
    #[error("template `{template}` is not in definitions version {version}")]
    UnknownTemplate {
        /// The template that was asked for.
        template: TemplateId,
        /// Where it was looked for.
        version: DefinitionsVersion,
    },
    /// The template refers to something that is not there.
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
    /// Anything else that the template does wrong with the values it met.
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
