//! A circuit breaker: stops calling a provider that keeps failing, and probes it with single attempts until it
//! recovers.
//!
//! ```text
//! closed ──failures_max in a row──▶ open ──open_for──▶ probing (one attempt at a time)
//!    ▲                               ▲                    │
//!    └─────────── success ───────────┼────────────────────┤
//!                                    └────── failure ─────┘
//! ```
//!
//! Each transition starts a new generation, and an outcome counts only in the generation that admitted its attempt. A
//! slow attempt from before the breaker opened therefore neither closes nor reopens it.

use std::time::Duration;

use baton_ports::channel::ProviderOutcome;
use baton_ports::clock::MachineTime;

/// When a breaker opens and for how long.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BreakerConfig {
    /// How many attempts in a row must fail. 0 counts as 1.
    pub failures_max: u32,
    /// How long the breaker stays open, and how long a probe may take before another is allowed.
    pub open_for: Duration,
}

/// Permission for one attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use = "an attempt's result must be recorded, or a probing breaker waits for it in vain"]
pub struct BreakerPass {
    generation: u64,
}

/// The breaker of one provider.
#[derive(Debug, Clone)]
pub struct CircuitBreaker {
    config: BreakerConfig,
    state: State,
    generation: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Closed { failures: u32 },
    Open { until: MachineTime },
    Probing { until: MachineTime },
}

impl CircuitBreaker {
    /// A closed breaker.
    pub fn new(config: BreakerConfig) -> Self {
        Self { config, state: State::Closed { failures: 0 }, generation: 0 }
    }

    /// Whether the breaker is open or probing.
    pub fn is_open(&self) -> bool {
        !matches!(self.state, State::Closed { .. })
    }

    /// Returns when the next attempt is allowed, or `None` if one is allowed now.
    pub fn blocked_until(&self, now: MachineTime) -> Option<MachineTime> {
        match self.state {
            State::Open { until } | State::Probing { until } if now < until => Some(until),
            _ => None,
        }
    }

    /// Admits an attempt. The error is the time until which attempts are blocked.
    pub fn enter(&mut self, now: MachineTime) -> Result<BreakerPass, MachineTime> {
        if let Some(until) = self.blocked_until(now) {
            return Err(until);
        }
        if self.is_open() {
            self.transition_to(State::Probing { until: self.next_probe_at(now) });
        }
        Ok(BreakerPass { generation: self.generation })
    }

    /// Takes back an unused pass. If it was for a probe, the next probe is allowed at once.
    pub fn abandon(&mut self, pass: BreakerPass) {
        if let State::Probing { until } = self.state
            && pass.generation == self.generation
        {
            self.transition_to(State::Open { until: MachineTime(until.0.saturating_sub(self.config.open_for)) });
        }
    }

    /// Records how an attempt ended.
    pub fn record(&mut self, pass: BreakerPass, outcome: &ProviderOutcome, now: MachineTime) {
        if pass.generation != self.generation {
            return;
        }
        // A second attempt would fail in the same way.
        let is_certain = matches!(outcome, ProviderOutcome::AccountProblem { .. });
        match (self.state, is_failure(outcome)) {
            (State::Closed { failures }, true) if !is_certain && failures + 1 < self.config.failures_max => {
                self.state = State::Closed { failures: failures + 1 };
            }
            (State::Closed { .. }, false) => self.state = State::Closed { failures: 0 },
            (State::Probing { .. }, false) => self.transition_to(State::Closed { failures: 0 }),
            (_, true) => self.transition_to(State::Open { until: self.next_probe_at(now) }),
            (State::Open { .. }, false) => {}
        }
    }

    fn next_probe_at(&self, now: MachineTime) -> MachineTime {
        MachineTime(now.0.saturating_add(self.config.open_for))
    }

    fn transition_to(&mut self, state: State) {
        self.state = state;
        self.generation += 1;
    }
}

/// Whether an outcome counts against the provider. Rejecting or postponing a single message shows that the provider
/// works.
pub(crate) fn is_failure(outcome: &ProviderOutcome) -> bool {
    match outcome {
        ProviderOutcome::Accepted { .. }
        | ProviderOutcome::Responded { .. }
        | ProviderOutcome::FailedPermanently { .. }
        | ProviderOutcome::InvalidAddress { .. }
        | ProviderOutcome::OptedOut { .. }
        | ProviderOutcome::Throttled { .. }
        | ProviderOutcome::Postponed { .. } => false,
        ProviderOutcome::AccountProblem { .. }
        | ProviderOutcome::RetryLater { .. }
        | ProviderOutcome::Unknown { .. }
        | ProviderOutcome::TimedOut { .. }
        | ProviderOutcome::NotAttempted { .. } => true,
    }
}

#[cfg(test)]
mod tests {
    //! Tests of the breaker's state transitions.

    use super::*;

    fn at(seconds: u64) -> MachineTime {
        MachineTime(Duration::from_secs(seconds))
    }

    fn outcome(name: &str) -> ProviderOutcome {
        let reason = String::new();
        match name {
            "accepted" => ProviderOutcome::Accepted { provider_message_id: None },
            "failed" => ProviderOutcome::FailedPermanently { reason },
            "retry" => ProviderOutcome::RetryLater { reason, after: None },
            "unknown" => ProviderOutcome::Unknown { reason },
            "throttled" => ProviderOutcome::Throttled { reason, after: Duration::ZERO },
            "our_fault" => ProviderOutcome::AccountProblem { reason },
            "postponed" => ProviderOutcome::Postponed { reason },
            _ => panic!("{name}"),
        }
    }

    fn breaker() -> CircuitBreaker {
        CircuitBreaker::new(BreakerConfig { failures_max: 3, open_for: Duration::from_secs(10) })
    }

    /// Records each `(second, outcome name)` as an attempt, then asserts until which second the breaker is open.
    fn check(attempts: &[(u64, &str)], open_until: Option<u64>) {
        let mut breaker = breaker();
        for (seconds, name) in attempts {
            let pass = breaker.enter(at(*seconds)).unwrap();
            breaker.record(pass, &outcome(name), at(*seconds));
        }
        let last = attempts.last().unwrap().0;
        assert_eq!(breaker.blocked_until(at(last)), open_until.map(at), "{attempts:?}");
    }

    #[test]
    fn consecutive_failures_open_the_breaker_until_a_probe_succeeds() {
        check(&[(0, "retry"), (1, "retry")], None);
        check(&[(0, "retry"), (1, "unknown"), (2, "retry")], Some(12));
        check(&[(0, "retry"), (1, "retry"), (2, "accepted"), (3, "retry"), (4, "retry")], None);
        check(&[(0, "retry"), (1, "retry"), (2, "failed"), (3, "retry"), (4, "retry")], None);
        check(&[(0, "postponed"), (1, "postponed"), (2, "postponed"), (3, "postponed")], None);
        check(&[(0, "throttled"), (1, "throttled"), (2, "throttled"), (3, "throttled")], None);
        check(&[(0, "our_fault")], Some(10));
        check(&[(0, "retry"), (1, "retry"), (2, "retry"), (12, "accepted"), (12, "retry"), (12, "retry")], None);
        check(&[(0, "retry"), (1, "retry"), (2, "retry"), (12, "retry")], Some(22));
        check(&[(0, "retry"), (1, "retry"), (2, "retry"), (12, "retry"), (22, "failed")], None);
    }

    #[test]
    fn one_probe_goes_at_a_time_and_a_lost_one_is_replaced() {
        let mut breaker = breaker();
        for _ in 0..3 {
            let pass = breaker.enter(at(0)).unwrap();
            breaker.record(pass, &outcome("retry"), at(0));
        }
        assert_eq!(breaker.enter(at(9)), Err(at(10)));
        let lost = breaker.enter(at(10)).unwrap();
        assert_eq!(breaker.enter(at(11)), Err(at(20)));
        let second = breaker.enter(at(20)).unwrap();
        breaker.record(lost, &outcome("retry"), at(21));
        breaker.record(second, &outcome("accepted"), at(21));
        assert!(!breaker.is_open());
    }

    #[test]
    fn results_from_before_the_opening_do_not_count() {
        let mut breaker = breaker();
        let early: Vec<BreakerPass> = (0..5).map(|_| breaker.enter(at(0)).unwrap()).collect();
        for pass in &early[..3] {
            breaker.record(*pass, &outcome("retry"), at(1));
        }
        breaker.record(early[3], &outcome("accepted"), at(2));
        assert_eq!(breaker.blocked_until(at(2)), Some(at(11)));
        let probe = breaker.enter(at(11)).unwrap();
        breaker.record(early[4], &outcome("retry"), at(12));
        breaker.record(probe, &outcome("accepted"), at(12));
        assert!(!breaker.is_open());
    }
}
