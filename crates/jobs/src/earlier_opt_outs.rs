//! Lists the opt-outs that profiles got before data format 11 for their ids and addresses, as later ones are at
//! once. Each keeps its time, so an attempt that is interrupted can begin again. After an upgrade, or the restore of an
//! older backup, only transactional messages are sent until every shard has finished.

use std::sync::Arc;
use std::time::Duration;

use baton_control::suppression::{StatingCustomer, SuppressionList};
use baton_control::system::topology::Topology;
use baton_control::system::update::TopologyUpdate;
use baton_model::ids::ShardId;
use baton_model::permission::{PreferenceStatement, StatementBasis};
use baton_model::text_id::CustomerId;
use baton_ports::errors::ClusterError;
use baton_ports::record_store::Records;
use baton_rpc::status::RpcError;
use baton_storage::records::{ReadRowError, erasures, profile_of};
use baton_worker::customers::LocalCustomers;
use baton_worker::job_runner::Job;
use baton_worker::shards::ServedShard;

const NAME: &str = "earlier-opt-outs";
const OCCASION: &str = "format 11";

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
    /// The first job runs once for each shard, and waits for documents, because a restore may still bring customers
    /// until then. The second one ends the wait of messages.
    pub fn jobs(self: &Arc<Self>) -> [Job; 2] {
        let is_due = |this: &Self, _: &ServedShard| {
            (this.list.has_authors() && this.customers.system.has_documents()).then(|| OCCASION.to_owned())
        };
        let has_ended = |this: &Self| is_listed(&this.customers.system.topology()).then(|| OCCASION.to_owned());
        [
            Job::per_shard(NAME, &self.customers, POLL_EVERY, self, is_due, Self::copy),
            Job::scheduled("earlier-opt-outs-end", &self.customers.system, POLL_EVERY, self, has_ended, Self::end),
        ]
    }

    async fn end(self: Arc<Self>) -> Result<(), ClusterError> {
        let end = |update: &mut TopologyUpdate| {
            update.set_unlisted_opt_outs(false);
            Ok(())
        };
        self.customers.system.update_topology(end).await?;
        tracing::info!("the suppression list has the opt-outs of all profiles");
        Ok(())
    }

    async fn copy(self: Arc<Self>, served: Arc<ServedShard>) -> Result<(), RpcError> {
        let mut after = None;
        loop {
            let (last, customers) = served.scan(move |records| read_page(records, after.as_ref())).await?;
            // The job also runs after a split or a restore, when an entry without an author is several people's.
            if self.customers.system.topology().has_unlisted_opt_outs {
                self.list.attribute_opt_outs(customers.clone()).await.map_err(ClusterError::from)?;
            }
            self.list.list_opt_outs(customers).await.map_err(ClusterError::from)?;
            if last.is_none() {
                return Ok(());
            }
            after = last;
        }
    }
}

/// Returns whether messages wait, although every shard has finished.
fn is_listed(topology: &Topology) -> bool {
    let has_finished = |shard: &ShardId| topology.job_run(NAME, &Job::shard_instance(*shard)).is_some();
    topology.has_unlisted_opt_outs && !topology.shards.is_empty() && topology.shards.keys().all(has_finished)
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
        match read_if_relevant(records, &id) {
            // An unreadable customer gets no messages, and must not hold up the others.
            Err(error @ ReadRowError::Row { .. }) => tracing::error!(
                customer = %id.pseudonym(),
                %error,
                "cannot list the opt-outs of an unreadable customer, so they do not apply to other ids with the address"
            ),
            customer => customers.extend(customer?),
        }
    }
    Ok((last, customers))
}

fn read_if_relevant(records: &dyn Records, id: &CustomerId) -> Result<Option<StatingCustomer>, ReadRowError> {
    let is_relevant =
        |stated: PreferenceStatement| stated.value.is_opt_out() || matches!(stated.authority, StatementBasis::Step(_));
    // A customer whom a restore is erasing again must not get a readable address.
    if !profile_of(records, id)?.statements().any(is_relevant) || erasures::is_pending(records, id)? {
        return Ok(None);
    }
    StatingCustomer::read(records, id.clone()).map(Some)
}
