//! Test messages. The node that leads the customer's shard renders one; the leader of the system group, which keeps the
//! audit log, sends it.

use std::time::Duration;

use baton_api::email_extras;
use baton_api::provider_template;
use baton_control::system::audit::AuditedCall;
use baton_model::audit::AuditChange;
use baton_model::ids::{Epoch, SendId};
use baton_model::permission::ContactIntent;
use baton_model::queue::DeliveryRoute;
use baton_model::redaction::Masked;
use baton_model::send::Category;
use baton_model::sensitive::SensitiveValues;
use baton_rpc::audit_actor::AuditActor;

use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::{ChannelId, TemplateId};
use baton_model::value::Fields;
use baton_ports::channel::{DeliveryAttempt, EmailMessage, ProviderOutcome, RenderedMessage, ShortMessage};
use baton_ports::courier::{Courier, SHORT_ADMISSION_WAIT, ScreeningInput};
use baton_ports::errors::{ClusterError, QueryError};
use baton_ports::items::ItemResolver;
use baton_rpc::deadline::{CALL_TIMEOUT_MAX, CallDeadline};
use baton_rpc::forward::PeerError;
use baton_rpc::method;
use baton_rpc::request::{RequestError, invalid_field, parse_customer_id, parse_optional_id};
use baton_rpc::status::RpcError;
use baton_templates::mailbox;
use baton_wire::pb::peer::v1 as peer;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use baton_wire::pb::v1 as pb;
use tonic::Request;

use super::DefinitionService;
use super::preview::parse_fields;

impl DefinitionService {
    pub(super) async fn send_one_test(
        &self,
        request: Request<pb::SendTestRequest>,
        by: &AuditActor,
    ) -> Result<pb::SendTestResponse, RpcError> {
        let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
        let pb::SendTestRequest { template, to, with_holes, .. } = request.into_inner();
        let of = template.ok_or_else(|| {
            invalid_field("template", "is required: specify the template and the customer to render it for")
        })?;
        let to = to.trim().to_owned();
        if to.is_empty() {
            return Err(invalid_field("to", "is required: specify one recipient address").into());
        }
        let template = of.template.clone();
        let customer_id = of.customer_id.clone();
        let mut look = Request::new(of);
        look.set_timeout(deadline.remaining());
        let preview = self.route_template_preview(look).await;
        let preview = preview.map_err(|status| PeerError::Remote(Box::new(status)))?.into_inner();
        if let Some(hole) = preview.holes.first().filter(|_| !with_holes) {
            return Err(missing_values_error(&template, hole, preview.holes.len()).into());
        }
        let message = peer::TestMessage { template, customer_id, preview: Some(preview), to, by: by.to_string() };
        let here = |message| self.send_test_here(message, by);
        self.forwarder.call_system_leader(deadline, message, here, method!(PeerServiceClient::send_test)).await
    }

    /// Sends a test message from this node, and records the caller in the audit log. It does not count as a message to
    /// a customer.
    pub(crate) async fn send_test_here(
        &self,
        message: peer::TestMessage,
        by: &AuditActor,
    ) -> Result<pb::SendTestResponse, RpcError> {
        let peer::TestMessage { template, customer_id, preview, to, .. } = message;
        let template = TemplateId::new(&template).map_err(|error| invalid_field("template", error))?;
        let preview = preview.unwrap_or_default();
        let customer = parse_customer_id(&customer_id)?;
        let Some(channel) = parse_optional_id("channel", &preview.channel, ChannelId::new)? else {
            return Err(invalid_field(
                "channel",
                "no document specifies a channel: publish a channel, or specify one in the request",
            )
            .into());
        };
        let known = self.definitions.newest().current().taxonomy.channels.get(&channel).cloned();
        if known.as_ref().is_some_and(|known| known.kind == ChannelKind::Inbox) {
            let message = "cannot send a test to an inbox channel, because only customers have inboxes: preview the \
                           template instead"
                .to_owned();
            return Err(QueryError::Invalid { field: "channel", message }.into());
        }
        let mut message = preview_to_message(preview, to.clone())?;
        self.items
            .attach(&mut message, Category::Transactional)
            .await
            .map_err(|error| invalid_field("template", error))?;
        let destination = known.as_ref().and_then(|known| self.list.destination(known.kind, &to, &Fields::new()));
        let recipient = match &destination {
            Some(destination) => self.list.reference(&destination.address).await.map_err(ClusterError::from)?,
            None => format!("{:?}", Masked(&to)),
        };
        let change = AuditChange {
            what: format!("{channel} to {recipient}"),
            before: String::new(),
            after: format!("rendered for {}", customer.pseudonym()),
        };
        let noted =
            self.system.write_audit_entry(AuditedCall::new(format!("send-test {template}"), by), vec![change]).await;
        noted.map_err(ClusterError::unavailable)?;
        let delivery = DeliveryAttempt {
            sensitive: SensitiveValues::default(),
            send_id: SendId(uuid::Uuid::new_v4().as_u128()),
            epoch: Epoch(0),
            attempt: 1,
            customer_id: customer,
            journey: None,
            channel: channel.clone(),
            category: Category::Transactional,
            device: None,
            tracking: None,
            attempted_at: self.clock.wall_now(),
            deadline: None,
            message,
        };
        let screening =
            ScreeningInput { journey: None, destination, contact: ContactIntent::TRANSACTIONAL, profile: None };
        let courier = self.courier.clone();
        let route = DeliveryRoute::urgent(channel, known.map_or_default(|known| known.providers));
        // Spawned, so that the attempt finishes even if the caller disconnects.
        let attempt = tokio::spawn(async move {
            let Some(mut admission) = courier.admit(route.clone(), 1, SHORT_ADMISSION_WAIT).await.pop() else {
                return Ok(courier.blocker(&route).into());
            };
            admission.pace(Duration::ZERO).await;
            admission.attempt(delivery, screening).await
        });
        let attempted = attempt.await.map_err(QueryError::internal)?;
        let outcome = attempted
            .map_or_else(|suppressed| ProviderOutcome::OptedOut { reason: suppressed.detail }, |it| it.outcome);
        Ok(pb::SendTestResponse { outcome: outcome.name().to_owned(), answer: describe_outcome(outcome) })
    }
}

fn missing_values_error(template: &str, hole: &pb::Hole, count: usize) -> RequestError {
    let pb::Hole { part, variable, reason } = hole;
    let what = if variable.is_empty() { String::new() } else { format!("`{variable}` ") };
    let more = if count > 1 { format!(", and {} more", count - 1) } else { String::new() };
    let advice = "preview the template to list them all, then provide the values or set with_holes (--allow-missing)";
    invalid_field("template", format!("`{template}` cannot be sent: {part}: {what}{reason}{more}; {advice}"))
}

/// Converts a preview into a message to the address `to`.
fn preview_to_message(preview: pb::TemplatePreview, to: String) -> Result<RenderedMessage, RequestError> {
    let pb::TemplatePreview { from, reply_to, subject, text, html, held, is_mail, vars, extras, .. } = preview;
    let stated = |text: String| Some(text).filter(|text| !text.is_empty());
    let data = parse_fields("vars", vars)?;
    if !is_mail {
        let held = held.map(provider_template::from_pb);
        return Ok(RenderedMessage::Note(ShortMessage {
            to,
            title: stated(subject),
            body: text,
            data,
            hosted_template: held,
        }));
    }
    Ok(RenderedMessage::Email(EmailMessage {
        from: stated(from),
        reply_to: stated(reply_to),
        to: mailbox(&to).map_err(|message| invalid_field("to", message))?,
        unsubscribe: None,
        subject,
        text: Some(text),
        html: stated(html).map(Into::into),
        extras: Box::new(email_extras::for_test(extras.unwrap_or_default())),
    }))
}

/// Describes the provider's response.
fn describe_outcome(outcome: ProviderOutcome) -> String {
    match outcome {
        ProviderOutcome::Accepted { provider_message_id } => provider_message_id.unwrap_or_default(),
        ProviderOutcome::Responded { status, .. } => status.to_string(),
        outcome => outcome.reason().to_owned(),
    }
}
