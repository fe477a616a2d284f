//! Queries the total and free space of a disk.

use std::io;
use std::path::Path;

/// The total and free space of a file system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskSize {
    /// The free space that is available to this process.
    pub free_bytes: u64,
    /// The total capacity.
    pub size_bytes: u64,
}

impl DiskSize {
    /// Measures the file system that contains `directory`. This call blocks.
    pub fn for_directory(directory: &Path) -> io::Result<Self> {
        let space = rustix::fs::statvfs(directory)?;
        let bytes = |blocks: u64| blocks.saturating_mul(space.f_frsize);
        Ok(Self { free_bytes: bytes(space.f_bavail), size_bytes: bytes(space.f_blocks) })
    }
}
