//! Lists sends (outgoing messages): those of one customer, newest first, or those of all customers, shard by shard.

use baton_actors::WaitingSendGroup;
use baton_customer::SectionSet;
use baton_governance::SendLedger;
use baton_model::attempt_summary::AttemptSummary;
use baton_model::ids::{SendId, ShardId};
use baton_model::send::{MessageStatus, OutboundMessage, SendState};
use baton_model::text_id::{ChannelId, CustomerId, JourneyId};
use baton_ports::errors::QueryError;
use baton_ports::record_store::Records;
use baton_rpc::deadline::CALL_TIMEOUT_MAX;
use baton_rpc::request::{RequestError, check_workspace, invalid_field, parse_optional_id};
use baton_rpc::status::RpcError;
use baton_rpc::{method, page, sharded_list};
use baton_storage::records::{CustomerScan, ReadRowError, ScanDetail, attempts, load_customer_lazily};
use baton_wire::message;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::message_service_client::MessageServiceClient;
use baton_worker::customers::no_customer;
use jiff::Timestamp;
use tonic::Request;

use super::cursor::MessageCursor;
use super::{MessageService, cursor, merge};
use crate::not_found::no_message;
use crate::{led_shards, string_or_empty};

/// A send, with the ids of the send that it repeats and of its latest retry.
pub(crate) struct ListedSend {
    pub(crate) send: OutboundMessage,
    resend_of: Option<SendId>,
    retried_as: Option<SendId>,
}

/// Which sends to list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MessageFilter {
    /// Only the sends of this customer. Without one, every shard is scanned.
    pub(crate) customer: Option<CustomerId>,
    /// Only those of this journey.
    pub(crate) journey: Option<JourneyId>,
    /// Only those on this channel.
    pub(crate) channel: Option<ChannelId>,
    /// Only those in this state, such as `deferred`, or with this report, such as `bounced`.
    pub(crate) state: Option<String>,
    /// Where the last page ended.
    after: Option<MessageCursor>,
    /// The most sends of one page.
    pub(crate) limit: usize,
}

/// Sends in order, and where the next page begins if there is one.
type MessagePage = (Vec<SendView>, Option<MessageCursor>);

/// One send with its customer.
pub(crate) struct SendView {
    shard: ShardId,
    customer: CustomerId,
    listed: ListedSend,
    /// Oldest first.
    pub(crate) attempts: Vec<AttemptSummary>,
}

impl SendView {
    pub(crate) fn to_pb(&self) -> pb::Message {
        let ListedSend { send, resend_of, retried_as } = &self.listed;
        pb::Message {
            shard: Some(self.shard.0),
            resend_of: string_or_empty(*resend_of),
            retried_as: string_or_empty(*retried_as),
            ..message::attempted_to_pb(&self.customer, send, &self.attempts)
        }
    }
}

impl MessageService {
    /// One send of a customer, if there is one.
    pub(super) async fn send_view(&self, customer: &CustomerId, send: SendId) -> Result<Option<SendView>, QueryError> {
        let shard = self.customers.shard_of(customer);
        let id = customer.clone();
        let read = move |records: &dyn Records| {
            let Some(known) = load_customer_lazily(records, &id)? else { return Ok(Vec::new()) };
            let ledger = known.sections().ledger;
            load_views(
                records,
                shard,
                &id,
                ledger.get(send).map(|send| listed_send(ledger, send)).into_iter().collect(),
            )
        };
        Ok(self.customers.read(customer, read).await?.pop())
    }

    pub(super) async fn get_here(&self, customer: &CustomerId, send: SendId) -> Result<pb::Message, QueryError> {
        let mut view = self.send_view(customer, send).await?.ok_or_else(|| no_message(send))?;
        view.attempts.extend(why_waiting(&self.providers.waiting.all(), &view.listed.send, self.clock.now()));
        Ok(view.to_pb())
    }

    /// Returns a page over all shards, by merging the pages that all nodes read from the same cursor.
    pub(super) async fn list_across_shards(
        &self,
        request: Request<pb::ListMessagesRequest>,
    ) -> Result<pb::ListMessagesResponse, RpcError> {
        let deadline = self.forwarder.deadline_as_leader(request.metadata(), CALL_TIMEOUT_MAX)?;
        let request = request.into_inner();
        let list = list_name(&request);
        let limit = page::size(request.page_size)?;
        let initial_count = self.system.topology().initial_shard_count();
        let here = self.list_here(request.clone());
        let there = method!(MessageServiceClient::list);
        self.forwarder
            .query_all_leaders(deadline, &request, here, there, |pages| {
                merge::pages(&list, limit, initial_count, pages)
            })
            .await
    }

    pub(super) async fn list_here(
        &self,
        request: pb::ListMessagesRequest,
    ) -> Result<pb::ListMessagesResponse, RpcError> {
        let list = list_name(&request);
        let (mut sends, next) = self.stored_messages(parse_filter(request, &list)?).await?;
        let waiting = self.providers.waiting.all();
        let now = self.clock.now();
        for view in &mut sends {
            view.attempts.extend(why_waiting(&waiting, &view.listed.send, now));
        }
        let next_page_token = next.map_or_default(|next| page::encode_token(&list, &cursor::encode(next)));
        Ok(pb::ListMessagesResponse { messages: sends.iter().map(SendView::to_pb).collect(), next_page_token })
    }

    async fn stored_messages(&self, filter: MessageFilter) -> Result<MessagePage, QueryError> {
        let Some(customer) = &filter.customer else {
            let initial_count = self.system.topology().initial_shard_count();
            let by_id = |view: &SendView| cursor_by_id(view, initial_count);
            return Ok(truncate_to_page(self.scan_led_shards(&filter).await?, filter.limit, by_id));
        };
        Ok(truncate_to_page(self.sends_of(customer, &filter).await?, filter.limit, cursor_by_time))
    }

    async fn sends_of(&self, customer: &CustomerId, filter: &MessageFilter) -> Result<Vec<SendView>, QueryError> {
        let shard = self.customers.shard_of(customer);
        let id = customer.clone();
        let filter = filter.clone();
        let read = move |records: &dyn Records| {
            let Some(known) = load_customer_lazily(records, &id)? else { return Ok(None) };
            let mut sends = matching(known.sections().ledger, &filter);
            sends.sort_unstable_by_key(|found| std::cmp::Reverse((found.send.decided_at, found.send.id)));
            if let Some(MessageCursor::ByTime(at, after)) = filter.after {
                sends.retain(|ListedSend { send, .. }| (send.decided_at, send.id) < (at, after));
            }
            sends.truncate(filter.limit + 1);
            load_views(records, shard, &id, sends).map(Some)
        };
        self.customers.read(customer, read).await?.ok_or_else(|| no_customer(customer))
    }

    /// Scans the shards that this node leads until it has one send more than fits on a page.
    async fn scan_led_shards(&self, filter: &MessageFilter) -> Result<Vec<SendView>, QueryError> {
        let after = match &filter.after {
            Some(MessageCursor::ById(shard, customer, send)) => Some((*shard, customer.clone(), *send)),
            Some(MessageCursor::ByTime(..)) | None => None,
        };
        let first_shard = after.as_ref().map_or(ShardId(0), |(shard, _, _)| *shard);
        let mut sends = Vec::new();
        for (initial, shards) in led_shards::by_initial_shard(&self.customers, first_shard)? {
            let wanted = filter.limit + 1 - sends.len();
            if wanted == 0 {
                break;
            }
            let mut group: Vec<SendView> = Vec::new();
            for served in shards {
                let shard = served.shard;
                let filter = filter.clone();
                let after =
                    after.clone().filter(|(after, _, _)| *after == initial).map(|(_, customer, send)| (customer, send));
                let read = move |records: &dyn Records| scan_shard(records, shard, &filter, after.as_ref(), wanted);
                group.extend(served.scan(read).await?);
                // The sort is stable, so each customer's sends stay in the order of their ids.
                group.sort_by(|one, other| one.customer.cmp(&other.customer));
                group.truncate(wanted);
            }
            sends.extend(group);
        }
        Ok(sends)
    }
}

/// Returns the first `wanted` matching sends of a shard after a cursor.
fn scan_shard(
    records: &dyn Records,
    shard: ShardId,
    filter: &MessageFilter,
    after: Option<&(CustomerId, SendId)>,
    wanted: usize,
) -> Result<Vec<SendView>, ReadRowError> {
    let mut found = Vec::new();
    let mut left = wanted;
    let last = after.map(|(customer, _)| customer);
    let unfinished = last.and_then(|id| load_customer_lazily(records, id).transpose());
    let others = CustomerScan::new(records, last, ScanDetail::State).reading(SectionSet::LEDGER);
    for customer in unfinished.into_iter().chain(others) {
        let customer = customer?;
        let mut sends = matching(customer.sections().ledger, filter);
        if let Some((_, after)) = after.filter(|(id, _)| id == customer.id()) {
            sends.retain(|found| found.send.id > *after);
        }
        sends.sort_unstable_by_key(|found| found.send.id);
        sends.truncate(left);
        left -= sends.len();
        if !sends.is_empty() {
            found.push((customer.id().clone(), sends));
        }
        if left == 0 {
            break;
        }
    }
    let mut all = Vec::new();
    for (customer, sends) in found {
        all.extend(load_views(records, shard, &customer, sends)?);
    }
    Ok(all)
}

/// Returns a customer's sends that match the filter.
pub(crate) fn matching(ledger: &SendLedger, filter: &MessageFilter) -> Vec<ListedSend> {
    let report = MessageStatus::REPORTED.into_iter().find(|status| filter.state.as_deref() == Some(status.name()));
    let wanted = |send: &OutboundMessage| {
        let journey = filter.journey.as_ref().is_none_or(|journey| *journey == send.kind.journey);
        let channel = filter.channel.as_ref().is_none_or(|channel| *channel == send.kind.channel);
        let state = filter.state.as_ref().is_none_or(|state| *state == send.state.name());
        journey && channel && (state || report.is_some_and(|status| send.reached_at(status).is_some()))
    };
    ledger.sends().iter().filter(wanted).map(|send| listed_send(ledger, send)).collect()
}

fn listed_send(ledger: &SendLedger, send: OutboundMessage) -> ListedSend {
    let resend_of = ledger.detached().get(&send.id).map(|resend| resend.origin).filter(|of| *of != send.id);
    ListedSend { resend_of, retried_as: ledger.last_retry(send.id).map(|retry| retry.id), send }
}

/// Loads the delivery attempts of the sends.
pub(crate) fn load_views(
    records: &dyn Records,
    shard: ShardId,
    customer: &CustomerId,
    sends: Vec<ListedSend>,
) -> Result<Vec<SendView>, ReadRowError> {
    let mut attempts = attempts(records, customer, sends.iter().map(|found| &found.send))?;
    let view = |found: ListedSend| {
        let attempts = attempts.remove(&found.send.id).unwrap_or_default();
        SendView { shard, customer: customer.clone(), listed: found, attempts }
    };
    Ok(sends.into_iter().map(view).collect())
}

/// Cuts the sends to one page, and returns a cursor if any were cut off.
fn truncate_to_page(
    mut sends: Vec<SendView>,
    limit: usize,
    cursor: impl Fn(&SendView) -> MessageCursor,
) -> MessagePage {
    let fitting = merge::count_fitting(sends.iter().map(|view| view.attempts.len())).min(limit);
    let more = sends.len() > fitting;
    sends.truncate(fitting);
    let next = sends.last().filter(|_| more).map(cursor);
    (sends, next)
}

fn cursor_by_id(view: &SendView, initial_count: u32) -> MessageCursor {
    let initial = sharded_list::initial_shard(&view.customer, initial_count);
    MessageCursor::ById(initial, view.customer.clone(), view.listed.send.id)
}

fn cursor_by_time(view: &SendView) -> MessageCursor {
    MessageCursor::ByTime(view.listed.send.decided_at, view.listed.send.id)
}

/// Why a send waits for admission. That is not stored, so it is taken from what the queues here last reported.
pub(crate) fn why_waiting(
    waiting: &[WaitingSendGroup],
    send: &OutboundMessage,
    now: Timestamp,
) -> Option<AttemptSummary> {
    let is_its =
        |it: &&WaitingSendGroup| it.channel.as_ref() == Some(&send.kind.channel) && it.category == send.kind.category;
    let obstacle = &waiting.iter().find(is_its).filter(|_| matches!(send.state, SendState::Released { .. }))?.obstacle;
    let provider = obstacle.provider.clone().unwrap_or_default();
    let response = obstacle.reason.clone();
    Some(AttemptSummary { at: now, provider, outcome: AttemptSummary::NOT_ASKED, response, count: 1 })
}

/// Returns the scope of page tokens. It includes the filters, so a token is not valid for another list.
fn list_name(request: &pb::ListMessagesRequest) -> String {
    let pb::ListMessagesRequest { customer_id, journey, channel, state, .. } = request;
    format!("messages {customer_id}\0{journey}\0{channel}\0{state}")
}

pub(crate) fn parse_filter(request: pb::ListMessagesRequest, list: &str) -> Result<MessageFilter, RequestError> {
    let pb::ListMessagesRequest { workspace, customer_id, journey, channel, state, page_size, page_token } = request;
    check_workspace(workspace)?;
    let states = [&message::STATES[..], &MessageStatus::REPORTED.map(MessageStatus::name)].concat();
    if !state.is_empty() && !states.contains(&state.as_str()) {
        return Err(invalid_field(
            "state",
            format!("`{state}` is not a message state: expected one of {}", states.join(", ")),
        ));
    }
    Ok(MessageFilter {
        customer: parse_optional_id("customer_id", &customer_id, CustomerId::new)?,
        journey: parse_optional_id("journey", &journey, JourneyId::new)?,
        channel: parse_optional_id("channel", &channel, ChannelId::new)?,
        state: (!state.is_empty()).then_some(state),
        after: page::decode_token(list, &page_token)?
            .map(|text| cursor::parse(&text).ok_or_else(page::invalid_token))
            .transpose()?,
        limit: page::size(page_size)?,
    })
}
