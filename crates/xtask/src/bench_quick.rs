//! `cargo xtask bench-quick`: counts the instructions of single calls of the core, and compares them with what they were.
//!
//! A clock on a busy machine is off by half; a count of instructions is off by less than a per cent, so a slower decision is
//! noticed before it is merged. Counted is by callgrind, from entering to leaving the function `counted` of the program
//! `instructions` (`benches/core`), which calls it once per case.
//!
//! Counts must not depend on the processor. Valgrind shows every program the same one, except for AVX2, by which the C
//! library chooses its `memcpy` and the like: [`SAME_C_LIBRARY`] makes it choose what every processor has. What is left is
//! what Rust's `memchr` chooses, far below the tolerance. Another compiler does change counts, so nothing is judged then.
//!
//! Nor may counts depend on the state of the heap, which differs between runs because hash maps are dropped in a random order.
//! [`STEADY_ALLOCATOR`] makes the counted call reuse the blocks that the call before it freed.

mod baseline;
#[cfg(test)]
mod tests;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, bail, ensure};

use baseline::{Baseline, Counts};

use crate::stage::cargo_in;

/// The committed counts.
const BASELINE: &str = "benches/core/instructions.txt";

/// The program that calls what is counted.
const PROGRAM: &str = "instructions";

/// The function of the program inside of which instructions count, as callgrind calls it.
const COUNTED: &str = "instructions::counted";

/// A case that takes so many per cent more than its baseline fails.
const WORSE_MAX_PERCENT: u64 = 10;

/// For glibc on x86-64: leaves out what not every processor has. Others ignore it.
const SAME_C_LIBRARY: &str = "glibc.cpu.hwcaps=-AVX2,-AVX_Fast_Unaligned_Load,-ERMS,-AVX512F,-AVX512VL";

/// For glibc: keeps freed blocks in the thread cache, and turns off the fast bins. Consolidating those adds up to 2,000
/// instructions to whichever call happens to trigger it.
const STEADY_ALLOCATOR: &str = "glibc.malloc.tcache_count=65535:glibc.malloc.mxfast=0";

/// Returns whether nothing became slower; `update` makes the new counts the baseline. Without valgrind nothing is counted.
pub fn run(root: &Path, update: bool) -> anyhow::Result<bool> {
    if Command::new("valgrind").arg("--version").output().is_err() {
        println!("bench-quick: skipped, valgrind is not installed (Debian and Ubuntu: apt-get install valgrind)");
        return Ok(true);
    }
    let found = Baseline { compiler: compiler(root)?, counts: count(root, &build(root)?)? };
    let path = root.join(BASELINE);
    if update {
        fs::write(&path, found.to_string()).with_context(|| format!("{BASELINE} cannot be written"))?;
        println!("bench-quick: {} counts are the new baseline in {BASELINE}", found.counts.len());
        return Ok(true);
    }
    let text = fs::read_to_string(&path).with_context(|| format!("{BASELINE} cannot be read"))?;
    let known: Baseline = text.parse()?;
    let (table, worse) = baseline::compare(&known.counts, &found.counts, WORSE_MAX_PERCENT);
    println!("{table}");
    if known.compiler != found.compiler {
        println!("bench-quick: not judged, {} made the baseline and {} this", known.compiler, found.compiler);
        return Ok(true);
    }
    for name in &worse {
        println!(
            "bench-quick: {name} takes over {WORSE_MAX_PERCENT} % more instructions, or is not in both the baseline and the program"
        );
    }
    if !worse.is_empty() {
        println!("bench-quick: if that is meant, commit what `cargo xtask bench-quick --update` writes, and say why");
    }
    Ok(worse.is_empty())
}

/// The compiler and the machine that it compiles for, as `rustc` calls them.
fn compiler(root: &Path) -> anyhow::Result<String> {
    let output = Command::new("rustc").arg("-vV").current_dir(root).output().context("rustc cannot be started")?;
    let text = String::from_utf8(output.stdout)?;
    let value =
        |name: &str| text.lines().find_map(|line| line.strip_prefix(name)).unwrap_or("unknown").trim().to_owned();
    Ok(format!("rustc {} for {}", value("release:"), value("host:")))
}

/// Builds the program as it would be released; returns where it is.
fn build(root: &Path) -> anyhow::Result<PathBuf> {
    let folder = root.join("target");
    let mut command = cargo_in(root);
    command.args(["build", "--quiet", "--locked", "--release", "--package", "benches-core", "--bin", PROGRAM]);
    let built = command.arg("--target-dir").arg(&folder).status().context("cargo cannot be started")?;
    ensure!(built.success(), "the program `{PROGRAM}` does not compile");
    Ok(folder.join("release").join(PROGRAM))
}

/// Runs the program under callgrind, which writes one file for each time that `counted` ended.
fn count(root: &Path, program: &Path) -> anyhow::Result<Counts> {
    let folder = root.join("target").join("callgrind");
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    fs::create_dir_all(&folder)?;
    let out = folder.join("out");
    let output = Command::new("valgrind")
        .args(["--tool=callgrind", "--collect-atstart=no"])
        .args([format!("--toggle-collect={COUNTED}"), format!("--dump-after={COUNTED}")])
        .arg(format!("--callgrind-out-file={}", out.display()))
        .arg(program)
        .env("GLIBC_TUNABLES", format!("{SAME_C_LIBRARY}:{STEADY_ALLOCATOR}"))
        .output()?;
    if !output.status.success() {
        bail!("`{PROGRAM}` ended with {}:\n{}", output.status, String::from_utf8_lossy(&output.stderr));
    }
    let mut counts = Counts::new();
    for (number, name) in (1..).zip(String::from_utf8(output.stdout)?.lines()) {
        let file = out.with_extension(number.to_string());
        let text = fs::read_to_string(&file).with_context(|| format!("callgrind wrote no {}", file.display()))?;
        let total = text.lines().find_map(|line| line.strip_prefix("totals: ")?.parse().ok());
        counts.insert(name.to_owned(), total.with_context(|| format!("{} has no total", file.display()))?);
    }
    Ok(counts)
}
