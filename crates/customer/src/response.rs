//! Responses to a customer's commands. The caller receives one once the decision is committed.
//!
//! A *send* is one message on one channel, and a *permit* allows one attempt to deliver it.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use baton_governance::{AttemptId, EnrolmentData};
use baton_model::erasure::Tombstone;
use baton_model::event::EventWarning;
use baton_model::event::{Event, EventKind};
use baton_model::ids::{DefinitionsVersion, EnrolmentId, SendId, Visit};
use baton_model::language::Language;
use baton_model::permission::ContactIntent;
use baton_model::profile::{Device, Profile};
use baton_model::queue::DeliveryRoute;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::redaction::Masked;
use baton_model::send::Category;
use baton_model::sensitive::SensitiveValues;
use baton_model::text_id::{ChannelId, JourneyId, PurposeId, StepId, TemplateId, TopicId};
use baton_model::tracking::Tracking;
use baton_model::value::{EncodedFields, Fields};
use jiff::Timestamp;
use jiff::tz::TimeZone;

/// The response to a command.
#[derive(Debug, Clone, PartialEq)]
pub enum CommandResponse {
    /// The response to an event.
    Ingest(IngestVerdict),
    /// The response to a request for a permit.
    Permit(PermitResponse),
    /// The command was carried out.
    Done,
    /// These enrolments were ended.
    Ended(Vec<EnrolmentId>),
    /// The customer's state was erased, and the shard must store this tombstone. An event that gets this response is
    /// rejected, and only its opt-out is kept.
    Erased(Box<Tombstone>),
    /// The customer was merged into the one with this id, so the command must go there. An event is instead rejected as
    /// `merged`, with the id as the detail.
    Moved(baton_model::text_id::CustomerId),
    /// The customer refuses to be merged into another.
    NotMerged(ReasonCode),
    /// Retry later: the command must wait for a merge, or the merge for a send.
    Later,
    /// The command is invalid in the current state, for this human-readable reason. Nothing was written.
    Refused(String),
    /// A failed command was recorded as a dead letter.
    SetAside {
        /// Whether repeated failures have parked the customer, which suspends their decisions.
        parked: bool,
    },
    /// The customer's decisions are suspended, and nothing was written. See
    /// [`Customer::parked`](crate::Customer::parked).
    Parked,
    /// The command refers to something that the customer does not have, such as an expired send. For a `CatchUp`
    /// command, it means that no step is left.
    Unknown,
    /// New rules need more than one slice of work to read the history. Nothing was changed, but the progress is kept:
    /// yield to other customers, then repeat the command.
    Unfinished,
    /// The decision needs events that are only on disk. Nothing was changed: load them with
    /// [`Customer::load_events`](crate::Customer::load_events), then repeat the command.
    EventsNeeded,
}

/// Whether an event was accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum IngestVerdict {
    /// The event was accepted.
    Accepted,
    /// It was accepted, but did not have the effect that its sender probably expects.
    Warned(Vec<EventWarning>),
    /// The event was accepted earlier. Nothing was written. It has a warning if it differs from the original.
    Duplicate(Option<EventWarning>),
    /// The event was rejected. Nothing was written.
    Rejected(EventRejection),
}

/// Why an event was rejected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EventRejection {
    /// The machine-readable reason.
    pub reason: ReasonCode,
    /// The field at fault, as the API names it; empty if none.
    pub field: String,
    /// A human-readable explanation of how to fix the event.
    pub detail: String,
}

/// The response to a request for a permit.
#[derive(Debug, Clone, PartialEq)]
pub enum PermitResponse {
    /// The sender may make one attempt.
    Given(Box<DeliveryPermit>),
    /// The send may not go out now. If it is only deferred, a later decision puts it back in the outbox.
    Refused(Reason),
    /// There is no such send, or it has ended.
    Gone,
}

/// What a sender must know about a send before it asks for a permit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeliveryPlan {
    /// The channel and the providers that can deliver the send.
    pub route: DeliveryRoute,
    /// The last instant at which the send can get a permit.
    pub deadline: Timestamp,
    /// Whether catalog items or attachments must be fetched first.
    pub lacks_items: bool,
}

/// A permit for one attempt, with all that is needed to render and deliver.
#[derive(Clone, PartialEq)]
pub struct DeliveryPermit {
    /// The send; the provider's idempotency key.
    pub send: SendId,
    /// The enrolment that sends, which keeps its single-use codes.
    pub enrolment: EnrolmentId,
    /// Which attempt this is.
    pub attempt: AttemptId,
    /// Whether the attempt must wait until this decision is durable, because the channel delivers at most once.
    pub is_at_most_once: bool,
    /// When the message expires. A preview has none.
    pub deadline: Option<Timestamp>,
    /// The journey that sends.
    pub journey: JourneyId,
    /// The step that sends.
    pub step: StepId,
    /// The number of the enrolment's visit to the step.
    pub visit: Visit,
    /// The channel to send on.
    pub channel: ChannelId,
    /// The recipient's address. Empty if the channel identifies customers by id.
    pub address: String,
    /// For a push message, the device whose token is `address`.
    pub device: Option<Device>,
    /// The version of the documents from which the step is taken.
    pub version: DefinitionsVersion,
    /// The version from which the template is taken. It is later if the template was corrected.
    pub template_version: DefinitionsVersion,
    /// The template.
    pub template: TemplateId,
    /// The message's category, which determines the checks that it must pass.
    pub category: Category,
    /// The message's role.
    pub role: Option<String>,
    /// The topic it belongs to; the customer can unsubscribe from it.
    pub topic: Option<TopicId>,
    /// The purpose to which the recipient of marketing must have consented.
    pub purpose: Option<PurposeId>,
    /// The profile, if the last check of permission needs it.
    pub profile: Option<Arc<Profile>>,
    /// The traits that give the country of a national phone number.
    pub country_traits: Fields,
    /// The providers to try, in order; empty means the channel's.
    pub providers: Vec<String>,
    /// The customer's traits.
    pub customer: Fields,
    /// The customer's language, if it is known.
    pub language: Option<Language>,
    /// The recipient's time zone, or else the journey's or the cluster's.
    pub zone: TimeZone,
    /// The event that started the enrolment: `name`, `timestamp`, `properties`, `context`.
    pub event: Fields,
    /// The enrolment's context: the entry event's properties, and the values that steps have captured.
    pub context: Fields,
    /// The enrolment data from which `event` and `context` were derived.
    pub enrolment_data: Option<EnrolmentData>,
    /// The `vars` of the step.
    pub vars: Fields,
    /// Whether the catalog items that `vars` name, or the attachments, are still to be fetched.
    pub lacks_items: bool,
    /// Whether the message is a broadcast's, and must not go out if another customer with its address gets that.
    pub needs_claim: bool,
    /// The template's tracking options, if the customer has consented to tracking.
    pub tracking: Option<Tracking>,
    /// For a `call` step, the HTTP request to make instead of sending a message.
    pub call: Option<HttpCall>,
    /// What the attempt must take from its journey's budget.
    pub charge: Option<baton_model::budget::BudgetCharge>,
    /// The sensitive values, for rendering only. All other fields have placeholders instead.
    pub revealed: Option<Box<RevealedFields>>,
    /// When the permit was given, on the clock that rules and timers use.
    pub at: Timestamp,
}

/// The fields of a permit, with sensitive values in place of their placeholders.
#[derive(Clone, PartialEq)]
pub struct RevealedFields {
    pub(crate) values: SensitiveValues,
    pub(crate) event: Fields,
    pub(crate) context: Fields,
    pub(crate) vars: Fields,
}

impl DeliveryPermit {
    /// Returns the properties that determine which permissions the message needs.
    pub fn contact(&self) -> ContactIntent {
        ContactIntent { category: self.category, purpose: self.purpose.clone(), topic: self.topic.clone() }
    }

    /// Fills in the sensitive values for rendering, and returns them. Tracking is turned off, because a click records
    /// its URL.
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

impl fmt::Debug for DeliveryPermit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DeliveryPermit")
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

/// The HTTP request of a `call` step.
#[derive(Clone, PartialEq)]
pub struct HttpCall {
    /// Such as `POST`.
    pub method: String,
    /// The URL, with its parameters filled in.
    pub url: String,
    /// The headers that the step sets.
    pub headers: BTreeMap<String, String>,
    /// The fields of the JSON body.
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

impl EventRejection {
    /// Returns the `Event Rejected` event that replaces `rejected` in the customer's history. Returns `None` if the
    /// customer is erased, or `rejected` is itself such an event.
    pub fn to_history_event(&self, rejected: &Event) -> Option<Event> {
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
            origin: None,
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
