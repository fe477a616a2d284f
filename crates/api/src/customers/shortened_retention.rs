//! Applies a shortened `history_days` or `records_days` to idle customers, whose timers follow from the longer one.

use std::sync::Arc;
use std::time::Duration;

use baton_customer::{CustomerCommand, DecisionSettings};
use baton_ports::errors::QueryError;
use baton_storage::records::{CustomerScan, ScanDetail};
use baton_worker::job_runner::Job;
use baton_worker::shards::ServedShard;
use futures::future::try_join_all;

use super::CustomerService;

const POLL_EVERY: Duration = Duration::from_secs(1);

/// The customers of one read, and so the most that are woken at once.
const PAGE: usize = 100;

impl CustomerService {
    pub(crate) fn shortened_retention_job(self: &Arc<Self>) -> Job {
        let occasion = |this: &Self, served: &ServedShard| {
            let DecisionSettings { history_retention, records_retention, format, .. } = this.customers.settings();
            (!served.handle.status().catching_up).then(|| format!("{history_retention} {records_retention} {format}"))
        };
        Job::per_shard("shortened-retention", &self.customers, POLL_EVERY, self, occasion, Self::sweep_early)
    }

    async fn sweep_early(self: Arc<Self>, served: Arc<ServedShard>) -> Result<(), QueryError> {
        let mut after = None;
        loop {
            let snapshot = self.customers.environment_snapshot();
            let page = served.scan(move |records| {
                let mut scan = CustomerScan::new(records, after.as_ref(), ScanDetail::State);
                let mut late = Vec::new();
                for customer in scan.by_ref().take(PAGE) {
                    let mut customer = customer?;
                    if customer.parked(snapshot.library.current().version).is_none()
                        && customer.needs_early_sweep(&snapshot.environment())
                    {
                        late.push(customer.id().clone());
                    }
                }
                Ok((late, scan.into_cursor()))
            });
            let (late, next) = page.await?;
            try_join_all(late.into_iter().map(|id| self.customers.command(id, CustomerCommand::Wake))).await?;
            after = next;
            if after.is_none() {
                return Ok(());
            }
        }
    }
}
