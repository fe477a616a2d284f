//! Segments, and the members of segments, lists and groups, put together from all nodes that lead a shard.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::customer_set::CustomerSet;
use baton_model::ids::ShardId;
use baton_model::permission::CustomerRecipient;
use baton_model::text_id::{CustomerId, SegmentId};
use baton_model::value::Value;
use baton_ports::errors::QueryError;
use baton_ports::record_store::Records;
use baton_rpc::deadline::CALL_TIMEOUT_MAX;
use baton_rpc::request::{check_workspace, invalid_field, parse_customer_set};
use baton_rpc::sharded_list::{self, ListCursor, ShardedPage};
use baton_rpc::status::RpcError;
use baton_rpc::{method, page};
use baton_storage::records::{
    AddressIndexProgress, ReadRowError, address_index_progress, members, profile_of, segment_sizes, set_members,
};
use baton_wire::fields;
use baton_wire::limits::encoded_bytes;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use tonic::Request;

use super::CustomerService;
use crate::audit::ExportAudit;
use crate::led_shards;
use crate::not_found::check_segment;

/// Fills the last part of a list cursor, which is unused because the customer id alone identifies a member.
const NO_SUBKEY: u8 = 0;

/// The most traits that one request can name, because each is looked up for each member.
const TRAITS_MAX: usize = 100;

/// A page ends with the member who takes it over this size.
const PAGE_BYTES_MAX: usize = 1 << 20;

/// Whose members are listed.
#[derive(Clone)]
enum MemberSource {
    Segment(SegmentId),
    Set(CustomerSet),
}

impl MemberSource {
    /// Reads up to `max` members of one shard, or `None` while its index is incomplete.
    fn read(
        &self,
        records: &dyn Records,
        after: Option<&CustomerId>,
        max: usize,
    ) -> Result<Option<Vec<CustomerId>>, ReadRowError> {
        match self {
            Self::Segment(segment) => members(records, segment, after, max).map(Some),
            Self::Set(_) if address_index_progress(records)? != Some(AddressIndexProgress::Complete) => Ok(None),
            Self::Set(set) => set_members(records, set, after, max).map(Some),
        }
    }
}

impl CustomerService {
    pub(super) async fn segments(
        &self,
        request: Request<pb::ListSegmentsRequest>,
    ) -> Result<pb::ListSegmentsResponse, RpcError> {
        let deadline = self.forwarder.deadline_as_leader(request.metadata(), CALL_TIMEOUT_MAX)?;
        let there = method!(CustomerServiceClient::list_segments);
        self.forwarder
            .query_all_leaders(deadline, request.get_ref(), self.segments_here(), there, |parts| Ok(sum(parts)))
            .await
    }

    /// The segments of the newest documents, with the members that this node leads.
    async fn segments_here(&self) -> Result<pb::ListSegmentsResponse, RpcError> {
        let mut sizes = BTreeMap::<SegmentId, u64>::new();
        let mut building = false;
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

    pub(crate) async fn members(
        &self,
        request: Request<pb::ListMembersRequest>,
    ) -> Result<pb::ListMembersResponse, RpcError> {
        let deadline = self.forwarder.deadline_as_leader(request.metadata(), CALL_TIMEOUT_MAX)?;
        check_workspace(request.get_ref().workspace)?;
        let source = self.member_source(request.get_ref())?;
        let (subject, list) = match &source {
            MemberSource::Segment(segment) => (format!("segment {segment}"), format!("members {segment}")),
            MemberSource::Set(set) => (set.to_string(), format!("members\0{set}")),
        };
        let audit = ExportAudit::new(&self.system, &request, "export members", subject);
        let request = request.into_inner();
        if request.trait_names.len() > TRAITS_MAX {
            return Err(invalid_field("trait_names", format!("name at most {TRAITS_MAX} traits")).into());
        }
        let initial_count = self.customers.system.topology().initial_shard_count();
        let after = sharded_list::cursor_from_token(&list, &request.page_token)?;
        let limit = page::size(request.page_size)?;
        let response = |mut page: ShardedPage<u8, _>| {
            page.truncate(count_fitting(page.items()));
            let (members, next_page_token) = page.into_items_and_token(&list);
            pb::ListMembersResponse { members, next_page_token }
        };
        let here = async { Ok(response(self.members_here(&source, &request, after, limit).await?)) };
        let merge = |pages: Vec<pb::ListMembersResponse>| {
            let cursor_of = |member: &pb::Member| {
                let customer: CustomerId = member.customer_id.parse().ok()?;
                Some((sharded_list::initial_shard(&customer, initial_count), customer, NO_SUBKEY))
            };
            let pages = pages.into_iter().map(|page| (page.members, page.next_page_token));
            Ok(response(sharded_list::merge(&list, pages, cursor_of, limit)?))
        };
        let there = method!(CustomerServiceClient::list_members);
        audit.record(self.forwarder.query_all_leaders(deadline, &request, here, there, merge).await).await
    }

    fn member_source(&self, request: &pb::ListMembersRequest) -> Result<MemberSource, RpcError> {
        if request.list.is_empty() && request.group_id.is_empty() {
            let segment = SegmentId::new(&request.segment).map_err(|error| invalid_field("segment", error))?;
            check_segment(&self.definitions.newest(), &segment)?;
            return Ok(MemberSource::Segment(segment));
        }
        if !request.segment.is_empty() {
            return Err(invalid_field("segment", "set only one of `segment`, `list` and `group_id`").into());
        }
        Ok(MemberSource::Set(parse_customer_set(&request.list, &request.group_id)?))
    }

    async fn members_here(
        &self,
        source: &MemberSource,
        request: &pb::ListMembersRequest,
        after: Option<ListCursor<u8>>,
        limit: usize,
    ) -> Result<ShardedPage<u8, pb::Member>, RpcError> {
        let first_shard = after.as_ref().map_or(ShardId(0), |(shard, _, _)| *shard);
        let mut found: Vec<(ListCursor<u8>, pb::Member)> = Vec::new();
        for (initial, shards) in led_shards::by_initial_shard(&self.customers, first_shard)? {
            // Each shard returns one member more than fits, which shows that another page follows.
            let wanted = limit + 1 - found.len();
            for served in shards {
                let shard = served.shard;
                let source = source.clone();
                let traits = request.trait_names.clone();
                let include_permissions = request.include_permissions;
                let behind = after.clone().filter(|cursor| cursor.0 == initial).map(|(_, customer, _)| customer);
                let read = move |records: &dyn Records| {
                    let mut part = Vec::new();
                    let mut profiles = Vec::new();
                    let mut bytes = 0;
                    let Some(customers) = source.read(records, behind.as_ref(), wanted)? else { return Ok(None) };
                    for customer in customers {
                        let is_full = bytes > PAGE_BYTES_MAX;
                        let member = member(records, shard, &customer, &traits)?;
                        bytes += encoded_bytes(&member);
                        if include_permissions {
                            profiles.push(profile_of(records, &customer)?);
                        }
                        part.push(((initial, customer, NO_SUBKEY), member));
                        if is_full {
                            break;
                        }
                    }
                    Ok(Some((part, profiles)))
                };
                let is_building = || QueryError::unavailable(shard, "its lists and groups are still being indexed");
                let (mut part, profiles) = served.read(read).await?.ok_or_else(is_building)?;
                if !profiles.is_empty() {
                    let people: Vec<_> = part
                        .iter()
                        .zip(&profiles)
                        .map(|(((_, id, _), _), profile)| CustomerRecipient { id, profile })
                        .collect();
                    for (permissions, (_, member)) in self.permissions(&people).await?.into_iter().zip(&mut part) {
                        member.permissions = permissions;
                    }
                }
                found.extend(part);
            }
            if found.len() > limit {
                break;
            }
            found.sort_by(|(one, _), (other, _)| one.cmp(other));
            if count_fitting(found.iter().map(|(_, member)| member)) < found.len() {
                break;
            }
        }
        Ok(ShardedPage::first(found, limit))
    }
}

fn member(
    records: &dyn Records,
    shard: ShardId,
    id: &CustomerId,
    traits: &[String],
) -> Result<pb::Member, ReadRowError> {
    let member = pb::Member { customer_id: id.to_string(), shard: shard.0, ..Default::default() };
    if traits.is_empty() {
        return Ok(member);
    }
    let all = Value::Map(profile_of(records, id)?.traits);
    let find =
        |name: &String| Some((name.clone(), all.at([name.as_str()]).or_else(|| all.at(name.split('.')))?.clone()));
    let chosen = traits.iter().filter_map(find).collect();
    Ok(pb::Member { traits: Some(fields::to_pb(&chosen)), traits_json: fields::exact_text(&chosen), ..member })
}

/// How many of the first members fit into a page.
fn count_fitting<'m>(members: impl Iterator<Item = &'m pb::Member>) -> usize {
    let before = members.scan(0, |bytes, member| Some(std::mem::replace(bytes, *bytes + encoded_bytes(member))));
    before.take_while(|bytes| *bytes <= PAGE_BYTES_MAX).count()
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
