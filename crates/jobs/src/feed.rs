//! The change feed: what has happened to customers and to the suppression list, for other systems, exports and syncs.
//!
//! A batch writes its entries together with its decisions, so the feed has exactly what was committed. Readers only
//! follow those rows, and no decision or message ever waits for one. The leader of the suppression list stores the
//! consumers and sends the webhooks.
//!
//! ```text
//! decision ─▶ entry ─▶ partition: a page at the shard's leader ─▶ reading: all partitions ─▶ stream · webhook · export · sync
//! ```

mod changes;
mod consumers;
mod cursors;
mod failures;
mod partition;
mod reading;
mod retention;
mod status;
mod webhooks;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use baton_control::suppression::SuppressionList;
use baton_delivery::provider_health::ProviderHealth;
use baton_model::redaction::SignedLinks;
use baton_ports::errors::ClusterError;
use baton_ports::record_store::Records;
use baton_rpc::forward::Forwarder;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::ReadRowError;
use baton_telemetry::Metrics;
use baton_wire::pb::v1 as pb;
use baton_worker::customers::LocalCustomers;
use baton_worker::job_runner::{Job, JobRunner, JobScope};

use self::failures::WebhookState;
pub use self::reading::ChangedSubjects;

/// This node's access to the feed.
#[derive(Clone)]
#[expect(missing_docs, reason = "each field is described by its type")]
pub struct ChangeFeed {
    pub customers: Arc<LocalCustomers>,
    pub list: Arc<SuppressionList>,
    pub providers: Arc<ProviderHealth>,
    pub progress: Arc<FeedLeaderState>,
    pub links: SignedLinks,
    pub metrics: Arc<Metrics>,
    /// Must be able to forward calls to other nodes.
    pub forwarder: Forwarder,
}

/// What the leader of the suppression list holds in memory.
#[derive(Default)]
pub struct FeedLeaderState {
    /// Held from reading to writing a consumer.
    consumers_lock: tokio::sync::Mutex<()>,
    /// Held from reading to writing the state or the old rows of the suppression list's feed.
    list_lock: tokio::sync::Mutex<()>,
    /// What holds up the webhook of each consumer.
    webhooks: Mutex<BTreeMap<String, WebhookState>>,
    /// The consumers as last measured.
    statuses: Mutex<Vec<pb::Consumer>>,
}

impl ChangeFeed {
    /// The background work.
    pub fn jobs(self, runner: &JobRunner) -> [Job; 3] {
        let on_leader = |job: Job| {
            let feed = self.clone();
            job.while_leading(JobScope::ListLeader, move || feed.list.term())
        };
        [
            Job::continuous("feed-retention", &self, Self::keep_trimming),
            on_leader(Job::continuous("feed-lag", &self, Self::keep_measuring)),
            on_leader(Job::continuous("feed-webhooks", &(self.clone(), runner.clone()), |(feed, runner)| {
                feed.run_webhooks(runner)
            })),
        ]
    }

    async fn read_list<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Records) -> Result<T, ReadRowError> + Send + 'static,
    ) -> Result<T, ClusterError> {
        self.list.catch_up().await?;
        Ok(self.list.read(|records, _| read(records)).await?)
    }

    async fn write_list(&self, writes: Vec<RowWrite>) -> Result<(), ClusterError> {
        if !writes.is_empty() {
            self.list.write_as_leader(writes.into_iter().map(Into::into).collect()).await?;
        }
        Ok(())
    }
}
