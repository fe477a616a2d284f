//! Handles replies from customers. A keyword such as STOP applies to the phone number, and every reply becomes an event
//! of the customer who has the address.

use std::sync::Arc;

use baton_api::customers::addresses::AddressHolders;
use baton_api::internal_client::{InternalCallError, SentMessage};
use baton_api::messages::opt_outs::OptOutRequest;
use baton_api::messages::reports::OutcomeReport;
use baton_delivery::providers::{RecipeAccount, standalone_delivery};
use baton_governance::destination;
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::conversation::SURVEY_ANSWER;
use baton_model::event::{Event, EventKind, MESSAGE_RECEIVED};
use baton_model::opt_out::OptOutNumber;
use baton_model::redaction::redact_provider_response;
use baton_model::send::MessageStatus;
use baton_model::suppression::CanonicalAddress;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::{ChannelId, CustomerId};
use baton_model::value::{EncodedFields, Fields, Value};
use baton_ports::channel::{ProviderOutcome, RenderedMessage, ShortMessage};
use baton_ports::events::{EventOutcome, IngestEvent};
use baton_provider_recipe::{InboundReply, ReplyKeyword};

use super::{ProviderCallbacks, retry};
use crate::holders::holders;
use crate::retries::ingest_with_retries;
use crate::surveys;

/// The stored length of a reply's text and subject. An email may quote the whole thread.
const TEXT_BYTES_MAX: usize = 8_000;
const SUBJECT_BYTES_MAX: usize = 1_000;

impl ProviderCallbacks {
    /// Applies the replies of one webhook. Keywords are handled first, because they need no shard.
    pub(super) async fn apply_replies(
        &self,
        provider: &str,
        known: &RecipeAccount,
        replies: &[InboundReply],
    ) -> Result<(), InternalCallError> {
        let kind = known.account.recipe.channel;
        for reply in replies {
            if let Some((number, keyword @ (ReplyKeyword::Stop | ReplyKeyword::Start))) = keyword(reply, kind) {
                let by = provider.parse().map_err(|error| InternalCallError { reason: format!("{error}") })?;
                let request = OptOutRequest {
                    number,
                    is_stopped: keyword == ReplyKeyword::Stop,
                    at: reply.at,
                    by,
                    id: Some(format!("reply {}", reply.id)),
                };
                if retry(|| self.calls.set_opt_out(request.clone())).await? {
                    self.confirm_keyword(provider, known, reply, keyword);
                }
            }
        }
        for reply in replies {
            let keyword = keyword(reply, kind).map(|(_, keyword)| keyword);
            let customers = holders(&self.list, &self.calls, &sender(reply, kind)).await?;
            // An address that so many customers share identifies none of them.
            let customers = if customers.len() < AddressHolders::MAX { customers } else { Vec::new() };
            let mut is_new = customers.is_empty();
            let mut authors = Vec::new();
            for customer in customers {
                authors.push((self.last_message(&customer, kind).await?, customer));
            }
            let event = event(provider, kind, reply, keyword);
            if keyword.is_none()
                && authors.len() > 1
                && let Some(writer) = Box::pin(self.choose_author(&authors, reply, kind, &event)).await?
            {
                authors.retain(|(_, customer)| *customer == writer);
            }
            for (last, customer) in authors {
                let replied_to = last.filter(|_| keyword.is_none() && !reply.is_automatic);
                is_new |= self.ingest_reply(customer, event.clone(), kind, replied_to).await?;
            }
            if keyword == Some(ReplyKeyword::Help) && is_new {
                self.confirm_keyword(provider, known, reply, ReplyKeyword::Help);
            }
        }
        Ok(())
    }

    /// Among customers who share an address, chooses the one who was last messaged there. A duplicate reply goes to the
    /// customer who already has it.
    async fn choose_author(
        &self,
        holders: &[(Option<SentMessage>, CustomerId)],
        reply: &InboundReply,
        kind: ChannelKind,
        event: &Event,
    ) -> Result<Option<CustomerId>, InternalCallError> {
        let spellings = destination::spellings(&sender(reply, kind));
        let mut latest = None;
        for (last, customer) in holders {
            let Some(last) = last else { continue };
            if retry(|| self.calls.has_recent_event(customer, event.message_id.as_str())).await? {
                return Ok(Some(customer.clone()));
            }
            let recipient = retry(|| self.calls.recipient_of(customer, last.id)).await?;
            let went_there = recipient
                .and_then(|to| LookupAddress::new(reply.from.kind(), &to))
                .is_some_and(|to| spellings.contains(&to));
            latest = latest.max(Some((went_there, last.at, customer)));
        }
        Ok(latest.map(|(.., customer)| customer.clone()))
    }

    /// The latest message that went to a customer on a channel of that type.
    async fn last_message(
        &self,
        customer: &CustomerId,
        kind: ChannelKind,
    ) -> Result<Option<SentMessage>, InternalCallError> {
        let library = self.definitions.newest();
        let channels = library.current().taxonomy.channels.values().filter(|channel| channel.kind == kind);
        let channels: Vec<ChannelId> = channels.map(|channel| channel.id.clone()).collect();

        let sent = retry(|| self.calls.sent_messages(customer)).await?;
        Ok(sent.into_iter().find(|one| {
            let step = || {
                library.load(one.version).ok().and_then(|_| library.message_step(one.version, &one.journey, &one.step))
            };
            channels.contains(&one.channel) && step().is_none_or(|step| step.to.is_none())
        }))
    }

    /// Ingests `event` as the customer's reply to their `last` message. Returns `false` for a duplicate.
    async fn ingest_reply(
        &self,
        customer: CustomerId,
        mut event: Event,
        kind: ChannelKind,
        last: Option<SentMessage>,
    ) -> Result<bool, InternalCallError> {
        if let Some(last) = last.as_ref().filter(|_| kind != ChannelKind::Email)
            && surveys::record_reply(&self.definitions, &self.calls, &customer, last, &event).await?
        {
            event.properties = event.properties.with(SURVEY_ANSWER, Value::Bool(true));
        }
        let at = event.timestamp;
        match ingest_with_retries(&self.calls, &[&IngestEvent { customer: customer.clone(), event }]).await.pop() {
            Some(EventOutcome::Accepted(_)) => {}
            Some(EventOutcome::Duplicate | EventOutcome::Rejected { .. }) => return Ok(false),
            _ => return Err(InternalCallError { reason: "a reply has not been accepted yet".to_owned() }),
        }
        if let Some(last) = last {
            let report = OutcomeReport { at, ..OutcomeReport::new(customer, last.id, MessageStatus::Replied) };
            retry(|| self.calls.report(report.clone())).await?;
        }
        Ok(true)
    }

    /// Replies to a keyword, unless the provider already has. Makes one attempt in the background, even if the number
    /// has just opted out.
    fn confirm_keyword(&self, provider: &str, known: &RecipeAccount, reply: &InboundReply, keyword: ReplyKeyword) {
        let Some(text) = known.confirmation(keyword).filter(|_| !reply.is_confirmed) else { return };
        let note = ShortMessage {
            to: format!("+{}", reply.from.as_str()),
            title: None,
            body: text.to_owned(),
            data: Fields::new(),
            hosted_template: None,
        };
        let delivery = standalone_delivery(RenderedMessage::Note(note), &*self.providers.clock);
        let courier = Arc::clone(&self.providers.courier);
        let names = [provider.to_owned()];
        tokio::spawn(async move {
            let outcome = courier.attempt(&delivery.channel.clone(), &names, delivery).await.outcome;
            if !matches!(outcome, ProviderOutcome::Accepted { .. }) {
                let response = redact_provider_response(outcome.reason());
                tracing::warn!(
                    provider = names[0],
                    keyword = keyword.name(),
                    answer = response,
                    "cannot send the confirmation for a keyword reply"
                );
            }
        });
    }
}

/// Returns the sender's number and the keyword, if the reply is a keyword from a phone number.
fn keyword(reply: &InboundReply, kind: ChannelKind) -> Option<(OptOutNumber, ReplyKeyword)> {
    OptOutNumber::new(kind, reply.from.as_str()).zip(reply.keyword)
}

fn sender(reply: &InboundReply, kind: ChannelKind) -> CanonicalAddress {
    let text = reply.from.as_str();
    match reply.from.kind() {
        AddressKind::Phone => destination::international(kind, text),
        AddressKind::Email => destination::from_address(kind, text, &Fields::new(), None)
            .map_or(CanonicalAddress { kind, text: text.to_owned() }, |it| it.address),
    }
}

fn event(provider: &str, kind: ChannelKind, reply: &InboundReply, keyword: Option<ReplyKeyword>) -> Event {
    let cut = |text: &'_ str, bytes_max| text[..text.floor_char_boundary(bytes_max)].to_owned();
    let properties = [
        ("type", Some(kind.name().to_owned())),
        ("provider", Some(provider.to_owned())),
        ("text", Some(cut(&reply.text, TEXT_BYTES_MAX))),
        ("subject", reply.subject.as_ref().map(|subject| cut(subject, SUBJECT_BYTES_MAX))),
        ("payload", reply.payload.as_ref().map(|payload| cut(payload, TEXT_BYTES_MAX))),
        ("email_id", reply.email_id.clone()),
        ("references", reply.references.clone()),
        ("keyword", keyword.map(|keyword| keyword.name().to_owned())),
    ];
    Event {
        message_id: format!("reply {}", reply.id)
            .parse()
            .expect("the id is short enough and has only valid characters"),
        former_message_id: None,
        kind: EventKind::Track,
        name: MESSAGE_RECEIVED.parse().expect("the event name is a valid constant"),
        client_timestamp: None,
        timestamp: reply.at,
        sent_at: None,
        historical: false,
        properties: properties
            .into_iter()
            .filter_map(|(name, text)| Some((name.to_owned(), Value::String(text?))))
            .chain(reply.is_automatic.then(|| ("automatic".to_owned(), Value::Bool(true))))
            .collect(),
        context: EncodedFields::default(),
        traits: Fields::new(),
    }
}
