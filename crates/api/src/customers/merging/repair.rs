//! Makes both sides of each merge agree after a rebuild, in which one side may have lost it.
//!
//! Only the other side knows of such a merge, so every shard looks through its customers.

use std::sync::Arc;
use std::time::Duration;

use baton_customer::SectionSet;
use baton_customer::{CrossCustomerRequest, CrossCustomerTask, MergeStep};
use baton_model::time::CLOCK_SKEW_MAX;
use baton_rpc::status::RpcError;
use baton_storage::records::merges::{self, MergeCall};
use baton_storage::records::{CustomerScan, ScanDetail};
use baton_worker::job_runner::Job;
use baton_worker::shards::ServedShard;

use crate::customers::CustomerService;

const POLL_EVERY: Duration = Duration::from_millis(500);

/// The customers of one read.
const PAGE: usize = 2_000;

impl CustomerService {
    /// Runs on every shard after each rebuild.
    pub(crate) fn merge_repair_job(self: &Arc<Self>) -> Job {
        let occasion = |this: &Self, _: &ServedShard| {
            let newest = this.customers.system.topology().rebuilds.values().map(|rebuild| rebuild.replica).max()?;
            Some(format!("replica {newest}"))
        };
        Job::per_shard("rebuild-merges", &self.customers, POLL_EVERY, self, occasion, Self::repair_merges)
    }

    async fn repair_merges(self: Arc<Self>, served: Arc<ServedShard>) -> Result<(), RpcError> {
        let mut result = Ok(());
        let mut after = None;
        loop {
            let page = served.scan(move |records| {
                let mut scan = CustomerScan::new(records, after.as_ref(), ScanDetail::State)
                    .reading(SectionSet::IDENTITY)
                    .with_aliases();
                let mut requests = Vec::new();
                for customer in scan.by_ref().take(PAGE) {
                    let customer = customer?;
                    requests.extend(merges::repairs(customer.id(), customer.sections().identity));
                }
                Ok((requests, scan.into_cursor()))
            });
            let (mut requests, next) = page.await?;
            requests.retain(|request| self.may_be_lost(request));
            for request in requests {
                // A customer with stored events cannot be sealed before the release, and must not delay the others.
                result = result.and(self.repair(request).await);
            }
            after = next;
            if after.is_none() {
                return result;
            }
        }
    }

    fn may_be_lost(&self, request: &CrossCustomerRequest) -> bool {
        let shard = self.customers.shard_of(&request.customer);
        let topology = self.customers.system.topology();
        topology.lineage(shard).filter_map(|shard| topology.rebuilds.get(&shard)).any(|rebuild| {
            rebuild.catch_up.backup_at.duration_since(request.since()) <= CLOCK_SKEW_MAX
                && request.since() <= rebuild.catch_up.since
        })
    }

    async fn repair(
        &self,
        CrossCustomerRequest { customer, other, task }: CrossCustomerRequest,
    ) -> Result<(), RpcError> {
        let steps = match task {
            CrossCustomerTask::Resume(claim) => vec![MergeStep::Claim { secondary: other, cause: claim.cause }],
            CrossCustomerTask::Seal(claim) => {
                vec![MergeStep::Seal { into: other, claim, is_forced: true }, MergeStep::Confirm]
            }
            CrossCustomerTask::Merge(_)
            | CrossCustomerTask::Forget { .. }
            | CrossCustomerTask::LinkSubscribers { .. } => Vec::new(),
        };
        for step in steps {
            self.call(&customer, &MergeCall::Step(step)).await?;
        }
        Ok(())
    }
}
