//! Lists the queue of conversations. Each leader reads the indexes of its shards, and loads only the customers of one
//! page.

use baton_model::conversation::{ConversationQueueEntry, ConversationState};
use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::CALL_TIMEOUT_MAX;
use baton_rpc::request::{RequestError, check_workspace, invalid_field};
use baton_rpc::status::RpcError;
use baton_rpc::{method, page};
use baton_storage::records::conversations::queue;
use baton_storage::records::{ReadRowError, load_customer_lazily};
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::conversation_service_client::ConversationServiceClient;
use futures::future::try_join_all;
use tonic::Request;

use super::ConversationService;

/// The most conversations that one shard counts.
const COUNT_MAX: usize = 10_000;

const LIST: &str = "conversations";

/// A conversation's rank and customer.
type QueuePosition = (u64, CustomerId);

#[derive(Clone)]
struct QueueQuery {
    states: Vec<ConversationState>,
    team: Option<String>,
    owner: Option<String>,
    after: Option<QueuePosition>,
    limit: usize,
}

impl ConversationService {
    pub(super) async fn queue(
        &self,
        request: Request<pb::ListConversationsRequest>,
        by: &AuditActor,
    ) -> Result<pb::ListConversationsResponse, RpcError> {
        let forwarder = &self.messages.forwarder;
        let deadline = forwarder.deadline_as_leader(request.metadata(), CALL_TIMEOUT_MAX)?;
        let query = QueueQuery::parse(request.get_ref(), by)?;
        let merge = |pages: Vec<pb::ListConversationsResponse>| {
            let mut all = pb::ListConversationsResponse {
                agent: by.to_string(),
                time: Some(instant::to_pb(self.messages.clock.now())),
                ..Default::default()
            };
            for page in pages {
                all.count += page.count;
                all.count_is_partial |= page.count_is_partial;
                all.conversations.extend(page.conversations);
            }
            all.conversations.sort_by_cached_key(position_of);
            all.conversations.truncate(query.limit);
            if let Some((rank, customer)) =
                all.conversations.last().and_then(position_of).filter(|_| all.count > query.limit as u64)
            {
                all.next_page_token = page::encode_token(LIST, &format!("{rank} {customer}"));
            }
            Ok(all)
        };
        forwarder
            .query_all_leaders(
                deadline,
                request.get_ref(),
                self.queue_here(&query),
                method!(ConversationServiceClient::list),
                merge,
            )
            .await
    }

    async fn queue_here(&self, query: &QueueQuery) -> Result<pb::ListConversationsResponse, RpcError> {
        let shards = self.messages.customers.led();
        let mut scans = Vec::new();
        for served in &shards {
            let query = query.clone();
            scans.push(served.read(move |records| query.scan(records)));
        }
        let found = try_join_all(scans).await?;
        let mut firsts: Vec<_> =
            found.iter().flat_map(|positions| &positions[..query.limit.min(positions.len())]).cloned().collect();
        firsts.sort();
        let mut response = pb::ListConversationsResponse::default();
        let mut loads = Vec::new();
        for (served, mut positions) in shards.iter().zip(found) {
            response.count += positions.len() as u64;
            response.count_is_partial |= positions.len() == query.count_max();
            positions.truncate(query.limit);
            positions.retain(|position| firsts.get(query.limit).is_none_or(|end| position < end));
            loads.extend((!positions.is_empty()).then(|| served.read(move |records| load(records, positions))));
        }
        response.conversations = try_join_all(loads).await?.concat();
        Ok(response)
    }
}

impl QueueQuery {
    fn parse(request: &pb::ListConversationsRequest, by: &AuditActor) -> Result<Self, RequestError> {
        check_workspace(request.workspace)?;
        let is_wanted = |state: &ConversationState| {
            state.name() == request.state || (request.state.is_empty() && *state != ConversationState::Closed)
        };
        let states: Vec<_> = ConversationState::ALL.into_iter().filter(is_wanted).collect();
        if states.is_empty() {
            return Err(invalid_field("state", "expected `open`, `waiting` or `closed`"));
        }
        let parse = |text: String| {
            text.split_once(' ')
                .and_then(|(rank, customer)| rank.parse().ok().zip(customer.parse().ok()))
                .ok_or_else(page::invalid_token)
        };
        Ok(Self {
            states,
            team: Some(request.team.clone()).filter(|team| !team.is_empty()),
            owner: request.mine.then(|| by.to_string()),
            after: page::decode_token(LIST, &request.page_token)?.map(parse).transpose()?,
            limit: page::size(request.page_size)?,
        })
    }

    fn count_max(&self) -> usize {
        if self.states == [ConversationState::Closed] { self.limit + 1 } else { COUNT_MAX }
    }

    fn scan(&self, records: &dyn Records) -> Result<Vec<QueuePosition>, ReadRowError> {
        let matches = |entry: &ConversationQueueEntry| {
            (self.team.is_none() || self.team == entry.team)
                && self
                    .owner
                    .as_ref()
                    .is_none_or(|wanted| entry.owner.as_ref().is_some_and(|owner| owner.as_str() == wanted))
        };
        let rows = self.states.iter().flat_map(|state| queue(records, *state, self.after.as_ref()));
        rows.filter_map(|row| {
            row.map(|(customer, entry)| matches(&entry).then(|| (entry.rank(), customer))).transpose()
        })
        .take(self.count_max())
        .collect()
    }
}

/// Leaves out a conversation that has moved since the index was read.
fn load(records: &dyn Records, positions: Vec<QueuePosition>) -> Result<Vec<pb::Conversation>, ReadRowError> {
    let mut all = Vec::new();
    for position in positions {
        let conversation =
            load_customer_lazily(records, &position.1)?.as_ref().and_then(baton_jobs::conversations::to_pb);
        all.extend(conversation.filter(|conversation| position_of(conversation) == Some(position)));
    }
    Ok(all)
}

fn position_of(conversation: &pb::Conversation) -> Option<QueuePosition> {
    let entry = ConversationQueueEntry {
        state: ConversationState::ALL.into_iter().find(|state| state.name() == conversation.state)?,
        since: instant::from_pb(conversation.state_time?).ok()?,
        owner: None,
        team: Some(conversation.team.clone()).filter(|team| !team.is_empty()),
    };
    Some((entry.rank(), conversation.customer_id.parse().ok()?))
}
