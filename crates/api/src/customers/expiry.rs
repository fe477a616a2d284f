//! Erases the customers of this node's shards who have been silent for longer than the cluster's retention.
//!
//! A shard's leader scans its customers once a day, and when the settings change. No progress is stored: the next leader starts again.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_model::erasure::{Kept, Retention};
use baton_model::ids::ShardId;
use baton_model::text_id::CustomerId;
use baton_model::time::saturating_add;
use baton_ports::errors::AskError;
use baton_ports::record_store::Records;
use baton_rpc::status::Failure;
use baton_storage::records::{erasures, expiry};
use baton_wire::pb::v1 as pb;
use baton_worker::shards::ServedShard;
use futures::{StreamExt, stream};
use jiff::{SignedDuration, Timestamp};
use tokio::time::{Instant, sleep};
use tonic::Status;

use super::CustomerService;

const LOOK_EVERY: Duration = Duration::from_millis(250);

/// Between two scans of a shard, in customer time.
const SCAN_EVERY: SignedDuration = SignedDuration::from_hours(24);

/// The first and the longest pause after a scan in which something failed.
const RETRY_MIN: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_hours(1);

/// The customers that are checked in one read, and the most that are erased at once.
const PAGE: usize = 500;
const ERASED_AT_ONCE: usize = 8;

/// What the erasure's record names as its requester.
const REQUESTER: &str = "retention";

/// The last scan of a shard.
struct Scan {
    retention: Retention,
    began_at: Timestamp,
    /// If something failed: when the scan ended, and the pause until the next one.
    retry: Option<(Instant, Duration)>,
}

impl Scan {
    fn is_outdated(&self, retention: Retention, now: Timestamp) -> bool {
        self.retention != retention
            || saturating_add(self.began_at, SCAN_EVERY) <= now
            || self.retry.is_some_and(|(ended, pause)| ended.elapsed() >= pause)
    }
}

impl CustomerService {
    /// Runs until the node stops.
    pub(crate) async fn erase_silent_customers(self) {
        let mut scans = BTreeMap::<ShardId, Scan>::new();
        loop {
            sleep(LOOK_EVERY).await;
            for served in self.customers.led() {
                let (retention, began_at) = (self.system.topology().retention, self.clock.now());
                let (last, status) = (scans.get(&served.shard), served.handle.status());
                if !status.leading || status.catching_up || last.is_some_and(|it| !it.is_outdated(retention, began_at))
                {
                    continue;
                }
                let pause = last.and_then(|last| last.retry).map_or(RETRY_MIN, |(_, pause)| RETRY_MAX.min(2 * pause));
                let retry = self.scan(&served, retention).await.err().map(|failure| {
                    let (shard, status) = (served.shard, Status::from(failure));
                    tracing::warn!(%shard, reason = status.message(), "failed to erase silent customers; will retry");
                    (Instant::now(), pause)
                });
                scans.insert(served.shard, Scan { retention, began_at, retry });
            }
        }
    }

    /// Stops when the settings change. A customer who cannot be read or erased does not keep the others from it.
    async fn scan(&self, served: &ServedShard, retention: Retention) -> Result<(), Failure> {
        let (mut after, mut result) = (None, Ok(()));
        let is_wanted = || retention != Retention::default() && self.system.topology().retention == retention;
        while is_wanted() {
            let (version, now) = (self.definitions.version(), self.clock.now());
            let read = move |records: &dyn Records| {
                let ids = erasures::customer_ids(records, after.as_ref(), PAGE)?;
                let last = ids.get(PAGE - 1).cloned();
                let check = |id| {
                    expiry::cutoff_if_expired(records, &id, retention, version, now).transpose().map(|it| (id, it))
                };
                Ok((ids.into_iter().filter_map(check).collect::<Vec<_>>(), last))
            };
            let (expired, last) = served.walk(read).await?;
            let erase = |(customer, cutoff): (CustomerId, Result<_, _>)| async move {
                let cutoff = cutoff.map_err(AskError::internal)?;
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

    async fn expire(&self, customer: &CustomerId, retention: Retention, cutoff: Timestamp) -> Result<(), Failure> {
        let days = retention.days_of(customer).unwrap_or_default();
        let reason = format!("no activity for {days} {}", if days == 1 { "day" } else { "days" });
        let request = pb::EraseCustomerRequest { by: REQUESTER.to_owned(), reason, ..Default::default() };
        self.erase_id(request, customer, None, &Kept::default(), Some(cutoff)).await.map(drop)
    }
}
