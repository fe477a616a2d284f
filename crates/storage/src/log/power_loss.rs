//! An in-memory disk that simulates power loss, for durability tests.
//!
//! It behaves as badly as a real disk may. Any subset of the unsynced 512-byte sectors can survive, and any prefix of
//! the unsynced file creations, renames and removals. A test can cut the power before any operation, after which all
//! changes fail, and so crash at each step in turn.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

use super::disk::{LogDisk, LogDiskFile};

/// The unit that a disk writes atomically.
const SECTOR_BYTES: usize = 512;

/// A simulated disk. Clones share its state.
#[derive(Debug, Clone, Default)]
pub struct PowerLossDisk {
    state: Arc<Mutex<DiskState>>,
    resumed: Arc<Condvar>,
}

/// The current and the durable state of the disk, and its injected faults. Names map to keys of `files`.
#[derive(Debug, Clone, Default)]
struct DiskState {
    names: BTreeMap<String, u64>,
    durable_names: BTreeMap<String, u64>,
    unsynced_names: Vec<DirectoryChange>,
    files: BTreeMap<u64, FileContent>,
    next_file: u64,
    operations: u64,
    power_ends_after: Option<u64>,
    sync_fails: bool,
    syncs_paused: bool,
}

#[derive(Debug, Clone)]
enum DirectoryChange {
    Create { name: String, file: u64 },
    Rename { from: String, to: String },
    Remove { name: String },
}

/// A file as readers see it, its synced bytes, and the writes that lead from those to the current ones.
#[derive(Debug, Clone, Default)]
struct FileContent {
    current: Vec<u8>,
    durable: Vec<u8>,
    unsynced: Vec<UnsyncedWrite>,
}

#[derive(Debug, Clone)]
struct UnsyncedWrite {
    offset: usize,
    bytes: Vec<u8>,
}

struct OpenFile {
    disk: PowerLossDisk,
    file: u64,
}

/// Fault injection and inspection.
impl PowerLossDisk {
    /// Cuts the power after `operations` more mutating operations. The interrupted operation may take partial effect.
    pub fn cut_power_after(&self, operations: u64) {
        let mut state = self.state();
        state.power_ends_after = Some(state.operations + operations);
    }

    /// Makes every later sync fail, as a dying disk does.
    pub fn fail_syncs(&self) {
        self.state().sync_fails = true;
    }

    /// Makes syncs of files wait until [`PowerLossDisk::resume_syncs`].
    pub fn pause_syncs(&self) {
        self.state().syncs_paused = true;
    }

    /// Unblocks paused syncs.
    pub fn resume_syncs(&self) {
        self.state().syncs_paused = false;
        self.resumed.notify_all();
    }

    /// Returns the number of mutating operations so far.
    pub fn operations(&self) -> u64 {
        self.state().operations
    }

    /// Returns a copy of the disk as it may be after a power loss. `seed` selects the unsynced data that survives.
    #[must_use]
    pub fn after_power_loss(&self, seed: u64) -> Self {
        let state = self.state();
        let mut rng = fastrand::Rng::with_seed(seed);
        let survived = rng.usize(..=state.unsynced_names.len());
        let mut names = state.durable_names.clone();
        for change in state.unsynced_names.iter().take(survived) {
            change.apply(&mut names);
        }
        let files = state.files.iter().map(|(id, content)| (*id, content.after_power_loss(&mut rng))).collect();
        Self::from_state(
            DiskState { durable_names: names.clone(), names, files, ..DiskState::default() },
            state.next_file,
        )
    }

    /// Returns a copy of the disk as the next process sees it after a kill: unsynced data is still readable, but still
    /// not durable.
    #[must_use]
    pub fn after_kill(&self) -> Self {
        let state = self.state().clone();
        let next_file = state.next_file;
        Self::from_state(DiskState { operations: 0, power_ends_after: None, sync_fails: false, ..state }, next_file)
    }

    /// Flips one bit of a file, durably.
    pub fn flip_bit(&self, name: &str, offset: usize) {
        let mut state = self.state();
        let file = state.names[name];
        let content = state.files.entry(file).or_default();
        content.current[offset] ^= 0x10;
        content.durable[offset] ^= 0x10;
    }

    /// Makes everything durable.
    pub fn sync_all(&self) {
        let mut state = self.state();
        state.durable_names = state.names.clone();
        state.unsynced_names.clear();
        for content in state.files.values_mut() {
            content.sync();
        }
    }

    /// Truncates a file, durably.
    pub fn truncate_file(&self, name: &str, length: usize) {
        let mut state = self.state();
        let file = state.names[name];
        let content = state.files.entry(file).or_default();
        content.current.truncate(length);
        content.durable.truncate(length);
    }

    /// Returns the current bytes of a file.
    pub fn content(&self, name: &str) -> Vec<u8> {
        let state = self.state();
        state.files[&state.names[name]].current.clone()
    }

    fn from_state(state: DiskState, next_file: u64) -> Self {
        Self { state: Arc::new(Mutex::new(DiskState { next_file, ..state })), ..Self::default() }
    }

    fn state(&self) -> MutexGuard<'_, DiskState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl LogDisk for PowerLossDisk {
    fn describe(&self) -> String {
        "memory".to_owned()
    }

    fn names(&self) -> io::Result<Vec<String>> {
        Ok(self.state().names.keys().cloned().collect())
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn LogDiskFile>> {
        let file = self.state().names.get(name).copied();
        let file = file.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, name.to_owned()))?;
        Ok(Arc::new(OpenFile { disk: self.clone(), file }))
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn LogDiskFile>> {
        let mut state = self.state();
        let file = state.next_file;
        state.next_file += 1;
        state.files.insert(file, FileContent::default());
        state.change_directory(DirectoryChange::Create { name: name.to_owned(), file })?;
        Ok(Arc::new(OpenFile { disk: self.clone(), file }))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.state().change_directory(DirectoryChange::Rename { from: from.to_owned(), to: to.to_owned() })
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.state().change_directory(DirectoryChange::Remove { name: name.to_owned() })
    }

    fn sync_directory(&self) -> io::Result<()> {
        let mut state = self.state();
        state.count_operation()?;
        state.check_sync()?;
        state.durable_names = state.names.clone();
        state.unsynced_names.clear();
        Ok(())
    }
}

impl LogDiskFile for OpenFile {
    fn size(&self) -> io::Result<u64> {
        Ok(self.disk.state().file(self.file).current.len() as u64)
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let mut state = self.disk.state();
        let start = usize::try_from(offset).map_err(io::Error::other)?;
        let bytes = state.file(self.file).current.get(start..start + buffer.len());
        buffer.copy_from_slice(bytes.ok_or(io::ErrorKind::UnexpectedEof)?);
        Ok(())
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let mut state = self.disk.state();
        let has_power = state.count_operation();
        let offset = usize::try_from(offset).map_err(io::Error::other)?;
        state.file(self.file).write(offset, bytes.to_vec());
        has_power
    }

    fn allocate(&self, size: u64) -> io::Result<()> {
        let mut state = self.disk.state();
        state.count_operation()?;
        let size = usize::try_from(size).map_err(io::Error::other)?;
        let content = state.file(self.file);
        let grown = size.saturating_sub(content.current.len());
        let offset = content.current.len();
        content.write(offset, vec![0; grown]);
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        let state = self.disk.state();
        let resumed = self.disk.resumed.wait_while(state, |state| state.syncs_paused);
        let mut state = resumed.unwrap_or_else(PoisonError::into_inner);
        state.count_operation()?;
        state.check_sync()?;
        state.file(self.file).sync();
        Ok(())
    }
}

impl DiskState {
    /// Counts a mutating operation, and fails if the power is off.
    fn count_operation(&mut self) -> io::Result<()> {
        self.operations += 1;
        match self.power_ends_after {
            Some(end) if self.operations > end => Err(io::Error::other("the power is off")),
            _ => Ok(()),
        }
    }

    fn check_sync(&self) -> io::Result<()> {
        if self.sync_fails { Err(io::Error::other("the disk does not sync")) } else { Ok(()) }
    }

    fn change_directory(&mut self, change: DirectoryChange) -> io::Result<()> {
        self.count_operation()?;
        change.apply(&mut self.names);
        self.unsynced_names.push(change);
        Ok(())
    }

    fn file(&mut self, file: u64) -> &mut FileContent {
        self.files.entry(file).or_default()
    }
}

impl DirectoryChange {
    fn apply(&self, names: &mut BTreeMap<String, u64>) {
        match self {
            Self::Create { name, file } => {
                names.insert(name.clone(), *file);
            }
            Self::Rename { from, to } => {
                if let Some(file) = names.remove(from) {
                    names.insert(to.clone(), file);
                }
            }
            Self::Remove { name } => {
                names.remove(name);
            }
        }
    }
}

impl FileContent {
    fn write(&mut self, offset: usize, bytes: Vec<u8>) {
        put(&mut self.current, offset, &bytes);
        self.unsynced.push(UnsyncedWrite { offset, bytes });
    }

    fn sync(&mut self) {
        for unsynced in std::mem::take(&mut self.unsynced) {
            put(&mut self.durable, unsynced.offset, &unsynced.bytes);
        }
    }

    fn after_power_loss(&self, rng: &mut fastrand::Rng) -> Self {
        let mut bytes = self.durable.clone();
        for unsynced in &self.unsynced {
            let mut at = 0;
            while at < unsynced.bytes.len() {
                let position = unsynced.offset + at;
                let length = (SECTOR_BYTES - position % SECTOR_BYTES).min(unsynced.bytes.len() - at);
                if rng.bool() {
                    put(&mut bytes, position, &unsynced.bytes[at..at + length]);
                }
                at += length;
            }
        }
        Self { current: bytes.clone(), durable: bytes, unsynced: Vec::new() }
    }
}

fn put(content: &mut Vec<u8>, offset: usize, bytes: &[u8]) {
    let end = offset + bytes.len();
    if content.len() < end {
        content.resize(end, 0);
    }
    content[offset..end].copy_from_slice(bytes);
}
