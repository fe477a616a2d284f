//! Scrubs this node: removes deleted and overwritten rows from the files of the record store, the Raft log and the
//! local snapshots.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use baton_ports::record_store::{ScrubError, ScrubWait};
use baton_storage::log::error::LogFailedError;
use futures::future::BoxFuture;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use super::GroupHandle;
use super::checkpoint::{CheckpointError, ScrubTargets, checkpoint, is_free_space_below};
use super::groups::RaftGroups;
use crate::state_machine::generations::ReplicaStore;
use crate::state_machine::threads::StorageJobError;

/// The first pause between the checkpoints that purge the log. It doubles up to `PAUSE_MAX`.
const PAUSE_MIN: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(8);

/// How long a scrub keeps entries that the archive (the continuous backup) has not read: three archiving rounds by
/// default.
const ARCHIVE_WAIT_MAX: Duration = Duration::from_secs(15);

/// The free space that must remain, as for a compaction.
const FREE_BYTES_MIN: u64 = 1 << 30;

/// A local snapshot is not compressed, so it is assumed to be this many times as large as the rows on disk.
const SNAPSHOT_FACTOR: u64 = 4;

/// Why a node's files may still have deleted rows.
#[derive(Debug, thiserror::Error)]
pub enum NodeScrubError {
    /// The record store was not rewritten.
    #[error(transparent)]
    Records(#[from] ScrubError),
    /// The log was not purged.
    #[error(transparent)]
    Checkpoint(#[from] CheckpointError),
    /// The log failed.
    #[error(transparent)]
    Log(#[from] LogFailedError),
    /// A local snapshot remains.
    #[error("cannot delete old snapshots: {0}")]
    Snapshots(#[from] io::Error),
    /// The storage job did not complete.
    #[error(transparent)]
    Lost(#[from] StorageJobError),
}

impl RaftGroups {
    /// Removes every row that was deleted or overwritten before the call from the record store, the log and the
    /// snapshots.
    ///
    /// Entries that a member lacks are kept until `is_urgent` returns `true`. `waits_for` reports what is delaying the
    /// scrub. Dropping the future cancels it.
    pub fn scrub<'a>(
        &'a self,
        records: &Arc<ReplicaStore>,
        is_urgent: impl Fn() -> bool + Send + Sync + 'a,
        waits_for: &'a watch::Sender<Option<ScrubWait>>,
    ) -> BoxFuture<'a, Result<(), NodeScrubError>> {
        let records = Arc::clone(records);
        let running = Arc::new(waits_for.clone());
        Box::pin(async move {
            for group in self.all() {
                // Deletes a partly received snapshot, whose transfer may never resume. A running transfer starts again.
                group.inner().incoming_snapshot.lock().await.take();
            }
            // This flushes the applied deletions to the record store.
            self.checkpoint().await?;
            // The observer returns `false` once this future is dropped, which cancels the store's scrub.
            let caller = Arc::downgrade(&running);
            let observer = move |wait| caller.upgrade().map(|waits_for| waits_for.send_replace(wait)).is_some();
            self.inner.scrubber.run(move || records.store().scrub(&observer)).await??;
            self.scrub_log(&is_urgent, waits_for).await
        })
    }

    async fn scrub_log(
        &self,
        is_urgent: &(dyn Fn() -> bool + Sync),
        waits_for: &watch::Sender<Option<ScrubWait>>,
    ) -> Result<(), NodeScrubError> {
        let inner = &*self.inner;
        let local = self.inner.config.local_snapshots.clone();
        let largest = self.all().iter().map(GroupHandle::disk_bytes).max().filter(|_| local.is_some());
        while is_free_space_below(inner, FREE_BYTES_MIN + SNAPSHOT_FACTOR * largest.unwrap_or(0)).await {
            waits_for.send_replace(Some(ScrubWait::DiskSpace));
            sleep(PAUSE_MAX).await;
        }
        waits_for.send_replace(None);
        let first = inner.log.start_new_file().await?;
        let last_entry = |group: &GroupHandle| Some((group.id(), inner.log.span(group.id().0).end.checked_sub(1)?));
        let mut targets =
            ScrubTargets { through: self.all().iter().filter_map(last_entry).collect(), ..ScrubTargets::default() };
        let mut pause = PAUSE_MIN;
        let began = tokio::time::Instant::now();
        loop {
            targets.is_urgent = is_urgent();
            targets.overrides_archive = began.elapsed() >= ARCHIVE_WAIT_MAX;
            checkpoint(inner, &targets).await?;
            let no_checkpoint_runs = inner.checkpointing.lock().await;
            if inner.log.oldest_segment() >= first && self.remove_old_snapshots(&targets).await? {
                return Ok(());
            }
            drop(no_checkpoint_runs);
            waits_for.send_replace((pause > PAUSE_MIN).then_some(ScrubWait::Log));
            sleep(pause).await;
            pause = (2 * pause).min(PAUSE_MAX);
        }
    }

    /// Deletes the local snapshots of replicas that have left. Returns whether the checkpoints have replaced all
    /// others.
    async fn remove_old_snapshots(&self, targets: &ScrubTargets) -> io::Result<bool> {
        let Some(local) = self.inner.config.local_snapshots.clone() else { return Ok(true) };
        let groups: Vec<_> = self.all().iter().map(GroupHandle::id).collect();
        let through = targets.through.clone();
        let remove = move || {
            local.keep_only(&groups)?;
            for (group, through) in through {
                if local.list(group)?.last().is_some_and(|oldest| oldest.last_log_id.index < through) {
                    return Ok(false);
                }
            }
            Ok(true)
        };
        spawn_blocking(remove).await?
    }
}
