//! Keeps erased customers erased when their shard is rebuilt from a replica that had missed the erasure.
//!
//! Before an erasure is acknowledged, its tombstone is copied to the suppression list, which every node stores.
//! Opt-outs on that list need no such step, because it is checked before each delivery attempt.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_control::suppression::SuppressionList;
use baton_control::system::topology::Topology;
use baton_model::erasure::{ErasureId, Tombstone};
use baton_model::ids::ShardId;
use baton_model::text_id::CustomerId;
use baton_ports::errors::{ClusterError, QueryError};
use baton_rpc::status::RpcError;
use baton_storage::records::merged_into;
use baton_storage::records::rebuilds::{tombstone_copies, tombstone_copy_write};
use baton_storage::records::{erasures, receipts};
use baton_worker::customers::LocalCustomers;
use baton_worker::job_runner::Job;
use baton_worker::shards::ServedShard;

const NAME: &str = "rebuild-erasures";
const POLL_EVERY: Duration = Duration::from_millis(500);

/// The tombstones or customer ids of one read.
const PAGE: usize = 5_000;

/// Applies the copied tombstones to rebuilt shards.
pub struct ErasureReplay {
    /// The customers on this node.
    pub customers: Arc<LocalCustomers>,
    /// The list with the copies.
    pub list: Arc<SuppressionList>,
}

/// Copies the current tombstone of a customer whose shard this node leads.
pub async fn copy_tombstone(
    customers: &LocalCustomers,
    list: &SuppressionList,
    customer: &CustomerId,
) -> Result<(), RpcError> {
    let id = list.hasher().map_err(ClusterError::from)?.erasure_id(customer);
    let tombstone = customers.served_for(customer)?.read(move |records| erasures::tombstone(records, id)).await?;
    list.write(tombstone.iter().map(|it| tombstone_copy_write(it).into()).collect())
        .await
        .map_err(ClusterError::from)?;
    Ok(())
}

/// Whether a rebuilt shard has yet to apply the copies.
pub fn is_replay_pending(topology: &Topology, shard: ShardId) -> bool {
    let last_run = topology.job_run(NAME, &Job::shard_instance(shard));
    occasion(topology, shard).is_some_and(|occasion| last_run.is_none_or(|run| run.occasion != occasion))
}

fn occasion(topology: &Topology, shard: ShardId) -> Option<String> {
    topology.unreleased_rebuild(shard).map(|rebuild| format!("replica {}", rebuild.replica))
}

impl ErasureReplay {
    /// Runs once after each rebuild.
    pub fn job(self: &Arc<Self>) -> Job {
        let occasion = |this: &Self, served: &ServedShard| occasion(&this.customers.system.topology(), served.shard);
        Job::per_shard(NAME, &self.customers, POLL_EVERY, self, occasion, Self::replay)
    }

    async fn replay(self: Arc<Self>, served: Arc<ServedShard>) -> Result<(), RpcError> {
        let mut missed = self.missed(&served).await?;
        let hasher = self.list.hasher().map_err(ClusterError::from)?;
        let epoch = served.handle.status().epoch;
        // A tombstone has only a hash of the id, so all ids of the shard are compared.
        let mut after = None;
        while !missed.is_empty() {
            let ids = served.scan(move |records| erasures::customer_ids(records, after.as_ref(), PAGE)).await?;
            after = ids.get(PAGE - 1).cloned();
            for customer in ids {
                let Some(tombstone) = missed.remove(&hasher.erasure_id(&customer)) else { continue };
                let id = customer.clone();
                let alias_of = served.read(move |records| merged_into(records, &id)).await?.map(|(primary, _)| primary);
                self.customers.erase(customer, alias_of, tombstone).await?;
            }
            if after.is_none() {
                break;
            }
        }
        // The survivor never had these customers, but must reject their events when those are sent again.
        for tombstone in missed.values() {
            if !served
                .handle
                .write(epoch, vec![erasures::tombstone_write(tombstone), receipts::waiting_write(tombstone)])
                .await
            {
                return Err(QueryError::unavailable(served.shard, "its leader has changed").into());
            }
        }
        Ok(())
    }

    /// The erasures that are newer than what the shard knows.
    async fn missed(&self, served: &ServedShard) -> Result<BTreeMap<ErasureId, Tombstone>, RpcError> {
        self.list.catch_up().await.map_err(ClusterError::from)?;
        let mut missed = BTreeMap::new();
        let mut after = None;
        loop {
            let page = self.list.read(move |records, _| tombstone_copies(records, after).take(PAGE).collect());
            let mut page: Vec<Tombstone> = page.await.map_err(ClusterError::from)?;
            let Some(last) = page.last() else { return Ok(missed) };
            after = Some(last.id);
            let topology = self.customers.system.topology();
            page.retain(|copy| topology.slots.owner(copy.id.slot) == served.shard);
            let newer = served.scan(move |records| {
                for copy in page {
                    if erasures::tombstone(records, copy.id)?.is_none_or(|known| known.erased_at < copy.erased_at) {
                        missed.insert(copy.id, copy);
                    }
                }
                Ok(missed)
            });
            missed = newer.await?;
        }
    }
}
