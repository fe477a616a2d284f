//! Marks the addresses of customers who were erased before data format 10 on the suppression list, as later erasures do
//! themselves. An import then skips their rows.

use std::sync::Arc;
use std::time::Duration;

use baton_control::suppression::SuppressionList;
use baton_model::erasure::Tombstone;
use baton_ports::errors::ClusterError;
use baton_rpc::status::RpcError;
use baton_storage::records::erasures;
use baton_storage::records::suppression_list::{ListKey, SuppressionChange};
use baton_worker::customers::LocalCustomers;
use baton_worker::job_runner::Job;
use baton_worker::shards::ServedShard;

const POLL_EVERY: Duration = Duration::from_secs(1);

/// The tombstones of one read and one write.
const PAGE: usize = 500;

/// Reads the tombstones of the shards that this node leads.
pub struct EarlierErasures {
    /// The customers on this node.
    pub customers: Arc<LocalCustomers>,
    /// The list that gets the marks.
    pub list: Arc<SuppressionList>,
}

impl EarlierErasures {
    /// Runs once for each shard. It waits for documents, because a restore may still bring tombstones until then.
    pub fn job(self: &Arc<Self>) -> Job {
        let occasion =
            |this: &Self, _: &ServedShard| this.customers.system.has_documents().then(|| "format 10".to_owned());
        Job::per_shard("earlier-erasures", &self.customers, POLL_EVERY, self, occasion, Self::mark)
    }

    async fn mark(self: Arc<Self>, served: Arc<ServedShard>) -> Result<(), RpcError> {
        let mut after = None;
        loop {
            let page: Vec<Tombstone> =
                served.scan(move |records| erasures::tombstones(records, after).take(PAGE).collect()).await?;
            let Some(last) = page.last() else { return Ok(()) };
            after = Some(last.id);
            // A customer who has only expired may return, unless they had opted out.
            let requested = page.iter().filter(|it| it.expiry.is_none() || it.kept.statements("").next().is_some());
            let current = requested.flat_map(|it| &it.addresses).filter(|address| address.is_current);
            let marks = current.map(|address| SuppressionChange::MarkErased(ListKey(address.key)));
            self.list.write(marks.collect()).await.map_err(ClusterError::from)?;
        }
    }
}
