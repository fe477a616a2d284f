//! What the one who sent a command is told once its decision is committed.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use baton_governance::{Attempt, Carried};
use baton_model::erasure::Tombstone;
use baton_model::event::{Event, EventKind};
use baton_model::ids::{DefinitionsVersion, EnrolmentId, SendId, Visit};
use baton_model::language::Language;
use baton_model::profile::{Device, Profile};
use baton_model::queue::DeliveryRoute;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::redaction::Masked;
use baton_model::send::Category;
use baton_model::sensitive::SensitiveValues;
use baton_model::text_id::{ChannelId, JourneyId, StepId, TemplateId, TopicId};
use baton_model::tracking::Tracking;
use baton_model::value::{EncodedFields, Fields};
use jiff::Timestamp;

/// The answer to a command.
#[derive(Debug, Clone, PartialEq)]
pub enum Answer {
    /// To an event.
    Ingest(IngestAnswer),
    /// To a sender's request to attempt.
    Permit(PermitAnswer),
    /// The command was carried out.
    Done,
    /// These enrolments were ended.
    Ended(Vec<EnrolmentId>),
    /// The customer has no state any more: store this tombstone. An event that gets this answer is rejected, and only its opt-out is kept.
    Erased(Box<Tombstone>),
    /// The customer was merged into this one, so the command must go there. An event is instead rejected as `merged`, with the id as
    /// the detail.
    Moved(baton_model::text_id::CustomerId),
    /// The customer refuses to be merged into another.
    NotMerged(ReasonCode),
    /// The command must wait for a merge, or the merge for a send. Nothing was written.
    Later,
    /// The command makes no sense as things stand, for reading; nothing was written.
    Refused(String),
    /// A command that failed was set aside.
    SetAside {
        /// It was one too many: the customer is parked.
        parked: bool,
    },
    /// The customer is parked: nothing was decided, nothing was written. See [`Customer::parked`](crate::Customer::parked).
    Parked,
    /// The command was about something the customer does not know (any more); nothing was written.
    Unknown,
    /// New rules need more than one slice of work to read the history. Nothing was changed, but that work is kept: let other customers
    /// have their turn, and ask again.
    Unfinished,
    /// The decision looks at events that are only on disk. Nothing was changed: hand those over with
    /// [`Customer::take_events`](crate::Customer::take_events), and ask again.
    EventsNeeded,
}

/// The answer to an event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum IngestAnswer {
    /// It was taken.
    Accepted,
    /// It was accepted, but did not have the effect that its sender probably expects.
    Warned(baton_model::event::EventWarning),
    /// It had been taken before; nothing was written.
    Duplicate,
    /// It was refused; nothing was written.
    Rejected(Rejection),
}

/// Why an event was refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rejection {
    /// The stable word.
    pub reason: ReasonCode,
    /// The field at fault, as the API names it; empty if none.
    pub field: String,
    /// What to do about it, for reading.
    pub detail: String,
}

/// The answer to a sender that wants to make an attempt.
#[derive(Debug, Clone, PartialEq)]
pub enum PermitAnswer {
    /// It may make one attempt.
    Given(Box<Permitted>),
    /// Not now, or never. If it may go out later, its outbox row comes back by itself.
    Refused(Reason),
    /// There is no such send, or it has ended.
    Gone,
}

/// What a sender must know about a send before it asks for a permit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plan {
    /// Who can deliver it.
    pub route: DeliveryRoute,
    /// After this instant it gets no permit.
    pub deadline: Timestamp,
    /// Its catalog items or attachments must be read first.
    pub lacks_items: bool,
}

/// A permit for one attempt, with all that is needed to render and deliver.
#[derive(Clone, PartialEq)]
pub struct Permitted {
    /// The send; the provider's idempotency key.
    pub send: SendId,
    /// Which attempt this is.
    pub attempt: Attempt,
    /// The channel is at most once: the attempt begins only when this decision is durable.
    pub record_first: bool,
    /// The journey that sends.
    pub journey: JourneyId,
    /// The step that sends.
    pub step: StepId,
    /// Which visit to it.
    pub visit: Visit,
    /// Where it goes.
    pub channel: ChannelId,
    /// The customer's address there; empty where the receiver knows the customer by id.
    pub address: String,
    /// Whose token the address is, for a push message.
    pub device: Option<Device>,
    /// The set of documents whose template counts.
    pub version: DefinitionsVersion,
    /// The template.
    pub template: TemplateId,
    /// Which checks applied.
    pub category: Category,
    /// The message's role.
    pub role: Option<String>,
    /// The topic it belongs to; the customer can unsubscribe from it.
    pub topic: Option<TopicId>,
    /// The profile, if the last check of permission needs it.
    pub profile: Option<Arc<Profile>>,
    /// What completes the address, if it is a national phone number.
    pub country_traits: Fields,
    /// The providers to try, in order; empty means the channel's.
    pub providers: Vec<String>,
    /// The customer's traits.
    pub customer: Fields,
    /// The customer's language, if it is known.
    pub language: Option<Language>,
    /// The event that started the enrolment: `name`, `timestamp`, `properties`, `context`.
    pub event: Fields,
    /// The enrolment's context: the starting event's properties and what was captured on the way.
    pub context: Fields,
    /// What `event` and `context` were taken from.
    pub carried: Option<Carried>,
    /// The `vars` of the step.
    pub vars: Fields,
    /// The catalog items that they name, or the attachments, have not been read yet.
    pub lacks_items: bool,
    /// What the template asks to be tracked, if the customer has consented.
    pub tracking: Option<Tracking>,
    /// What to ask a service, instead of a message.
    pub call: Option<HttpCall>,
    /// What the attempt must take from its journey's budget.
    pub charge: Option<baton_model::budget::BudgetCharge>,
    /// What only the message itself may be rendered from. All other fields have placeholders.
    pub revealed: Option<Box<Revealed>>,
    /// Customer time of the permit.
    pub at: Timestamp,
}

/// The fields of a permit, with sensitive values in place of their placeholders.
#[derive(Clone, PartialEq)]
pub struct Revealed {
    pub(crate) values: SensitiveValues,
    pub(crate) event: Fields,
    pub(crate) context: Fields,
    pub(crate) vars: Fields,
}

impl Permitted {
    /// Fills in the sensitive values for rendering, and returns them. Tracking is turned off, because a click records its URL.
    pub fn reveal(&mut self) -> SensitiveValues {
        let Some(revealed) = self.revealed.take() else { return SensitiveValues::default() };
        self.event = revealed.event;
        self.context = revealed.context;
        self.vars = revealed.vars;
        self.tracking = None;
        revealed.values
    }

    /// Whether the address is the customer's own.
    pub fn is_to_customer(&self) -> bool {
        self.role.as_deref() != Some(baton_model::send::SendAttributes::OTHER_RECIPIENT)
    }
}

impl fmt::Debug for Permitted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Permitted")
            .field("send", &self.send)
            .field("attempt", &self.attempt)
            .field("journey", &self.journey)
            .field("step", &self.step)
            .field("channel", &self.channel)
            .field("version", &self.version)
            .field("template", &self.template)
            .field("customer", &self.customer)
            .field("event", &self.event)
            .field("context", &self.context)
            .field("vars", &self.vars)
            .field("call", &self.call)
            .field("at", &self.at)
            .field("address", &Masked(&self.address))
            .finish_non_exhaustive()
    }
}

/// What a journey asks a service.
#[derive(Clone, PartialEq)]
pub struct HttpCall {
    /// Such as `POST`.
    pub method: String,
    /// Where.
    pub url: String,
    /// Headers of its own.
    pub headers: BTreeMap<String, String>,
    /// Fields of the JSON that it gets.
    pub body: Fields,
}

impl fmt::Debug for HttpCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HttpCall")
            .field("method", &self.method)
            .field("body", &self.body)
            .field("url", &Masked(&self.url))
            .finish_non_exhaustive()
    }
}

/// The event that records the rejection of another, which had been acknowledged and stored for later.
const EVENT_REJECTED: &str = "Event Rejected";

impl Rejection {
    /// What takes the place of such an event in the customer's history. An erased customer has none.
    pub fn notice(&self, rejected: &Event) -> Option<Event> {
        let properties = [
            ("message_id", rejected.message_id.as_str()),
            ("name", rejected.name.as_str()),
            ("reason", self.reason.as_str()),
            ("field", &self.field),
            ("detail", &self.detail),
        ];
        let notice = Event {
            message_id: format!(
                "rejected {:032x}",
                xxhash_rust::xxh3::xxh3_128(rejected.message_id.as_str().as_bytes())
            )
            .parse()
            .ok()?,
            former_message_id: None,
            kind: EventKind::Track,
            name: EVENT_REJECTED.parse().ok()?,
            client_timestamp: None,
            timestamp: rejected.timestamp,
            sent_at: None,
            historical: true,
            properties: properties.into_iter().map(|(name, text)| (name.to_owned(), text.into())).collect(),
            context: EncodedFields::default(),
            traits: Fields::new(),
        };
        (self.reason != ReasonCode::Erased && rejected.name != notice.name).then_some(notice)
    }
}
