//! Finds and repairs fjall's journal (write-ahead log) files. Only the newest is being written. The others were synced
//! before it was created.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

/// Journals are named `<number>.jnl`, and the newest has the highest number.
const EXTENSION: &str = "jnl";

/// The unit in which lost writes are detected. fjall preallocates a journal with zeros, so a page that never reached
/// the disk is all zeros.
const PAGE_BYTES: usize = 4096;

/// Returns the path of the journal that is being written.
pub(super) fn newest(directory: &Path) -> io::Result<Option<PathBuf>> {
    Ok(all(directory)?.pop())
}

/// Returns the paths of all journals, oldest first.
pub(super) fn all(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let number = |path: &Path| path.file_stem()?.to_str()?.parse::<u64>().ok();
    let mut paths =
        fs::read_dir(directory)?.map(|entry| entry.map(|entry| entry.path())).collect::<io::Result<Vec<_>>>()?;
    paths.retain(|path| path.extension().is_some_and(|extension| extension == EXTENSION));
    paths.sort_by_key(|path| number(path));
    Ok(paths)
}

/// Truncates the newest journal at its first gap: a page that a power loss left empty although later pages were
/// written. Returns `false` if there is no gap.
///
/// All synced data precedes the gap. If the disk has lost synced data, the Raft layer notices that the records end
/// earlier than its log expects.
pub(super) fn truncate_at_gap(directory: &Path) -> io::Result<bool> {
    let Some(path) = newest(directory)? else { return Ok(false) };
    let mut journal = File::open(&path)?;
    let mut page = [0; PAGE_BYTES];
    let mut offset = 0;
    let mut gap = None;
    while journal.read_exact(&mut page).is_ok() {
        match (page.iter().all(|byte| *byte == 0), gap) {
            (true, None) => gap = Some(offset),
            (false, Some(gap)) => {
                let journal = OpenOptions::new().write(true).open(&path)?;
                journal.set_len(gap)?;
                journal.sync_all()?;
                return Ok(true);
            }
            _ => {}
        }
        offset += PAGE_BYTES as u64;
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use baton_ports::record_store::KeyspaceName;
    use baton_shard_protocol::entry::RowWrite;
    use bytes::Bytes;

    use super::*;
    use crate::engine::StorageEngine;

    /// Fails if a new fjall release moves or renames its journals.
    #[test]
    fn newest_returns_the_active_journal() {
        let directory = tempfile::tempdir().unwrap();
        let store = StorageEngine::Fjall.open(directory.path(), 1 << 20).unwrap();
        let rows = store.open(&KeyspaceName::new("rows").unwrap()).unwrap();
        let value = Bytes::from_static(b"what the journal holds");
        rows.write(&[RowWrite { key: Bytes::from_static(b"k"), value: Some(value.clone()) }]).unwrap();
        store.persist().unwrap();
        let journal = fs::read(newest(directory.path()).unwrap().unwrap()).unwrap();
        assert!(journal.windows(value.len()).any(|bytes| bytes == value));
        fs::write(directory.path().join("10.jnl"), "").unwrap();
        assert!(newest(directory.path()).unwrap().unwrap().ends_with("10.jnl"), "journals must sort numerically");
    }
}
