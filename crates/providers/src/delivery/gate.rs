//! The gate of one provider. It admits an attempt if the circuit breaker allows it, a concurrency slot is free and a
//! rate token is available.

use std::time::Duration;

use baton_ports::channel::ProviderOutcome;
use baton_ports::clock::MachineTime;

use super::breaker::{BreakerConfig, BreakerPass, CircuitBreaker};
use super::failure_streak::ProviderFailureStreak;
use super::holds::JourneyHolds;
use super::rate::{ProviderRate, TokenBucket};
use super::start_window::StartWindow;

/// How long the probe of a paused account is reserved for a message that was refused before. Such a message is retried
/// with growing backoff, so after about a minute other messages get to probe.
const PROBE_RESERVED_FOR: Duration = Duration::from_secs(5);

/// The longest pacing delay with which an attempt is admitted, for example after a slow commit. With more, its delivery
/// permit would grow too old.
const PACING_MAX: Duration = Duration::from_millis(250);

/// This many refusals without an acceptance suggest a problem with the account or a template.
const REFUSALS_MIN: u32 = 10;

/// The limits of one provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GateConfig {
    /// When the breaker opens.
    pub breaker: BreakerConfig,
    /// How many attempts may be in flight at once. 0 counts as 1.
    pub in_flight_max: u32,
    /// How many may start per second.
    pub rate: ProviderRate,
}

/// Why an attempt must wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GateBlocker {
    /// The breaker is open until then.
    CircuitOpen(MachineTime),
    /// Every slot is taken, or the [`StartWindow`] is full.
    Busy,
    /// The rate is used up until then.
    Throttled(MachineTime),
}

/// The circuit breaker, concurrency limit and rate limit of one provider.
#[derive(Debug, Clone)]
pub struct ProviderGate {
    breaker: CircuitBreaker,
    failing: Option<ProviderFailureStreak>,
    /// The streak of refusals since the last acceptance, and its length.
    refusing: Option<(ProviderFailureStreak, u32)>,
    admissions: TokenBucket,
    /// Applies the same rate to the requests, each of which follows its admission after a commit.
    requests: TokenBucket,
    in_flight: u32,
    in_flight_max: u32,
    /// A lower limit that the provider has learned.
    pub learned_limit: Option<u32>,
    /// The attempts in flight that are not rendered yet. The gate adds them, and their slots remove them.
    pub starting: StartWindow,
    /// The journeys whose messages this provider does not get.
    pub holds: JourneyHolds,
}

impl ProviderGate {
    /// Creates an idle gate with a closed breaker.
    pub fn new(config: GateConfig) -> Self {
        Self {
            breaker: CircuitBreaker::new(config.breaker),
            failing: None,
            refusing: None,
            admissions: TokenBucket::new(config.rate),
            requests: TokenBucket::new(config.rate),
            in_flight: 0,
            in_flight_max: config.in_flight_max.max(1),
            learned_limit: None,
            starting: StartWindow::default(),
            holds: JourneyHolds::default(),
        }
    }

    /// Admits one attempt, which must later [leave](Self::leave). A blocked attempt consumes nothing. `was_refused`
    /// means that a provider has refused this message before.
    pub fn enter(&mut self, now: MachineTime, was_refused: bool) -> Result<BreakerPass, GateBlocker> {
        let is_reserved = !was_refused && self.failing().is_some_and(|failing| failing.is_account_problem);
        let delay = if is_reserved { PROBE_RESERVED_FOR } else { Duration::ZERO };
        if let Some(until) = self.breaker.blocked_until(MachineTime(now.0.saturating_sub(delay))) {
            return Err(GateBlocker::CircuitOpen(MachineTime(until.0.saturating_add(delay))));
        }
        if self.is_busy() {
            return Err(GateBlocker::Busy);
        }
        self.admit(now)
    }

    /// Admits an attempt into the slot of one that has finished its request but not left yet.
    pub fn enter_as_successor(&mut self, now: MachineTime) -> Option<BreakerPass> {
        let is_over_limit = self.learned_limit.is_some_and(|limit| self.in_flight > limit);
        if self.is_circuit_open() || is_over_limit { None } else { self.admit(now).ok() }
    }

    fn admit(&mut self, now: MachineTime) -> Result<BreakerPass, GateBlocker> {
        if self.starting.is_full() {
            return Err(GateBlocker::Busy);
        }
        let soon = MachineTime(now.0.saturating_add(PACING_MAX));
        self.requests
            .clone()
            .take(soon)
            .map_err(|at| GateBlocker::Throttled(MachineTime(at.0.saturating_sub(PACING_MAX))))?;
        self.admissions.take(now).map_err(GateBlocker::Throttled)?;
        let pass = self.breaker.enter(now).map_err(GateBlocker::CircuitOpen)?;
        self.in_flight += 1;
        self.starting.enter(now);
        Ok(pass)
    }

    /// Reserves the time at which an admitted attempt may make its request.
    pub fn pace(&mut self, now: MachineTime) -> MachineTime {
        self.requests.reserve(now)
    }

    /// Returns the turn of an attempt that was [paced](Self::pace) and then made no request.
    pub fn skip_request(&mut self) {
        self.requests.put_back();
    }

    /// Counts a message that the provider has refused.
    pub fn count_refusal(&mut self, response: &str, now: MachineTime) {
        let (since, count) = self.refusing.as_ref().map_or((now, 0), |(streak, count)| (streak.since, *count));
        let streak =
            ProviderFailureStreak { since, last: now, last_response: response.to_owned(), is_account_problem: false };
        self.refusing = Some((streak, count.saturating_add(1)));
    }

    /// Records how an attempt ended.
    pub fn record(&mut self, pass: BreakerPass, outcome: &ProviderOutcome, now: MachineTime) {
        match outcome {
            ProviderOutcome::Throttled { after, .. } => {
                self.admissions.empty_until(MachineTime(now.0.saturating_add(*after)));
            }
            ProviderOutcome::Accepted { .. } | ProviderOutcome::Responded { .. } => self.refusing = None,
            _ => {}
        }
        self.breaker.record(pass, outcome, now);
        ProviderFailureStreak::record(&mut self.failing, outcome, now, self.breaker.is_open());
    }

    /// Frees the slot. An attempt that made no request also returns its token, and its turn to probe.
    pub fn leave(&mut self, pass: BreakerPass, made_request: bool) {
        debug_assert!(self.in_flight > 0, "an attempt leaves once");
        self.in_flight = self.in_flight.saturating_sub(1);
        if !made_request {
            self.admissions.put_back();
            self.breaker.abandon(pass);
        }
    }

    /// Changes the rate limit.
    pub fn set_rate(&mut self, rate: ProviderRate, now: MachineTime) {
        self.admissions.set_rate(rate, now);
        self.requests.set_rate(rate, now);
    }

    /// Whether the breaker is open or probing.
    pub fn is_circuit_open(&self) -> bool {
        self.breaker.is_open()
    }

    /// Whether the provider has asked for a pause, so that a higher rate would not help.
    pub fn is_paused(&self, now: MachineTime) -> bool {
        self.admissions.is_paused(now)
    }

    /// Returns the number of slots.
    pub fn in_flight_max(&self) -> u32 {
        self.in_flight_max.min(self.learned_limit.unwrap_or(u32::MAX))
    }

    /// Whether every slot is taken.
    pub fn is_busy(&self) -> bool {
        self.in_flight >= self.in_flight_max()
    }

    /// Returns the failure streak while the breaker is open or probing.
    pub fn failing(&self) -> Option<&ProviderFailureStreak> {
        self.failing.as_ref().filter(|_| self.is_circuit_open())
    }

    /// Returns the streak of refusals since the last acceptance, and its length, once that reaches `REFUSALS_MIN`.
    pub fn refusing(&self) -> Option<&(ProviderFailureStreak, u32)> {
        self.refusing.as_ref().filter(|(_, count)| *count >= REFUSALS_MIN)
    }
}
