//! Lists erasures in the order of their slots, so a list continues across a split. A page token has the id after which
//! the page begins, and one of the cluster's initial shards.

use baton_consensus::group::GroupHandle;
use baton_control::suppression::ListHasher;
use baton_model::erasure::{ErasureId, ExportedTombstone, Tombstone};
use baton_model::ids::{ShardId, Slot};
use baton_model::slots::initial_slots;
use baton_ports::errors::ClusterError;
use baton_ports::record_store::Records;
use baton_rpc::request::{RequestError, check_workspace};
use baton_rpc::status::RpcError;
use baton_rpc::{method, page};
use baton_storage::records::scrubs::ScrubSchedule;
use baton_storage::records::{ReadRowError, erasures, receipts};
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use tonic::{Request, Response, Status};

use super::CustomerService;
use crate::string_or_empty;

const LIST: &str = "erasures";

/// A page ends once its records take so many bytes, so that it fits into a response.
const PAGE_BYTES_MAX: usize = 1 << 20;

impl CustomerService {
    pub(super) async fn erasures(
        &self,
        request: Request<pb::ListErasuresRequest>,
    ) -> Result<Response<pb::ListErasuresResponse>, Status> {
        let there = method!(CustomerServiceClient::list_erasures);
        if !request.get_ref().customer_id.is_empty() {
            let here = |request: pb::ListErasuresRequest, customer| async move {
                let view = self.erasure_view()?;
                let shard = self.customers.shard_of(&customer);
                let read = move |records: &dyn Records| {
                    let found = if request.in_progress {
                        erasures::pending(records)?.remove(&customer)
                    } else {
                        erasures::tombstone(records, view.hasher.erasure_id(&customer))?
                    };
                    found.iter().map(|tombstone| view.to_pb(records, tombstone)).collect()
                };
                let erasures = self.customers.served(shard)?.read(read).await?;
                Ok(pb::ListErasuresResponse { erasures, next_page_token: String::new() })
            };
            return self.forwarder.serve_for_customer(request, here, there).await;
        }
        let topology = self.system.topology();
        let initial_count = topology.initial_shard_count();
        let (initial, after) = parse_cursor(request.get_ref(), initial_count).map_err(RpcError::from)?;
        let slot = initial_slots(initial, initial_count).start.max(after.map_or(Slot(0), slot_after));
        let shard = topology.slots.owner(slot);
        let end = topology.slots.slots(shard).map_or(Slot::COUNT, |slots| slots.end.0);
        let here = |request: pb::ListErasuresRequest| async move {
            let view = self.erasure_view()?;
            let limit = page::size(request.page_size)?;
            if !request.in_progress && self.list.has_authors() {
                // The records must have the links of every acknowledged erasure.
                self.list.catch_up().await.map_err(ClusterError::from)?;
            }
            let read = move |records: &dyn Records| read_page(records, &view, request.in_progress, after, limit);
            let (erasures, last) = self.customers.served(shard)?.read(read).await?;
            let last = last.unwrap_or(ErasureId { slot: Slot(end - 1), hash: u128::MAX });
            let next = slot_after(last);
            let token = (next.0 < Slot::COUNT)
                .then(|| page::encode_token(LIST, &format!("{} {last}", next.initial_shard(initial_count))));
            Ok(pb::ListErasuresResponse { erasures, next_page_token: token.unwrap_or_default() })
        };
        self.forwarder.serve_on_shard_leader(shard, request, here, there).await
    }

    pub(super) fn erasure_view(&self) -> Result<ErasureView, RpcError> {
        let hasher = self.list.hasher().map_err(ClusterError::from)?;
        Ok(ErasureView { hasher, list: self.list.group(), scrubs: self.system.topology().scrubs.clone() })
    }
}

/// The slot of the next possible id.
fn slot_after(id: ErasureId) -> Slot {
    Slot(id.slot.0 + u16::from(id.hash == u128::MAX))
}

fn parse_cursor(
    request: &pb::ListErasuresRequest,
    shard_count: u32,
) -> Result<(ShardId, Option<ErasureId>), RequestError> {
    check_workspace(request.workspace)?;
    let Some(cursor) = page::decode_token(LIST, &request.page_token)? else { return Ok((ShardId(0), None)) };
    let parse = || {
        let (shard, after) = cursor.split_once(' ')?;
        let shard = shard.parse().ok().filter(|shard| *shard < shard_count)?;
        Some((ShardId(shard), if after.is_empty() { None } else { Some(after.parse().ok()?) }))
    };
    parse().ok_or_else(page::invalid_token)
}

/// Reads a page of erasures. If the shard has more, also returns the id of the page's last one.
fn read_page(
    records: &dyn Records,
    view: &ErasureView,
    in_progress: bool,
    after: Option<ErasureId>,
    limit: usize,
) -> Result<(Vec<pb::Erasure>, Option<ErasureId>), ReadRowError> {
    let all: Box<dyn Iterator<Item = Result<Tombstone, ReadRowError>>> = if in_progress {
        let mut pending: Vec<_> =
            erasures::pending(records)?.into_values().filter(|one| Some(one.id) > after).collect();
        pending.sort_by_key(|tombstone| tombstone.id);
        Box::new(pending.into_iter().map(Ok))
    } else {
        Box::new(erasures::tombstones(records, after))
    };
    let mut found = Vec::new();
    let mut last = None;
    let mut bytes = 0;
    for tombstone in all {
        if found.len() == limit || bytes >= PAGE_BYTES_MAX {
            return Ok((found, last));
        }
        let tombstone = tombstone?;
        let erasure = view.to_pb(records, &tombstone)?;
        bytes += erasure.record.len();
        found.push(erasure);
        last = Some(tombstone.id);
    }
    Ok((found, None))
}

/// What is needed to find and show erasures.
pub(super) struct ErasureView {
    pub(super) hasher: ListHasher,
    list: Option<GroupHandle>,
    scrubs: ScrubSchedule,
}

impl ErasureView {
    pub(super) fn to_pb(&self, records: &dyn Records, tombstone: &Tombstone) -> Result<pb::Erasure, ReadRowError> {
        let allowed = tombstone.allowed.as_ref();
        let read = |list: &dyn Records| {
            let exported = ListHasher::with_links(list, tombstone.clone())?;
            Ok::<_, ReadRowError>((baton_jobs::syncs::outstanding_removals(list, tombstone)?, exported))
        };
        let (outstanding_removals, exported) = match &self.list {
            Some(list) => list.read_blocking(read)??,
            None => (Vec::new(), tombstone.clone().into()),
        };
        let removed_at = receipts::removed_at(records, tombstone)?.filter(|_| outstanding_removals.is_empty());
        Ok(pb::Erasure {
            id: tombstone.id.to_string(),
            erase_time: Some(instant::to_pb(tombstone.erased_at)),
            by: tombstone.by.to_string(),
            reason: tombstone.reason.clone(),
            suppress_time: tombstone.suppressed_at.map(instant::to_pb),
            allow_time: allowed.map(|(at, _)| instant::to_pb(*at)),
            allowed_by: string_or_empty(allowed.map(|(_, by)| by)),
            secret_id: self.hasher.secret_id(),
            record: format!("{:x}", erasures::encode_exported(&exported)),
            outstanding_removals,
            removal_time: removed_at.map(instant::to_pb),
            removal_deadline_time: removed_at
                .is_none()
                .then(|| instant::to_pb(self.scrubs.deadline(tombstone.erased_at))),
        })
    }
}

/// Reads the `record` of an erasure.
pub fn from_record(record: &str) -> Option<ExportedTombstone> {
    erasures::decode_exported(&hex::decode(record).ok()?).ok()
}
