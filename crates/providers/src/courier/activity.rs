//! The attempts that a node has made at one provider since it started.

use std::collections::VecDeque;
use std::time::Duration;

use baton_model::redaction::redact_provider_response;
use baton_ports::channel::ProviderOutcome;
use baton_ports::clock::MachineTime;
use jiff::Timestamp;

use crate::delivery::is_failure;

/// How many of the latest durations and errors are kept.
const DURATIONS_MAX: usize = 100;
const ERRORS_MAX: usize = 5;

/// A longer pause ends a run of successes, because the provider may have failed unnoticed.
const SUCCESS_GAP_MAX: Duration = Duration::from_secs(10);

/// Counts, durations and errors of attempts.
#[derive(Debug, Clone, Default)]
pub struct ProviderActivity {
    /// All attempts.
    pub attempts: u64,
    /// The attempts that did not succeed.
    pub failures: u64,
    /// The time, outcome and response of the latest failures, newest first and without personal data.
    pub errors: VecDeque<(Timestamp, &'static str, String)>,
    /// When the first and the last of the latest consecutive successes ended. `None` if a failure has followed them.
    pub successes: Option<(MachineTime, MachineTime)>,
    durations: VecDeque<Duration>,
}

impl ProviderActivity {
    /// The median duration of the latest attempts.
    pub fn median(&self) -> Duration {
        let mut sorted = Vec::from(self.durations.clone());
        sorted.sort_unstable();
        sorted.get(sorted.len() / 2).copied().unwrap_or_default()
    }

    pub(super) fn record(&mut self, at: Timestamp, took: Duration, outcome: &ProviderOutcome, now: MachineTime) {
        self.attempts += 1;
        self.durations.push_front(took);
        self.durations.truncate(DURATIONS_MAX);
        if matches!(outcome, ProviderOutcome::Accepted { .. } | ProviderOutcome::Responded { .. }) {
            let continued = self.successes.filter(|(_, last)| now.since(*last) <= SUCCESS_GAP_MAX);
            self.successes = Some((continued.map_or(now, |(first, _)| first), now));
        } else {
            self.successes.take_if(|_| is_failure(outcome));
            self.failures += 1;
            self.errors.push_front((at, outcome.name(), redact_provider_response(outcome.reason())));
            self.errors.truncate(ERRORS_MAX);
        }
    }
}
