//! Changes that a support agent makes for a customer. Each becomes the event that a service would have sent.

use baton_control::system::audit::AuditedCall;
use baton_model::event::EventOrigin;
use baton_model::event::{Event, SUPPORT};
use baton_model::profile::{ALL_TOPICS, Profile, Subscription};
use baton_model::suppression::{SuppressionAction, SuppressionStatement};
use baton_model::taxonomy::{Channel, ChannelKind, Taxonomy};
use baton_model::text_id::{CustomerId, Owner};
use baton_ports::errors::ClusterError;
use baton_ports::events::ParkedEventPolicy;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::request::{RequestError, invalid_field};
use baton_rpc::status::RpcError;
use baton_wire::event::CustomerEvent;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::update_contact_request::Change;
use serde_json::json;

use super::CustomerService;
use crate::audit::audit_support;

/// With a prefix, a request id of this length still fits into a message id.
const REQUEST_ID_BYTES_MAX: usize = 100;

impl CustomerService {
    pub(super) async fn update_contact_here(
        &self,
        request: pb::UpdateContactRequest,
        customer: CustomerId,
        by: &AuditActor,
    ) -> Result<pb::UpdateContactResponse, RpcError> {
        check_request_id(&request.request_id)?;
        if let Some(Change::Edit(edit)) = &request.change {
            Box::pin(self.edit_profile(&request, edit, &customer, by)).await?;
            return Ok(pb::UpdateContactResponse {});
        }
        let (verb, event) = parse(&request, &by.owner()?, &self.definitions.newest().current().taxonomy)?;

        let known = self.customers.customer(&customer).await?;
        // An opt-out is stored for later. An address is not, because messages that are sent again would still go to the
        // old one.
        if matches!(request.change, Some(Change::Email(_) | Change::Phone(_)))
            && known.parked(self.definitions.version()).is_some()
        {
            return Err(ClusterError::refused(
                "the customer is parked: resume their processing, and then correct the address",
            )
            .into());
        }
        audit_support(&self.system, AuditedCall::new(format!("customer {verb}"), by), &customer, &request.reason)
            .await?;
        let profile = known.sections().profile.clone();
        self.list
            .write_statements(self.list_entries(&request, &customer, &profile, by))
            .await
            .map_err(ClusterError::from)?;
        self.events.ingest_one(&customer, event, ParkedEventPolicy::Store).await?;
        Ok(pb::UpdateContactResponse {})
    }

    /// Returns the entries of an unsubscribe, which name the agent and their reason.
    fn list_entries(
        &self,
        request: &pb::UpdateContactRequest,
        customer: &CustomerId,
        profile: &Profile,
        by: &AuditActor,
    ) -> Vec<SuppressionStatement> {
        let Some(Change::Unsubscribe(topic)) = &request.change else { return Vec::new() };
        let entry = |kind: ChannelKind| {
            let action = SuppressionAction::from_subscription(&topic.parse().ok()?, Subscription::Unsubscribed);
            Some(SuppressionStatement {
                address: self.list.destination_of(&Channel::placeholder(kind), profile)?.address,
                action: self.list.by_customer(action, customer),
                at: None,
                id: request.request_id.clone(),
                by: by.to_string(),
                detail: request.reason.clone(),
            })
        };
        [ChannelKind::Email, ChannelKind::Sms, ChannelKind::Whatsapp].into_iter().filter_map(entry).collect()
    }
}

fn check_request_id(id: &str) -> Result<(), RequestError> {
    if (1..=REQUEST_ID_BYTES_MAX).contains(&id.len()) {
        return Ok(());
    }
    Err(invalid_field("request_id", format!("expected a unique string of 1 to {REQUEST_ID_BYTES_MAX} bytes")))
}

/// The verb for the audit log, and the event.
fn parse(request: &pb::UpdateContactRequest, by: &Owner, taxonomy: &Taxonomy) -> Result<(String, Event), RequestError> {
    let identify = |name: &str, value: &str| {
        let traits_json = json!({name: value.trim()}).to_string();
        (
            format!("correct {name}"),
            pb::Event { r#type: pb::EventType::Identify.into(), traits_json, ..Default::default() },
        )
    };
    let track = |name: &str, field: &str, id: &str, status: &str| pb::Event {
        r#type: pb::EventType::Track.into(),
        name: name.to_owned(),
        properties_json: json!({field: id, "status": status, "source": by.as_str()}).to_string(),
        ..Default::default()
    };
    let (verb, event) = match &request.change {
        Some(Change::Email(email)) if !email.contains('<') && baton_templates::mailbox(email.trim()).is_ok() => {
            identify("email", email)
        }
        Some(Change::Email(_)) => {
            return Err(invalid_field("email", "expected one address, such as `ada@example.com`"));
        }
        Some(Change::Phone(phone)) if is_phone(phone.trim()) => identify("phone", phone),
        Some(Change::Phone(_)) => return Err(invalid_field("phone", "expected `+`, a country code and the number")),
        Some(Change::Unsubscribe(topic)) if topic == ALL_TOPICS || taxonomy.topics.contains_key(topic.as_str()) => {
            (format!("unsubscribe {topic}"), track("Subscription Changed", "topic", topic, "unsubscribed"))
        }
        Some(Change::Unsubscribe(_)) => {
            return Err(invalid_field("unsubscribe", "expected the id of a published topic, or `*`"));
        }
        Some(Change::Withdraw(purpose)) if taxonomy.purposes.contains_key(purpose.as_str()) => {
            (format!("withdraw {purpose}"), track("Consent Changed", "purpose", purpose, "denied"))
        }
        Some(Change::Withdraw(_)) => return Err(invalid_field("withdraw", "expected the id of a published purpose")),
        Some(Change::Edit(_)) | None => {
            let advice = "is required: set `email`, `phone`, `edit`, `unsubscribe` or `withdraw`";
            return Err(invalid_field("change", advice));
        }
    };
    let event = support_event(request, &verb, by, event)?;
    Ok((verb, event))
}

/// Completes the event of a request. Its id derives from the request's, so that a repetition is a duplicate.
pub(super) fn support_event(
    request: &pb::UpdateContactRequest,
    verb: &str,
    by: &Owner,
    event: pb::Event,
) -> Result<Event, RequestError> {
    let pb::UpdateContactRequest { customer_id, reason, request_id, .. } = request;
    let event = pb::Event {
        customer_id: customer_id.clone(),
        message_id: format!("{verb}:{request_id}"),
        context_json: json!({SUPPORT: {"by": by.as_str(), "reason": reason}}).to_string(),
        ..event
    };
    let event = CustomerEvent::try_from(event).map_err(|error| invalid_field("change", error))?.event;
    Ok(Event { origin: Some(EventOrigin::Support), ..event })
}

fn is_phone(text: &str) -> bool {
    let is_plain = |rest: &str| rest.chars().all(|sign| sign.is_ascii_digit() || " -()./".contains(sign));
    text.strip_prefix('+').is_some_and(is_plain) && (7..=15).contains(&text.bytes().filter(u8::is_ascii_digit).count())
}
