//! Lists pending approvals, ordered by initial shard, customer and enrolment.

use baton_customer::Customer;
use baton_model::ids::{EnrolmentId, ShardId};
use baton_model::text_id::{CustomerId, JourneyId};
use baton_ports::errors::QueryError;
use baton_ports::record_store::Records;
use baton_rpc::deadline::CALL_TIMEOUT_MAX;
use baton_rpc::request::{check_workspace, parse_optional_id};
use baton_rpc::sharded_list::{self, ListCursor, ShardedPage};
use baton_rpc::status::RpcError;
use baton_rpc::{method, page};
use baton_storage::records::{ReadRowError, approvals, load_customer};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::approval_service_client::ApprovalServiceClient;
use baton_wire::{fields, instant};
use tonic::Request;

use super::{ApprovalService, pending_approval};
use crate::led_shards;

/// Index rows that are read at once.
const ROWS_AT_ONCE: usize = 100;

/// The sort key of an approval within its shard.
type ApprovalKey = (CustomerId, EnrolmentId);

/// An approval with its position in the list.
type ListedApproval = (ListCursor<EnrolmentId>, pb::Approval);

/// Which approvals to list.
#[derive(Clone)]
struct ApprovalFilter {
    /// Only approvals that are assigned to this person or team.
    who: Option<String>,
    journey: Option<JourneyId>,
    skips_hand_overs: bool,
}

impl ApprovalService {
    pub(super) async fn list_across_shards(
        &self,
        request: Request<pb::ListApprovalsRequest>,
    ) -> Result<pb::ListApprovalsResponse, RpcError> {
        let deadline = self.forwarder.deadline_as_leader(request.metadata(), CALL_TIMEOUT_MAX)?;
        let pb::ListApprovalsRequest { workspace, who, journey, page_size, page_token, skip_hand_overs } =
            request.get_ref();
        check_workspace(*workspace)?;
        let list = format!("approvals {who}\0{journey}");
        let initial_count = self.customers.system.topology().initial_shard_count();
        let who = Some(who.clone()).filter(|who| !who.is_empty());
        let filter = ApprovalFilter {
            who,
            journey: parse_optional_id("journey", journey, JourneyId::new)?,
            skips_hand_overs: *skip_hand_overs,
        };
        let after = sharded_list::cursor_from_token(&list, page_token)?;
        let limit = page::size(*page_size)?;
        let response = |page: ShardedPage<EnrolmentId, _>| {
            let (approvals, next_page_token) = page.into_items_and_token(&list);
            pb::ListApprovalsResponse { approvals, next_page_token }
        };
        let here = async { Ok(response(self.list_here(&filter, after, limit).await?)) };
        let merge = |pages: Vec<pb::ListApprovalsResponse>| {
            let pages = pages.into_iter().map(|page| (page.approvals, page.next_page_token));
            Ok(response(sharded_list::merge(&list, pages, |approval| cursor_of(approval, initial_count), limit)?))
        };
        self.forwarder
            .query_all_leaders(deadline, request.get_ref(), here, method!(ApprovalServiceClient::list), merge)
            .await
    }

    async fn list_here(
        &self,
        filter: &ApprovalFilter,
        after: Option<ListCursor<EnrolmentId>>,
        limit: usize,
    ) -> Result<ShardedPage<EnrolmentId, pb::Approval>, QueryError> {
        let first_shard = after.as_ref().map_or(ShardId(0), |(shard, _, _)| *shard);
        let mut found = Vec::new();
        for (initial, shards) in led_shards::by_initial_shard(&self.customers, first_shard)? {
            let wanted = (limit + 1).saturating_sub(found.len());
            for served in shards {
                let shard = served.shard;
                let mut after =
                    after.clone().filter(|cursor| cursor.0 == initial).map(|(_, customer, id)| (customer, id));
                let enough = found.len() + wanted;
                // Read in batches, so that other readers are not blocked.
                while found.len() < enough {
                    let filter = filter.clone();
                    let (more, last) = served
                        .read(move |records| read_batch(records, shard, initial, &filter, after.as_ref()))
                        .await?;
                    found.extend(more);
                    let Some(last) = last else { break };
                    after = Some(last);
                }
            }
        }
        Ok(ShardedPage::first(found, limit))
    }
}

/// Reads the next batch of index rows. Returns the matching approvals, and the last key if there may be more rows.
fn read_batch(
    records: &dyn Records,
    shard: ShardId,
    initial: ShardId,
    filter: &ApprovalFilter,
    after: Option<&ApprovalKey>,
) -> Result<(Vec<ListedApproval>, Option<ApprovalKey>), ReadRowError> {
    let rows = approvals(records, after, ROWS_AT_ONCE)?;
    let mut found: Vec<ListedApproval> = Vec::new();
    let mut customer: Option<Customer> = None;
    for (id, enrolment) in &rows {
        if customer.as_ref().is_none_or(|customer| customer.id() != id) {
            customer = load_customer(records, id)?;
        }
        let approval = customer.as_ref().and_then(|customer| approval(shard, customer, *enrolment, filter));
        found.extend(approval.map(|approval| ((initial, id.clone(), *enrolment), approval)));
    }
    let last = rows.last().filter(|_| rows.len() == ROWS_AT_ONCE).cloned();
    Ok((found, last))
}

fn approval(
    shard: ShardId,
    customer: &Customer,
    enrolment: EnrolmentId,
    filter: &ApprovalFilter,
) -> Option<pb::Approval> {
    let enrolment = customer.sections().enrolments.live.get(&enrolment)?;
    let (who, shown, expires_at) = pending_approval(enrolment)?;
    let conversation = baton_jobs::conversations::to_pb(customer)
        .filter(|handed| handed.team == *who && handed.journey == enrolment.journey.as_str());
    let matches = filter.who.as_ref().is_none_or(|wanted| wanted == who)
        && !(filter.skips_hand_overs && conversation.is_some())
        && filter.journey.as_ref().is_none_or(|journey| *journey == enrolment.journey);
    matches.then(|| pb::Approval {
        id: enrolment.id.to_string(),
        customer_id: customer.id().to_string(),
        journey: enrolment.journey.to_string(),
        step: enrolment.position.step.to_string(),
        who: who.clone(),
        show: Some(fields::to_pb(&shown.to_fields())),
        ask_time: Some(instant::to_pb(enrolment.position.entered_at)),
        expire_time: expires_at.map(instant::to_pb),
        shard: Some(shard.0),
        conversation,
    })
}

fn cursor_of(approval: &pb::Approval, initial_count: u32) -> Option<ListCursor<EnrolmentId>> {
    let customer = CustomerId::new(&approval.customer_id).ok()?;
    Some((sharded_list::initial_shard(&customer, initial_count), customer, approval.id.parse().ok()?))
}
