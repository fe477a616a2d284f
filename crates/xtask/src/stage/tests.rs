//! Tests that a failed stage fails the task and reports how to repeat it, and that stages get a clean environment.

use std::ffi::OsStr;
use std::path::Path;

use super::{cargo, cargo_in, summarize, timed};

#[test]
fn a_task_passes_only_if_every_stage_does() {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    let passing = cargo(here, &["--version", "--quiet"]).expect("cargo runs this test, so it can be started");
    let failing = timed("cargo fail".to_owned(), || Ok(false)).expect("a stage that fails is an outcome");

    assert!(passing.passed);
    assert_eq!(passing.command, "cargo --version --quiet");
    assert!(!failing.passed);
    assert!(!summarize(&[passing, failing]));
    assert!(summarize(&[]));
}

/// Otherwise `cargo test` after `cargo xtask verify` would spend minutes rebuilding.
#[test]
fn cargo_does_not_inherit_xtask_package_variables() {
    let cargo = cargo_in(Path::new("."));
    for name in ["CARGO_MANIFEST_DIR", "CARGO_PKG_NAME", "CARGO_PKG_VERSION_MAJOR"] {
        assert!(std::env::var_os(name).is_some(), "cargo says so to a test");
        assert!(cargo.get_envs().any(|variable| variable == (OsStr::new(name), None)), "{name}");
    }
}
