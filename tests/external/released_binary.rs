//! The binary of the last release, which `BATON_RELEASED` names.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use tempfile::TempDir;
use tests::binary::baton;

use crate::Skipped;

pub(crate) fn released_binary() -> Result<PathBuf, Skipped> {
    std::env::var_os("BATON_RELEASED")
        .map(PathBuf::from)
        .ok_or_else(|| Skipped("BATON_RELEASED names no binary; `.ci/build-release` builds one".to_owned()))
}

/// The program of a cluster of three nodes. It runs the current build for upgraded nodes, and else the release.
pub(crate) struct Launcher {
    directory: TempDir,
}

impl Launcher {
    /// `variables` are assignments in the shell's syntax, which only the release gets.
    pub(crate) fn new(variables: &str) -> Result<Self, Skipped> {
        let released = released_binary()?;
        let launcher = Self { directory: tempfile::tempdir().unwrap() };
        let script = format!(
            "#!/bin/sh\nfor number in 1 2 3; do\n  case \"$*\" in *node-$number.toml*)\n    \
             [ ! -e '{directory}/upgraded-'$number ] || exec '{today}' \"$@\";;\n  esac\ndone\n\
             {variables} exec '{released}' \"$@\"\n",
            directory = launcher.directory.path().display(),
            today = baton().display(),
            released = released.display(),
        );
        fs::write(launcher.path(), script).unwrap();
        fs::set_permissions(launcher.path(), Permissions::from_mode(0o755)).unwrap();
        Ok(launcher)
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.directory.path().join("baton")
    }

    /// The node runs the current build from its next start.
    pub(crate) fn upgrade(&self, number: usize) {
        fs::write(self.marker(number), "").unwrap();
    }

    /// The node runs the release again from its next start.
    pub(crate) fn roll_back(&self, number: usize) {
        fs::remove_file(self.marker(number)).unwrap();
    }

    fn marker(&self, number: usize) -> PathBuf {
        self.directory.path().join(format!("upgraded-{number}"))
    }
}
