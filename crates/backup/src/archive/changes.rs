//! Sorts the changes of an archive by group and key, in bounded memory.
//!
//! Sorted runs go to a temporary file without a name, so no decrypted row remains if the process is killed.

use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::FileExt;

use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use futures::{StreamExt, stream};

use super::rows::{self, RowStream};
use crate::{BackupError, BackupErrorKind};

/// How many bytes of changes, over all groups, are sorted in memory at a time.
const BUFFER_BYTES: usize = if cfg!(test) { 2_000 } else { 128 << 20 };

/// A merge holds one block of each run.
const BLOCK_BYTES: usize = 64 << 10;

/// A sorted run: the offset and length of each of its blocks.
type Run = Vec<(u64, usize)>;

/// An external sort of row changes, for each Raft group.
pub(super) struct ChangeSorter {
    file: File,
    file_bytes: u64,
    runs: BTreeMap<u32, Vec<Run>>,
    buffer: BTreeMap<u32, BTreeMap<Bytes, Option<Bytes>>>,
    buffer_bytes: usize,
}

impl ChangeSorter {
    pub fn new() -> Result<Self, BackupError> {
        let file = tempfile::tempfile().map_err(|error| temporary_file_error(&error))?;
        Ok(Self { file, file_bytes: 0, runs: BTreeMap::new(), buffer: BTreeMap::new(), buffer_bytes: 0 })
    }

    /// Adds changes that are newer than all before.
    pub fn add(&mut self, group: u32, rows: Vec<RowWrite>) -> Result<(), BackupError> {
        self.buffer_bytes += rows.iter().map(|row| size_of::<RowWrite>() + rows::size(row)).sum::<usize>();
        self.buffer.entry(group).or_default().extend(rows.into_iter().map(|row| (row.key, row.value)));
        if self.buffer_bytes < BUFFER_BYTES { Ok(()) } else { self.flush() }
    }

    pub fn flush(&mut self) -> Result<(), BackupError> {
        self.buffer_bytes = 0;
        for (group, rows) in std::mem::take(&mut self.buffer) {
            let rows: Vec<_> = rows.into_iter().map(|(key, value)| RowWrite { key, value }).collect();
            let run = self.runs.entry(group).or_default().push_mut(Run::new());
            for block in rows::split(&rows, BLOCK_BYTES) {
                self.file.write_all_at(&block, self.file_bytes).map_err(|error| temporary_file_error(&error))?;
                run.push((self.file_bytes, block.len()));
                self.file_bytes += block.len() as u64;
            }
        }
        Ok(())
    }

    /// The last flushed change of each key, in the order of the keys.
    pub fn sorted_rows(&self, group: u32) -> RowStream<'_> {
        let read = move |&(offset, length): &(u64, usize)| {
            let mut block = vec![0; length];
            self.file.read_exact_at(&mut block, offset).map_err(|error| temporary_file_error(&error))?;
            Ok(block.into())
        };
        let runs = self.runs.get(&group).into_iter().flatten();
        rows::merge(runs.map(|run| rows::from_pieces(stream::iter(run).map(read).boxed_local())).collect())
    }
}

fn temporary_file_error(error: &std::io::Error) -> BackupError {
    let advice = "set TMPDIR to a directory with room for the log since the last base";
    BackupError::new(BackupErrorKind::Failed, format!("cannot use a temporary file: {error}"), advice)
}
