//! Since when a provider fails, and what it said last: for people, nothing is decided by it.

use baton_ports::channel::ProviderOutcome;
use baton_ports::clock::MachineTime;

use super::breaker::is_failure;

/// The failures of a provider in a row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failing {
    /// When the first of them ended.
    pub since: MachineTime,
    /// When the last one did.
    pub last: MachineTime,
    /// What came of the last one.
    pub answer: String,
    /// It says that the account is at fault.
    pub is_our_fault: bool,
}

impl Failing {
    /// Records how an attempt ended. Once the breaker `is_open`, only what closes it ends the row: an attempt from before may still go well.
    pub(super) fn record(failing: &mut Option<Self>, outcome: &ProviderOutcome, now: MachineTime, is_open: bool) {
        if is_failure(outcome) {
            let since = failing.as_ref().map_or(now, |failing| failing.since);
            let is_our_fault = matches!(outcome, ProviderOutcome::AccountProblem { .. });
            *failing = Some(Self { since, last: now, answer: outcome.reason().to_owned(), is_our_fault });
        } else if !is_open {
            *failing = None;
        }
    }
}
