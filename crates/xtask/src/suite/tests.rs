//! The suites of this workspace repeat neither a test nor a build.

use std::collections::BTreeSet;

use super::*;
use crate::root;

/// Each package that Cargo builds for a selection, with its features.
fn packages(selection: &[&str]) -> BTreeSet<String> {
    let format = ["tree", "--prefix=none", "--format={p} {f}", "--color=never"];
    let tree = output(cargo_in(root()).args(format).args(selection)).unwrap();
    tree.lines().map(|line| line.trim_end_matches("(*)").trim_end().to_owned()).collect()
}

fn name(package: &str) -> String {
    package.split(' ').next().unwrap().to_owned()
}

fn packages_of(suite: Suite, tier: Tier) -> BTreeSet<String> {
    packages(&[&PACKAGES, suite.features(tier)].concat())
}

/// The packages of `cargo run` that a suite builds with other features.
fn changed_by(suite: Suite, tier: Tier) -> Vec<String> {
    let binary = packages(&["--locked", "--edges=normal,build"]);
    binary.difference(&packages_of(suite, tier)).map(|package| name(package)).collect()
}

#[test]
fn every_integration_test_is_in_one_suite() {
    let quick = Suite::Quick.targets(root()).unwrap();
    let targets = ["api", "compatibility", "journeys", "model", "parts"].map(|name| format!("--test={name}"));
    assert_eq!(quick[..2], ["--lib", "--bins"]);
    assert_eq!(quick[2..], targets);
    let slow = Suite::Slow.targets(root()).unwrap();
    assert!(slow.iter().all(|target| !quick.contains(target)), "{slow:?}");
    for target in ["cluster", "external", "limits", "three_nodes"] {
        assert!(slow.contains(&format!("--test={target}")), "{slow:?}");
    }
}

#[test]
fn the_suites_reuse_the_build_of_the_binary() {
    assert_eq!(changed_by(Suite::Quick, Tier::Full), [""; 0], "enable the same features for the binary and the tests");
    assert_eq!(changed_by(Suite::Slow, Tier::Full), ["baton", "baton-brokers", "baton-local-cluster", "baton-node"]);
}

#[test]
fn only_the_full_slow_suite_needs_a_cpp_compiler_and_system_libraries() {
    let native = |suite, tier| {
        let names = packages_of(suite, tier).into_iter().map(|package| name(&package));
        names.filter(|name| ["libz-sys", "openssl-sys", "rdkafka-sys"].contains(&name.as_str())).count()
    };
    assert_eq!(native(Suite::Quick, Tier::Full), 0);
    assert_eq!(native(Suite::Slow, Tier::Default), 0);
    assert_eq!(native(Suite::Slow, Tier::Full), 3);
}

#[test]
fn the_release_has_no_unoptimised_crate() {
    let manifest: toml::Table = fs::read_to_string(root().join("Cargo.toml")).unwrap().parse().unwrap();
    for (package, settings) in manifest["profile"]["release"]["package"].as_table().unwrap() {
        assert_ne!(settings.get("opt-level"), Some(&0.into()), "other crates would run the generic code of {package}");
    }
}
