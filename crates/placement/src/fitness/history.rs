//! Keeps a node's fitness from flapping: an impairment counts only once it has lasted, and a quiet period follows it.

use std::time::Duration;

use super::{Fitness, FitnessVerdict, Impairment};

/// How long an impairment must last. Within this time all nodes notice a dead peer and exchange reports again, so the
/// first to notice does not take the missing link for its own fault.
const IMPAIRED_AFTER: Duration = Duration::from_secs(4);

/// The same for a failure, which does not depend on when the peers have reported.
const FAILED_AFTER: Duration = Duration::from_secs(1);

/// The quiet period doubles with each impairment up to the maximum, and starts over after that long without one.
const QUIET_MIN: Duration = Duration::from_secs(10);
const QUIET_MAX: Duration = Duration::from_mins(10);

/// What a node remembers of its earlier verdicts. Times are measured from any fixed instant.
#[derive(Debug, Default)]
pub struct FitnessHistory {
    /// Since when every verdict has found an impairment.
    impaired_since: Option<Duration>,
    /// The length and the end of the last quiet period.
    quiet: Option<(Duration, Duration)>,
}

impl FitnessHistory {
    /// Records the verdict of this moment, and returns the one to act on. Exclusions begin and end at once.
    pub fn settle(&mut self, verdict: FitnessVerdict, now: Duration) -> FitnessVerdict {
        self.impaired_since = verdict.impairment.as_ref().map(|_| self.impaired_since.unwrap_or(now));
        let delay = if let Some(Impairment::Failure(_)) = verdict.impairment { FAILED_AFTER } else { IMPAIRED_AFTER };
        if self.impaired_since.is_some_and(|since| now >= since + delay) {
            let length = match self.quiet {
                Some((length, end)) if now < end => length,
                Some((length, end)) if now < end + QUIET_MAX => (2 * length).min(QUIET_MAX),
                _ => QUIET_MIN,
            };
            self.quiet = Some((length, now + length));
            return verdict;
        }
        let rank = if self.quiet.is_some_and(|(_, end)| now < end) { Fitness::Recovering } else { Fitness::Fit };
        FitnessVerdict { rank, impairment: None, ..verdict }
    }
}
