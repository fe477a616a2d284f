//! Chooses when a crash test kills its node, from a printed seed so that the run can be repeated.

use std::time::Duration;

use baton_testkit::seeded::SimRng;

/// The default seed.
const SEED: usize = 20_240_229;

/// The kills of one run.
pub(super) struct KillSchedule {
    pub(super) seed: usize,
    /// The maximum number of kills.
    pub(super) rounds: usize,
    /// How to repeat the run. It appears at the start of a failed test's output.
    pub(super) replay_hint: String,
    rng: SimRng,
}

impl KillSchedule {
    /// Reads the seed and the number of kills from the environment, with `rounds` as the default. `test` is the test's
    /// name.
    pub(super) fn planned(test: &str, rounds: usize) -> Self {
        let seed = setting("BATON_CRASH_SEED", SEED);
        let rounds = setting("BATON_CRASH_ROUNDS", rounds);
        let replay_hint = format!("again: BATON_CRASH_SEED={seed} BATON_CRASH_ROUNDS={rounds} cargo xtask test {test}");
        Self { seed, rounds, replay_hint, rng: SimRng::new(u64::try_from(seed).unwrap()) }
    }

    /// Waits for the moment of the next kill.
    pub(super) async fn wait_for_next(&mut self, longest: Duration) {
        let millis = usize::try_from(longest.as_millis()).unwrap();
        tokio::time::sleep(Duration::from_millis(u64::try_from(self.rng.below(millis)).unwrap())).await;
    }
}

/// A number from the environment.
fn setting(name: &str, otherwise: usize) -> usize {
    std::env::var(name).map_or(otherwise, |text| text.parse().unwrap())
}
