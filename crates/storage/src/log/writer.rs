//! The log thread, which is the only writer of the Raft log.
//!
//! It writes all queued changes as one frame of the current segment file, syncs once, and then runs their callbacks in
//! the order of submission. After a failed write or sync, the content of the disk is unknown. The thread then fails all
//! queued and future commands, and never touches the disk again.

use std::collections::BTreeMap;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::command::{CheckpointOutcome, LogChange, LogWrite, WriterCommand};
use super::config::{BATCH_BYTES_MAX, BATCH_WRITES_MAX, RaftLogConfig, SEGMENT_BYTES_MAX, SPARE_SEGMENTS_MAX};
use super::disk::{LogDisk, LogDiskFile};
use super::error::LogFailedError;
use super::group::EntryLocation;
use super::record::{LogRecord, LogRecordKind, MetadataRow};
use super::segment;
use super::state::{LogState, SharedLog};
use super::synced::{self, LogPosition};
use super::{frame, index};
use crate::open_files;

/// The minimum time after a frame with writes of several Raft groups before the next frame. Each frame costs a sync and
/// wakes all its waiters, so groups should share frames. A group that writes alone does not wait.
const GROUP_COMMIT_WAIT: Duration = Duration::from_millis(1);

/// The state of the log thread. `spares` names obsolete segment files that are kept for reuse.
pub(super) struct LogWriter {
    config: RaftLogConfig,
    disk: Arc<dyn LogDisk>,
    shared: Arc<SharedLog>,
    file: Arc<dyn LogDiskFile>,
    position: LogPosition,
    frame: Vec<u8>,
    spares: Vec<String>,
    /// Earlier segments must not become spares, because a reused file keeps the bytes that are not overwritten.
    first_reusable: u64,
    /// The first segment without an index.
    first_unindexed: u64,
    /// When the last frame was synced, if several groups wrote in it.
    last_shared_sync: Option<Instant>,
}

impl LogWriter {
    /// Creates a writer that continues at `position`. With `None`, it creates the first segment of a new log.
    pub(super) fn new(
        mut config: RaftLogConfig,
        disk: Arc<dyn LogDisk>,
        shared: Arc<SharedLog>,
        position: Option<LogPosition>,
        first_unindexed: u64,
    ) -> io::Result<Self> {
        config.segment_bytes = config.segment_bytes.min(SEGMENT_BYTES_MAX);
        let known = position.and_then(|position| {
            let file = shared.lock().segments.get(&position.segment).cloned();
            file.map(|file| (position, file))
        });
        let (position, file) = match known {
            Some(known) => known,
            None => begin_segment(disk.as_ref(), &config, &shared, 1, 0, None)?,
        };
        Ok(Self {
            config,
            disk,
            shared,
            file,
            position,
            frame: Vec::new(),
            spares: Vec::new(),
            first_reusable: 0,
            first_unindexed,
            last_shared_sync: None,
        })
    }

    /// Processes commands until every `RaftLog` handle is dropped or the log fails.
    pub(super) fn run(mut self, mut commands: mpsc::Receiver<WriterCommand>) {
        while let Some(command) = commands.blocking_recv() {
            self.wait_for_group_commit(&command);
            // A panic in a callback stops the log like a failed write, because acknowledgements would no longer be in
            // order.
            let result = catch_unwind(AssertUnwindSafe(|| self.process_batch(command, &mut commands)));
            if let Err(failure) = result.unwrap_or_else(|_| Err(panicked())) {
                tracing::error!(reason = %failure.reason, "the Raft log has stopped");
                self.shared.fail(&failure);
                fail_remaining(&failure, commands);
                return;
            }
        }
        // Record the end on a graceful shutdown, so that later damage is not mistaken for a torn write.
        if let Err(error) = synced::write(self.disk.as_ref(), self.position) {
            tracing::warn!(%error, "cannot record the end position of the Raft log");
        }
    }

    /// Delays an append briefly while several groups are writing, so that they share a sync. Other commands are not
    /// delayed: a vote blocks its group until it is durable.
    fn wait_for_group_commit(&self, first: &WriterCommand) {
        let appends = matches!(first, WriterCommand::Write(LogWrite { change: LogChange::Append { .. }, .. }));
        if appends
            && let Some(wait) =
                self.last_shared_sync.and_then(|synced_at| GROUP_COMMIT_WAIT.checked_sub(synced_at.elapsed()))
        {
            std::thread::sleep(wait);
        }
    }

    /// Processes `first` and the commands queued after it, up to one batch.
    fn process_batch(
        &mut self,
        first: WriterCommand,
        commands: &mut mpsc::Receiver<WriterCommand>,
    ) -> Result<(), LogFailedError> {
        let mut writes = Vec::new();
        let mut bytes = 0;
        let mut next = Some(first);
        let mut checkpoint = None;
        while let Some(command) = next {
            match command {
                WriterCommand::Write(write) => {
                    bytes += write.change.size();
                    writes.push(write);
                }
                WriterCommand::Checkpoint { starts_new_file, reply } => {
                    checkpoint = Some((starts_new_file, reply));
                    break;
                }
            }
            let full = bytes >= BATCH_BYTES_MAX || writes.len() >= BATCH_WRITES_MAX;
            next = if full { None } else { commands.try_recv().ok() };
        }
        let result = catch_failure(|| self.write(&writes));
        let locations = match result {
            Ok(locations) => locations,
            Err(failure) => {
                // Stop the log first, so that a caller who receives the error also sees the log as stopped.
                self.shared.fail(&failure);
                for write in writes {
                    (write.done)(Err(failure.clone()));
                }
                if let Some((_, reply)) = checkpoint {
                    let _ = reply.send(Err(failure.clone()));
                }
                return Err(failure);
            }
        };
        self.complete_writes(writes, locations);
        let Some((starts_new_file, reply)) = checkpoint else { return Ok(()) };
        let result = catch_failure(|| self.checkpoint(starts_new_file));
        if let Err(failure) = &result {
            self.shared.fail(failure);
        }
        let outcome = result.as_ref().map(|_| ()).map_err(LogFailedError::clone);
        let _ = reply.send(result);
        outcome
    }

    /// Writes and syncs one frame. Returns the locations of the appended entries, in order.
    fn write(&mut self, writes: &[LogWrite]) -> io::Result<Vec<EntryLocation>> {
        if writes.is_empty() {
            return Ok(Vec::new());
        }
        if self.position.offset >= self.config.segment_bytes {
            self.roll_segment()?;
        }
        let lazy_rows = self.take_lazy_rows(writes);
        frame::begin(&mut self.frame);
        let mut locations = Vec::new();
        for write in writes {
            self.encode(write, &mut locations)?;
        }
        for (group, rows) in &lazy_rows {
            for (row, value) in rows {
                let record = LogRecord { kind: LogRecordKind::Row, group: *group, number: row.number(), bytes: value };
                record.encode(&mut self.frame);
            }
        }
        frame::seal(&mut self.frame, self.position.segment, self.position.offset);
        self.file.write_at(&self.frame, self.position.offset)?;
        self.file.sync()?;
        let length = self.frame.len() as u64;
        self.position.offset += length;
        self.shared.count_written(length);
        self.frame.shrink_to(BATCH_BYTES_MAX);
        let is_shared = writes.windows(2).any(|pair| pair[0].group != pair[1].group);
        self.last_shared_sync = is_shared.then(Instant::now);
        Ok(locations)
    }

    fn encode(&mut self, write: &LogWrite, locations: &mut Vec<EntryLocation>) -> io::Result<()> {
        let group = write.group;
        let out = &mut self.frame;
        let nothing: &[u8] = &[];
        let (kind, number, bytes) = match &write.change {
            LogChange::Append { first, entries } => {
                for (index, entry) in (*first..).zip(entries) {
                    let offset = u32::try_from(self.position.offset + out.len() as u64).map_err(io::Error::other)?;
                    let length =
                        LogRecord { kind: LogRecordKind::Entry, group, number: index, bytes: entry }.encode(out);
                    locations.push(EntryLocation { segment: self.position.segment, offset, length });
                }
                return Ok(());
            }
            LogChange::Truncate { end } => (LogRecordKind::Truncate, *end, nothing),
            LogChange::Purge(purged) => (LogRecordKind::Purge, purged.through, purged.mark.as_ref()),
            LogChange::PutRow { row, value } => (LogRecordKind::Row, row.number(), value.as_ref()),
            LogChange::Drop => (LogRecordKind::Drop, 0, nothing),
        };
        LogRecord { kind, group, number, bytes }.encode(out);
        Ok(())
    }

    /// Takes the metadata rows that were deferred until their group's next append, for the groups that append in
    /// `writes`.
    fn take_lazy_rows(&self, writes: &[LogWrite]) -> BTreeMap<u32, BTreeMap<MetadataRow, Bytes>> {
        let mut state = self.shared.lock();
        let mut rows = BTreeMap::new();
        for write in writes.iter().filter(|write| matches!(write.change, LogChange::Append { .. })) {
            if let Some(group) = state.groups.get_mut(&write.group) {
                rows.entry(write.group).or_insert_with(|| group.take_lazy_rows());
            }
        }
        rows
    }

    /// Applies durable writes to the in-memory state, and then runs their callbacks.
    fn complete_writes(&self, writes: Vec<LogWrite>, locations: Vec<EntryLocation>) {
        let mut locations = locations.into_iter();
        let mut state = self.shared.lock();
        let mut callbacks = Vec::with_capacity(writes.len());
        for write in writes {
            state.apply(write.group, write.change, &mut locations, self.config.cached_bytes_per_group);
            callbacks.push((write.done, write.queue_permit));
        }
        drop(state);
        for (done, queue_permit) in callbacks {
            done(Ok(()));
            drop(queue_permit);
        }
    }

    fn roll_segment(&mut self) -> io::Result<()> {
        let number = self.position.segment + 1;
        let end = self.position.offset;
        let spare = self.spares.pop();
        let begun = begin_segment(self.disk.as_ref(), &self.config, &self.shared, number, end, spare)?;
        (self.position, self.file) = begun;
        Ok(())
    }

    fn checkpoint(&mut self, starts_new_file: bool) -> io::Result<CheckpointOutcome> {
        if starts_new_file {
            self.spares.drain(..).try_for_each(|spare| self.disk.remove(&spare))?;
            self.roll_segment()?;
            self.first_reusable = self.position.segment;
        }
        match synced::write(self.disk.as_ref(), self.position) {
            // No file could be opened, so the disk is unchanged and the log can continue.
            Err(error) if open_files::is_exhausted(&error) => {
                tracing::warn!(%error, "postponed a checkpoint; keeping the log");
                return Ok(CheckpointOutcome { segments_removed: 0 });
            }
            result => result?,
        }
        let removed = self.shared.lock().release_segments(self.position.segment);
        let segments_removed = removed.len();
        let mut spares = Vec::new();
        for (number, file) in removed {
            if number < self.first_unindexed {
                self.disk.remove(&index::name(number))?;
            }
            // A file that a reader still holds must keep its bytes.
            let has_no_readers = Arc::strong_count(&file) == 1;
            if has_no_readers && number >= self.first_reusable && self.spares.len() + spares.len() < SPARE_SEGMENTS_MAX
            {
                let spare = segment::spare_name(number);
                self.disk.rename(&segment::name(number), &spare)?;
                spares.push(spare);
            } else {
                self.disk.remove(&segment::name(number))?;
            }
        }
        if segments_removed > 0 {
            // Make the renames durable before a spare is reused, or a crash could leave new bytes under the old name.
            self.disk.sync_directory()?;
            self.spares.append(&mut spares);
        }
        self.shared.reset_bytes_since_checkpoint();
        if let Err(error) = self.write_indexes() {
            tracing::warn!(%error, "cannot index the Raft log; the next start may read more of it");
        }
        Ok(CheckpointOutcome { segments_removed })
    }

    /// Indexes the full segments that are kept.
    fn write_indexes(&mut self) -> io::Result<()> {
        let oldest = self.shared.lock().segments.keys().next().copied().unwrap_or(0);
        for number in oldest.max(self.first_unindexed)..self.position.segment {
            let bytes = index::encode(number, &self.shared.lock().groups);
            self.disk.create(&index::name(number))?.write_at(&bytes, 0)?;
            self.first_unindexed = number + 1;
        }
        Ok(())
    }
}

impl LogState {
    /// Applies a change that has become durable.
    fn apply(
        &mut self,
        id: u32,
        change: LogChange,
        locations: &mut impl Iterator<Item = EntryLocation>,
        cached_bytes: usize,
    ) {
        if matches!(change, LogChange::Drop) {
            self.groups.remove(&id);
            return;
        }
        let group = self.groups.entry(id).or_default();
        match change {
            LogChange::Append { first, entries } => {
                for (index, location) in (first..).zip(locations.by_ref().take(entries.len())) {
                    let follows = group.push_location(index, location);
                    assert!(follows, "`RaftLog` accepted an index gap at {index} of group {id}");
                }
            }
            LogChange::Truncate { end } => {
                group.truncate(end);
                group.finish_truncation();
            }
            LogChange::Purge(purged) => group.purge(purged),
            LogChange::PutRow { row, value } => group.put_row(row, value),
            LogChange::Drop => {}
        }
        group.shrink_tail(cached_bytes);
        group.publish();
    }

    /// Removes and returns the segments that precede both `current` and every group's oldest entry.
    fn release_segments(&mut self, current: u64) -> BTreeMap<u64, Arc<dyn LogDiskFile>> {
        let oldest = self.groups.values().filter_map(super::group::GroupLog::oldest_segment).min();
        let kept = self.segments.split_off(&oldest.unwrap_or(current).min(current));
        std::mem::replace(&mut self.segments, kept)
    }
}

impl LogChange {
    /// Returns the approximate encoded size in bytes.
    fn size(&self) -> usize {
        match self {
            Self::Append { entries, .. } => entries.iter().map(|e| e.len() + super::record::RECORD_HEADER_LEN).sum(),
            Self::PutRow { value, .. } => value.len(),
            Self::Truncate { .. } | Self::Purge(_) | Self::Drop => super::record::RECORD_HEADER_LEN,
        }
    }
}

/// Durably creates a segment that starts with the table of all groups. Returns the position of its next frame, and the
/// file.
fn begin_segment(
    disk: &dyn LogDisk,
    config: &RaftLogConfig,
    shared: &SharedLog,
    number: u64,
    previous_end: u64,
    spare: Option<String>,
) -> io::Result<(LogPosition, Arc<dyn LogDiskFile>)> {
    let name = segment::name(number);
    let file = match spare {
        Some(spare) => {
            disk.rename(&spare, &name)?;
            disk.open(&name)?
        }
        None => disk.create(&name)?,
    };
    file.allocate(config.segment_bytes)?;
    let preamble =
        segment::encode_preamble(number, previous_end, shared.lock().groups.iter().map(|(id, group)| (*id, group)));
    file.write_at(&preamble, 0)?;
    file.sync()?;
    disk.sync_directory()?;
    shared.lock().segments.insert(number, file.clone());
    Ok((LogPosition { segment: number, offset: preamble.len() as u64 }, file))
}

/// Runs `work`, and converts an I/O error or a panic into the error that stops the log.
fn catch_failure<T>(work: impl FnOnce() -> io::Result<T>) -> Result<T, LogFailedError> {
    match catch_unwind(AssertUnwindSafe(work)) {
        Ok(result) => result.map_err(|e| LogFailedError { reason: e.to_string().into() }),
        Err(_) => Err(panicked()),
    }
}

fn panicked() -> LogFailedError {
    LogFailedError { reason: "the log thread panicked".into() }
}

fn fail_remaining(failure: &LogFailedError, mut commands: mpsc::Receiver<WriterCommand>) {
    commands.close();
    while let Some(command) = commands.blocking_recv() {
        match command {
            WriterCommand::Write(write) => (write.done)(Err(failure.clone())),
            WriterCommand::Checkpoint { reply, .. } => {
                let _ = reply.send(Err(failure.clone()));
            }
        }
    }
}
