//! Segments and their members, put together from all nodes that lead a shard.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::ids::ShardId;
use baton_model::text_id::SegmentId;
use baton_ports::errors::AskError;
use baton_rpc::deadline::CALL_MAX;
use baton_rpc::places::{self, Page, Place};
use baton_rpc::request::{check_workspace, wrong};
use baton_rpc::status::Failure;
use baton_rpc::{method, page};
use baton_storage::records::{members, segment_sizes};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use tonic::Request;

use super::CustomerService;

/// A member is one customer and nothing more.
const ONLY: u8 = 0;

impl CustomerService {
    pub(super) async fn segments(
        &self,
        request: Request<pb::ListSegmentsRequest>,
    ) -> Result<pb::ListSegmentsResponse, Failure> {
        let deadline = self.forwarder.deadline_as_leader(request.metadata(), CALL_MAX)?;
        let there = method!(CustomerServiceClient::list_segments);
        self.forwarder
            .ask_leaders(deadline, request.get_ref(), self.segments_here(), there, |parts| Ok(sum(parts)))
            .await
    }

    /// The segments of the newest documents, with the members that this node leads.
    async fn segments_here(&self) -> Result<pb::ListSegmentsResponse, Failure> {
        let (mut sizes, mut building) = (BTreeMap::<SegmentId, u64>::new(), false);
        for served in self.customers.led() {
            for (segment, size) in served.read(|records| segment_sizes(records)).await? {
                *sizes.entry(segment).or_default() += size;
            }
            let status = served.handle.status();
            building |= status.adopting || status.definitions_version < self.definitions.version();
        }
        let library = self.definitions.newest();
        let published: BTreeSet<&SegmentId> = library.current().segments.iter().map(|segment| &segment.id).collect();
        let size = |id: &SegmentId| pb::SegmentSize {
            id: id.to_string(),
            members: sizes.get(id).copied().unwrap_or_default(),
            building,
        };
        Ok(pb::ListSegmentsResponse { segments: published.into_iter().map(size).collect() })
    }

    pub(super) async fn members(
        &self,
        request: Request<pb::ListMembersRequest>,
    ) -> Result<pb::ListMembersResponse, Failure> {
        let deadline = self.forwarder.deadline_as_leader(request.metadata(), CALL_MAX)?;
        let request = request.into_inner();
        check_workspace(request.workspace)?;
        let segment = SegmentId::new(&request.segment).map_err(|error| wrong("segment", error))?;
        let list = format!("members {segment}");
        let (after, limit) = (places::after(&list, &request.page_token)?, page::size(request.page_size)?);
        let response = |page: Page<u8, _>| {
            let (members, next_page_token) = page.with_token(&list);
            pb::ListMembersResponse { members, next_page_token }
        };
        let here = async { Ok(response(self.members_here(&segment, after, limit).await?)) };
        let merge = |pages: Vec<pb::ListMembersResponse>| {
            let place = |member: &pb::Member| Some((ShardId(member.shard), member.customer_id.parse().ok()?, ONLY));
            let pages = pages.into_iter().map(|page| (page.members, page.next_page_token));
            Ok(response(places::merge(&list, pages, place, limit)?))
        };
        self.forwarder.ask_leaders(deadline, &request, here, method!(CustomerServiceClient::list_members), merge).await
    }

    async fn members_here(
        &self,
        segment: &SegmentId,
        after: Option<Place<u8>>,
        limit: usize,
    ) -> Result<Page<u8, pb::Member>, AskError> {
        let first_shard = after.as_ref().map_or(ShardId(0), |(shard, _, _)| *shard);
        let mut found = Vec::new();
        for served in self.customers.led().into_iter().filter(|served| served.shard >= first_shard) {
            let wanted = limit + 1 - found.len();
            if wanted == 0 {
                break;
            }
            let (shard, segment) = (served.shard, segment.clone());
            let behind = after.clone().filter(|place| place.0 == shard).map(|(_, customer, _)| customer);
            for customer in served.read(move |records| members(records, &segment, behind.as_ref(), wanted)).await? {
                let member = pb::Member { customer_id: customer.to_string(), shard: shard.0 };
                found.push(((shard, customer, ONLY), member));
            }
        }
        Ok(Page::first(found, limit))
    }
}

/// The sums over all nodes.
fn sum(parts: Vec<pb::ListSegmentsResponse>) -> pb::ListSegmentsResponse {
    let mut sizes: BTreeMap<String, pb::SegmentSize> = BTreeMap::new();
    for part in parts.into_iter().flat_map(|part| part.segments) {
        let known =
            sizes.entry(part.id.clone()).or_insert_with(|| pb::SegmentSize { id: part.id, ..Default::default() });
        known.members += part.members;
        known.building |= part.building;
    }
    pb::ListSegmentsResponse { segments: sizes.into_values().collect() }
}
