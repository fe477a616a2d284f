//! Erases the customers who have been silent for longer than the cluster's retention, and old pending sign-ups.
//!
//! A shard's leader scans its customers once a day, and when the settings change.

use std::sync::Arc;
use std::time::Duration;

use baton_jobs::today;
use baton_model::confirmation::SIGN_UP_PREFIX;
use baton_model::erasure::CustomerRetention;
use baton_model::text_id::CustomerId;
use baton_ports::errors::QueryError;
use baton_ports::record_store::Records;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::status::RpcError;
use baton_storage::records::{erasures, expiry};
use baton_wire::pb::v1 as pb;
use baton_worker::job_runner::Job;
use baton_worker::shards::ServedShard;
use futures::{StreamExt, stream};
use jiff::Timestamp;

use super::CustomerService;

const POLL_EVERY: Duration = Duration::from_millis(250);

/// The customers that are checked in one read, and the most that are erased at once.
const PAGE: usize = 500;
const ERASED_AT_ONCE: usize = 8;

/// What the erasure's record names as its requester.
const REQUESTER: &str = "retention";

impl CustomerService {
    pub(crate) fn retention_job(self: &Arc<Self>) -> Job {
        let occasion = |this: &Self, served: &ServedShard| {
            let CustomerRetention { visitor_days, silent_days } = this.system.topology().retention;
            let is_wanted = !served.handle.status().catching_up;
            is_wanted.then(|| format!("{} {visitor_days} {silent_days}", today(&this.customers)))
        };
        Job::per_shard("retention", &self.customers, POLL_EVERY, self, occasion, |this, served| async move {
            this.scan(&served, this.system.topology().retention).await
        })
    }

    /// Erases the expired customers of a shard, and stops early if the settings change. A failure for one customer does
    /// not stop the scan.
    async fn scan(&self, served: &ServedShard, retention: CustomerRetention) -> Result<(), RpcError> {
        // Without a retention, only the range of pending sign-ups is read.
        let reads_all = retention != CustomerRetention::default();
        let mut after = SIGN_UP_PREFIX.parse().ok().filter(|_| !reads_all);
        let mut result = Ok(());
        let is_wanted = || self.system.topology().retention == retention;
        while is_wanted() {
            let version = self.definitions.version();
            let now = self.clock.now();
            let read = move |records: &dyn Records| {
                let ids = erasures::customer_ids(records, after.as_ref(), PAGE)?;
                let last = ids.get(PAGE - 1).filter(|id| reads_all || id.is_sign_up()).cloned();
                let check = |id| {
                    expiry::cutoff_if_expired(records, &id, retention, version, now).transpose().map(|it| (id, it))
                };
                Ok((ids.into_iter().filter_map(check).collect::<Vec<_>>(), last))
            };
            let (expired, last) = served.scan(read).await?;
            let erase = |(customer, cutoff): (CustomerId, Result<_, _>)| async move {
                let cutoff = cutoff.map_err(QueryError::internal)?;
                if is_wanted() { self.expire(&customer, retention, cutoff).await } else { Ok(()) }
            };
            let erased: Vec<_> = stream::iter(expired).map(erase).buffer_unordered(ERASED_AT_ONCE).collect().await;
            result = erased.into_iter().fold(result, Result::and);
            after = last;
            if after.is_none() {
                break;
            }
        }
        result
    }

    async fn expire(
        &self,
        customer: &CustomerId,
        retention: CustomerRetention,
        cutoff: Timestamp,
    ) -> Result<(), RpcError> {
        let days = retention.days_for(customer).unwrap_or_default();
        let reason = format!("no activity for {days} {}", if days == 1 { "day" } else { "days" });
        let request = pb::EraseCustomerRequest { reason, ..Default::default() };
        self.erase_id(request, AuditActor::component(REQUESTER).owner()?, customer, None, None, Some(cutoff))
            .await
            .map(drop)
    }
}
