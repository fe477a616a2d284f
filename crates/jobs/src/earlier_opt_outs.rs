//! Lists the opt-outs that profiles got before data format 11 for their addresses, as later ones are at once. Each
//! keeps its time, so an attempt that is interrupted can begin again.

use std::sync::Arc;
use std::time::Duration;

use baton_control::suppression::{StatingCustomer, SuppressionList};
use baton_model::permission::{PreferenceStatement, StatementBasis};
use baton_model::text_id::CustomerId;
use baton_ports::errors::ClusterError;
use baton_ports::record_store::Records;
use baton_rpc::status::RpcError;
use baton_storage::records::{ReadRowError, erasures, profile_of};
use baton_worker::customers::LocalCustomers;
use baton_worker::job_runner::Job;
use baton_worker::shards::ServedShard;

const POLL_EVERY: Duration = Duration::from_secs(1);

/// The customers of one read and one write, so that new opt-outs wait only briefly.
const PAGE: usize = 500;

/// Reads the profiles of the shards that this node leads.
pub struct EarlierOptOuts {
    /// The customers on this node.
    pub customers: Arc<LocalCustomers>,
    /// The list that gets the opt-outs.
    pub list: Arc<SuppressionList>,
}

impl EarlierOptOuts {
    /// Runs once for each shard. It waits for documents, because a restore may still bring customers until then.
    pub fn job(self: &Arc<Self>) -> Job {
        let occasion = |this: &Self, _: &ServedShard| {
            (this.list.has_authors() && this.customers.system.has_documents()).then(|| "format 11".to_owned())
        };
        Job::per_shard("earlier-opt-outs", &self.customers, POLL_EVERY, self, occasion, Self::copy)
    }

    async fn copy(self: Arc<Self>, served: Arc<ServedShard>) -> Result<(), RpcError> {
        let mut after = None;
        loop {
            let (last, customers) = served.scan(move |records| read_page(records, after.as_ref())).await?;
            self.list.attribute_opt_outs(customers.clone()).await.map_err(ClusterError::from)?;
            self.list.list_opt_outs(customers).await.map_err(ClusterError::from)?;
            if last.is_none() {
                return Ok(());
            }
            after = last;
        }
    }
}

/// Returns the last id of the next page, and its customers who have opted out, or whom a step has opted in again.
fn read_page(
    records: &dyn Records,
    after: Option<&CustomerId>,
) -> Result<(Option<CustomerId>, Vec<StatingCustomer>), ReadRowError> {
    let ids = erasures::customer_ids(records, after, PAGE)?;
    let last = ids.last().cloned();
    let mut customers = Vec::new();
    for id in ids {
        // An unreadable customer gets no messages, and must not hold up the others. One whom a restore is erasing again
        // must not get a readable address.
        let is_relevant = |stated: PreferenceStatement| {
            stated.value.is_opt_out() || matches!(stated.authority, StatementBasis::Step(_))
        };
        let has_opted_out = profile_of(records, &id).is_ok_and(|profile| profile.statements().any(is_relevant));
        if has_opted_out && !erasures::is_pending(records, &id)? {
            customers.push(StatingCustomer::read(records, id)?);
        }
    }
    Ok((last, customers))
}
