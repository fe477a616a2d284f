//! Repeats, in a shard that is being restored, the erasures that are newer than its backup.
//!
//! A tombstone has only a hash of the customer id, so the ids of the shard are hashed and compared, a page per call.
//! Each match gets the row of an erasure in progress, which the shard carries out before it decides anything else about
//! that customer. The tombstones themselves are written with the last page, because a stored tombstone means that the
//! search for its customer is over.

use std::collections::{BTreeMap, BTreeSet};

use baton_api::customers::erasures::from_record;
use baton_control::suppression::ListHasher;
use baton_model::erasure::{ErasureId, Tombstone};
use baton_model::ids::{DefinitionsVersion, ShardId};
use baton_model::text_id::CustomerId;
use baton_ports::errors::ClusterError;
use baton_ports::record_store::Records;
use baton_ports::replica::read_rows;
use baton_rpc::page;
use baton_rpc::request::invalid_field;
use baton_rpc::status::RpcError;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::{ReadRowError, erasures, receipts};
use baton_wire::pb::admin::v1 as pb;

use super::restore::already_published;
use super::{BackupService, as_of_from_pb};

const LIST: &str = "restore erasures";

/// The customer ids that one call compares: about a second of work.
const IDS_AT_ONCE: usize = 20_000;

/// The writes and the progress of one call.
#[derive(Default)]
struct ErasureBatch {
    writes: Vec<RowWrite>,
    /// The tombstones to apply to the suppression list.
    for_list: Vec<Tombstone>,
    customers: u64,
    /// The last id that was compared, if there are more.
    last: Option<CustomerId>,
}

impl BackupService {
    pub(super) async fn restore_erasures_here(
        &self,
        request: pb::RestoreErasuresRequest,
    ) -> Result<pb::RestoreErasuresResponse, RpcError> {
        let pb::RestoreErasuresRequest { backup, shard, as_of, secret_id, records, page_token } = request;
        let shard = ShardId(shard);
        let after = page::decode_numeric_token::<CustomerId>(LIST, &page_token)?;
        let as_of = as_of_from_pb(as_of.ok_or_else(|| invalid_field("as_of", "is required"))?)?;
        let mut tombstones = BTreeMap::<ErasureId, Tombstone>::new();
        let mut all_links = Vec::new();
        for record in records {
            let read =
                from_record(&record).filter(|it| self.system.topology().slots.owner(it.tombstone.id.slot) == shard);
            let exported = read.ok_or_else(|| {
                invalid_field("records", "has an erasure that is damaged or belongs to another shard")
            })?;
            self.system.check_format(exported.format())?;
            let read = exported.tombstone.clone();
            all_links.push(exported);
            let known = tombstones.remove(&read.id);
            tombstones.insert(read.id, known.into_iter().fold(read, Tombstone::merged));
        }
        if self.definitions.version() > DefinitionsVersion(0) {
            return Err(already_published(self.definitions.version()).into());
        }
        let hasher = self.list.hasher().map_err(ClusterError::from)?;
        if hasher.secret_id() != secret_id {
            return Err(ClusterError::unavailable("this node does not have the secret of these erasures yet").into());
        }
        if after.is_none() {
            self.list.restore_links(all_links).await.map_err(ClusterError::from)?;
        }
        let step =
            read_rows(self.replica(shard)?, move |rows| ErasureBatch::plan(rows, &hasher, tombstones, after.as_ref()));
        let step = step.await.map_err(ClusterError::unavailable)?.map_err(ClusterError::unavailable)?;
        let ErasureBatch { writes, for_list, customers, last } = step;
        self.list.erase(for_list, Vec::new()).await.map_err(ClusterError::from)?;
        if !writes.is_empty() {
            self.restore_shard(shard, &backup, as_of, |_| Ok(writes)).await?;
        }
        let next_page_token = last.map_or_default(|last| page::encode_token(LIST, last.as_str()));
        Ok(pb::RestoreErasuresResponse { customers, next_page_token })
    }
}

impl ErasureBatch {
    fn plan(
        rows: &dyn Records,
        hasher: &ListHasher,
        tombstones: BTreeMap<ErasureId, Tombstone>,
        after: Option<&CustomerId>,
    ) -> Result<Self, ReadRowError> {
        // An interrupted restore that is run again brings the backup's list entries back, so these are applied to the
        // list once more.
        let pending: BTreeMap<_, _> =
            erasures::pending(rows)?.into_iter().map(|(customer, it)| (it.id, (customer, it))).collect();
        let mut step = Self::default();
        let mut changed = BTreeMap::new();
        let mut newer = BTreeSet::new();
        for (id, tombstone) in tombstones {
            let known = erasures::tombstone(rows, id)?;
            if known.as_ref().is_none_or(|known| known.erased_at < tombstone.erased_at) {
                newer.insert(id);
            }
            let merged = known.clone().into_iter().fold(tombstone, Tombstone::merged);
            if known.as_ref() != Some(&merged) || pending.contains_key(&id) {
                changed.insert(id, merged);
            }
        }
        let ids = if newer.is_empty() { Vec::new() } else { erasures::customer_ids(rows, after, IDS_AT_ONCE)? };
        step.last = ids.get(IDS_AT_ONCE - 1).cloned();
        for customer in ids {
            let id = hasher.erasure_id(&customer);
            if let Some(tombstone) = changed.get(&id).filter(|_| newer.contains(&id)) {
                step.writes.push(erasures::pending_write(&customer, tombstone));
                step.customers += 1;
                newer.remove(&id);
            }
        }
        if step.last.is_none() {
            for (id, tombstone) in &changed {
                step.writes.push(erasures::tombstone_write(tombstone));
                // An erasure in progress queues itself for a scrub when it ends.
                let is_complete = newer.contains(id) && !pending.contains_key(id);
                step.writes.extend(is_complete.then(|| receipts::waiting_write(tombstone)));
                step.writes.extend(pending.get(id).map(|(customer, known)| {
                    erasures::pending_write(customer, &known.clone().merged(tombstone.clone()))
                }));
            }
            step.for_list = changed.into_values().collect();
        }
        Ok(step)
    }
}
