//! Turns each partition's feed on for its first reader, deletes its old entries, and turns it off after its last
//! reader.
//!
//! A reader is registered before it turns the feed on, and both switches take the partition's lock. So a feed is never
//! turned off on the strength of an outdated list of readers.

use std::time::Duration;

use baton_model::feed::FeedPosition;
use baton_model::ids::Epoch;
use baton_ports::errors::{ClusterError, QueryError};
use baton_rpc::status::RpcError;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::feed;
use baton_worker::shards::ServedShard;
use jiff::Timestamp;
use tokio::time::sleep;

use super::ChangeFeed;

const TRIM_EVERY: Duration = Duration::from_secs(5);

/// Syncs read the feed every few seconds. One that has failed for longer than this reads its whole segment.
const SYNC_RETENTION_SECONDS: u32 = 60 * 60;

impl ChangeFeed {
    /// Returns the end of the feed of a shard, or else of the suppression list.
    pub(super) async fn turn_on(&self, served: Option<&ServedShard>) -> Result<FeedPosition, RpcError> {
        let _lock = self.lock_of(served).lock().await;
        let gate = self.group_of(served)?.gate();
        let (position, switch) = self.read_rows(served, move |records| feed::open(records, gate)).await?;
        self.write_rows(served, gate.epoch, switch.into_iter().collect()).await?;
        Ok(position)
    }

    pub(super) async fn keep_trimming(self) {
        loop {
            sleep(TRIM_EVERY).await;
            // A restore turns the feed on before it brings the consumers.
            if self.customers.system.is_being_restored() {
                continue;
            }
            let mut partitions: Vec<_> = self.customers.led().into_iter().map(Some).collect();
            partitions.extend(self.list.term().map(|_| None));
            for served in partitions {
                if let Err(error) = self.trim(served.as_deref()).await {
                    tracing::debug!(%error, "failed to delete old entries of the change feed; will retry");
                }
            }
        }
    }

    async fn trim(&self, served: Option<&ServedShard>) -> Result<(), RpcError> {
        let group = self.group_of(served)?;
        // This needs no round of heartbeats, so an idle cluster stays quiet.
        let is_unused = group.read(|records| Ok(feed::is_unused(records))).await;
        if matches!(is_unused, Ok(Ok(true))) {
            return Ok(());
        }
        loop {
            let _lock = self.lock_of(served).lock().await;
            let epoch = group.gate().epoch;
            let cutoff = self.cutoff().await?;
            let writes = self.read_rows(served, move |records| feed::trim(records, cutoff)).await?;
            let is_last = writes.len() <= feed::TRIM_ROWS_MAX;
            self.write_rows(served, epoch, writes).await?;
            if is_last {
                return Ok(());
            }
        }
    }

    /// The time from which entries are kept. `None` if the feed has no reader.
    async fn cutoff(&self) -> Result<Option<Timestamp>, ClusterError> {
        let has_syncs = !self.read_list(baton_storage::records::syncs::lists).await?.is_empty();
        let consumers = self.consumers().await?;
        let seconds = consumers
            .iter()
            .map(|consumer| consumer.settings.retention_seconds)
            .chain(has_syncs.then_some(SYNC_RETENTION_SECONDS))
            .max();
        Ok(seconds.map(|seconds| self.customers.clock.wall_now() - Duration::from_secs(seconds.into())))
    }

    fn lock_of<'a>(&'a self, served: Option<&'a ServedShard>) -> &'a tokio::sync::Mutex<()> {
        served.map_or(&self.progress.list_lock, |served| &served.feed_lock)
    }

    async fn write_rows(
        &self,
        served: Option<&ServedShard>,
        epoch: Epoch,
        writes: Vec<RowWrite>,
    ) -> Result<(), RpcError> {
        let Some(served) = served else { return Ok(self.write_list(writes).await?) };
        if writes.is_empty() || served.handle.write(epoch, writes).await {
            return Ok(());
        }
        Err(QueryError::unavailable(served.shard, "its leader is changing").into())
    }
}
