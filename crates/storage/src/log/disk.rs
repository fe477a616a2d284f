//! The file system interface of the Raft log: one flat directory, with positioned reads and writes.
//!
//! * Written bytes are certain to survive a power loss only after [`LogDiskFile::sync`]. Creating, renaming or removing
//!   a file is durable only after [`LogDisk::sync_directory`].
//! * [`DirectoryDisk`] is a real directory, locked against other processes. Tests use `PowerLossDisk`, an in-memory
//!   implementation that can lose unsynced data.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The file that a process locks while it uses the directory.
const LOCK_NAME: &str = "LOCK";

/// A directory of log files.
pub trait LogDisk: Send + Sync + 'static {
    /// Returns the directory's location, for error messages.
    fn describe(&self) -> String;
    /// Returns the names of all files, in no particular order.
    fn names(&self) -> io::Result<Vec<String>>;
    /// Opens an existing file for reading and writing.
    fn open(&self, name: &str) -> io::Result<Arc<dyn LogDiskFile>>;
    /// Creates a file, or truncates an existing one.
    fn create(&self, name: &str) -> io::Result<Arc<dyn LogDiskFile>>;
    /// Renames a file, replacing any file named `to`.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;
    /// Removes a file.
    fn remove(&self, name: &str) -> io::Result<()>;
    /// Makes earlier creations, renames and removals durable.
    fn sync_directory(&self) -> io::Result<()>;
}

/// One file of a [`LogDisk`].
pub trait LogDiskFile: Send + Sync + 'static {
    /// Returns the file's length in bytes.
    fn size(&self) -> io::Result<u64>;
    /// Fills `buffer` from `offset`. Fails if the file is too short.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()>;
    /// Writes all of `bytes` at `offset`.
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
    /// Reserves space up to `size` bytes, so that later writes neither grow the file nor find the disk full.
    fn allocate(&self, size: u64) -> io::Result<()>;
    /// Makes earlier writes durable.
    fn sync(&self) -> io::Result<()>;
}

/// A real directory, exclusively locked until this value is dropped.
#[derive(Debug)]
pub struct DirectoryDisk {
    directory: PathBuf,
    /// Kept open, so that syncing the directory needs no new file descriptor.
    directory_handle: File,
    _lock: File,
}

impl DirectoryDisk {
    /// Opens or creates `directory`. Fails if another process has locked it.
    pub fn open(directory: &Path) -> io::Result<Self> {
        create_directory(directory)?;
        let lock =
            OpenOptions::new().create(true).truncate(false).read(true).write(true).open(directory.join(LOCK_NAME))?;
        lock.try_lock().map_err(|e| {
            let reason = format!("{} is in use by another process ({e}): stop that node first", directory.display());
            io::Error::new(io::ErrorKind::WouldBlock, reason)
        })?;
        Ok(Self { directory: directory.to_owned(), directory_handle: File::open(directory)?, _lock: lock })
    }
}

/// Creates `directory` and syncs its parents. Its files survive a power loss only if the directory itself does.
fn create_directory(directory: &Path) -> io::Result<()> {
    let directory = std::path::absolute(directory)?;
    let existing = directory.ancestors().find(|ancestor| ancestor.is_dir()).map(Path::to_owned);
    std::fs::create_dir_all(&directory)?;
    for parent in directory.ancestors().skip(1) {
        match File::open(parent).and_then(|parent| parent.sync_all()) {
            // This process cannot read the parent, so durability is left to the user who created the directory.
            Err(e) if e.kind() == io::ErrorKind::PermissionDenied => break,
            result => result?,
        }
        if existing.as_deref().is_none_or(|existing| existing == parent || existing == directory) {
            break;
        }
    }
    Ok(())
}

impl LogDisk for DirectoryDisk {
    fn describe(&self) -> String {
        self.directory.display().to_string()
    }

    fn names(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in std::fs::read_dir(&self.directory)? {
            if let Ok(name) = entry?.file_name().into_string() {
                names.push(name);
            }
        }
        Ok(names)
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn LogDiskFile>> {
        Ok(Arc::new(OpenOptions::new().read(true).write(true).open(self.directory.join(name))?))
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn LogDiskFile>> {
        let path = self.directory.join(name);
        Ok(Arc::new(OpenOptions::new().create(true).truncate(true).read(true).write(true).open(path)?))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        std::fs::rename(self.directory.join(from), self.directory.join(to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        std::fs::remove_file(self.directory.join(name))
    }

    fn sync_directory(&self) -> io::Result<()> {
        self.directory_handle.sync_all()
    }
}

impl LogDiskFile for File {
    fn size(&self) -> io::Result<u64> {
        Ok(self.metadata()?.len())
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.read_exact_at(buffer, offset)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.write_all_at(bytes, offset)
    }

    fn allocate(&self, size: u64) -> io::Result<()> {
        match rustix::fs::fallocate(self, rustix::fs::FallocateFlags::empty(), 0, size) {
            // Writes still work on a file system that cannot preallocate.
            Err(rustix::io::Errno::OPNOTSUPP) | Ok(()) => Ok(()),
            Err(e) => Err(e.into()),
        }
    }

    fn sync(&self) -> io::Result<()> {
        self.sync_data()
    }
}
