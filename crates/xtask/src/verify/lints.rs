//! All code, linted and compiled in one pass, so that the tests that follow find it built. `cargo clippy` alone reads all code, that of others
//! too, and keeps nothing that can be run.
//!
//! Clippy's driver is a compiler that lints: cargo calls it for the crates of this workspace. What it builds is less optimised, and lies
//! beside what `cargo test` builds.

#[cfg(test)]
mod tests;

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::Context as _;
use serde_json::Value;

use crate::stage::cargo_in;

/// What a person types to see the same lints.
pub const REPEATED_BY: &str = "cargo clippy --workspace --all-targets --all-features --locked -- -D warnings";

/// Whether everything compiles without a warning. Each is printed.
pub fn run(root: &Path) -> anyhow::Result<bool> {
    let mut build = linted(root);
    build.args(["build", "--workspace", "--all-targets", "--all-features", "--locked", "--keep-going"]);
    let mut build = build
        .arg("--message-format=json-diagnostic-rendered-ansi")
        .stdout(Stdio::piped())
        .spawn()
        .context("cargo cannot be started")?;
    let messages = BufReader::new(build.stdout.take().context("cargo has no output")?);
    let mut found = 0;
    for line in messages.lines() {
        if let Some(text) = diagnostic(&line?) {
            print!("{text}");
            found += 1;
        }
    }
    Ok(build.wait()?.success() && found == 0)
}

/// Cargo that lints what it builds of this workspace.
pub fn linted(root: &Path) -> Command {
    let mut cargo = cargo_in(root);
    // It lies beside the cargo of its toolchain.
    let beside = Path::new(cargo.get_program()).with_file_name("clippy-driver");
    let driver = if beside.is_file() { beside } else { "clippy-driver".into() };
    cargo.env("RUSTC_WORKSPACE_WRAPPER", driver);
    cargo
}

/// The warning or error that a message of cargo brings, as people read it. What only counts the others is none.
fn diagnostic(message: &str) -> Option<String> {
    let message: Value = serde_json::from_str(message).ok()?;
    let found = message.get("message").filter(|_| message["reason"] == "compiler-message")?;
    let counts = found["spans"].as_array().is_none_or(Vec::is_empty) && found["code"].is_null();
    let is_one = matches!(found["level"].as_str(), Some("warning" | "error" | "error: internal compiler error"));
    (is_one && !counts).then(|| found["rendered"].as_str().unwrap_or_default().to_owned())
}
