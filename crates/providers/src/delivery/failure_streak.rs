//! Tracks since when a provider has been failing, and its last response.

use baton_ports::channel::ProviderOutcome;
use baton_ports::clock::MachineTime;

use super::breaker::is_failure;

/// Consecutive failures of a provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProviderFailureStreak {
    /// When the first failed attempt ended.
    pub since: MachineTime,
    /// When the latest failed attempt ended.
    pub last: MachineTime,
    /// The reason for the latest failure.
    pub last_response: String,
    /// Whether the latest failure was caused by the account, such as its credentials or quota.
    pub is_account_problem: bool,
}

impl ProviderFailureStreak {
    /// Extends or ends the streak. A success ends it only if the breaker is closed, because an attempt from before the
    /// breaker opened may still succeed.
    pub(super) fn record(failing: &mut Option<Self>, outcome: &ProviderOutcome, now: MachineTime, is_open: bool) {
        if is_failure(outcome) {
            let since = failing.as_ref().map_or(now, |failing| failing.since);
            let is_our_fault = matches!(outcome, ProviderOutcome::AccountProblem { .. });
            *failing = Some(Self {
                since,
                last: now,
                last_response: outcome.reason().to_owned(),
                is_account_problem: is_our_fault,
            });
        } else if !is_open {
            *failing = None;
        }
    }
}
