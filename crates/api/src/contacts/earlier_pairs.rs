//! Merges the subscribers whose address an account had proven before data format 11, as a later proof does at once.

use std::sync::Arc;
use std::time::Duration;

use baton_rpc::status::RpcError;
use baton_worker::job_runner::Job;
use baton_worker::shards::ServedShard;

use super::ContactService;
use super::scans::{possible_subscriber, read_page};
use crate::customers::addresses::AddressHolders;

const POLL_EVERY: Duration = Duration::from_secs(1);

impl ContactService {
    /// Runs once for each shard. A restored cluster is left to its operator, because a backup can have a claim that is
    /// older than the subscriber beside it.
    pub(crate) fn earlier_pairs_job(self: &Arc<Self>) -> Job {
        let occasion = |this: &Self, _: &ServedShard| {
            let is_due = this.0.merges_subscribers() && this.0.system.topology().restoration.is_none();
            is_due.then(|| "format 11".to_owned())
        };
        Job::per_shard("earlier-subscribers", &self.0.customers, POLL_EVERY, self, occasion, Self::merge_pairs)
    }

    /// A pair that cannot be merged now fails the attempt only after the others have been merged.
    async fn merge_pairs(self: Arc<Self>, served: Arc<ServedShard>) -> Result<(), RpcError> {
        let mut after = None;
        let mut result = Ok(());
        loop {
            let (subscribers, last) =
                served.scan(move |records| read_page(records, after.as_ref(), possible_subscriber)).await?;
            for pair in self.pairs(subscribers).await?.into_iter().filter(|pair| pair.obstacle.is_empty()) {
                if let (Ok(account), Ok(subscriber)) = (pair.customer_id.parse(), pair.subscriber_id.parse()) {
                    let merged = self.0.absorb_subscribers(&account, &[AddressHolders(vec![subscriber])]).await;
                    result = result.and(merged);
                }
            }
            if last.is_none() {
                return result;
            }
            after = last;
        }
    }
}
