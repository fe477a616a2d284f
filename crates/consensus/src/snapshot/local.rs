//! Snapshot files from which a node without peers can recover lost records (its applied rows).
//!
//! Each group has a directory. Each snapshot is a file of chunks, named after its last entry:
//! `<index>.<term>.snapshot`. It is valid only if its final chunk is marked as last.
//!
//! The two newest snapshots are kept, in case one is damaged. The log is purged no further than the older one, so
//! either snapshot plus the log restores the records.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use baton_storage::log::RaftLog;

use super::{SnapshotData, SnapshotError};
use crate::state_machine::generations::GroupId;
use crate::type_config::LogId;

/// Snapshots kept of each group.
pub const SNAPSHOTS_KEPT: usize = 2;
/// The extension of a file that is being written.
const PARTIAL_EXTENSION: &str = "partial";
/// The extension of a finished file.
const COMPLETE_EXTENSION: &str = "snapshot";

/// The directory of a node's local snapshots.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalSnapshots {
    directory: PathBuf,
    log_bytes_min: u64,
}

/// One snapshot file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalSnapshot {
    /// The last entry that the snapshot includes.
    pub last_log_id: LogId,
    /// The size of the file.
    pub bytes: u64,
    path: PathBuf,
}

impl LocalSnapshots {
    /// Uses `directory`, which need not exist yet. `log_bytes_min` is the shortest [interval](Self::interval).
    pub fn new(directory: impl Into<PathBuf>, log_bytes_min: u64) -> Self {
        Self { directory: directory.into(), log_bytes_min }
    }

    /// Returns how many bytes of log are written between two snapshots of a group: the total size of the newest
    /// snapshots of all groups. Snapshots therefore at most double the bytes written, and the log stays within
    /// [`SNAPSHOTS_KEPT`] intervals.
    pub fn interval(&self, groups: &[GroupId]) -> io::Result<u64> {
        let newest_bytes = |group: &GroupId| Ok(self.list(*group)?.first().map_or(0, |newest| newest.bytes));
        Ok(groups.iter().map(newest_bytes).sum::<io::Result<u64>>()?.max(self.log_bytes_min))
    }

    /// Returns whether a group needs a new snapshot.
    ///
    /// All groups share the log, so even a few entries of this group pin everything written after them. A snapshot is
    /// due when too much log is pinned, or when no snapshot includes the entry `required`.
    pub fn is_due(&self, group: GroupId, log: &RaftLog, interval: u64, required: Option<u64>) -> io::Result<bool> {
        let kept: Vec<u64> = self.list(group)?.iter().map(|snapshot| snapshot.last_log_id.index).collect();
        let bytes_after = |last: Option<&u64>| log.bytes_since(group.0, last.map_or(0, |last| last + 1));
        Ok(kept.first().copied() < required
            || bytes_after(kept.first()) >= interval
            || bytes_after(kept.last()) >= interval.saturating_mul(SNAPSHOTS_KEPT as u64))
    }

    /// Lists a group's snapshots, newest first.
    pub fn list(&self, group: GroupId) -> io::Result<Vec<LocalSnapshot>> {
        let directory = self.group_directory(group);
        if !directory.is_dir() {
            return Ok(Vec::new());
        }
        let mut snapshots = Vec::new();
        for entry in fs::read_dir(&directory)? {
            let entry = entry?;
            if let Some(last_log_id) = parse_name(&entry.path()) {
                snapshots.push(LocalSnapshot { last_log_id, bytes: entry.metadata()?.len(), path: entry.path() });
            }
        }
        snapshots.sort_by_key(|snapshot| std::cmp::Reverse(snapshot.last_log_id));
        Ok(snapshots)
    }

    /// Writes a snapshot durably, and then deletes all but the newest [`SNAPSHOTS_KEPT`].
    pub fn write(&self, group: GroupId, last_log_id: LogId, snapshot: SnapshotData) -> Result<(), SnapshotError> {
        let directory = self.group_directory(group);
        fs::create_dir_all(&directory)?;
        remove_partial(&directory)?;
        let name = format!("{:020}.{}.{COMPLETE_EXTENSION}", last_log_id.index, last_log_id.committed_leader_id().term);
        // An idle group gets a second snapshot of the same state, with one more leading zero.
        let complete = directory.join(if directory.join(&name).exists() { format!("0{name}") } else { name });
        let partial = complete.with_extension(PARTIAL_EXTENSION);
        let mut file = BufWriter::new(File::create(&partial)?);
        for chunk in snapshot.into_chunks() {
            for part in chunk?.encode() {
                file.write_all(&part)?;
            }
        }
        file.into_inner().map_err(io::IntoInnerError::into_error)?.sync_all()?;
        fs::rename(&partial, &complete)?;
        File::open(&directory)?.sync_all()?;
        File::open(&self.directory)?.sync_all()?;
        for old in self.list(group)?.iter().skip(SNAPSHOTS_KEPT) {
            fs::remove_file(&old.path)?;
        }
        Ok(())
    }

    /// Deletes a group's snapshots that end before that entry.
    pub fn remove_before(&self, group: GroupId, index: u64) -> io::Result<()> {
        for old in self.list(group)?.iter().filter(|snapshot| snapshot.last_log_id.index < index) {
            fs::remove_file(&old.path)?;
            File::open(self.group_directory(group))?.sync_all()?;
        }
        Ok(())
    }

    /// Deletes the snapshots of all other groups, whose replicas have left this node.
    pub fn keep_only(&self, groups: &[GroupId]) -> io::Result<()> {
        if !self.directory.is_dir() {
            return Ok(());
        }
        for entry in fs::read_dir(&self.directory)? {
            let path = entry?.path();
            let group = path.file_name().and_then(|name| name.to_str()?.strip_prefix("group-")?.parse().ok());
            if group.is_some_and(|group| !groups.contains(&GroupId(group))) {
                fs::remove_dir_all(path)?;
            }
        }
        File::open(&self.directory)?.sync_all()
    }

    fn group_directory(&self, group: GroupId) -> PathBuf {
        self.directory.join(format!("group-{group}"))
    }
}

impl LocalSnapshot {
    /// Opens the file. Its chunks are read lazily.
    pub fn read(&self) -> Result<SnapshotData, SnapshotError> {
        super::file::read(&self.path)
    }
}

/// Deletes the files of unfinished writes.
fn remove_partial(directory: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == PARTIAL_EXTENSION) {
            fs::remove_file(&path)?;
        }
    }
    Ok(())
}

fn parse_name(path: &Path) -> Option<LogId> {
    let mut parts = path.file_name()?.to_str()?.split('.');
    let index = parts.next()?;
    let term = parts.next()?;
    let extension = parts.next()?;
    if extension != COMPLETE_EXTENSION || parts.next().is_some() {
        return None;
    }
    Some(LogId::new_term_index(term.parse().ok()?, index.parse().ok()?))
}

#[cfg(test)]
mod tests;
