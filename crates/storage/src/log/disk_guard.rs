//! Monitors the free space of the disk that holds the Raft log.
//!
//! Below a watermark, the node refuses Raft proposals and transfers its leadership while the log still works. The guard
//! then deletes a preallocated reserve file, to make space for writes in flight. It recreates the file once both the
//! reserve and the watermark fit.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use rustix::fs::FallocateFlags;
use rustix::io::Errno;

const RESERVE_NAME: &str = "reserve";

/// The directory and thresholds of a [`DiskGuard`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiskGuardConfig {
    /// A directory on the monitored disk. It contains the reserve file.
    pub directory: PathBuf,
    /// Free bytes below which the node stops taking proposals.
    pub watermark_bytes: u64,
    /// The size of the reserve file.
    pub reserve_bytes: u64,
}

/// Whether the disk has enough space for the node to accept proposals.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskSpace {
    /// The node may accept proposals.
    Enough {
        /// The free space, not counting the reserve.
        free_bytes: u64,
    },
    /// The node must refuse proposals and transfer its leadership.
    Low {
        /// The free space after deleting the reserve.
        free_bytes: u64,
        /// How much more space must be freed.
        missing_bytes: u64,
    },
}

/// Monitors the disk of one directory. [`DiskGuard::check`] does blocking I/O.
#[derive(Debug)]
pub struct DiskGuard {
    config: DiskGuardConfig,
}

impl DiskGuardConfig {
    /// Returns the defaults: 512 MiB must stay free in addition to a reserve of 64 MiB.
    pub fn new(directory: PathBuf) -> Self {
        Self { directory, watermark_bytes: 512 << 20, reserve_bytes: 64 << 20 }
    }
}

impl DiskGuard {
    /// Creates the guard, and its directory if needed.
    pub fn new(config: DiskGuardConfig) -> io::Result<Self> {
        std::fs::create_dir_all(&config.directory)?;
        Ok(Self { config })
    }

    /// Measures the free space, and creates or deletes the reserve accordingly.
    ///
    /// The disk stays low until both the watermark and the reserve fit, so deleting the reserve does not make space for
    /// new work.
    pub fn check(&self) -> io::Result<DiskSpace> {
        self.check_with(|| {
            let space = rustix::fs::statvfs(&self.config.directory)?;
            Ok(space.f_bavail.saturating_mul(space.f_frsize))
        })
    }

    /// Like [`Self::check`], but measures the free space with `free_bytes`.
    pub(crate) fn check_with(&self, free_bytes: impl Fn() -> io::Result<u64>) -> io::Result<DiskSpace> {
        let DiskGuardConfig { directory, watermark_bytes, reserve_bytes } = &self.config;
        let reserve = directory.join(RESERVE_NAME);
        let reserved_bytes = match std::fs::metadata(&reserve) {
            Ok(metadata) => metadata.len(),
            Err(error) if error.kind() == ErrorKind::NotFound => 0,
            Err(error) => return Err(error),
        };
        let is_low = free_bytes()?.saturating_add(reserved_bytes) < watermark_bytes.saturating_add(*reserve_bytes);
        if !is_low && (reserved_bytes == *reserve_bytes || allocate(&reserve, *reserve_bytes)?) {
            return Ok(DiskSpace::Enough { free_bytes: free_bytes()? });
        }
        if reserved_bytes > 0 {
            std::fs::remove_file(&reserve)?;
        }
        let free_bytes = free_bytes()?;
        let wanted_bytes = watermark_bytes.saturating_add(*reserve_bytes);
        Ok(DiskSpace::Low { free_bytes, missing_bytes: wanted_bytes.saturating_sub(free_bytes) })
    }
}

/// Creates a file and preallocates `bytes` for it. Returns `false` if the disk is too full.
fn allocate(path: &Path, bytes: u64) -> io::Result<bool> {
    let file = File::create(path)?;
    match rustix::fs::fallocate(&file, FallocateFlags::empty(), 0, bytes) {
        Ok(()) => Ok(true),
        Err(Errno::NOSPC) => std::fs::remove_file(path).map(|()| false),
        Err(error) => Err(error.into()),
    }
}
