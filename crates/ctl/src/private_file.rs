//! Files that are replaced at once and as a whole, and that nobody else can read meanwhile.

use std::fs::{self, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use crate::Failure;

/// For its owner alone.
pub(crate) const SECRET: u32 = 0o600;

/// For everybody to read.
pub(crate) const PUBLIC: u32 = 0o644;

/// Writes the file, and the folders above it.
pub(crate) fn write(path: &Path, text: &str, mode: u32) -> Result<(), Failure> {
    let written = || -> io::Result<()> {
        fs::create_dir_all(directory_of(path))?;
        let mut file = beside(path)?;
        file.write_all(text.as_bytes())?;
        file.as_file().set_permissions(Permissions::from_mode(mode))?;
        file.as_file().sync_all()?;
        file.persist(path).map(drop).map_err(io::Error::from)
    };
    written().map_err(|error| Failure::file(path, &error))
}

/// A private temporary file that can be renamed to `path` once it is complete.
pub(crate) fn beside(path: &Path) -> io::Result<tempfile::NamedTempFile> {
    tempfile::NamedTempFile::new_in(directory_of(path))
}

fn directory_of(path: &Path) -> &Path {
    path.parent().filter(|directory| !directory.as_os_str().is_empty()).unwrap_or(Path::new("."))
}
