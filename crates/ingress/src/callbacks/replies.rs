//! Turns each reply into an event of its customer, who is found by the references of an email, or else by its sender.

use baton_api::customers::addresses::AddressHolders;
use baton_api::internal_client::{InternalCallError, SentMessage};
use baton_api::messages::reports::OutcomeReport;
use baton_governance::destination;
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::conversation::SURVEY_ANSWER;
use baton_model::event::EventOrigin;
use baton_model::event::{Event, EventKind, MESSAGE_RECEIVED, UNVERIFIED_MESSAGE_RECEIVED};
use baton_model::ids::SendId;
use baton_model::send::MessageStatus;
use baton_model::suppression::CanonicalAddress;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::{ChannelId, CustomerId};
use baton_model::value::{EncodedFields, Fields, Value};
use baton_ports::events::{EventOutcome, IngestEvent};
use baton_provider_recipe::{InboundReply, ReplyKeyword, UnmatchedReason, bare_address};

use super::keywords::keyword;
use super::{CALL_TIMEOUT, ItemAge, ItemResult, ProviderCallbacks, retry};
use crate::holders::holders;
use crate::retries::ingest_with_retries;
use crate::surveys;

/// The stored lengths of a reply's parts. An email may quote the whole thread.
const TEXT_BYTES_MAX: usize = 8_000;
const FULL_TEXT_BYTES_MAX: usize = 16_000;
const SUBJECT_BYTES_MAX: usize = 1_000;
const FILE_NAME_BYTES_MAX: usize = 200;
const FILES_MAX: usize = 20;

/// What has become of a reply's event.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ReplyIngestion {
    New,
    Duplicate,
    Rejected,
}

impl ProviderCallbacks {
    /// Applies the replies of one webhook or email. Keywords are handled first, because they need no shard.
    pub(super) async fn apply_replies(
        &self,
        provider: &str,
        replies: Vec<InboundReply>,
        age: ItemAge,
    ) -> Result<Vec<ItemResult>, InternalCallError> {
        let known = self.providers.accounts.get(provider);
        let kind = known.map_or(ChannelKind::Email, |known| known.account.recipe.channel);
        for reply in &replies {
            self.apply_keyword(provider, kind, reply).await?;
        }
        let mut results = Vec::new();
        for mut reply in replies {
            if let Some((known, url)) = known.zip(reply.content_url.take())
                && let Some(fetcher) = &known.fetcher
            {
                let content = fetcher.fetch(url, self.providers.clock.wall_now()).await;
                let content = content.map_err(|error| InternalCallError { reason: error.to_string() })?;
                if content.and_then(|content| known.account.complete_reply(&mut reply, &content)).is_none() {
                    results.push(Err(UnmatchedReason::NoText));
                }
            }
            results.push(Box::pin(self.apply_reply(provider, kind, &reply, age)).await?);
        }
        Ok(results)
    }

    async fn apply_reply(
        &self,
        provider: &str,
        kind: ChannelKind,
        reply: &InboundReply,
        age: ItemAge,
    ) -> Result<ItemResult, InternalCallError> {
        // A mailbox may get the copies of our own emails.
        let mut own_references = reply.email_id.iter().flat_map(|id| baton_mail::reference::in_message_ids(id));
        if own_references.any(|reference| self.links.open_reference(reference).is_some()) {
            return Ok(Err(UnmatchedReason::OwnSender));
        }
        let keyword = keyword(reply, kind).map(|(_, keyword)| keyword);
        let event = event(provider, kind, reply, keyword);
        let holders = holders(&self.list, &self.calls, &sender(reply, kind)).await?;
        let own_address = self.providers.courier.sender_of(provider);
        let is_own = own_address.is_some_and(|own| bare_address(&own).eq_ignore_ascii_case(reply.from.as_str()));
        let reply_to =
            reply.reply_to.as_ref().filter(|address| **address != reply.from && (is_own || holders.is_empty()));
        let outcome = if let Some(outcome) = Box::pin(self.ingest_by_reference(reply, &event, &holders, is_own)).await?
        {
            Ok(outcome)
        } else if let Some(address) = reply_to {
            Box::pin(self.ingest_by_reply_to(reply, address, event, age)).await?
        } else if is_own {
            Err(UnmatchedReason::OwnSender)
        } else if holders.len() >= AddressHolders::MAX {
            Err(UnmatchedReason::SharedAddress)
        } else if !holders.is_empty() {
            Ok(Box::pin(self.ingest_by_sender(reply, kind, &event, holders)).await?)
        } else if keyword.is_none() {
            Box::pin(self.ingest_from_unknown_sender(reply, kind, event, age)).await?
        } else {
            Ok(ReplyIngestion::New)
        };
        if keyword == Some(ReplyKeyword::Help) && outcome != Ok(ReplyIngestion::Duplicate) {
            self.confirm_keyword(provider, reply, ReplyKeyword::Help);
        }
        Ok(match outcome {
            // A keyword has had its effect on the number.
            _ if keyword.is_some() => Ok(()),
            Ok(ReplyIngestion::Rejected) => Err(UnmatchedReason::Rejected),
            outcome => outcome.map(drop),
        })
    }

    /// Applies an email that answers a customer's message. Returns `None` if there is no such customer.
    async fn ingest_by_reference(
        &self,
        reply: &InboundReply,
        event: &Event,
        holders: &[CustomerId],
        is_own_address: bool,
    ) -> Result<Option<ReplyIngestion>, InternalCallError> {
        let answered = reply.answers.iter().find_map(|reference| self.links.open_reference(reference));
        // A pending sign-up expires, and is not the customer whom its confirmation has subscribed.
        let Some((named, send)) = answered.filter(|(named, _)| !named.is_sign_up()) else { return Ok(None) };
        let Some(customer) = retry(|| self.calls.customer(&named, CALL_TIMEOUT)).await?.id else { return Ok(None) };
        if holders.contains(&customer) {
            let outcome = self.ingest(&customer, event.clone()).await?;
            if !reply.is_automatic {
                self.report_reply(customer, send, event).await?;
            }
            return Ok(Some(outcome));
        }
        // The customer may have forwarded the email, so the sender does not speak for them. A sender who is a customer
        // keeps their own words, so that their export has them and their erasure removes them.
        match retry(|| self.calls.owner(&reply.from)).await?.filter(|owner| !owner.is_shared && !is_own_address) {
            Some(author) => self.ingest(&author.id, event.clone()).await.map(Some),
            None => self.ingest_unverified(&customer, reply, event).await.map(Some),
        }
    }

    /// Gives an email to the person in its `Reply-To`, where a contact form names its visitor. Anyone can type a
    /// customer's address into such a form.
    async fn ingest_by_reply_to(
        &self,
        reply: &InboundReply,
        address: &LookupAddress,
        event: Event,
        age: ItemAge,
    ) -> Result<Result<ReplyIngestion, UnmatchedReason>, InternalCallError> {
        let named = InboundReply { from: address.clone(), ..reply.clone() };
        let holders = AddressHolders(holders(&self.list, &self.calls, &sender(&named, ChannelKind::Email)).await?);
        match retry(|| self.calls.resolve(&holders)).await? {
            Some(owner) => self.ingest_unverified(&owner.id, reply, &event).await.map(Ok),
            None => self.ingest_from_unknown_sender(&named, ChannelKind::Email, event, age).await,
        }
    }

    async fn ingest_unverified(
        &self,
        customer: &CustomerId,
        reply: &InboundReply,
        event: &Event,
    ) -> Result<ReplyIngestion, InternalCallError> {
        let unverified = Event {
            name: UNVERIFIED_MESSAGE_RECEIVED.parse().expect("the event name is a valid constant"),
            historical: true,
            properties: event.properties.with("from", Value::from(reply.from.as_str())),
            ..event.clone()
        };
        self.ingest(customer, unverified).await
    }

    /// Gives a reply to the holder of its address who has most likely written it. A keyword goes to all of them.
    async fn ingest_by_sender(
        &self,
        reply: &InboundReply,
        kind: ChannelKind,
        event: &Event,
        holders: Vec<CustomerId>,
    ) -> Result<ReplyIngestion, InternalCallError> {
        let is_keyword = keyword(reply, kind).is_some();
        let mut authors = Vec::new();
        for customer in holders {
            authors.push((self.last_message(&customer, kind).await?, customer));
        }
        if !is_keyword
            && authors.len() > 1
            && let Some(writer) = Box::pin(self.choose_author(&authors, reply, kind, event)).await?
        {
            authors.retain(|(_, customer)| *customer == writer);
        }
        let mut outcomes = Vec::new();
        for (last, customer) in authors {
            let answered = last.filter(|_| !is_keyword && !reply.is_automatic);
            let mut event = event.clone();
            if let Some(last) = answered.as_ref().filter(|_| kind != ChannelKind::Email)
                && surveys::record_reply(&self.definitions, &self.calls, &customer, last, &event).await?
            {
                event.properties = event.properties.with(SURVEY_ANSWER, Value::Bool(true));
            }
            let outcome = self.ingest(&customer, event.clone()).await?;
            // For a duplicate, the last message may be a later one.
            if let Some(last) = answered.filter(|_| outcome == ReplyIngestion::New) {
                self.report_reply(customer, last.id, &event).await?;
            }
            outcomes.push(outcome);
        }
        let best = [ReplyIngestion::New, ReplyIngestion::Duplicate].into_iter().find(|it| outcomes.contains(it));
        Ok(best.unwrap_or(ReplyIngestion::Rejected))
    }

    /// Among customers who share an address, chooses the one who was last messaged there, or else its owner. A
    /// duplicate reply goes to the customer who already has it.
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
            let recipients = retry(|| self.calls.recipients_of(customer, last.id)).await?;
            let went_there = recipients
                .first()
                .and_then(|to| LookupAddress::new(reply.from.kind(), to))
                .is_some_and(|to| spellings.contains(&to));
            latest = latest.max(Some((went_there, last.at, customer)));
        }
        if let Some((.., customer)) = latest {
            return Ok(Some(customer.clone()));
        }
        let holders = AddressHolders(holders.iter().map(|(_, customer)| customer.clone()).collect());
        Ok(retry(|| self.calls.resolve(&holders)).await?.filter(|owner| !owner.is_shared).map(|owner| owner.id))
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

    pub(super) async fn ingest(
        &self,
        customer: &CustomerId,
        event: Event,
    ) -> Result<ReplyIngestion, InternalCallError> {
        match ingest_with_retries(&self.calls, &[&IngestEvent { customer: customer.clone(), event }]).await.pop() {
            Some(EventOutcome::Accepted(_)) => Ok(ReplyIngestion::New),
            Some(EventOutcome::Duplicate(_)) => Ok(ReplyIngestion::Duplicate),
            Some(EventOutcome::Rejected { .. }) => Ok(ReplyIngestion::Rejected),
            _ => Err(InternalCallError { reason: "a reply has not been accepted yet".to_owned() }),
        }
    }

    async fn report_reply(&self, customer: CustomerId, send: SendId, reply: &Event) -> Result<(), InternalCallError> {
        let report =
            OutcomeReport { at: reply.timestamp, ..OutcomeReport::new(customer, send, MessageStatus::Replied) };
        self.record(Some(report)).await.map(drop)
    }
}

pub(super) fn sender(reply: &InboundReply, kind: ChannelKind) -> CanonicalAddress {
    let text = reply.from.as_str();
    match reply.from.kind() {
        AddressKind::Phone => destination::international(kind, text),
        AddressKind::Email => destination::from_address(kind, text, &Fields::new(), None)
            .map_or(CanonicalAddress { kind, text: text.to_owned() }, |it| it.address),
    }
}

fn event(provider: &str, kind: ChannelKind, reply: &InboundReply, keyword: Option<ReplyKeyword>) -> Event {
    let too_long = Some(&reply.text).filter(|text| text.len() > TEXT_BYTES_MAX);
    let texts = [
        ("type", Some(kind.name().to_owned())),
        ("provider", Some(provider.to_owned())),
        ("text", Some(cut(&reply.text, TEXT_BYTES_MAX))),
        ("full_text", reply.full_text.as_ref().or(too_long).map(|text| cut(text, FULL_TEXT_BYTES_MAX))),
        ("subject", reply.subject.as_ref().map(|subject| cut(subject, SUBJECT_BYTES_MAX))),
        ("payload", reply.payload.as_ref().map(|payload| cut(payload, TEXT_BYTES_MAX))),
        ("email_id", reply.email_id.clone()),
        ("references", reply.references.clone()),
        ("keyword", keyword.map(|keyword| keyword.name().to_owned())),
    ];
    let files = reply.attachments.iter().take(FILES_MAX).map(|name| Value::String(cut(name, FILE_NAME_BYTES_MAX)));
    let others = [
        ("attachments", (!reply.attachments.is_empty()).then(|| Value::List(files.collect()))),
        ("automatic", reply.is_automatic.then_some(Value::Bool(true))),
    ];
    let properties = texts.into_iter().map(|(name, text)| (name, text.map(Value::String))).chain(others);
    Event {
        message_id: format!("reply {}", reply.id)
            .parse()
            .expect("the id is short enough and has only valid characters"),
        former_message_id: None,
        origin: Some(EventOrigin::Recipient),
        kind: EventKind::Track,
        name: MESSAGE_RECEIVED.parse().expect("the event name is a valid constant"),
        client_timestamp: None,
        timestamp: reply.at,
        sent_at: None,
        historical: false,
        properties: properties.filter_map(|(name, value)| Some((name.to_owned(), value?))).collect(),
        context: EncodedFields::default(),
        traits: Fields::new(),
    }
}

/// Shortens a text that is too long, and ends it with an ellipsis.
fn cut(text: &str, bytes_max: usize) -> String {
    if text.len() <= bytes_max {
        return text.to_owned();
    }
    format!("{}…", &text[..text.floor_char_boundary(bytes_max - '…'.len_utf8())])
}
