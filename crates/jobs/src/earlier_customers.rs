//! Finds out whether a cluster without documents has customers, which earlier releases allowed. Such a cluster is in
//! use, so it must keep taking events instead of waiting for a restore.

use std::sync::Arc;
use std::time::Duration;

use baton_ports::errors::ClusterError;
use baton_storage::records::has_customers;
use baton_worker::customers::LocalCustomers;
use tokio::time::sleep;

const POLL_EVERY: Duration = Duration::from_millis(200);

/// Looks at the shards that this node leads, until the cluster is in use or is being restored.
pub async fn record(customers: Arc<LocalCustomers>) -> Result<(), ClusterError> {
    let system = &customers.system;
    while !system.is_in_use() && !system.is_being_restored() {
        for served in customers.led() {
            let has_customers = served.read(|records| has_customers(records)).await.unwrap_or(false);
            // A restore is recorded before its first customer arrives.
            if has_customers && !system.is_being_restored() {
                return system.record_use_without_documents().await;
            }
        }
        sleep(POLL_EVERY).await;
    }
    Ok(())
}
