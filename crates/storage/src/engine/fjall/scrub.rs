//! Removes deleted and overwritten rows from fjall's files.
//!
//! 1. Start a new journal and flush all memtables, so that fjall deletes the older journals.
//! 2. Wait until no snapshot can see the old rows. A compaction keeps them until then.
//! 3. Compact each keyspace down to its last level, where a deletion disappears together with the row that it hides.
//! 4. Wait until the replaced SSTables and the dropped keyspaces are deleted.
//!
//! fjall has no call to start a journal or to release old files. It does the first when it flushes a memtable and finds the journal longer
//! than 64 MB, and the second whenever a memtable is sealed. So the scrub writes to a keyspace of its own to cause both.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

use ::fjall::{AbstractTree, Keyspace as Tree, KeyspaceCreateOptions};
use baton_ports::record_store::{ScrubError, ScrubObserver, ScrubWait};

use super::tiered_compaction::{FREE_BYTES_MIN, OLDEST, is_tiered};
use super::{FjallStore, failed, journals};
use crate::disk_size::DiskSize;

/// The keyspace that the scrub writes to. It has one row, and is hidden from the store's users.
pub(super) const PADDING: &str = "padding";

/// The journal compresses values from 4 KiB on, which would not fill it.
const PADDING_VALUE: [u8; 4_000] = [0; 4_000];

/// Writes between two flushes. A flush syncs the journal under the lock that all writes need.
const PADDING_WRITES: usize = 1_000;

/// The pauses of a wait double from the first to the second.
const PAUSE_MIN: Duration = Duration::from_millis(2);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// The folder of fjall's own list of keyspaces.
const META_KEYSPACE: u64 = 0;

struct Scrub<'s> {
    store: &'s FjallStore,
    padding: Tree,
    observer: &'s ScrubObserver,
}

pub(super) fn run(store: &FjallStore, observer: &ScrubObserver) -> Result<(), ScrubError> {
    let database = &store.database;
    let supervisor = &store.database.supervisor;
    let written = supervisor.seqno.get();
    let padding = database.keyspace(PADDING, KeyspaceCreateOptions::default).map_err(error)?;
    let scrub = Scrub { store, padding, observer };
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
    scrub.wait_until_deleted(&store.folder.join("keyspaces"), keyspaces)
}

impl Scrub<'_> {
    fn retire_journals(&self) -> Result<(), ScrubError> {
        let folder = &self.store.folder;
        self.wait_for_room(0)?;
        let old = journals::all(folder).map_err(error)?;
        while journals::newest(folder).map_err(error)?.is_some_and(|newest| old.contains(&newest)) {
            self.report(None)?;
            for _ in 0..PADDING_WRITES {
                self.padding.insert(PADDING, &PADDING_VALUE[..]).map_err(error)?;
            }
            self.store.upkeep.behind.catch_up();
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
            Ok(journals::all(folder).map_err(error)?.iter().all(|journal| !old.contains(journal)))
        })?;
        sync(folder)
    }

    fn rewrite(&self, tree: &Tree) -> Result<(), ScrubError> {
        let is_there = || self.tree(tree.name()).is_some_and(|current| current.id() == tree.id());
        let tables = |level: u8| -> BTreeSet<u64> {
            let version = tree.tree.current_version();
            version.level(level.into()).map_or_else(BTreeSet::new, |level| level.list_ids().into_iter().collect())
        };
        if is_tiered(tree) {
            // Tier by tier, so that new memtables are still compacted meanwhile and writes do not stall.
            for level in 0..=OLDEST {
                let old = tables(level);
                self.wait(None, || {
                    while is_there() && !old.is_disjoint(&tables(level)) {
                        let bytes = tree.tree.current_version().level(level.into()).iter().map(|it| it.size()).sum();
                        self.wait_for_room(bytes)?;
                        if !self.store.upkeep.compactor.force(&self.store.database, tree, level).map_err(error)? {
                            return Ok(false);
                        }
                    }
                    Ok(true)
                })?;
            }
        } else {
            self.wait_for_room(tree.disk_space())?;
            tree.major_compact().map_err(error)?;
        }
        let in_use = || is_there().then(|| (0..=OLDEST).flat_map(tables).collect());
        self.wait_until_deleted(&tree.path().join("tables"), in_use)
    }

    /// Waits until each numbered entry that the folder has now is either deleted or in use, or until `in_use` returns `None`.
    fn wait_until_deleted(&self, folder: &Path, in_use: impl Fn() -> Option<BTreeSet<u64>>) -> Result<(), ScrubError> {
        let mut left = numbers_in(folder).map_err(error)?;
        self.wait_for_readers(|| {
            let Some(in_use) = in_use() else { return Ok(true) };
            let existing = numbers_in(folder).map_err(error)?;
            left.retain(|number| existing.contains(number) && !in_use.contains(number));
            Ok(left.is_empty())
        })?;
        sync(folder)
    }

    fn wait_for_readers(&self, mut is_done: impl FnMut() -> Result<bool, ScrubError>) -> Result<(), ScrubError> {
        self.wait(Some(ScrubWait::Readers), || {
            self.release_files()?;
            is_done()
        })
    }

    fn wait_for_room(&self, bytes: u64) -> Result<(), ScrubError> {
        let free = || DiskSize::of(&self.store.folder).map(|disk| disk.free_bytes).map_err(error);
        self.wait(Some(ScrubWait::DiskSpace), || Ok(free()? >= bytes.saturating_add(FREE_BYTES_MIN)))
    }

    /// The reason is reported only once the wait has lasted for a while.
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

    /// Has fjall and the reclaimer delete the files that no reader uses.
    fn release_files(&self) -> Result<(), ScrubError> {
        self.padding.insert(PADDING, "").map_err(error)?;
        self.padding.rotate_memtable().map_err(error)?;
        self.store.upkeep.compactor.grew(&self.store.database, &self.padding);
        Ok(())
    }

    fn report(&self, waits_for: Option<ScrubWait>) -> Result<(), ScrubError> {
        (self.observer)(waits_for).then_some(()).ok_or(ScrubError::Cancelled)
    }

    /// Unlike `Database::keyspace`, this does not create a keyspace that was just dropped.
    fn tree(&self, name: &str) -> Option<Tree> {
        self.store.database.supervisor.keyspaces.read().ok()?.get(name).cloned()
    }
}

fn numbers_in(folder: &Path) -> io::Result<BTreeSet<u64>> {
    let names = fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>()?;
    Ok(names.iter().filter_map(|name| name.to_str()?.parse().ok()).collect())
}

/// Makes the deletion of files durable.
fn sync(folder: &Path) -> Result<(), ScrubError> {
    File::open(folder).and_then(|folder| folder.sync_all()).map_err(error)
}

fn error(error: impl Into<::fjall::Error>) -> ScrubError {
    failed("remove deleted records", error.into()).into()
}

#[cfg(test)]
mod tests;
