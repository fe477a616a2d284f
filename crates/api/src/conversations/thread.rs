//! The thread of a conversation, which is put together from the customer's events and messages.

use baton_model::conversation::{
    AgentAction, CHANNEL_TYPES, channel_type_of, is_automatic, is_cancellable, labels_of, unverified_sender,
};
use baton_model::email_reply::strip_quotations;
use baton_model::history::StoredEvent;
use baton_model::send::OutboundMessage;
use baton_model::text_id::CustomerId;
use baton_model::value::Value;
use baton_rpc::page;
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;
use baton_wire::{fields, instant, message};

use super::ConversationService;
use super::view::ConversationView;

const PAGE_ENTRIES: usize = 50;

/// How much of a journey's message an entry has.
const SENT_CHARS_MAX: usize = 500;

const LIST: &str = "thread";

impl ConversationService {
    pub(super) async fn thread(
        &self,
        request: pb::GetConversationRequest,
        id: CustomerId,
    ) -> Result<pb::Thread, RpcError> {
        let customer = self.view(&id).await?;
        let conversation = customer.to_pb();
        let mut all = self.entries(&customer, &conversation);
        all.truncate(page::decode_numeric_token(LIST, &request.page_token)?.unwrap_or(usize::MAX));
        let mut entries = all.split_off(all.len().saturating_sub(PAGE_ENTRIES));
        for entry in &mut entries {
            // A message whose text is no longer retained keeps its entry.
            if entry.r#type == "sent"
                && let Some(send_id) = entry.message.as_ref().and_then(|message| message.id.parse().ok())
                && let Some(send) = customer.sends.iter().find(|send| send.id == send_id)
                && let Some(content) = self.messages.stored_content(&id, send).await
            {
                entry.subject = content.subject;
                entry.text = content.text.chars().take(SENT_CHARS_MAX).collect();
            }
        }
        let payload = customer.payload.as_ref().map(fields::to_pb);
        let waiting_messages =
            customer.sends.iter().filter(|send| is_cancellable(send)).map(|send| message::to_pb(&id, send)).collect();
        let earlier_page_token =
            if all.is_empty() { String::new() } else { page::encode_token(LIST, &all.len().to_string()) };
        Ok(pb::Thread {
            conversation: Some(conversation),
            entries,
            earlier_page_token,
            routes: self.routes(&customer, None).await?,
            unverified_routes: self.unverified_routes(&customer).await?,
            waiting_messages,
            payload,
        })
    }

    /// All entries in order, without the texts of journeys' messages.
    fn entries(&self, customer: &ConversationView, conversation: &pb::Conversation) -> Vec<pb::ThreadEntry> {
        let library = self.messages.definitions.newest();
        let sent = |send: &OutboundMessage| {
            let channel_type = library.current().taxonomy.channels.get(&send.kind.channel)?.kind.name();
            let at = send.counted_at().filter(|_| {
                CHANNEL_TYPES.contains(&channel_type) && send.kind.is_to_customer() && !send.kind.is_reply()
            })?;
            Some(pb::ThreadEntry {
                r#type: "sent".to_owned(),
                time: Some(instant::to_pb(at)),
                author: send.kind.journey.to_string(),
                channel_type: channel_type.to_owned(),
                message: Some(message::to_pb(&customer.id, send)),
                ..Default::default()
            })
        };
        let mut entries: Vec<_> = customer.sends.iter().filter_map(sent).collect();
        entries.extend(customer.events.iter().map(|event| entry_of(customer, event)));
        entries.extend(conversation.hand_over_time.map(|time| pb::ThreadEntry {
            r#type: "handed_over".to_owned(),
            time: Some(time),
            author: conversation.journey.clone(),
            text: conversation.team.clone(),
            ..Default::default()
        }));
        entries.sort_by_key(|entry| entry.time.map(|time| (time.seconds, time.nanos)));
        entries
    }
}

fn entry_of(customer: &ConversationView, event: &StoredEvent) -> pb::ThreadEntry {
    let property = |name| event.properties.text(name).unwrap_or_default().to_owned();
    let entry = pb::ThreadEntry {
        time: Some(instant::to_pb(event.occurred_at)),
        subject: property("subject"),
        ..Default::default()
    };
    let written = property("text");
    let kind = match AgentAction::from_event(&event.name, &event.context) {
        Some(AgentAction::Take) => "taken",
        Some(AgentAction::Release) => "released",
        Some(AgentAction::Reply) => "reply",
        Some(AgentAction::Note) => "note",
        Some(AgentAction::Close) => "closed",
        None => {
            // A provider that strips quotations may also strip the answers between them.
            let written = event.properties.text("full_text").map_or(written, str::to_owned);
            let text = strip_quotations(&written);
            let attachments = match event.properties.get("attachments") {
                Some(Value::List(names)) => names.iter().filter_map(Value::as_str).map(str::to_owned).collect(),
                _ => Vec::new(),
            };
            return pb::ThreadEntry {
                r#type: "received".to_owned(),
                channel_type: channel_type_of(event).unwrap_or_default().to_owned(),
                full_text: if text.lines().eq(written.trim().lines()) { String::new() } else { written },
                text,
                labels: labels_of(event),
                automatic: is_automatic(&event.properties),
                attachments,
                unverified_address: unverified_sender(event).unwrap_or_default().to_owned(),
                ..entry
            };
        }
    };
    pb::ThreadEntry {
        r#type: kind.to_owned(),
        author: property("agent"),
        channel_type: property("type"),
        text: written + &property("reason"),
        unverified_address: property("to"),
        message: customer.message_of(&event.message_id),
        ..entry
    }
}
