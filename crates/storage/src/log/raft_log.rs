//! [`RaftLog`], the handle through which the consensus layer reads and writes the log.
//!
//! No async method blocks on the disk. Changes are queued for the log thread, and entries that are not cached are read
//! on tokio's blocking threads.

use std::ops::Range;
use std::sync::Arc;
use std::thread::JoinHandle;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};

use super::command::{CheckpointOutcome, LogChange, LogWrite, WriteCallback, WriterCommand};
use super::config::{CHECKPOINT_BYTES, QUEUE_KIB_MAX, QUEUE_WRITES_MAX, RaftLogConfig};
use super::disk::{LogDisk, LogDiskFile};
use super::durable::DurableWatch;
use super::error::{AppendError, LogFailedError, OpenLogError, ReadLogError};
use super::frame::FRAME_HEADER_LEN;
use super::group::{EntryLocation, GroupLog, PurgePoint};
use super::read::{EntrySource, read_entries};
use super::record::MetadataRow;
use super::replay::replay;
use super::state::{LogState, SharedLog};
use super::synced::LogPosition;
use super::writer::LogWriter;

/// The Raft log of all groups of a node. Clones share it. Dropping the last clone waits until the log thread has
/// finished its queue.
#[derive(Clone)]
pub struct RaftLog {
    inner: Arc<Inner>,
}

/// The state that all clones share. `commands` and `thread` are `None` only during `drop`.
struct Inner {
    shared: Arc<SharedLog>,
    segment_bytes: u64,
    queue_permits: Arc<Semaphore>,
    commands: Option<mpsc::Sender<WriterCommand>>,
    thread: Option<JoinHandle<()>>,
}

/// The extent of a group's log: the entries `first..end`, and the purge point before them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogSpan {
    /// The index of the first entry, or `end` if there is none.
    pub first: u64,
    /// The index after the last entry.
    pub end: u64,
    /// The last entry that was purged.
    pub purged: Option<PurgePoint>,
}

/// One entry of a group's log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RawLogEntry {
    /// The Raft log index.
    pub index: u64,
    /// The entry as the consensus layer encoded it.
    pub bytes: Bytes,
}

impl RaftLog {
    /// Reads the log of `disk` and starts the log thread. Blocks while it reads.
    pub fn open(config: RaftLogConfig, disk: Arc<dyn LogDisk>) -> Result<Self, OpenLogError> {
        let replayed = replay(disk.as_ref())?;
        let directory = disk.describe();
        let failed = |source| OpenLogError::Disk { directory: directory.clone(), source };
        let end = replayed.end;
        let leftovers = replayed.stale_files;
        let shared = Arc::new(SharedLog::new(LogState { groups: replayed.groups, segments: replayed.segments }, 0));
        if let Some(end) = end {
            let synced = replayed.synced.filter(|synced| synced.segment == end.segment);
            make_durable(&shared, synced.map_or(0, |synced| synced.offset), end).map_err(failed)?;
        }
        for name in leftovers {
            disk.remove(&name).map_err(failed)?;
        }
        disk.sync_directory().map_err(failed)?;
        let segment_bytes = config.segment_bytes;
        let writer = LogWriter::new(config, disk, shared.clone(), end, replayed.first_unindexed).map_err(failed)?;
        let (commands, queue) = mpsc::channel(QUEUE_WRITES_MAX);
        let thread = std::thread::Builder::new().name("raft-log".to_owned()).spawn(move || writer.run(queue));
        let thread = Some(thread.map_err(failed)?);
        let queue_permits = Arc::new(Semaphore::new(QUEUE_KIB_MAX as usize));
        Ok(Self { inner: Arc::new(Inner { shared, segment_bytes, queue_permits, commands: Some(commands), thread }) })
    }

    /// Returns the approximate size of the log on disk.
    pub fn bytes(&self) -> u64 {
        self.inner.shared.lock().segments.len() as u64 * self.inner.segment_bytes
    }

    /// Returns roughly how many bytes all groups have written since the first remaining entry of `group` at or after
    /// `index`, or 0 if there is no such entry.
    pub fn bytes_since(&self, group: u32, index: u64) -> u64 {
        let state = self.inner.shared.lock();
        let position =
            |location: EntryLocation| location.segment * self.inner.segment_bytes + u64::from(location.offset);
        let newest = state.groups.values().filter_map(|group| group.location(group.durable_end().checked_sub(1)?));
        let end = newest.map(|location| position(location) + u64::from(location.length)).max().unwrap_or(0);
        let start = state.groups.get(&group).and_then(|group| group.location(index.max(group.first())));
        start.map_or(0, |start| end.saturating_sub(position(start)))
    }

    /// Returns the ids of all groups in the log.
    pub fn groups(&self) -> Vec<u32> {
        self.inner.shared.lock().groups.keys().copied().collect()
    }

    /// Returns the extent of the group's log, including entries that are not yet durable.
    pub fn span(&self, group: u32) -> LogSpan {
        let state = self.inner.shared.lock();
        let (first, end, purged) =
            state.groups.get(&group).map_or((0, 0, None), |g| (g.first(), g.end(), g.purged().cloned()));
        LogSpan { first, end, purged }
    }

    /// Returns a metadata row of the group, such as its vote.
    pub fn row(&self, group: u32, row: MetadataRow) -> Option<Bytes> {
        self.inner.shared.lock().groups.get(&group)?.row(row)
    }

    /// Reads consecutive entries of `range`, up to about `bytes_max` but at least one if any exists. The result starts
    /// later than `range` if its first entries were purged.
    pub async fn entries(
        &self,
        group: u32,
        range: Range<u64>,
        bytes_max: usize,
    ) -> Result<Vec<RawLogEntry>, ReadLogError> {
        self.inner.shared.check_running()?;
        let sources = self.inner.shared.lock().locate_entries(group, range, bytes_max);
        if sources.iter().all(|(_, source)| matches!(source, EntrySource::InMemory(_))) {
            return read_entries(group, sources);
        }
        let read = tokio::task::spawn_blocking(move || read_entries(group, sources)).await;
        read.unwrap_or_else(|e| Err(ReadLogError::Failed(LogFailedError { reason: e.to_string().into() })))
    }

    /// Appends entries from index `first` on. They are readable when this returns, durable when `done` is called.
    pub async fn append(
        &self,
        group: u32,
        first: u64,
        entries: Vec<Bytes>,
        done: WriteCallback,
    ) -> Result<(), AppendError> {
        let bytes: usize = entries.iter().map(Bytes::len).sum();
        let queue_permit = self.acquire_queue_permit(bytes).await?;
        let slot = self.reserve_slot().await?;
        let mut state = self.inner.shared.lock();
        state.groups.entry(group).or_default().push(group, first, &entries)?;
        // Sent under the lock, so that the log thread sees changes of a group in the order in which they were made.
        slot.send(WriterCommand::Write(LogWrite {
            group,
            change: LogChange::Append { first, entries },
            done,
            queue_permit: Some(queue_permit),
        }));
        Ok(())
    }

    /// Removes the entries from `end` on; returns when that is durable.
    pub async fn truncate(&self, group: u32, end: u64) -> Result<(), LogFailedError> {
        self.submit_change(group, LogChange::Truncate { end }, |group| group.begin_truncation(end)).await
    }

    /// Removes the entries up to and including `purged.through`, stores the purge point, and waits until that is
    /// durable. The point may be beyond the end of the log, as after a snapshot from a leader. The log then continues
    /// after that index.
    pub async fn purge(&self, group: u32, purged: PurgePoint) -> Result<(), LogFailedError> {
        self.submit_change(group, LogChange::Purge(purged), |_| {}).await
    }

    /// Writes a metadata row, and waits until it is durable.
    pub async fn put_row(&self, group: u32, row: MetadataRow, value: Bytes) -> Result<(), LogFailedError> {
        self.submit_change(group, LogChange::PutRow { row, value }, |_| {}).await
    }

    /// Sets a metadata row that a crash may lose. It is written with the group's next append, and so needs no sync of
    /// its own.
    pub fn put_row_lazily(&self, group: u32, row: MetadataRow, value: Bytes) {
        self.inner.shared.lock().groups.entry(group).or_default().put_lazy_row(row, value);
    }

    /// Deletes a group's entries and metadata, and waits until that is durable.
    pub async fn drop_group(&self, group: u32) -> Result<(), LogFailedError> {
        self.submit_change(group, LogChange::Drop, |_| {}).await
    }

    /// Returns a watch on how far the group's log is durable.
    pub fn durable(&self, group: u32) -> DurableWatch {
        let mut state = self.inner.shared.lock();
        let group = state.groups.entry(group).or_default();
        if self.inner.shared.check_running().is_err() {
            group.publish_stop();
        }
        DurableWatch::new(group.durable(), self.inner.shared.failed())
    }

    /// Returns a watch that becomes `Some` when the log fails, which stops every group of the node.
    pub fn failed(&self) -> watch::Receiver<Option<LogFailedError>> {
        self.inner.shared.failed()
    }

    /// Returns whether [`CHECKPOINT_BYTES`] were written since the last [`RaftLog::checkpoint`]. The caller also
    /// checkpoints every [`CHECKPOINT_INTERVAL_SECONDS`](super::config::CHECKPOINT_INTERVAL_SECONDS).
    pub fn checkpoint_is_due(&self) -> bool {
        self.inner.shared.bytes_since_checkpoint() >= CHECKPOINT_BYTES
    }

    /// Records how far the log is durable, and removes the segment files that no group needs. Call this after
    /// persisting the groups' records and purging their logs.
    pub async fn checkpoint(&self) -> Result<CheckpointOutcome, LogFailedError> {
        self.checkpoint_with(false).await
    }

    /// Starts a segment in a new file, and returns its number. Once that is the [oldest segment](Self::oldest_segment),
    /// no file has anything that was appended before this call.
    pub async fn start_new_file(&self) -> Result<u64, LogFailedError> {
        self.checkpoint_with(true).await?;
        Ok(self.inner.shared.lock().segments.last_key_value().map_or(0, |(number, _)| *number))
    }

    /// Returns the number of the oldest segment.
    pub fn oldest_segment(&self) -> u64 {
        self.inner.shared.lock().segments.first_key_value().map_or(0, |(number, _)| *number)
    }

    async fn checkpoint_with(&self, starts_new_file: bool) -> Result<CheckpointOutcome, LogFailedError> {
        let (reply, response) = oneshot::channel();
        self.reserve_slot().await?.send(WriterCommand::Checkpoint { starts_new_file, reply });
        response.await.unwrap_or_else(|_| Err(self.inner.stop_reason()))
    }

    /// Applies a change in memory with `make_visible`, queues it, and waits until it is durable.
    async fn submit_change(
        &self,
        group: u32,
        change: LogChange,
        make_visible: impl FnOnce(&mut GroupLog),
    ) -> Result<(), LogFailedError> {
        let (reply, response) = oneshot::channel();
        let done: WriteCallback = Box::new(move |result| {
            let _ = reply.send(result);
        });
        let slot = self.reserve_slot().await?;
        {
            let mut state = self.inner.shared.lock();
            make_visible(state.groups.entry(group).or_default());
            slot.send(WriterCommand::Write(LogWrite { group, change, done, queue_permit: None }));
        }
        response.await.unwrap_or_else(|_| Err(self.inner.stop_reason()))
    }

    async fn acquire_queue_permit(&self, bytes: usize) -> Result<OwnedSemaphorePermit, LogFailedError> {
        let kib = u32::try_from(bytes.div_ceil(1024)).unwrap_or(QUEUE_KIB_MAX).clamp(1, QUEUE_KIB_MAX);
        self.inner.queue_permits.clone().acquire_many_owned(kib).await.map_err(|_| self.inner.stop_reason())
    }

    async fn reserve_slot(&self) -> Result<mpsc::Permit<'_, WriterCommand>, LogFailedError> {
        self.inner.shared.check_running()?;
        let commands = self.inner.commands.as_ref().ok_or_else(|| self.inner.stop_reason())?;
        commands.reserve().await.map_err(|_| self.inner.stop_reason())
    }
}

impl Inner {
    fn stop_reason(&self) -> LogFailedError {
        let unknown = || LogFailedError { reason: "its writer thread has exited".into() };
        self.shared.check_running().err().unwrap_or_else(unknown)
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.commands = None;
        let Some(thread) = self.thread.take() else { return };
        // A callback may hold the last handle; the log thread cannot wait for itself.
        if thread.thread().id() != std::thread::current().id() {
            let _ = thread.join();
        }
    }
}

/// Makes the replayed state durable before the node relies on it.
///
/// Rewrites and syncs the last segment from offset `from`. A killed process may have left those bytes only in the page
/// cache, and after a failed sync the kernel no longer marks them as dirty.
///
/// Also zeroes the header of any torn frame after `end`. Otherwise a later frame that has some of the same bytes, and
/// is torn too, could complete it.
fn make_durable(shared: &SharedLog, from: u64, end: LogPosition) -> std::io::Result<()> {
    let file: Arc<dyn LogDiskFile> = shared.lock().segments[&end.segment].clone();
    let length = usize::try_from(end.offset - from).map_err(std::io::Error::other)?;
    let mut bytes = vec![0; length];
    file.read_at(&mut bytes, from)?;
    bytes.extend_from_slice(&[0; FRAME_HEADER_LEN]);
    file.write_at(&bytes, from)?;
    file.sync()
}
