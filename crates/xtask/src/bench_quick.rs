//! `cargo xtask bench-quick`: counts the instructions of single calls of the core, and compares them with a baseline.
//!
//! Timings on a busy machine vary by half, but instruction counts by less than one per cent, so a slower decision is
//! noticed before it is merged. Callgrind counts inside the function `counted` of the program `instructions`
//! (`benches/core`), which calls it once per case.
//!
//! Counts must not depend on the processor. Valgrind emulates the same one everywhere, except for AVX2, by which the C
//! library selects `memcpy` and similar functions. [`SAME_C_LIBRARY`] makes it select versions that every processor
//! supports. Rust's `memchr` still varies, but far below the tolerance. A different compiler does change the counts, so
//! they cannot fail the check then.
//!
//! Nor may counts depend on the state of the heap, which differs between runs because hash maps are dropped in a random
//! order. [`STEADY_ALLOCATOR`] makes the counted call reuse the blocks that the previous call freed.

mod baseline;
#[cfg(test)]
mod tests;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, bail, ensure};

use baseline::{InstructionBaseline, InstructionCounts};

use crate::stage::cargo_in;

/// The committed counts.
const BASELINE: &str = "benches/core/instructions.txt";

/// The program that runs the cases.
const PROGRAM: &str = "instructions";

/// Callgrind's name for the function whose instructions are counted.
const COUNTED_FUNCTION: &str = "instructions::counted";

/// A case fails if it exceeds its baseline by more than this.
const REGRESSION_PERCENT_MAX: u64 = 10;

/// For glibc on x86-64: disables the features that some processors lack. Other platforms ignore it.
const SAME_C_LIBRARY: &str = "glibc.cpu.hwcaps=-AVX2,-AVX_Fast_Unaligned_Load,-ERMS,-AVX512F,-AVX512VL";

/// For glibc: keeps freed blocks in the thread cache, and turns off the fast bins. Consolidating those adds up to 2,000
/// instructions to whichever call happens to trigger it.
const STEADY_ALLOCATOR: &str = "glibc.malloc.tcache_count=65535:glibc.malloc.mxfast=0";

/// Returns whether nothing became slower; `update` makes the new counts the baseline. Without valgrind nothing is
/// counted.
pub fn run(root: &Path, update: bool) -> anyhow::Result<bool> {
    if Command::new("valgrind").arg("--version").output().is_err() {
        println!("bench-quick: skipped, valgrind is not installed (Debian and Ubuntu: apt-get install valgrind)");
        return Ok(true);
    }
    let found = InstructionBaseline { compiler: compiler(root)?, counts: count(root, &build(root)?)? };
    let path = root.join(BASELINE);
    if update {
        fs::write(&path, found.to_string()).with_context(|| format!("{BASELINE} cannot be written"))?;
        println!("bench-quick: {} counts are the new baseline in {BASELINE}", found.counts.len());
        return Ok(true);
    }
    let text = fs::read_to_string(&path).with_context(|| format!("{BASELINE} cannot be read"))?;
    let known: InstructionBaseline = text.parse()?;
    let (table, worse) = baseline::compare(&known.counts, &found.counts, REGRESSION_PERCENT_MAX);
    println!("{table}");
    if known.compiler != found.compiler {
        println!("bench-quick: not judged, {} made the baseline and {} this", known.compiler, found.compiler);
        return Ok(true);
    }
    for name in &worse {
        println!(
            "bench-quick: {name} takes over {REGRESSION_PERCENT_MAX} % more instructions, or is not in both the baseline and the program"
        );
    }
    if !worse.is_empty() {
        println!("bench-quick: if that is meant, commit what `cargo xtask bench-quick --update` writes, and say why");
    }
    Ok(worse.is_empty())
}

/// Returns the compiler's version and target, as `rustc` reports them.
fn compiler(root: &Path) -> anyhow::Result<String> {
    let output = Command::new("rustc").arg("-vV").current_dir(root).output().context("rustc cannot be started")?;
    let text = String::from_utf8(output.stdout)?;
    let value =
        |name: &str| text.lines().find_map(|line| line.strip_prefix(name)).unwrap_or("unknown").trim().to_owned();
    Ok(format!("rustc {} for {}", value("release:"), value("host:")))
}

/// Builds the program in release mode, and returns its path.
fn build(root: &Path) -> anyhow::Result<PathBuf> {
    let directory = root.join("target");
    let mut command = cargo_in(root);
    command.args(["build", "--quiet", "--locked", "--release", "--package", "benches-core", "--bin", PROGRAM]);
    let built = command.arg("--target-dir").arg(&directory).status().context("cargo cannot be started")?;
    ensure!(built.success(), "the program `{PROGRAM}` does not compile");
    Ok(directory.join("release").join(PROGRAM))
}

/// Runs the program under callgrind, which writes one file for each time that `counted` ended.
fn count(root: &Path, program: &Path) -> anyhow::Result<InstructionCounts> {
    let directory = root.join("target").join("callgrind");
    if directory.exists() {
        fs::remove_dir_all(&directory)?;
    }
    fs::create_dir_all(&directory)?;
    let out = directory.join("out");
    let output = Command::new("valgrind")
        .args(["--tool=callgrind", "--collect-atstart=no"])
        .args([format!("--toggle-collect={COUNTED_FUNCTION}"), format!("--dump-after={COUNTED_FUNCTION}")])
        .arg(format!("--callgrind-out-file={}", out.display()))
        .arg(program)
        .env("GLIBC_TUNABLES", format!("{SAME_C_LIBRARY}:{STEADY_ALLOCATOR}"))
        .output()?;
    if !output.status.success() {
        bail!("`{PROGRAM}` ended with {}:\n{}", output.status, String::from_utf8_lossy(&output.stderr));
    }
    let mut counts = InstructionCounts::new();
    for (number, name) in (1..).zip(String::from_utf8(output.stdout)?.lines()) {
        let file = out.with_extension(number.to_string());
        let text = fs::read_to_string(&file).with_context(|| format!("callgrind wrote no {}", file.display()))?;
        let total = text.lines().find_map(|line| line.strip_prefix("totals: ")?.parse().ok());
        counts.insert(name.to_owned(), total.with_context(|| format!("{} has no total", file.display()))?);
    }
    Ok(counts)
}
