//! `baton.v1.MessageService`: lists sends and takes reports about them. Those of one customer are known by the node that leads
//! the customer's shard, those of all by all.

mod content;
mod find;
mod merge;
mod opt_outs;
mod place;

use std::sync::Arc;

use baton_model::printable::one_line;
use baton_model::send::MessageStatus;
use baton_model::text_id::{ChannelId, CustomerId, JourneyId};
use baton_ports::gateway::{MessageFilter, Messages, OutcomeReport, Redelivery, ResendRequest, SendView};
use baton_wire::message;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::message_service_client::MessageServiceClient;
use tonic::{Request, Response, Status};

use crate::deadline::{CALL_MAX, Deadline};
use crate::forward::fan_out::{Whom, whole};
use crate::forward::{Way, method};
use crate::page;
use crate::request::{RequestError, check_workspace, customer, instant, note, optional, owner, wrong};
use crate::status::{Failure, answer};

/// The most bytes of the text by which a wish for a message is known. A longer one is refused.
const REQUEST_ID_BYTES_MAX: usize = 256;

/// How much is kept of what a provider said.
const DETAIL_CHARS_MAX: usize = 200;

/// The service.
pub(crate) struct MessageService {
    pub(crate) messages: Arc<dyn Messages>,
    pub(crate) way: Way,
}

#[tonic::async_trait]
impl pb::message_service_server::MessageService for MessageService {
    async fn list(
        &self,
        request: Request<pb::ListMessagesRequest>,
    ) -> Result<Response<pb::ListMessagesResponse>, Status> {
        if request.get_ref().customer_id.is_empty() {
            return answer(self.list_of_all(request)).await;
        }
        let here = |request, _, deadline| self.list_here(request, deadline);
        self.way.ask_owner(request, here, method!(MessageServiceClient::list)).await
    }

    async fn get_content(
        &self,
        request: Request<pb::GetMessageContentRequest>,
    ) -> Result<Response<pb::MessageContent>, Status> {
        let here = |request: pb::GetMessageContentRequest, customer, deadline: Deadline| async move {
            let send = request.message_id.parse().map_err(|error| wrong("message_id", error))?;
            Ok(content::to_pb(deadline.bound(self.messages.content(customer, send)).await??))
        };
        self.way.ask_owner(request, here, method!(MessageServiceClient::get_content)).await
    }

    async fn report_outcome(
        &self,
        request: Request<pb::ReportOutcomeRequest>,
    ) -> Result<Response<pb::ReportOutcomeResponse>, Status> {
        let here = |request, _, deadline: Deadline| async move {
            let reported = deadline.bound(self.messages.report(parse_report(request)?)).await?;
            reported?;
            Ok(pb::ReportOutcomeResponse {})
        };
        self.way.ask_owner(request, here, method!(MessageServiceClient::report_outcome)).await
    }

    async fn find(
        &self,
        request: Request<pb::FindMessagesRequest>,
    ) -> Result<Response<pb::FindMessagesResponse>, Status> {
        answer(async { self.find_within(request.get_ref(), Deadline::of(request.metadata(), CALL_MAX)?).await }).await
    }

    async fn get_opt_out(&self, request: Request<pb::GetOptOutRequest>) -> Result<Response<pb::OptOut>, Status> {
        self.way.decide(request, |request| self.opt_out_here(request), method!(MessageServiceClient::get_opt_out)).await
    }

    async fn set_opt_out(
        &self,
        request: Request<pb::SetOptOutRequest>,
    ) -> Result<Response<pb::SetOptOutResponse>, Status> {
        self.way
            .decide(request, |request| self.set_opt_out_here(request), method!(MessageServiceClient::set_opt_out))
            .await
    }

    async fn retry(
        &self,
        request: Request<pb::RetryMessageRequest>,
    ) -> Result<Response<pb::RetryMessageResponse>, Status> {
        let here = |request: pb::RetryMessageRequest, customer, deadline| async move {
            let retried = self.redeliver(customer, &request.message_id, true, &request.by, deadline).await?;
            let (message, already_retried) =
                retried.map_or((None, false), |(view, was)| (Some(view_to_pb(&view)), was));
            Ok(pb::RetryMessageResponse { message, already_retried })
        };
        self.way.ask_owner(request, here, method!(MessageServiceClient::retry)).await
    }

    async fn drop(
        &self,
        request: Request<pb::DropMessageRequest>,
    ) -> Result<Response<pb::DropMessageResponse>, Status> {
        let here = |request: pb::DropMessageRequest, customer, deadline| async move {
            self.redeliver(customer, &request.message_id, false, &request.by, deadline).await?;
            Ok(pb::DropMessageResponse {})
        };
        self.way.ask_owner(request, here, method!(MessageServiceClient::drop)).await
    }

    async fn resend(
        &self,
        request: Request<pb::ResendMessageRequest>,
    ) -> Result<Response<pb::ResendMessageResponse>, Status> {
        let here = |request, customer, deadline: Deadline| async move {
            let resent = deadline.bound(self.messages.resend(parse_resend(request, customer)?)).await??;
            Ok(pb::ResendMessageResponse { message: Some(view_to_pb(&resent)) })
        };
        self.way.ask_owner(request, here, method!(MessageServiceClient::resend)).await
    }
}

impl MessageService {
    async fn redeliver(
        &self,
        customer: CustomerId,
        message_id: &str,
        retry: bool,
        by: &str,
        deadline: Deadline,
    ) -> Result<Option<(SendView, bool)>, Failure> {
        let send = message_id.parse().map_err(|error| wrong("message_id", error))?;
        let request = Redelivery { customer, send, retry, by: owner(by)? };
        Ok(deadline.bound(self.messages.redeliver(request)).await??)
    }

    async fn list_here(
        &self,
        request: pb::ListMessagesRequest,
        deadline: Deadline,
    ) -> Result<pb::ListMessagesResponse, Failure> {
        let list = list_name(&request);
        let page = deadline.bound(self.messages.list(parse_filter(request, &list)?)).await??;
        let next_page_token = page.next.map(|next| page::token(&list, &place::text(next))).unwrap_or_default();
        let messages = page.sends.iter().map(view_to_pb).collect();
        Ok(pb::ListMessagesResponse { messages, next_page_token })
    }

    /// A page over all shards: each node gives its own page from the same place on.
    async fn list_of_all(
        &self,
        request: Request<pb::ListMessagesRequest>,
    ) -> Result<pb::ListMessagesResponse, Failure> {
        let deadline = Deadline::of(request.metadata(), CALL_MAX)?;
        self.way.check_leads(request.metadata())?;
        let request = request.into_inner();
        if !self.way.forwards() {
            return self.list_here(request, deadline).await;
        }
        let (list, limit) = (list_name(&request), page::size(request.page_size)?);
        let here = self.list_here(request.clone(), deadline);
        let there = method!(MessageServiceClient::list);
        let pages = whole(self.way.ask_each(Whom::Leaders, deadline, &request, here, there).await?)?;
        merge::pages(&list, limit, pages)
    }
}

pub(crate) fn view_to_pb(view: &SendView) -> pb::Message {
    pb::Message {
        shard: Some(view.shard.0),
        resend_of: view.resend_of.map(|of| of.to_string()).unwrap_or_default(),
        retried_as: view.retried_as.map(|retry| retry.to_string()).unwrap_or_default(),
        ..message::attempted_to_pb(&view.customer, &view.send, &view.attempts)
    }
}

/// The list and everything that narrows it: a token is good for nothing else.
fn list_name(request: &pb::ListMessagesRequest) -> String {
    let pb::ListMessagesRequest { customer_id, journey, channel, state, .. } = request;
    format!("messages {customer_id}\0{journey}\0{channel}\0{state}")
}

pub(crate) fn parse_filter(request: pb::ListMessagesRequest, list: &str) -> Result<MessageFilter, RequestError> {
    let pb::ListMessagesRequest { workspace, customer_id, journey, channel, state, page_size, page_token } = request;
    check_workspace(workspace)?;
    let states = [&message::STATES[..], &MessageStatus::REPORTED.map(MessageStatus::name)].concat();
    if !state.is_empty() && !states.contains(&state.as_str()) {
        return Err(wrong("state", format!("`{state}` is none: write one of {}", states.join(", "))));
    }
    Ok(MessageFilter {
        customer: optional("customer_id", &customer_id, CustomerId::new)?,
        journey: optional("journey", &journey, JourneyId::new)?,
        channel: optional("channel", &channel, ChannelId::new)?,
        state: (!state.is_empty()).then_some(state),
        after: page::place(list, &page_token)?.map(|text| place::parse(&text).ok_or_else(page::invalid)).transpose()?,
        limit: page::size(page_size)?,
    })
}

fn parse_report(request: pb::ReportOutcomeRequest) -> Result<OutcomeReport, RequestError> {
    let pb::ReportOutcomeRequest { workspace, customer_id, message_id, outcome, time, detail } = request;
    check_workspace(workspace)?;
    Ok(OutcomeReport {
        customer: customer(&customer_id)?,
        send: message_id.parse().map_err(|error| wrong("message_id", error))?,
        status: parse_outcome(outcome)?,
        at: instant("time", time)?,
        detail: one_line(&detail, DETAIL_CHARS_MAX),
    })
}

fn parse_resend(request: pb::ResendMessageRequest, customer: CustomerId) -> Result<ResendRequest, RequestError> {
    let pb::ResendMessageRequest { message_id, by, reason, request_id, .. } = request;
    if request_id.is_empty() {
        return Err(wrong("request_id", "is missing: write a text of your own, the same one if you repeat the call"));
    }
    if request_id.len() > REQUEST_ID_BYTES_MAX {
        let len = request_id.len();
        return Err(wrong("request_id", format!("has {len} bytes: write at most {REQUEST_ID_BYTES_MAX}")));
    }
    let send = message_id.parse().map_err(|error| wrong("message_id", error))?;
    Ok(ResendRequest { customer, send, request_id, by: owner(&by)?, reason: note(reason)? })
}

fn parse_outcome(outcome: i32) -> Result<MessageStatus, RequestError> {
    match message::OUTCOMES.into_iter().find(|(known, _)| i32::from(*known) == outcome) {
        Some((_, status)) => Ok(status),
        None if outcome == 0 => Err(wrong("outcome", "is missing: write one such as MESSAGE_OUTCOME_DELIVERED")),
        None => Err(wrong("outcome", format!("{outcome} is none this version knows: write 1 to 9"))),
    }
}
