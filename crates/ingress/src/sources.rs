//! Runs event sources on a node. Webhook requests, and the broker partitions assigned to the shards that the node
//! leads, are mapped to events and routed to their customers' shards.
//!
//! ```text
//! request ──webhook: verify──┐
//!                            ├──▶ batch: map ─▶ look up customers ─▶ send like any other event
//! broker ──topics ─▶ reader──┘
//! ```
//!
//! Before a reader sends a batch, it stores the offset, the version of the documents and the customers that it found.

mod reader;
mod recreation;
mod topics;
mod webhook;

use std::sync::Arc;

use baton_api::NodeApi;
use baton_api::events::warnings::EventWarnings;
use baton_api::internal_client::InternalClient;
use baton_api::sources::activity::SourceActivity;
use baton_api::sources::batch::SourceBatch;
use baton_control::source_credentials::SourceCredentials;
use baton_telemetry::Metrics;
use baton_worker::customers::LocalCustomers;
use tokio::sync::Semaphore;

use crate::retries::ingest_with_retries;

/// How many payloads are mapped concurrently, each on a thread. A parsed payload may take sixteen times its size in
/// memory.
const CONCURRENT_MAPPINGS_MAX: usize = 4;

/// The memory limit for the events of all requests in flight, beyond [`SMALL_BYTES`] each. Further requests are asked
/// to retry.
const BUFFERED_BYTES_MAX: usize = 64 << 20;

/// A request whose events fit in this size never waits for larger requests.
const SMALL_BYTES: usize = 32 << 10;

/// The state that a node's source webhooks and partition readers share.
pub struct SourceRuntime {
    customers: Arc<LocalCustomers>,
    credentials: Arc<SourceCredentials>,
    activity: Arc<SourceActivity>,
    warnings: Arc<EventWarnings>,
    metrics: Arc<Metrics>,
    calls: InternalClient,
    mappers: Arc<Semaphore>,
    buffered_bytes: Semaphore,
}

impl SourceRuntime {
    /// Creates the runtime. It shares its record of source activity with the API, which reports on it.
    pub fn new(api: &NodeApi) -> Arc<Self> {
        Arc::new(Self {
            customers: Arc::clone(&api.customers),
            credentials: Arc::clone(&api.credentials),
            activity: Arc::clone(&api.activity),
            warnings: Arc::clone(&api.warnings),
            metrics: Arc::clone(&api.metrics),
            calls: api.internal_client(),
            mappers: Arc::new(Semaphore::new(CONCURRENT_MAPPINGS_MAX)),
            buffered_bytes: Semaphore::new(BUFFERED_BYTES_MAX),
        })
    }

    /// Returns the last eight characters of the cluster id, for the names of this cluster's readers.
    fn short_cluster_id(&self) -> String {
        let id = self.customers.cluster.to_string();
        id[id.len().saturating_sub(8)..].to_owned()
    }

    /// Ingests the events of a batch, retrying for a few seconds. The error describes what the remaining events wait
    /// for.
    async fn send(&self, batch: &mut SourceBatch) -> Result<(), String> {
        let began = self.customers.clock.machine_now();
        let outcomes = ingest_with_retries(&self.calls, &batch.unsent()).await;
        if !outcomes.is_empty() {
            self.activity
                .with(&batch.source.id, |activity| activity.latency = self.customers.clock.machine_now().since(began));
        }
        batch.apply_results(outcomes, &self.warnings).map_err(|error| error.to_string())
    }

    /// Runs work that may take half a second off the async threads.
    async fn run_blocking<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, String> {
        let turn = Arc::clone(&self.mappers).acquire_owned().await;
        let done = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            work()
        });
        done.await.map_err(|_| "the mapping task stopped unexpectedly".to_owned())
    }
}
