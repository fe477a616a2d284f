//! The part of the slow suite that runs for every change: the upgrade tests, some cluster tests and one browser test.
//! The commit chooses them, so successive commits run different ones, and a second run repeats the first.

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, ensure};

use super::{LONG_SWEEP, PACKAGES, cargo_for_tests};
use crate::stage::output;

/// Replaces the seed that the commit gives.
const SEED_VARIABLE: &str = "BATON_SAMPLE";

/// A sample has one in this many cluster tests.
const CLUSTER_STRIDE: usize = 16;

/// The prefixes of the external tests that always run, and of those of which one runs.
const UPGRADE: &str = "last_release::";
const BROWSER: &str = "browser::";

/// The browser tests that run only in the full tier. The first needs a language model, and the walks through the whole
/// console take longer than all the rest of a sample.
const NEVER_SAMPLED: [&str; 2] = ["browser::an_agent_answers", "browser::people_use_the_console"];

#[derive(Clone, Copy)]
pub(super) struct Sample {
    seed: usize,
}

impl Sample {
    /// Cargo's options for the targets that have these tests.
    pub(super) const TARGETS: [&str; 2] = ["--test=cluster", "--test=external"];

    /// The sample of [`SEED_VARIABLE`], or else of the commit.
    pub(super) fn current(root: &Path) -> anyhow::Result<Self> {
        let text = match std::env::var(SEED_VARIABLE) {
            Ok(text) => text,
            Err(_) => output(Command::new("git").args(["rev-parse", "--short=8", "HEAD"]).current_dir(root))?,
        };
        let seed = usize::from_str_radix(&text, 16)
            .with_context(|| format!("{SEED_VARIABLE} is `{text}`: expected a short commit hash, such as 1a2b3c4d"))?;
        Ok(Self { seed })
    }

    /// The command that runs this sample again.
    pub(super) fn command(self) -> String {
        format!("{SEED_VARIABLE}={:08x} cargo xtask test --slow", self.seed)
    }

    /// Prints the sample's tests, and returns the options that make a test runner skip all others. They name the
    /// others, because the harness of the external tests accepts only one filter.
    pub(super) fn runner_options(self, root: &Path) -> anyhow::Result<Vec<String>> {
        let [cluster, external] = Self::TARGETS.map(|target| test_names(root, target));
        let cluster = cluster?;
        let external = external?;
        let chosen = self.choose(&cluster, &external)?;
        // `--skip` matches parts of names, and nextest ignores it together with `--exact` unless there is a filter.
        let spares_chosen = |name: &&String| !chosen.iter().any(|test| test.contains(name.as_str()));
        let others: Vec<_> = cluster.iter().chain(&external).filter(spares_chosen).collect();
        for name in &chosen {
            println!("in the sample: {name}");
        }
        println!("{} other cluster and external tests run only with BATON_FULL=1", others.len());
        Ok(others.into_iter().flat_map(|name| ["--skip".to_owned(), name.clone()]).collect())
    }

    fn choose<'n>(self, cluster: &'n [String], external: &'n [String]) -> anyhow::Result<Vec<&'n String>> {
        let mut chosen: Vec<_> = external.iter().filter(|name| name.starts_with(UPGRADE)).collect();
        let is_sampled = |name: &&String| !NEVER_SAMPLED.iter().any(|prefix| name.starts_with(prefix));
        let browser: Vec<_> = external.iter().filter(|name| name.starts_with(BROWSER)).filter(is_sampled).collect();
        ensure!(!chosen.is_empty() && !browser.is_empty(), "expected external tests in `{UPGRADE}` and `{BROWSER}`");
        chosen.push(browser[self.seed / CLUSTER_STRIDE % browser.len()]);
        let cluster = cluster.iter().filter(|name| !name.contains(LONG_SWEEP));
        chosen.extend(cluster.skip(self.seed % CLUSTER_STRIDE).step_by(CLUSTER_STRIDE));
        Ok(chosen)
    }
}

/// Builds a target, and lists its tests.
fn test_names(root: &Path, target: &str) -> anyhow::Result<Vec<String>> {
    let list = output(cargo_for_tests(root).arg("test").args(PACKAGES).args([target, "--", "--list"]))?;
    Ok(list.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn each_sample_is_small_and_together_they_have_every_candidate() {
        let cluster: Vec<_> = (0..40).map(|number| format!("fault_{number}")).chain(["long_sweep_a".into()]).collect();
        let external = ["last_release::a", "browser::a", "browser::b", "browser::an_agent_answers_a", "kafka"];
        let external = external.map(str::to_owned);
        let mut all = BTreeSet::new();
        for seed in 0..2 * CLUSTER_STRIDE {
            let chosen = Sample { seed }.choose(&cluster, &external).unwrap();
            assert!(chosen.contains(&&external[0]) && (4..=5).contains(&chosen.len()), "{seed}: {chosen:?}");
            all.extend(chosen);
        }
        assert_eq!(all, cluster[..40].iter().chain(&external[..3]).collect::<BTreeSet<_>>());
        assert!(Sample { seed: 0 }.choose(&cluster, &external[1..]).is_err(), "the upgrade tests have been renamed");
    }
}
