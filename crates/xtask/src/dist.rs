//! `cargo xtask dist`: builds a release archive and a Debian package for this machine's architecture.

mod debian;

use std::env::consts::{ARCH, OS};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, ensure};

use crate::stage::{build, output};

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// What `share/baton` contains. The paths stay as they are in the repository, so that the manual's commands work there.
const SHARED: [&str; 12] = [
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    "LICENSE",
    "README.md",
    "clients",
    "cluster",
    "docs",
    "examples",
    "journeys",
    "proto",
    "providers",
    "sources",
];

/// What to package, and where.
#[derive(clap::Args)]
pub struct DistOptions {
    /// Path to the binary to package (default: build this checkout, with Kafka support)
    #[arg(long, value_name = "FILE")]
    baton: Option<PathBuf>,
    /// Directory for the archive, the package and their checksums (default: target/dist)
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

pub fn run(root: &Path, options: &DistOptions) -> anyhow::Result<()> {
    output(Command::new("dpkg-shlibdeps").arg("--version")).context("install the Debian package dpkg-dev")?;
    let baton = match &options.baton {
        Some(baton) => std::path::absolute(baton)?,
        None => build(root, "Cargo.toml", "target", &["--package", "baton", "--features", "kafka"])?.join("baton"),
    };
    let built = output(Command::new(&baton).arg("--version"))?;
    ensure!(built.split(' ').any(|word| word == VERSION), "the binary is `{built}`: expected version {VERSION}");
    let out = std::path::absolute(options.out.clone().unwrap_or_else(|| root.join("target/dist")))?;
    let name = format!("baton-{VERSION}-{ARCH}-{OS}");
    let work = out.join(".baton-staging");
    if work.exists() {
        fs::remove_dir_all(&work)?;
    }

    let prefix = work.join(&name);
    let archive = format!("{name}.tar.gz");
    install(root, &baton, &prefix)?;
    let flags = ["--owner=0", "--group=0", "--mode=go=rX", "--sort=name", "-czf"];
    output(Command::new("tar").args(flags).arg(out.join(&archive)).arg(&name).current_dir(&work))?;
    let package = debian::package(root, &prefix, &work, &out)?;
    fs::remove_dir_all(work)?;

    let checksums = output(Command::new("sha256sum").args([&archive, &package]).current_dir(&out))?;
    fs::write(out.join("SHA256SUMS"), checksums + "\n")?;
    println!("wrote {archive}, {package} and SHA256SUMS to {}", out.display());
    Ok(())
}

/// Lays out an installation for `/usr/local`.
fn install(root: &Path, baton: &Path, prefix: &Path) -> anyhow::Result<()> {
    copy(baton, &prefix.join("bin/baton"))?;
    copy(&root.join("cluster/systemd/baton.service"), &prefix.join("lib/systemd/system/baton.service"))?;
    for (shell, path) in [
        ("bash", "share/bash-completion/completions/baton"),
        ("fish", "share/fish/vendor_completions.d/baton.fish"),
        ("zsh", "share/zsh/site-functions/_baton"),
    ] {
        write(&prefix.join(path), output(Command::new(baton).args(["completions", shell]))? + "\n")?;
    }
    // Only tracked files, so that no key or build output of this checkout is released.
    let files = output(Command::new("git").args(["ls-files", "-z", ":!cluster/local"]).args(SHARED).current_dir(root))?;
    files.split_terminator('\0').try_for_each(|file| copy(&root.join(file), &prefix.join("share/baton").join(file)))
}

fn copy(from: &Path, to: &Path) -> anyhow::Result<()> {
    write(to, fs::read(from).with_context(|| format!("cannot read {}", from.display()))?)?;
    let is_program = from.metadata()?.permissions().mode() & 0o100 != 0;
    Ok(fs::set_permissions(to, fs::Permissions::from_mode(if is_program { 0o755 } else { 0o644 }))?)
}

fn write(path: &Path, contents: impl AsRef<[u8]>) -> anyhow::Result<()> {
    let written = path.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(path, contents));
    written.with_context(|| format!("cannot write {}", path.display()))
}
