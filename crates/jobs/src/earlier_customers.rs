//! Finds out whether a cluster without documents has customers, which earlier releases allowed. Such a cluster is in
//! use, so it must keep taking events instead of waiting for a restore.

use std::sync::Arc;
use std::time::Duration;

use baton_ports::errors::ClusterError;
use baton_storage::records::{has_customers, restored_backup_id};
use baton_worker::customers::LocalCustomers;
use tokio::time::sleep;

const POLL_EVERY: Duration = Duration::from_millis(200);

/// Looks at the shards that this node leads, until the cluster is in use or is being restored.
pub async fn record(customers: Arc<LocalCustomers>) -> Result<(), ClusterError> {
    let system = &customers.system;
    while !system.is_in_use() && !system.is_being_restored() {
        for served in customers.led() {
            // The customers of a restore do not count, even if its client has not announced it.
            let has_own = served.read(|records| Ok(has_customers(records)? && restored_backup_id(records)?.is_none()));
            if has_own.await.unwrap_or(false) {
                return system.record_use_without_documents().await;
            }
        }
        sleep(POLL_EVERY).await;
    }
    Ok(())
}
