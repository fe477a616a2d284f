//! Snapshots of this node's replicas as files, for a node that has no peers to fetch its records from.
//!
//! One folder per group, one file per snapshot, named after the last entry in it: `<index>.<term>.snapshot`. A file is its
//! chunks in order; one that does not end with the last chunk is not a snapshot. The two newest are kept, so that one may
//! be damaged, and the log is purged no further than the older of them: either of them and the log above it are the
//! records.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use baton_storage::log::RaftLog;

use super::{SnapshotData, SnapshotError};
use crate::state_machine::generations::GroupId;
use crate::type_config::LogId;

/// Snapshots kept of each group.
pub const KEPT: usize = 2;
/// How a file ends that is being written.
const PARTIAL: &str = "partial";
/// How the name of a whole one ends.
const WHOLE: &str = "snapshot";

/// The folder of a node's local snapshots.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalSnapshots {
    folder: PathBuf,
    log_bytes_min: u64,
}

/// A file in it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalSnapshot {
    /// The last entry in it.
    pub last_log_id: LogId,
    /// Its size.
    pub bytes: u64,
    path: PathBuf,
}

impl LocalSnapshots {
    /// Snapshots in `folder`, which need not exist. `log_bytes_min` is the shortest [interval](Self::interval).
    pub fn new(folder: impl Into<PathBuf>, log_bytes_min: u64) -> Self {
        Self { folder: folder.into(), log_bytes_min }
    }

    /// The bytes of log between two snapshots of a group: the size of the newest snapshots of all groups together. Snapshots therefore
    /// at most double what is written, and the log stays within [`KEPT`] intervals.
    pub fn interval(&self, groups: &[GroupId]) -> io::Result<u64> {
        let newest_bytes = |group: &GroupId| Ok(self.list(*group)?.first().map_or(0, |newest| newest.bytes));
        Ok(groups.iter().map(newest_bytes).sum::<io::Result<u64>>()?.max(self.log_bytes_min))
    }

    /// Whether a group needs a new snapshot. All groups share the log, so this depends on how much they have all written since the
    /// entries that its snapshots lack, however few those are. It also needs one if none has the entry `required`.
    pub fn is_due(&self, group: GroupId, log: &RaftLog, interval: u64, required: Option<u64>) -> io::Result<bool> {
        let kept: Vec<u64> = self.list(group)?.iter().map(|snapshot| snapshot.last_log_id.index).collect();
        let bytes_after = |last: Option<&u64>| log.bytes_since(group.0, last.map_or(0, |last| last + 1));
        Ok(kept.first().copied() < required
            || bytes_after(kept.first()) >= interval
            || bytes_after(kept.last()) >= interval.saturating_mul(KEPT as u64))
    }

    /// A group's snapshots, newest first.
    pub fn list(&self, group: GroupId) -> io::Result<Vec<LocalSnapshot>> {
        let folder = self.folder_of(group);
        if !folder.is_dir() {
            return Ok(Vec::new());
        }
        let mut found = Vec::new();
        for entry in fs::read_dir(&folder)? {
            let entry = entry?;
            if let Some(last_log_id) = parse_name(&entry.path()) {
                found.push(LocalSnapshot { last_log_id, bytes: entry.metadata()?.len(), path: entry.path() });
            }
        }
        found.sort_by_key(|snapshot| std::cmp::Reverse(snapshot.last_log_id));
        Ok(found)
    }

    /// Writes a snapshot; when it is durable, all but the newest [`KEPT`] go.
    pub fn write(&self, group: GroupId, last_log_id: LogId, snapshot: SnapshotData) -> Result<(), SnapshotError> {
        let folder = self.folder_of(group);
        fs::create_dir_all(&folder)?;
        remove_partial(&folder)?;
        let name = format!("{:020}.{}.{WHOLE}", last_log_id.index, last_log_id.committed_leader_id().term);
        // An idle group gets a second snapshot of the same state, with one more leading zero.
        let whole = folder.join(if folder.join(&name).exists() { format!("0{name}") } else { name });
        let partial = whole.with_extension(PARTIAL);
        let mut file = BufWriter::new(File::create(&partial)?);
        for chunk in snapshot.into_chunks() {
            for part in chunk?.encode() {
                file.write_all(&part)?;
            }
        }
        file.into_inner().map_err(io::IntoInnerError::into_error)?.sync_all()?;
        fs::rename(&partial, &whole)?;
        File::open(&folder)?.sync_all()?;
        File::open(&self.folder)?.sync_all()?;
        for old in self.list(group)?.iter().skip(KEPT) {
            fs::remove_file(&old.path)?;
        }
        Ok(())
    }

    /// Deletes a group's snapshots that end before that entry.
    pub fn remove_before(&self, group: GroupId, index: u64) -> io::Result<()> {
        for old in self.list(group)?.iter().filter(|snapshot| snapshot.last_log_id.index < index) {
            fs::remove_file(&old.path)?;
            File::open(self.folder_of(group))?.sync_all()?;
        }
        Ok(())
    }

    /// Deletes the snapshots of all other groups, whose replicas have left this node.
    pub fn keep_only(&self, groups: &[GroupId]) -> io::Result<()> {
        if !self.folder.is_dir() {
            return Ok(());
        }
        for entry in fs::read_dir(&self.folder)? {
            let path = entry?.path();
            let group = path.file_name().and_then(|name| name.to_str()?.strip_prefix("group-")?.parse().ok());
            if group.is_some_and(|group| !groups.contains(&GroupId(group))) {
                fs::remove_dir_all(path)?;
            }
        }
        File::open(&self.folder)?.sync_all()
    }

    fn folder_of(&self, group: GroupId) -> PathBuf {
        self.folder.join(format!("group-{group}"))
    }
}

impl LocalSnapshot {
    /// Its chunks, read as they are pulled.
    pub fn read(&self) -> Result<SnapshotData, SnapshotError> {
        super::file::read(&self.path)
    }
}

/// Removes what a crash left half written.
fn remove_partial(folder: &Path) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|ending| ending == PARTIAL) {
            fs::remove_file(&path)?;
        }
    }
    Ok(())
}

fn parse_name(path: &Path) -> Option<LogId> {
    let mut parts = path.file_name()?.to_str()?.split('.');
    let index = parts.next()?;
    let term = parts.next()?;
    let ending = parts.next()?;
    if ending != WHOLE || parts.next().is_some() {
        return None;
    }
    Some(LogId::new_term_index(term.parse().ok()?, index.parse().ok()?))
}

#[cfg(test)]
mod tests;
