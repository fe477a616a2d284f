//! Makes the files of a sled directory durable.
//!
//! sled writes one growing file, which needs a sync every time. It also writes an immutable file (a blob) for each
//! large value, which needs only one.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

const BLOB_DIRECTORY: &str = "blobs";

/// A sled directory, and the names of the blobs in it that are already synced.
pub(super) struct SyncedFiles {
    directory: PathBuf,
    blobs: BTreeSet<OsString>,
}

impl SyncedFiles {
    pub(super) fn new(directory: &Path) -> Self {
        Self { directory: directory.to_owned(), blobs: BTreeSet::new() }
    }

    /// Syncs everything that may not be durable: files first, then the directories that list them.
    pub(super) fn sync(&mut self) -> io::Result<()> {
        self.sync_with(|path| File::open(path)?.sync_data())
    }

    fn sync_with(&mut self, mut sync: impl FnMut(&Path) -> io::Result<()>) -> io::Result<()> {
        for entry in fs::read_dir(&self.directory)? {
            let path = entry?.path();
            if path.is_file() {
                vanished(sync(&path))?;
            }
        }
        let blob_directory = self.directory.join(BLOB_DIRECTORY);
        if blob_directory.is_dir() {
            self.sync_blobs(&blob_directory, &mut sync)?;
        }
        sync(&self.directory)
    }

    fn sync_blobs(&mut self, directory: &Path, sync: &mut impl FnMut(&Path) -> io::Result<()>) -> io::Result<()> {
        let mut synced = BTreeSet::new();
        let mut any_new = false;
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            let name = entry.file_name();
            if !self.blobs.contains(&name) {
                any_new = true;
                if vanished(sync(&entry.path()))? {
                    continue;
                }
            }
            synced.insert(name);
        }
        if any_new {
            sync(directory)?;
        }
        // Replacing the set forgets deleted blobs, so it never outgrows the directory.
        self.blobs = synced;
        Ok(())
    }
}

/// Returns `true` if a sync failed only because sled deleted the file after it was listed.
fn vanished(synced: io::Result<()>) -> io::Result<bool> {
    match synced {
        Ok(()) => Ok(false),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(true),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests;
