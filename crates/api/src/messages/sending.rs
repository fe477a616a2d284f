//! One call that sends a transactional message. It starts the template's journey with an ordinary event, and then reads
//! the result.
//!
//! The idempotency key is part of that event's message id, and is the enrolment's correlation key.

use std::sync::Arc;

use baton_customer::CustomerSections;
use baton_jobs::unknown_id_error;
use baton_journey::definitions::Definitions;
use baton_journey::journey::{JOURNEY_PROPERTY, JOURNEY_STARTED, Journey};
use baton_model::decision::{DecisionCause, DecisionOutcome};
use baton_model::event::EventOrigin;
use baton_model::event::{Event, EventWarning};
use baton_model::ids::EnrolmentId;
use baton_model::send::OutboundMessage;
use baton_model::text_id::{CorrelationKey, CustomerId, MessageId, TemplateId};
use baton_model::value::Value;
use baton_ports::errors::QueryError;
use baton_ports::events::{EventOutcome, ParkedEventPolicy};
use baton_ports::record_store::Records;
use baton_rpc::request::{RequestError, invalid_field};
use baton_rpc::status::RpcError;
use baton_storage::records::{ReadRowError, decision_records, load_customer_lazily};
use baton_wire::event::CustomerEvent;
use baton_wire::pb::v1 as pb;
use baton_wire::{message, warning};

use super::MessageService;
use crate::events::single::field_of;

/// The field of the request, and the property of the event.
const KEY: &str = "idempotency_key";

/// With the longest template id, a key of this length still fits into a message id.
const KEY_BYTES_MAX: usize = 100;

/// One start of a journey.
struct JourneyStart {
    customer: CustomerId,
    journey: Arc<Journey>,
    key: CorrelationKey,
    event: MessageId,
}

impl MessageService {
    pub(super) async fn send_here(
        &self,
        request: pb::SendMessageRequest,
        customer: CustomerId,
    ) -> Result<pb::SendMessageResponse, RpcError> {
        let journey = journey_of(self.definitions.newest().current(), &request.template)?;
        let (key, event) = parse(request, &journey)?;
        let start = JourneyStart { customer: customer.clone(), journey, key, event: event.message_id.clone() };
        let outcome = self.events.ingest_one(&customer, event, ParkedEventPolicy::Retry).await?;
        let result = self.customers.read(&customer, move |records| start.result(records)).await?;
        Ok(pb::SendMessageResponse {
            duplicate: matches!(outcome, EventOutcome::Duplicate(_)),
            warnings: outcome.warnings().iter().map(warning_to_pb).collect(),
            ..result
        })
    }
}

impl JourneyStart {
    /// Reads the outcome of this start from the customer's rows.
    fn result(&self, records: &dyn Records) -> Result<pb::SendMessageResponse, ReadRowError> {
        let without_message = |state: &str, reason: &str| {
            Ok(pb::SendMessageResponse { state: state.to_owned(), reason: reason.to_owned(), ..Default::default() })
        };
        let Some(customer) = load_customer_lazily(records, &self.customer)? else {
            return without_message("pending", "");
        };
        let CustomerSections { enrolments, identity, ledger, .. } = customer.sections();
        let with_message = |send: &OutboundMessage| {
            let pb::Message { id, state, reason, .. } = message::to_pb(&self.customer, send);
            pb::SendMessageResponse { message_id: id, state, reason, ..Default::default() }
        };
        let journey = &self.journey.id;
        let key = Some(&self.key);
        let ids = identity.aliases.iter().map(|alias| &alias.secondary).chain([&self.customer]);
        let runs = enrolments.runs.get(journey, key);
        let own: Vec<_> = ids.filter_map(|id| Some(EnrolmentId::derive(id, journey, key, runs?.last))).collect();
        let sends = own.iter().flat_map(|enrolment| ledger.sends().for_enrolment(*enrolment));
        let sends = sends.filter(|send| !ledger.is_resend_or_retry(send.id));
        if let Some(send) = sends.min_by_key(|send| (send.decided_at, !send.may_arrive(), send.id)) {
            return Ok(with_message(&send));
        }
        // The decision records also know refusals, journeys that were renamed, and messages that have left the ledger.
        let cause = DecisionCause::Event(self.event.clone());
        let mut exit = None;
        for record in decision_records(records, &self.customer) {
            let record = record?;
            let is_caused = own.is_empty() && record.cause == cause;
            if !is_caused && record.verdict.enrolled().is_none_or(|enrolled| !own.contains(&enrolled.enrolment)) {
                continue;
            }
            match record.verdict {
                DecisionOutcome::Send { send, .. } => {
                    let forgotten =
                        pb::SendMessageResponse { message_id: send.to_string(), ..without_message("unknown", "")? };
                    return Ok(ledger.get(send).as_ref().map_or(forgotten, with_message));
                }
                DecisionOutcome::EntryRefused { reason, .. }
                | DecisionOutcome::NoSend { reason, .. }
                | DecisionOutcome::BoundReached { reason } => {
                    return without_message("not_sent", reason.name());
                }
                DecisionOutcome::Exited { reason, .. } => exit = Some(reason),
                DecisionOutcome::Entered(_) => break,
                _ => {}
            }
        }
        exit.map_or_else(|| without_message("pending", ""), |reason| without_message("not_sent", &reason))
    }
}

/// Words a warning about the event in terms of the request.
fn warning_to_pb(warning: &EventWarning) -> pb::EventWarning {
    let mut converted = warning::to_pb(warning);
    if warning.reason == EventWarning::ID_REUSED {
        KEY.clone_into(&mut converted.field);
        "nothing was sent, because the key was already used with other properties: give each message its own key"
            .clone_into(&mut converted.message);
    }
    converted
}

/// The one journey that allows the call for a template.
fn journey_of(definitions: &Definitions, template: &str) -> Result<Arc<Journey>, QueryError> {
    let invalid = |message| QueryError::Invalid { field: "template", message };
    let template = TemplateId::new(template).map_err(|error| invalid(error.to_string()))?;
    if !definitions.templates.contains_key(&template) {
        let known: Vec<_> = definitions.templates.keys().map(TemplateId::as_str).collect();
        return Err(unknown_id_error("template", template.as_str(), &known));
    }
    let mut allowing = definitions.journeys.values().filter(|journey| journey.direct_template() == Some(&template));
    match (allowing.next(), allowing.next()) {
        (Some(journey), None) => Ok(Arc::clone(journey)),
        (Some(one), Some(other)) => Err(invalid(format!(
            "the journeys `{}` and `{}` both send `{template}`: give each its own template",
            one.id, other.id
        ))),
        (None, _) => Err(invalid(format!(
            "no journey allows sending `{template}` directly: add `send: {{channel: email}}` to the template"
        ))),
    }
}

/// The idempotency key, and the event that starts the journey.
fn parse(request: pb::SendMessageRequest, journey: &Journey) -> Result<(CorrelationKey, Event), RequestError> {
    let key = request.idempotency_key.trim();
    if key.is_empty() || key.len() > KEY_BYTES_MAX {
        return Err(invalid_field(KEY, format!("expected 1 to {KEY_BYTES_MAX} bytes, such as an order number")));
    }
    let key = CorrelationKey::new(key).map_err(|error| invalid_field(KEY, error))?;
    let event = pb::Event {
        customer_id: request.customer_id,
        message_id: format!("send:{}:{}", request.template, key.as_str()),
        r#type: pb::EventType::Track.into(),
        name: JOURNEY_STARTED.to_owned(),
        properties: request.properties,
        properties_json: request.properties_json,
        traits: request.traits,
        traits_json: request.traits_json,
        ..Default::default()
    };
    let mut event = CustomerEvent::try_from(event).map_err(|error| invalid_field(field_of(&error.field), error))?.event;
    let mut properties = event.properties.to_fields();
    for (name, value) in [(JOURNEY_PROPERTY, journey.id.as_str()), (KEY, key.as_str())] {
        if properties.insert(name.to_owned(), Value::from(value)).is_some() {
            return Err(invalid_field("properties", format!("the name `{name}` is reserved: choose another")));
        }
    }
    event.properties = properties.into();
    event.origin = Some(EventOrigin::Send);
    Ok((key, event))
}
