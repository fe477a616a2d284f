//! Replaces files atomically, through a temporary file that only its owner can read.

use std::fs::{self, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use crate::CliError;

/// The mode of a file that only its owner can read.
pub(crate) const SECRET_MODE: u32 = 0o600;

/// The mode of a world-readable file.
pub(crate) const PUBLIC_MODE: u32 = 0o644;

/// Writes the file, and creates its parent directories.
pub(crate) fn write(path: &Path, text: &str, mode: u32) -> Result<(), CliError> {
    let written = || -> io::Result<()> {
        fs::create_dir_all(directory_of(path))?;
        let mut file = temporary_beside(path)?;
        file.write_all(text.as_bytes())?;
        file.as_file().set_permissions(Permissions::from_mode(mode))?;
        file.as_file().sync_all()?;
        file.persist(path).map(drop).map_err(io::Error::from)
    };
    written().map_err(|error| CliError::file(path, &error))
}

/// A private temporary file that can be renamed to `path` once it is complete.
pub(crate) fn temporary_beside(path: &Path) -> io::Result<tempfile::NamedTempFile> {
    tempfile::NamedTempFile::new_in(directory_of(path))
}

fn directory_of(path: &Path) -> &Path {
    path.parent().filter(|directory| !directory.as_os_str().is_empty()).unwrap_or(Path::new("."))
}
