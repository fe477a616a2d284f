//! The binary of the last release, which `BATON_RELEASED` names.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use crate::Skipped;

/// Writes a script that runs the release, without the suite's setting that 0.3.0 would refuse as unknown.
pub(crate) fn released_binary(directory: &Path) -> Result<PathBuf, Skipped> {
    let binary = std::env::var("BATON_RELEASED")
        .map_err(|_| Skipped("BATON_RELEASED names no binary; `.ci/build-release` builds one".to_owned()))?;
    let script = format!("unset BATON__STORAGE__BACKGROUND_NICE\nexec '{binary}' \"$@\"");
    Ok(write_script(directory.join("released"), &script))
}

/// Writes an executable shell script, and returns its path.
pub(crate) fn write_script(path: PathBuf, commands: &str) -> PathBuf {
    fs::write(&path, format!("#!/bin/sh\n{commands}\n")).unwrap();
    fs::set_permissions(&path, Permissions::from_mode(0o755)).unwrap();
    path
}
