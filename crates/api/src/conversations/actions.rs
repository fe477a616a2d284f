//! Turns a support agent's call into an event for the customer's actor.

use baton_customer::{CommandResponse, CustomerCommand, IngestVerdict};
use baton_model::conversation::{ACTION_MARK, AgentAction};
use baton_model::event::EventOrigin;
use baton_model::event::{Event, EventKind};
use baton_model::ids::EnrolmentId;
use baton_model::text_id::CustomerId;
use baton_model::value::{Fields, Value};
use baton_ports::errors::QueryError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::request::{RequestError, invalid_field};
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;
use sha2::{Digest, Sha256};

use super::view::ConversationView;
use super::{ConversationService, no_conversation};

const TEXT_BYTES_MAX: usize = 8_000;
const NAME_BYTES_MAX: usize = 200;

impl ConversationService {
    pub(super) async fn act(
        &self,
        action: AgentAction,
        request: pb::ConversationAction,
        id: CustomerId,
        by: &AuditActor,
    ) -> Result<pb::ConversationActionResponse, RpcError> {
        check(action, &request)?;
        let customers = &self.messages.customers;
        let mut properties = self.properties(action, &request, &self.view(&id).await?).await?;
        properties.insert("agent".to_owned(), by.owner()?.as_str().into());
        let event = action_event(action, &request, properties);
        let event_id = event.message_id.clone();
        let duplicate = match customers.command(id.clone(), CustomerCommand::Ingest(Box::new(event))).await? {
            CommandResponse::Ingest(IngestVerdict::Accepted) => false,
            CommandResponse::Ingest(IngestVerdict::Duplicate(_)) => true,
            CommandResponse::Refused(reason) => return Err(QueryError::Conversation { reason }.into()),
            CommandResponse::Unknown | CommandResponse::Ingest(_) => return Err(no_conversation(&id).into()),
            other => return Err(QueryError::internal(format!("unexpected response to the command: {other:?}")).into()),
        };
        let customer = self.view(&id).await?;
        Ok(pb::ConversationActionResponse {
            conversation: Some(customer.to_pb()),
            message: customer.message_of(&event_id),
            duplicate,
        })
    }

    async fn properties(
        &self,
        action: AgentAction,
        request: &pb::ConversationAction,
        customer: &ConversationView,
    ) -> Result<Fields, RpcError> {
        let conversation = &customer.conversation;
        let text = request.text.trim().to_owned();
        let mut properties = Fields::new();
        let mut texts = Vec::new();
        match action {
            AgentAction::Note => texts.push(("text", text)),
            // With another revision the actor finds either a duplicate or a conflict, and that is what the caller must
            // learn.
            AgentAction::Reply if request.revision == conversation.revision => {
                let own = self.routes(customer, None).await?;
                let is_chosen = |route: &pb::ReplyRoute| request.to.is_empty() || route.address == request.to;
                let route = if own.iter().any(is_chosen) || request.to.is_empty() {
                    choose_route(own.into_iter().filter(is_chosen).collect(), request)?
                } else {
                    let routes: Vec<_> =
                        self.unverified_routes(customer).await?.into_iter().filter(is_chosen).collect();
                    if routes.is_empty() {
                        let reason = "is not an address of this conversation: expected one that the thread lists";
                        return Err(invalid_field("to", reason).into());
                    }
                    texts.push(("to", request.to.clone()));
                    choose_route(routes, request)?
                };
                if route.channel_type == "email" {
                    texts.extend(self.email_properties(customer, &route.channel, &request.sender_name).await);
                }
                texts.extend([("text", text), ("channel", route.channel), ("type", route.channel_type)]);
            }
            AgentAction::Close => {
                texts.push(("reason", text));
                texts.extend(conversation.escalation.as_ref().map(|escalation| ("team", escalation.team.clone())));
                texts.extend(conversation.latest.as_ref().map(|latest| ("type", latest.channel_type.clone())));
                properties.insert("replied".to_owned(), conversation.last_reply.is_some().into());
                properties.insert("cancel_waiting".to_owned(), request.cancel_waiting.into());
            }
            AgentAction::Take | AgentAction::Release | AgentAction::Reply => {}
        }
        properties.extend(
            texts
                .into_iter()
                .filter(|(_, text)| !text.is_empty())
                .map(|(name, text)| (name.to_owned(), Value::String(text))),
        );
        Ok(properties)
    }
}

fn check(action: AgentAction, request: &pb::ConversationAction) -> Result<(), RequestError> {
    if request.revision == 0 {
        return Err(invalid_field("revision", "is required: specify that of the conversation as you have read it"));
    }
    if request.text.trim().is_empty() && matches!(action, AgentAction::Reply | AgentAction::Note) {
        return Err(invalid_field("text", "is required"));
    }
    for (field, text, bytes_max) in
        [("text", &request.text, TEXT_BYTES_MAX), ("sender_name", &request.sender_name, NAME_BYTES_MAX)]
    {
        if text.len() > bytes_max {
            return Err(invalid_field(field, format!("is too long: expected at most {bytes_max} bytes")));
        }
    }
    Ok(())
}

fn choose_route(routes: Vec<pb::ReplyRoute>, request: &pb::ConversationAction) -> Result<pb::ReplyRoute, RequestError> {
    let usable: Vec<_> =
        routes.iter().filter(|route| route.refusal.is_empty()).map(|route| format!("`{}`", route.channel)).collect();
    let advice = if usable.is_empty() {
        "no channel reaches the customer".to_owned()
    } else {
        format!("choose {}", usable.join(" or "))
    };
    match routes.into_iter().find(|route| request.channel.is_empty() || route.channel == request.channel) {
        Some(route) if route.refusal.is_empty() => Ok(route),
        Some(route) => {
            Err(invalid_field("channel", format!("cannot reply on `{}` ({}): {advice}", route.channel, route.refusal)))
        }
        None => Err(invalid_field(
            "channel",
            format!("no such channel is published, or the customer has no address on it: {advice}"),
        )),
    }
}

/// The same action at the same revision has the same id, which makes calls safe to repeat.
fn action_event(action: AgentAction, request: &pb::ConversationAction, properties: Fields) -> Event {
    let pb::ConversationAction { customer_id, revision, by, text, channel, to, .. } = request;
    let hash = Sha256::digest(
        [
            action.event_name(),
            customer_id,
            &revision.to_string(),
            by,
            &[channel.as_str(), to].concat(),
            &request.cancel_waiting.to_string(),
            text,
        ]
        .join("\0"),
    );
    let id = EnrolmentId(u128::from_be_bytes(*hash.first_chunk().expect("a hash has 32 bytes")));
    Event {
        message_id: id.to_string().parse().expect("the id is within the length limit"),
        former_message_id: None,
        origin: Some(EventOrigin::Support),
        kind: EventKind::Track,
        name: action.event_name().parse().expect("the name is valid"),
        client_timestamp: None,
        timestamp: None,
        sent_at: None,
        historical: false,
        properties: properties.into(),
        context: [(ACTION_MARK.to_owned(), Value::Int(revision.cast_signed()))].into_iter().collect(),
        traits: Fields::new(),
    }
}
