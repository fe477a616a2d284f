//! Evicts files from the kernel's page cache. After a failed sync, the cache can contain pages that are marked as clean
//! but never reached the disk.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileTypeExt;
use std::path::Path;

use rustix::fs::{Advice, fadvise};

/// Evicts all files under `directory` from the page cache, so that the next reader sees what is really on the disk.
pub fn evict(directory: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let kind = entry.file_type()?;
        if kind.is_dir() {
            evict(&entry.path())?;
        } else if !kind.is_socket() {
            fadvise(File::open(entry.path())?, 0, None, Advice::DontNeed)?;
        }
    }
    Ok(())
}
