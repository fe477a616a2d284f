//! Receives the parts of a leader's snapshot into a file.
//!
//! The snapshot is installed only when the file is complete, and its checksums are verified again then, so the old rows
//! stay intact until all new rows have arrived. An interrupted transfer resumes at the first missing part.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use baton_wire::pb::peer::v1::SnapshotPart;
use bytes::Bytes;

use crate::snapshot::{SnapshotData, SnapshotError, file};
use baton_storage::chunk::{HEADER_BYTES, RowChunk};

/// The file extension of a snapshot that is being received.
const EXTENSION: &str = "incoming";

/// Deletes the files of transfers from before a restart. They cannot resume, because their progress was only in memory.
pub(crate) fn remove_leftovers(directory: &Path) -> io::Result<()> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    for entry in entries {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == EXTENSION) {
            fs::remove_file(&path)?;
        }
    }
    Ok(())
}

/// A snapshot that is being received. Dropping it deletes its file.
#[derive(Debug)]
pub(crate) struct IncomingSnapshot {
    /// The encoded snapshot metadata, which identifies the transfer.
    meta: Bytes,
    next_part: u32,
    file: File,
    path: PathBuf,
}

/// The state of a transfer after a part has arrived.
#[derive(Debug)]
pub(crate) enum ReceiveStatus {
    /// The number of the part that the sender must send next.
    NeedsPart(u32),
    /// All parts have arrived.
    Complete,
}

impl IncomingSnapshot {
    /// Starts a transfer in `directory`, overwriting the file of any earlier transfer to the same replica.
    pub(crate) fn begin(directory: &Path, part: &SnapshotPart) -> io::Result<Self> {
        fs::create_dir_all(directory)?;
        let path = directory.join(format!("{}-{}.{EXTENSION}", part.group, part.to));
        let file = File::create(&path)?;
        Ok(Self { meta: part.meta.clone(), next_part: 0, file, path })
    }

    /// Whether the part belongs to this transfer.
    pub(crate) fn is_same_transfer(&self, part: &SnapshotPart) -> bool {
        self.meta == part.meta
    }

    /// Verifies and stores a part if it is the next one, and otherwise ignores it.
    pub(crate) fn write_part(&mut self, part: &SnapshotPart) -> Result<ReceiveStatus, SnapshotError> {
        if part.number != self.next_part {
            return Ok(ReceiveStatus::NeedsPart(self.next_part));
        }
        let chunk = decode_chunk(part)?;
        self.file.write_all(&part.chunk)?;
        self.next_part += 1;
        Ok(if chunk.last { ReceiveStatus::Complete } else { ReceiveStatus::NeedsPart(self.next_part) })
    }

    /// Opens the received snapshot for installation.
    pub(crate) fn read(&self) -> Result<SnapshotData, SnapshotError> {
        file::read(&self.path)
    }
}

impl Drop for IncomingSnapshot {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_file(&self.path) {
            tracing::warn!(path = %self.path.display(), %error, "cannot delete a received snapshot");
        }
    }
}

fn decode_chunk(part: &SnapshotPart) -> Result<RowChunk, SnapshotError> {
    let damaged = |source| SnapshotError::Chunk { number: part.number, source };
    let Some((header, _)) = part.chunk.split_first_chunk::<HEADER_BYTES>() else {
        return Err(SnapshotError::Truncated { expected: part.number });
    };
    let chunk = RowChunk::decode(header, part.chunk.slice(HEADER_BYTES..)).map_err(damaged)?;
    if chunk.number == part.number {
        Ok(chunk)
    } else {
        Err(SnapshotError::OutOfOrder { expected: part.number, found: chunk.number })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_leftover_transfer_files_are_removed() {
        let directory = tempfile::tempdir().unwrap();
        remove_leftovers(&directory.path().join("never made")).unwrap();
        for name in ["1-12.incoming", "notes.txt"] {
            fs::write(directory.path().join(name), "x").unwrap();
        }
        remove_leftovers(directory.path()).unwrap();
        let left: Vec<_> = fs::read_dir(directory.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        assert_eq!(left, ["notes.txt"]);
    }
}
