//! Runs commands as a user would type them. `$SOURCES` is the root of the repository.

use std::path::Path;

use tokio::process::Command;

use crate::Skipped;

pub(crate) const SOURCES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// Skips the test unless these commands succeed.
pub(crate) async fn require(directory: &Path, commands: &str) -> Result<(), Skipped> {
    try_run(directory, commands).await.map(drop).map_err(Skipped)
}

/// The output of commands that must succeed.
pub(crate) async fn run(directory: &Path, commands: &str) -> String {
    try_run(directory, commands).await.unwrap_or_else(|error| panic!("{error}"))
}

/// The output of the commands, or everything that they printed if one fails.
pub(crate) async fn try_run(directory: &Path, commands: &str) -> Result<String, String> {
    let mut shell = Command::new("sh");
    shell.args(["-e", "-c", commands]).env("SOURCES", SOURCES).current_dir(directory).kill_on_drop(true);
    let output = shell.output().await.unwrap();
    let [out, error] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes).trim().to_owned());
    if output.status.success() { Ok(out) } else { Err(format!("`{commands}` failed:\n{out}\n{error}")) }
}
