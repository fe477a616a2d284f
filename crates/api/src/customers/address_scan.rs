//! Reads the address indexes of all shards, so that a broadcast knows which addresses several customers have.

use std::sync::Arc;

use baton_model::address::AddressHash;
use baton_model::ids::ShardId;
use baton_ports::errors::QueryError;
use baton_ports::record_store::Records;
use baton_rpc::method;
use baton_rpc::status::RpcError;
use baton_storage::records::{AddressFingerprints, AddressIndexProgress, address_fingerprints, address_index_progress};
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use baton_worker::job_runner::Job;
use futures::{StreamExt, TryStreamExt, stream};
use tonic::Request;

use super::CustomerService;

/// The rows of one call, which then takes some tens of milliseconds. In debug builds, tests must need several calls.
const PAGE_ROWS: usize = if cfg!(debug_assertions) { 50 } else { 50_000 };

/// The shards that are read at once, so that the round trips to their leaders overlap.
const SHARDS_AT_ONCE: usize = 8;

impl CustomerService {
    /// Runs on every node, and scans when one of its broadcasts begins.
    pub(crate) fn address_scan_job(self: &Arc<Self>) -> Job {
        Job::continuous("shared-addresses", self, |this| async move {
            this.list.run_address_scans(|| this.all_fingerprints()).await;
        })
    }

    /// Answers a query about a shard that this node leads.
    pub async fn fingerprints_here(&self, query: pb::FingerprintQuery) -> Result<pb::Fingerprints, RpcError> {
        let shard = ShardId(query.shard);
        let read = move |records: &dyn Records| {
            let is_complete =
                address_index_progress(records)?.as_ref().is_some_and(AddressIndexProgress::has_all_addresses);
            is_complete.then(|| address_fingerprints(records, query.after, PAGE_ROWS)).transpose()
        };
        let page = self.customers.served(shard)?.scan(read).await?;
        let AddressFingerprints { all, last_key } =
            page.ok_or_else(|| QueryError::unavailable(shard, "its addresses are being indexed"))?;
        Ok(pb::Fingerprints { all: all.into_iter().map(|hash| hash.0).collect(), last_key })
    }

    /// Takes four bytes of memory for each address in the cluster.
    async fn all_fingerprints(&self) -> Result<Vec<AddressHash>, QueryError> {
        let shards: Vec<ShardId> = self.system.topology().shards.keys().copied().collect();
        stream::iter(shards)
            .map(|shard| self.fingerprints_of(shard))
            .buffer_unordered(SHARDS_AT_ONCE)
            .try_concat()
            .await
    }

    async fn fingerprints_of(&self, shard: ShardId) -> Result<Vec<AddressHash>, QueryError> {
        let mut all = Vec::new();
        let mut after = None;
        loop {
            let page = self.forwarder.serve_on_shard_leader(
                shard,
                Request::new(pb::FingerprintQuery { shard: shard.0, after }),
                |query| self.fingerprints_here(query),
                method!(PeerServiceClient::read_address_fingerprints),
            );
            let page = Box::pin(page).await.map_err(|status| QueryError::unavailable(shard, status.message()))?;
            let page = page.into_inner();
            all.extend(page.all.into_iter().map(AddressHash));
            after = page.last_key;
            if after.is_none() {
                return Ok(all);
            }
        }
    }
}
