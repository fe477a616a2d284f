//! Finds or builds the `baton` binary that a cluster runs.

use std::ffi::{OsStr, OsString};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

/// There is no `baton` to run.
#[derive(Debug, thiserror::Error)]
pub enum LocateBinaryError {
    /// The binary is not at the expected path.
    #[error("{0} is missing: run `cargo build -p baton`, in the same profile")]
    Missing(PathBuf),
    /// `cargo build` failed.
    #[error("`cargo build -p baton` failed: fix the errors that it reported")]
    Build,
    /// This program's path is unknown, or cargo could not be run.
    #[error("cannot determine the directory of this program")]
    Io(#[from] io::Error),
}

/// Returns the `baton` in this program's directory.
pub fn sibling_binary() -> Result<PathBuf, LocateBinaryError> {
    let program = std::env::current_exe()?;
    existing(program.with_file_name("baton"))
}

/// The environment variable that names a prebuilt `baton` for tests.
pub const BINARY_VARIABLE: &str = "BATON_BINARY";

/// Returns the `baton` to test: `built` if given (see [`BINARY_VARIABLE`]), or else the one in this test's target
/// directory.
///
/// If `cargo` is given, usually from the variable `CARGO`, the latter is first rebuilt, which blocks.
pub fn binary_under_test(built: Option<OsString>, cargo: Option<&OsStr>) -> Result<PathBuf, LocateBinaryError> {
    if let Some(built) = built {
        return existing(built.into());
    }
    let test = std::env::current_exe()?;
    // `<target>/<profile>/build/<package>/<hash>/out/<test>-<hash>`
    let profile_directory = test.ancestors().nth(5).unwrap_or(Path::new("."));
    if let Some(cargo) = cargo {
        build(cargo, profile_directory)?;
    }
    existing(profile_directory.join("baton"))
}

/// Variables that cargo sets for a test, and that the nested build must not inherit. Build scripts of dependencies
/// watch them, so each switch between a test and another build would recompile for minutes.
const CARGO_PACKAGE_VARIABLES: [&str; 8] = [
    "CARGO_MANIFEST_DIR",
    "CARGO_MANIFEST_LINKS",
    "CARGO_MANIFEST_PATH",
    "CARGO_PKG_NAME",
    "CARGO_PKG_VERSION_MAJOR",
    "CARGO_PKG_VERSION_MINOR",
    "CARGO_PKG_VERSION_PATCH",
    "CARGO_PKG_VERSION_PRE",
];

fn build(cargo: &OsStr, profile_directory: &Path) -> Result<(), LocateBinaryError> {
    let profile = match profile_directory.file_name().and_then(OsStr::to_str) {
        Some("debug") | None => "dev",
        Some(name) => name,
    };
    let mut command = Command::new(cargo);
    command.args(["build", "--quiet", "--locked", "--package", "baton", "--profile", profile]);
    command.args(cfg!(feature = "kafka").then_some("--features=kafka"));
    command.arg("--target-dir").arg(profile_directory.parent().unwrap_or(Path::new(".")));
    for name in CARGO_PACKAGE_VARIABLES {
        command.env_remove(name);
    }
    let status = command.current_dir(env!("CARGO_MANIFEST_DIR")).status()?;
    if status.success() { Ok(()) } else { Err(LocateBinaryError::Build) }
}

fn existing(binary: PathBuf) -> Result<PathBuf, LocateBinaryError> {
    if binary.is_file() { Ok(binary) } else { Err(LocateBinaryError::Missing(binary)) }
}
