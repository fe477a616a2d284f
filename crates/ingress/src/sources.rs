//! Sources on a node: requests to webhooks, and the partitions of the shards that it leads, on their way to the shards of their customers.
//!
//! ```text
//! request ──webhook: verify──┐
//!                            ├──▶ batch: map ─▶ look customers up ─▶ send, as every other event
//! broker ──topics ─▶ reader──┘                                 ▲
//!                      └─ writes offset, version and who was found before it sends
//! ```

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

use crate::persist::persist;

/// Payloads that are mapped at once, each on a thread. As a value a payload may take sixteen times its size.
const MAPPED_AT_ONCE: usize = 4;

/// What the events of all requests in flight may take beyond [`SMALL_BYTES`] each. Further requests are told to come back.
const HELD_BYTES_MAX: usize = 64 << 20;

/// A request whose events take no more never waits for large ones.
const SMALL_BYTES: usize = 32 << 10;

/// What webhooks and readers work with.
pub struct Sources {
    customers: Arc<LocalCustomers>,
    credentials: Arc<SourceCredentials>,
    activity: Arc<SourceActivity>,
    warnings: Arc<EventWarnings>,
    metrics: Arc<Metrics>,
    calls: InternalClient,
    mappers: Arc<Semaphore>,
    held_bytes: Semaphore,
}

impl Sources {
    /// Shares what it sees of sources with the API, which reports on them.
    pub fn new(api: &NodeApi) -> Arc<Self> {
        Arc::new(Self {
            customers: Arc::clone(&api.customers),
            credentials: Arc::clone(&api.credentials),
            activity: Arc::clone(&api.activity),
            warnings: Arc::clone(&api.warnings),
            metrics: Arc::clone(&api.metrics),
            calls: api.internal_client(),
            mappers: Arc::new(Semaphore::new(MAPPED_AT_ONCE)),
            held_bytes: Semaphore::new(HELD_BYTES_MAX),
        })
    }

    /// What the names of this cluster's readers have of its id.
    fn short_cluster_id(&self) -> String {
        let id = self.customers.cluster.to_string();
        id[id.len().saturating_sub(8)..].to_owned()
    }

    /// Sends the events of a batch for some seconds. The error says what those wait for that are left.
    async fn send(&self, batch: &mut SourceBatch) -> Result<(), String> {
        let began = self.customers.clock.machine_now();
        let answers = persist(&self.calls, &batch.unsent()).await;
        if !answers.is_empty() {
            self.activity.with(&batch.source.id, |seen| seen.latency = self.customers.clock.machine_now().since(began));
        }
        batch.apply_results(answers, &self.warnings)
    }

    /// Does what may take half a second, off the threads that answer calls.
    async fn aside<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, String> {
        let turn = Arc::clone(&self.mappers).acquire_owned().await;
        let done = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            work()
        });
        done.await.map_err(|_| "the mapping task stopped unexpectedly".to_owned())
    }
}
