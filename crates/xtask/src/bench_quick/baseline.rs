//! The committed instruction counts of each benchmark case, and their comparison with new counts.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};
use std::str::FromStr;

use anyhow::Context as _;

/// Instructions by the name of the case.
pub type InstructionCounts = BTreeMap<String, u64>;

/// The baseline file: a line with the compiler, then a line for each case.
#[derive(Debug, PartialEq, Eq)]
pub struct InstructionBaseline {
    pub compiler: String,
    pub counts: InstructionCounts,
}

impl fmt::Display for InstructionBaseline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.compiler)?;
        self.counts.iter().try_for_each(|(name, count)| writeln!(f, "{name} {count}"))
    }
}

impl FromStr for InstructionBaseline {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (compiler, rest) = text.split_once('\n').context("the baseline is empty")?;
        let counts = rest.lines().map(|line| {
            let (name, count) = line.rsplit_once(' ').with_context(|| format!("`{line}` is no name and count"))?;
            Ok((name.to_owned(), count.parse().with_context(|| format!("`{line}` has no count"))?))
        });
        Ok(Self { compiler: compiler.to_owned(), counts: counts.collect::<anyhow::Result<_>>()? })
    }
}

/// Returns a table of all cases, and a list of those that regressed beyond the tolerance, are new, or are missing.
pub fn compare(known: &InstructionCounts, found: &InstructionCounts, worse_max_percent: u64) -> (String, Vec<String>) {
    let mut table = format!("{:34}{:>12}{:>12}{:>9}\n", "instructions", "baseline", "now", "change");
    let mut worse = Vec::new();
    for (name, now) in found {
        let Some(before) = known.get(name) else {
            let _ = writeln!(table, "{name:34}{:>12}{now:>12}{:>9}  NEW", "", "");
            worse.push(name.clone());
            continue;
        };
        let percent = percent(*before, *now);
        let is_worse = now * 100 > before * (100 + worse_max_percent);
        let verdict = if is_worse { "  WORSE" } else { "" };
        let _ = writeln!(table, "{name:34}{before:>12}{now:>12}{percent:>+7.1} %{verdict}");
        if is_worse {
            worse.push(name.clone());
        }
    }
    for name in known.keys().filter(|name| !found.contains_key(*name)) {
        let _ = writeln!(table, "{name:34}  GONE");
        worse.push(name.clone());
    }
    (table.trim_end().to_owned(), worse)
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2⁵³")]
fn percent(before: u64, now: u64) -> f64 {
    (now as f64 / before.max(1) as f64 - 1.0) * 100.0
}
