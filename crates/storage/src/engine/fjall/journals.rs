//! The journals of fjall as files. Only the newest one is being written: the others were synced before it was begun.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

/// How their names end; before that they have a number, and the newest has the highest.
const ENDING: &str = "jnl";

/// What a disk writes at once, or a part of it. fjall lays a journal out as zeros, and a page that was not written still is.
const PAGE_BYTES: usize = 4096;

/// The one that is being written.
pub(super) fn newest(folder: &Path) -> io::Result<Option<PathBuf>> {
    Ok(all(folder)?.pop())
}

/// All of them, oldest first.
pub(super) fn all(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let number = |path: &Path| path.file_stem()?.to_str()?.parse::<u64>().ok();
    let mut paths =
        fs::read_dir(folder)?.map(|entry| entry.map(|entry| entry.path())).collect::<io::Result<Vec<_>>>()?;
    paths.retain(|path| path.extension().is_some_and(|ending| ending == ENDING));
    paths.sort_by_key(|path| number(path));
    Ok(paths)
}

/// Ends the newest journal before the first page that a power loss left out, though later ones are there. `false` if there is none.
///
/// What was synced is before it. And should a disk have lost what it said it had: whoever has a log above the rows sees that they
/// end too early.
pub(super) fn end_at_gap(folder: &Path) -> io::Result<bool> {
    let Some(path) = newest(folder)? else { return Ok(false) };
    let mut journal = File::open(&path)?;
    let mut page = [0; PAGE_BYTES];
    let mut at = 0;
    let mut gap = None;
    while journal.read_exact(&mut page).is_ok() {
        match (page.iter().all(|byte| *byte == 0), gap) {
            (true, None) => gap = Some(at),
            (false, Some(gap)) => {
                let journal = OpenOptions::new().write(true).open(&path)?;
                journal.set_len(gap)?;
                journal.sync_all()?;
                return Ok(true);
            }
            _ => {}
        }
        at += PAGE_BYTES as u64;
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use baton_ports::record_store::KeyspaceName;
    use baton_shard_protocol::entry::RowWrite;
    use bytes::Bytes;

    use super::*;
    use crate::engine::Engine;

    /// Should another release of fjall keep them elsewhere, this says so.
    #[test]
    fn the_journal_that_is_being_written_is_found() {
        let folder = tempfile::tempdir().unwrap();
        let store = Engine::Fjall.open(folder.path(), 1 << 20).unwrap();
        let rows = store.open(&KeyspaceName::new("rows").unwrap()).unwrap();
        let value = Bytes::from_static(b"what the journal holds");
        rows.write(&[RowWrite { key: Bytes::from_static(b"k"), value: Some(value.clone()) }]).unwrap();
        store.persist().unwrap();
        let journal = fs::read(newest(folder.path()).unwrap().unwrap()).unwrap();
        assert!(journal.windows(value.len()).any(|bytes| bytes == value));
        fs::write(folder.path().join("10.jnl"), "").unwrap();
        assert!(newest(folder.path()).unwrap().unwrap().ends_with("10.jnl"), "by number, not by name");
    }
}
