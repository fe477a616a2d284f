//! Removes deleted and overwritten rows from fjall's files.
//!
//! 1. Start a new journal and flush all memtables, so that fjall deletes the older journals.
//! 2. Wait until no snapshot can see the old rows. A compaction keeps them until then.
//! 3. Compact each keyspace down to its last level, where a deletion disappears together with the row that it hides.
//! 4. Wait until the replaced SSTables and the dropped keyspaces are deleted.
//!
//! fjall has no call to start a journal or to release old files. It does the first when it flushes a memtable and finds
//! the journal longer than 64 MB, and the second whenever a memtable is sealed. So the scrub writes to a keyspace of
//! its own to cause both.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

use ::fjall::{AbstractTree, Keyspace as Tree, KeyspaceCreateOptions};
use baton_ports::record_store::{ScrubError, ScrubObserver, ScrubWait};

use super::tiered_compaction::{FREE_BYTES_MIN, LAST_LEVEL, is_tiered};
use super::{FjallStore, journals, to_record_error};
use crate::disk_size::DiskSize;

/// The keyspace that the scrub writes to. It has one row, and is hidden from the store's users.
pub(super) const PADDING: &str = "padding";

/// Smaller than 4 KiB, because the journal compresses larger values, which then would not fill it.
const PADDING_VALUE: [u8; 4_000] = [0; 4_000];

/// The number of padding writes between flushes. A flush syncs the journal under the lock that all writes need.
const PADDING_WRITES: usize = 1_000;

/// The polling interval doubles from `PAUSE_MIN` up to `PAUSE_MAX`.
const PAUSE_MIN: Duration = Duration::from_millis(2);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// The id, and so the directory name, of the keyspace in which fjall lists all keyspaces.
const META_KEYSPACE: u64 = 0;

/// One running scrub. The `observer` learns what the scrub is waiting for, and cancels it by returning `false`.
struct Scrubber<'s> {
    store: &'s FjallStore,
    padding: Tree,
    observer: &'s ScrubObserver,
}

pub(super) fn run(store: &FjallStore, observer: &ScrubObserver) -> Result<(), ScrubError> {
    let database = &store.database;
    let supervisor = &store.database.supervisor;
    let written = supervisor.seqno.get();
    let padding = database.keyspace(PADDING, KeyspaceCreateOptions::default).map_err(error)?;
    let scrub = Scrubber { store, padding, observer };
    scrub.retire_journals()?;
    scrub.wait_for_readers(|| Ok(supervisor.snapshot_tracker.get_seqno_safe_to_gc() > written))?;
    for name in database.list_keyspace_names() {
        if let Some(tree) = scrub.tree(&name) {
            scrub.rewrite(&tree)?;
        }
    }
    let keyspaces = || {
        let trees = database.list_keyspace_names().into_iter().filter_map(|name| scrub.tree(&name));
        Some(trees.map(|tree| tree.id()).chain([META_KEYSPACE]).collect())
    };
    scrub.wait_until_deleted(&store.directory.join("keyspaces"), keyspaces)
}

impl Scrubber<'_> {
    fn retire_journals(&self) -> Result<(), ScrubError> {
        let directory = &self.store.directory;
        self.wait_for_disk_space(0)?;
        let old = journals::all(directory).map_err(error)?;
        while journals::newest(directory).map_err(error)?.is_some_and(|newest| old.contains(&newest)) {
            self.report(None)?;
            for _ in 0..PADDING_WRITES {
                self.padding.insert(PADDING, &PADDING_VALUE[..]).map_err(error)?;
            }
            self.store.background.write_behind.sync_now();
            self.padding.rotate_memtable().map_err(error)?;
            self.wait(None, || {
                // This fails if the flush has failed.
                self.padding.insert(PADDING, "").map_err(error)?;
                Ok(self.padding.sealed_memtable_count() == 0)
            })?;
        }
        for tree in self.store.database.list_keyspace_names().iter().filter_map(|name| self.tree(name)) {
            tree.rotate_memtable().map_err(error)?;
        }
        self.wait(None, || {
            self.release_files()?;
            Ok(journals::all(directory).map_err(error)?.iter().all(|journal| !old.contains(journal)))
        })?;
        sync(directory)
    }

    fn rewrite(&self, tree: &Tree) -> Result<(), ScrubError> {
        let exists = || self.tree(tree.name()).is_some_and(|current| current.id() == tree.id());
        let tables = |level: u8| -> BTreeSet<u64> {
            let version = tree.tree.current_version();
            version.level(level.into()).map_or_else(BTreeSet::new, |level| level.list_ids().into_iter().collect())
        };
        if is_tiered(tree) {
            // Compact tier by tier, so that new memtables are still compacted meanwhile and writes do not stall.
            for level in 0..=LAST_LEVEL {
                let old = tables(level);
                self.wait(None, || {
                    while exists() && !old.is_disjoint(&tables(level)) {
                        let bytes = tree.tree.current_version().level(level.into()).iter().map(|it| it.size()).sum();
                        self.wait_for_disk_space(bytes)?;
                        if !self.store.background.compactor.force(&self.store.database, tree, level).map_err(error)? {
                            return Ok(false);
                        }
                    }
                    Ok(true)
                })?;
            }
        } else {
            self.wait_for_disk_space(tree.disk_space())?;
            tree.major_compact().map_err(error)?;
        }
        let in_use = || exists().then(|| (0..=LAST_LEVEL).flat_map(tables).collect());
        self.wait_until_deleted(&tree.path().join("tables"), in_use)
    }

    /// Waits until each numbered entry that is now in `directory` is either deleted or in use, or until `in_use`
    /// returns `None`.
    fn wait_until_deleted(
        &self,
        directory: &Path,
        in_use: impl Fn() -> Option<BTreeSet<u64>>,
    ) -> Result<(), ScrubError> {
        let mut remaining = numbers_in(directory).map_err(error)?;
        self.wait_for_readers(|| {
            let Some(in_use) = in_use() else { return Ok(true) };
            let existing = numbers_in(directory).map_err(error)?;
            remaining.retain(|number| existing.contains(number) && !in_use.contains(number));
            Ok(remaining.is_empty())
        })?;
        sync(directory)
    }

    fn wait_for_readers(&self, mut is_done: impl FnMut() -> Result<bool, ScrubError>) -> Result<(), ScrubError> {
        self.wait(Some(ScrubWait::Readers), || {
            self.release_files()?;
            is_done()
        })
    }

    fn wait_for_disk_space(&self, bytes: u64) -> Result<(), ScrubError> {
        let free = || DiskSize::for_directory(&self.store.directory).map(|disk| disk.free_bytes).map_err(error);
        self.wait(Some(ScrubWait::DiskSpace), || Ok(free()? >= bytes.saturating_add(FREE_BYTES_MIN)))
    }

    /// Polls `is_done` with exponential backoff. Reports `reason` to the observer only once the longest interval is
    /// reached.
    fn wait(
        &self,
        reason: Option<ScrubWait>,
        mut is_done: impl FnMut() -> Result<bool, ScrubError>,
    ) -> Result<(), ScrubError> {
        let mut pause = PAUSE_MIN;
        while !is_done()? {
            self.report(reason.filter(|_| pause == PAUSE_MAX))?;
            sleep(pause);
            pause = (2 * pause).min(PAUSE_MAX);
        }
        self.report(None)
    }

    /// Prompts fjall and the reclaimer thread to delete the files that no reader uses.
    fn release_files(&self) -> Result<(), ScrubError> {
        self.padding.insert(PADDING, "").map_err(error)?;
        self.padding.rotate_memtable().map_err(error)?;
        self.store.background.compactor.notify_growth(&self.store.database, &self.padding);
        Ok(())
    }

    fn report(&self, waits_for: Option<ScrubWait>) -> Result<(), ScrubError> {
        (self.observer)(waits_for).then_some(()).ok_or(ScrubError::Cancelled)
    }

    /// Looks up a keyspace. Unlike `Database::keyspace`, this does not recreate one that was just dropped.
    fn tree(&self, name: &str) -> Option<Tree> {
        self.store.database.supervisor.keyspaces.read().ok()?.get(name).cloned()
    }
}

fn numbers_in(directory: &Path) -> io::Result<BTreeSet<u64>> {
    let names = fs::read_dir(directory)?.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>()?;
    Ok(names.iter().filter_map(|name| name.to_str()?.parse().ok()).collect())
}

/// Makes the deletion of files durable.
fn sync(directory: &Path) -> Result<(), ScrubError> {
    File::open(directory).and_then(|directory| directory.sync_all()).map_err(error)
}

fn error(error: impl Into<::fjall::Error>) -> ScrubError {
    to_record_error("remove deleted records", error.into()).into()
}

#[cfg(test)]
mod tests;
