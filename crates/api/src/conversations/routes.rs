//! Where a reply can go, and the headers that continue an email's thread.

use baton_model::conversation::{CHANNEL_TYPES, WHATSAPP_WINDOW, channel_type_of, is_automatic, unverified_sender};
use baton_model::email_reply::{message_ids, reply_subject};
use baton_model::history::StoredEvent;
use baton_model::permission::{ContactIntent, ContactTarget, CustomerRecipient, may_contact};
use baton_model::profile::Profile;
use baton_model::send::OutboundMessage;
use baton_model::taxonomy::ChannelKind;
use baton_ports::errors::ClusterError;
use baton_rpc::status::RpcError;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;

use super::ConversationService;
use super::view::ConversationView;

/// How many addresses of unverified messages are offered.
const UNVERIFIED_ADDRESSES_MAX: usize = 3;

impl ConversationService {
    /// Returns the routes to the latest addresses from which unverified messages came.
    pub(super) async fn unverified_routes(&self, customer: &ConversationView) -> Result<Vec<pb::ReplyRoute>, RpcError> {
        let mut addresses = Vec::new();
        for address in customer.events.iter().rev().filter_map(|event| unverified_sender(event)) {
            if addresses.len() < UNVERIFIED_ADDRESSES_MAX && !addresses.contains(&address) {
                addresses.push(address);
            }
        }
        let mut routes = Vec::new();
        for address in addresses {
            routes.extend(self.routes(customer, Some(address)).await?);
        }
        Ok(routes)
    }

    /// Returns the channels on which an agent can reply. Those of the type on which the customer last wrote come first,
    /// led by the one that last reached the customer. With `other_email`, they lead to that address instead.
    pub(super) async fn routes(
        &self,
        customer: &ConversationView,
        other_email: Option<&str>,
    ) -> Result<Vec<pb::ReplyRoute>, RpcError> {
        let library = self.messages.definitions.newest();
        let taxonomy = &library.current().taxonomy;
        let conversation = customer.conversation.clone();
        let written_on = conversation.latest.map_or_default(|latest| latest.channel_type);
        let named = last_received(customer, &written_on).and_then(|event| event.properties.text("channel"));
        let mut channels: Vec<_> =
            taxonomy.channels.values().filter(|channel| CHANNEL_TYPES.contains(&channel.kind.name())).collect();
        channels.sort_by_cached_key(|channel| {
            std::cmp::Reverse((
                channel.kind.name() == written_on,
                named == Some(channel.id.as_str()),
                last_sent(customer, channel.id.as_str()).map(|send| send.decided_at),
            ))
        });
        let list = &self.messages.list;
        list.catch_up().await.map_err(ClusterError::from)?;
        let mut routes = Vec::new();
        for channel in channels {
            let other = other_email.map(|address| {
                let name = channel.address_trait().filter(|_| channel.kind == ChannelKind::Email);
                Profile {
                    traits: name.map(|name| (name.to_owned(), address.into())).into_iter().collect(),
                    ..Profile::default()
                }
            });
            let profile = other.as_ref().unwrap_or(&customer.profile);
            let Some(address) = channel.address(profile) else { continue };
            let person = CustomerRecipient { id: &customer.id, profile };
            let addresses = list.addresses_of(channel, person);
            let listed = list
                .read(move |records, hasher| hasher.listed(records, &addresses))
                .await
                .map_err(ClusterError::from)?;
            let recipient = ContactTarget { channel, person: Some(person), suppressions: &listed };
            let has_window = channel.kind == ChannelKind::Whatsapp;
            let window_end = conversation
                .whatsapp
                .as_ref()
                .filter(|(_, phone)| has_window && *phone == address)
                .map(|(at, _)| *at + WHATSAPP_WINDOW);
            let refusal = match may_contact(&ContactIntent::TRANSACTIONAL, recipient, taxonomy, &mut Vec::new()) {
                Err(reason) => reason.to_string(),
                Ok(()) if has_window && window_end <= Some(self.messages.clock.now()) => {
                    "WhatsApp allows a reply only within 24 hours of the customer's last message there".to_owned()
                }
                Ok(()) => String::new(),
            };
            routes.push(pb::ReplyRoute {
                channel: channel.id.to_string(),
                channel_type: channel.kind.name().to_owned(),
                address: address.into_owned(),
                window_end_time: window_end.map(instant::to_pb),
                refusal,
            });
        }
        Ok(routes)
    }

    /// The properties of a reply by email. It keeps the sender of the previous email, so that the customer's next one
    /// arrives too.
    pub(super) async fn email_properties(
        &self,
        customer: &ConversationView,
        channel: &str,
        sender_name: &str,
    ) -> [(&'static str, String); 5] {
        let previous = match last_sent(customer, channel) {
            Some(send) => self.messages.stored_content(&customer.id, send).await.unwrap_or_default(),
            None => pb::MessageContent::default(),
        };
        let library = self.messages.definitions.newest();
        let configured = || {
            library
                .current()
                .taxonomy
                .channels
                .get(channel)
                .and_then(|channel| self.messages.providers.sender(&channel.id, &channel.providers))
        };
        let from = Some(previous.from).filter(|from| !from.is_empty()).or_else(configured);
        let received = last_received(customer, "email");
        let property = |name| received.and_then(|event| event.properties.text(name));
        let email_id = property("email_id").unwrap_or_default();
        [
            ("from", from.map_or_default(|from| with_display_name(&from, sender_name))),
            ("reply_to", previous.reply_to),
            ("subject", reply_subject(property("subject").unwrap_or(&previous.subject))),
            ("in_reply_to", message_ids(email_id)),
            ("references", message_ids(&[property("references").unwrap_or_default(), email_id].concat())),
        ]
    }
}

fn last_received<'c>(customer: &'c ConversationView, channel_type: &str) -> Option<&'c StoredEvent> {
    let received = customer
        .events
        .iter()
        .map(|event| &**event)
        .filter(|event| channel_type_of(event) == Some(channel_type) && !is_automatic(&event.properties));
    received.max_by_key(|event| (event.occurred_at, event.number))
}

fn last_sent<'c>(customer: &'c ConversationView, channel: &str) -> Option<&'c OutboundMessage> {
    let sent = customer.sends.iter().filter(|send| {
        send.kind.channel.as_str() == channel
            && send.kind.is_to_customer()
            && !send.kind.is_reply()
            && send.counted_at().is_some()
    });
    sent.max_by_key(|send| send.counted_at())
}

/// A mailbox with another display name.
fn with_display_name(mailbox: &str, name: &str) -> String {
    let name = name.replace(|letter: char| letter.is_control() || "\"\\<>".contains(letter), " ");
    let address = mailbox.rsplit('<').next().unwrap_or_default().trim_end_matches(['>', ' ']);
    if name.trim().is_empty() { mailbox.to_owned() } else { format!("\"{}\" <{address}>", name.trim()) }
}
