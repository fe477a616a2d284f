//! The internal calls about messages and opt-outs, such as those for providers' webhooks.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_model::ids::{DefinitionsVersion, SendId};
use baton_model::send::MessageStatus;
use baton_model::text_id::{ChannelId, CustomerId, JourneyId, PurposeId, StepId};
use baton_model::tracking::StoredChoice;
use baton_ports::events::{EventOutcome, IngestEvent, ParkedEventPolicy};
use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::customer_service_server::CustomerService as _;
use baton_wire::pb::v1::message_service_server::MessageService as _;
use baton_wire::{instant, message};
use tonic::{Code, Request, Status};

use super::{InternalCallError, InternalClient};
use crate::customers::addresses::INTERNAL_CALL_MAX;
use crate::messages::opt_outs::OptOutRequest;
use crate::messages::reports::OutcomeReport;

/// How long one call may take.
const CALL_MAX: Duration = Duration::from_secs(3);

/// A message that has gone out.
#[derive(Debug, Clone)]
pub struct SentMessage {
    /// Its id.
    pub id: SendId,
    /// The documents that it was decided under.
    pub version: DefinitionsVersion,
    /// Its journey.
    pub journey: JourneyId,
    /// Its step.
    pub step: StepId,
    /// Its channel.
    pub channel: ChannelId,
    /// When it went out.
    pub at: jiff::Timestamp,
}

/// The sends by provider and id, and why others may be missing.
#[derive(Default)]
pub(crate) struct ProviderIdMatches {
    sends: BTreeMap<(String, String), (CustomerId, SendId)>,
    error: Option<InternalCallError>,
}

impl InternalClient {
    /// Records a delivery report. Returns `false` if no such message was sent.
    pub async fn report(&self, report: OutcomeReport) -> Result<bool, InternalCallError> {
        let OutcomeReport { customer, send, status, at, detail, origin } = report;
        let Some((outcome, _)) = message::OUTCOMES.into_iter().find(|(_, known)| *known == status) else {
            return Ok(false);
        };
        let customer_id = customer.to_string();
        let message_id = send.to_string();
        let time = at.map(instant::to_pb);
        let request = pb::ReportOutcomeRequest {
            workspace: 0,
            customer_id,
            message_id,
            outcome: outcome.into(),
            time,
            detail,
            recipients: origin.recipients,
            user_agent: origin.user_agent,
            machine: origin.is_machine,
            suspected: origin.is_suspected,
            stored_choice: match origin.stored_choice {
                None => pb::StoredChoice::Unspecified,
                Some(StoredChoice::Topic) => pb::StoredChoice::Topic,
                Some(StoredChoice::Channel) => pb::StoredChoice::Channel,
            }
            .into(),
        };
        match self.messages.report_outcome(with_timeout(request)).await {
            Ok(_) => Ok(true),
            Err(status) if matches!(status.code(), Code::NotFound | Code::InvalidArgument) => Ok(false),
            Err(status) => Err(status.into()),
        }
    }

    /// Acts on a verified report whose message the cluster does not have, because it was lost with the old cluster or
    /// has expired. Returns whether the report had an effect.
    pub async fn report_without_message(&self, report: &OutcomeReport) -> Result<bool, InternalCallError> {
        let statements = self.messages.statements_for_recipients(report);
        if !statements.is_empty() {
            let written = self.messages.list.write_statements(statements).await;
            return written.map(|_| true).map_err(|error| InternalCallError { reason: error.to_string() });
        }
        if report.status != MessageStatus::Complained {
            return Ok(false);
        }
        // The address is not known. Marketing can stop at all of the customer's addresses, but receipts must not.
        let opt_out = IngestEvent { customer: report.customer.clone(), event: self.messages.email_opt_out(report) };
        match self.ingest(vec![opt_out], ParkedEventPolicy::Store, INTERNAL_CALL_MAX).await.pop() {
            Some(EventOutcome::Accepted(_) | EventOutcome::Duplicate(_)) => Ok(true),
            Some(EventOutcome::Rejected { .. }) => Ok(false),
            _ => Err(InternalCallError { reason: "the customer's shard is unavailable".to_owned() }),
        }
    }

    /// Whether the customer grants a purpose now.
    pub async fn has_consent(&self, customer: &CustomerId, purpose: &PurposeId) -> Result<bool, InternalCallError> {
        let request = pb::GetCustomerRequest { customer_id: customer.to_string(), ..Default::default() };
        match self.customers.get(with_timeout(request)).await {
            Ok(known) => Ok(baton_wire::profile::grants(known.get_ref(), purpose)),
            Err(status) if status.code() == Code::NotFound => Ok(false),
            Err(status) => Err(status.into()),
        }
    }

    /// The sends that a provider knows by these ids.
    pub async fn sends_of(
        &self,
        provider: &str,
        ids: &[String],
    ) -> Result<BTreeMap<String, (CustomerId, SendId)>, InternalCallError> {
        let mut all = BTreeMap::new();
        if ids.is_empty() {
            return Ok(all);
        }
        let keys: Vec<_> = ids.iter().map(|id| (provider.to_owned(), id.clone())).collect();
        let found = self.provider_ids.get(keys.clone(), |keys| self.find_sends(keys)).await;
        for key in keys {
            match (found.sends.get(&key), &found.error) {
                (None, Some(error)) => return Err(error.clone()),
                (send, _) => all.extend(send.map(|send| (key.1, send.clone()))),
            }
        }
        Ok(all)
    }

    async fn find_sends(&self, keys: Vec<(String, String)>) -> ProviderIdMatches {
        let mut all = ProviderIdMatches::default();
        let pages: Vec<_> =
            keys.chunk_by(|one, next| one.0 == next.0).flat_map(|keys| keys.chunks(PAGE_SIZE_MAX)).collect();
        for page in pages {
            let provider_ids = page.iter().map(|(_, id)| id.clone()).collect();
            let request = pb::FindMessagesRequest { workspace: 0, provider: page[0].0.clone(), provider_ids };
            let (found, searched) = self.messages.find_reachable(&request).await;
            all.error = all.error.or(searched.err().map(|error| InternalCallError { reason: error.to_string() }));
            all.sends.extend(found.messages.into_iter().filter_map(|one| {
                Some((
                    (request.provider.clone(), one.provider_id),
                    (one.customer_id.parse().ok()?, one.message_id.parse().ok()?),
                ))
            }));
        }
        all
    }

    /// A customer's recent messages that have gone out, newest first. Empty if there is no such customer.
    pub async fn sent_messages(&self, customer: &CustomerId) -> Result<Vec<SentMessage>, InternalCallError> {
        let request = pb::ListMessagesRequest { customer_id: customer.to_string(), ..Default::default() };
        let messages = match self.messages.list(with_timeout(request)).await {
            Ok(listed) => listed.into_inner().messages,
            Err(status) if status.code() == Code::NotFound => Vec::new(),
            Err(status) => return Err(status.into()),
        };
        let sent = messages.into_iter().filter(|one| matches!(one.state.as_str(), "accepted" | "unknown"));
        Ok(sent.filter_map(|one| as_sent(&one)).collect())
    }

    /// The address to which a message went, followed by those of its copies. Empty if they are no longer known.
    pub async fn recipients_of(&self, customer: &CustomerId, send: SendId) -> Result<Vec<String>, InternalCallError> {
        let Some(pb::MessageContent { to, extras, .. }) = self.content_of(customer, send).await? else {
            return Ok(Vec::new());
        };
        let pb::EmailExtras { cc, bcc, .. } = extras.unwrap_or_default();
        Ok([vec![to], cc, bcc].concat())
    }

    /// The content of a message, with test links in the place of its signed ones. `None` if it is no longer known.
    pub async fn content_of(
        &self,
        customer: &CustomerId,
        send: SendId,
    ) -> Result<Option<pb::MessageContent>, InternalCallError> {
        let request = pb::GetMessageContentRequest {
            workspace: 0,
            customer_id: customer.to_string(),
            message_id: send.to_string(),
        };
        match self.messages.get_content(with_timeout(request)).await {
            Ok(content) => Ok(Some(content.into_inner())),
            Err(status) if matches!(status.code(), Code::NotFound | Code::InvalidArgument) => Ok(None),
            Err(status) => Err(status.into()),
        }
    }

    /// Whether the first page of a customer's timeline has the event.
    pub async fn has_recent_event(&self, customer: &CustomerId, message_id: &str) -> Result<bool, InternalCallError> {
        let request = pb::TimelineRequest { customer_id: customer.to_string(), ..Default::default() };
        match self.customers.timeline(with_timeout(request)).await {
            Ok(timeline) => Ok(timeline
                .into_inner()
                .entries
                .into_iter()
                .filter_map(|entry| entry.event)
                .any(|event| event.message_id == message_id)),
            Err(status) if status.code() == Code::NotFound => Ok(false),
            Err(status) => Err(status.into()),
        }
    }

    /// The message of a link, if it is still kept. Its recipient can have it before its outcome is recorded.
    pub async fn sent_message(
        &self,
        customer: &CustomerId,
        send: SendId,
    ) -> Result<Option<SentMessage>, InternalCallError> {
        let mut request = pb::ListMessagesRequest { customer_id: customer.to_string(), ..Default::default() };
        loop {
            let page = match self.messages.list(with_timeout(request.clone())).await {
                Ok(listed) => listed.into_inner(),
                Err(status) if status.code() == Code::NotFound => return Ok(None),
                Err(status) => return Err(status.into()),
            };
            let found = page.messages.iter().filter_map(as_sent).find(|one| one.id == send);
            if found.is_some() || page.next_page_token.is_empty() {
                return Ok(found);
            }
            request.page_token = page.next_page_token;
        }
    }

    /// Records a STOP or a START for a number. Returns whether that changed the number's state.
    pub async fn set_opt_out(&self, request: OptOutRequest) -> Result<bool, InternalCallError> {
        let OptOutRequest { number, is_stopped, at, by, id } = request;
        let opt_out = Some(pb::OptOut { stopped: is_stopped, time: at.map(instant::to_pb), by: by.to_string() });
        // The parser strips the `00` again. Without the prefix, it could strip zeros of the number itself.
        let channel_type = number.kind().name().to_owned();
        let phone = format!("00{}", number.digits());
        let request = pb::SetOptOutRequest { workspace: 0, channel_type, phone, opt_out, id: id.unwrap_or_default() };
        Ok(self.messages.set_opt_out(with_timeout(request)).await?.into_inner().changed)
    }
}

impl From<Status> for InternalCallError {
    fn from(status: Status) -> Self {
        Self { reason: status.message().to_owned() }
    }
}

/// Wraps the message of an internal call in a request with a deadline.
pub fn with_timeout<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(CALL_MAX);
    request
}

fn as_sent(message: &pb::Message) -> Option<SentMessage> {
    Some(SentMessage {
        id: message.id.parse().ok()?,
        version: DefinitionsVersion(message.definitions_version),
        journey: message.journey.parse().ok()?,
        step: message.step.parse().ok()?,
        channel: message.channel.parse().ok()?,
        at: instant::from_pb(message.state_time.or(message.decide_time)?).ok()?,
    })
}
