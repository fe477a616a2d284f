//! Sources on a node: requests to webhooks, and the partitions of the shards that it leads, on their way to the shards of their customers.
//!
//! ```text
//! request ──webhook: verify──┐
//!                            ├──▶ batch: map ─▶ look customers up ─▶ send, as every other event
//! broker ──topics ─▶ reader──┘                                 ▲
//!                      └─ writes offset, version and who was found before it sends
//! ```

pub(crate) mod batch;
mod means;
mod reader;
mod recreation;
mod seen;
mod topics;
mod webhook;

use std::sync::Arc;

use baton_rpc::OwnCalls;
use tokio::sync::Semaphore;

use crate::gateway::Gateway;
pub(crate) use means::Means;
pub(crate) use seen::Seen;

/// Payloads that are mapped at once, each on a thread. As a value a payload may take sixteen times its size.
const MAPPED_AT_ONCE: usize = 4;

/// What the events of all requests in flight may take beyond [`SMALL_BYTES`] each. Further requests are told to come back.
const HELD_BYTES_MAX: usize = 64 << 20;

/// A request whose events take no more never waits for large ones.
const SMALL_BYTES: usize = 32 << 10;

/// What webhooks and readers work with.
pub(crate) struct Sources {
    gateway: Arc<Gateway>,
    calls: OwnCalls,
    mappers: Arc<Semaphore>,
    held_bytes: Semaphore,
}

impl Sources {
    pub(crate) fn new(gateway: Arc<Gateway>, calls: OwnCalls) -> Arc<Self> {
        let mappers = Arc::new(Semaphore::new(MAPPED_AT_ONCE));
        Arc::new(Self { gateway, calls, mappers, held_bytes: Semaphore::new(HELD_BYTES_MAX) })
    }

    /// Does what may take half a second, off the threads that answer calls.
    async fn aside<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, String> {
        let turn = Arc::clone(&self.mappers).acquire_owned().await;
        let done = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            work()
        });
        done.await.map_err(|_| "the mapping has ended early".to_owned())
    }
}
