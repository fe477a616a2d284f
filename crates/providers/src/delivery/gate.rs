//! What one provider allows at this moment: a closed breaker, a free slot, a token.

use std::time::Duration;

use baton_ports::channel::ProviderOutcome;
use baton_ports::clock::MachineTime;

use super::breaker::{Breaker, BreakerConfig, Pass};
use super::failing::Failing;
use super::rate::{Rate, RateLimit};

/// For so long the probe of a paused account is kept for a message that was turned away before. Such a message comes back less and less
/// often, so after about a minute others take turns.
const PROBE_RESERVED_FOR: Duration = Duration::from_secs(5);

/// Nothing is admitted that would have to wait longer for its request, as after a slow commit: its permit would grow too old.
const PACING_MAX: Duration = Duration::from_millis(250);

/// So many refusals without an acceptance between them suggest a fault of the account or of a template.
const REFUSALS_MIN: u32 = 10;

/// The limits of one provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GateConfig {
    /// When the breaker opens.
    pub breaker: BreakerConfig,
    /// How many attempts may be in flight at once. 0 counts as 1.
    pub in_flight_max: u32,
    /// How many may start per second.
    pub rate: Rate,
}

/// Why an attempt must wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hold {
    /// The breaker is open until then.
    Broken(MachineTime),
    /// Every slot is taken; one is free when an attempt ends.
    Busy,
    /// The rate is used up until then.
    Throttled(MachineTime),
}

/// The gate of one provider.
#[derive(Debug, Clone)]
pub struct Gate {
    breaker: Breaker,
    failing: Option<Failing>,
    /// The refusals since the last acceptance, and how many they are.
    refusing: Option<(Failing, u32)>,
    admissions: RateLimit,
    /// The same rate, for the requests that follow the admissions after a commit.
    requests: RateLimit,
    in_flight: u32,
    in_flight_max: u32,
}

impl Gate {
    /// An open gate.
    pub fn new(config: GateConfig) -> Self {
        Self {
            breaker: Breaker::new(config.breaker),
            failing: None,
            refusing: None,
            admissions: RateLimit::new(config.rate),
            requests: RateLimit::new(config.rate),
            in_flight: 0,
            in_flight_max: config.in_flight_max.max(1),
        }
    }

    /// Lets one attempt through, which must [leave](Self::leave); or says why not. Nothing is used up by an attempt that is held.
    pub fn enter(&mut self, now: MachineTime, was_turned_away: bool) -> Result<Pass, Hold> {
        let is_reserved = !was_turned_away && self.failing().is_some_and(|failing| failing.is_our_fault);
        let delay = if is_reserved { PROBE_RESERVED_FOR } else { Duration::ZERO };
        if let Some(until) = self.breaker.opens_until(MachineTime(now.0.saturating_sub(delay))) {
            return Err(Hold::Broken(MachineTime(until.0.saturating_add(delay))));
        }
        if self.is_busy() {
            return Err(Hold::Busy);
        }
        self.let_through(now)
    }

    /// Lets one attempt through in place of one whose request has ended, although that one has not left yet.
    pub fn enter_in_place(&mut self, now: MachineTime) -> Option<Pass> {
        if self.is_broken() { None } else { self.let_through(now).ok() }
    }

    fn let_through(&mut self, now: MachineTime) -> Result<Pass, Hold> {
        let soon = MachineTime(now.0.saturating_add(PACING_MAX));
        self.requests.clone().take(soon).map_err(|at| Hold::Throttled(MachineTime(at.0.saturating_sub(PACING_MAX))))?;
        self.admissions.take(now).map_err(Hold::Throttled)?;
        let pass = self.breaker.enter(now).map_err(Hold::Broken)?;
        self.in_flight += 1;
        Ok(pass)
    }

    /// When an attempt that has entered may make its request.
    pub fn pace(&mut self, now: MachineTime) -> MachineTime {
        self.requests.reserve(now)
    }

    /// Returns the turn of an attempt that was [paced](Self::pace) and then made no request.
    pub fn skip_request(&mut self) {
        self.requests.put_back();
    }

    /// Counts a message that the provider has refused.
    pub fn count_refusal(&mut self, answer: &str, now: MachineTime) {
        let (since, count) = self.refusing.as_ref().map_or((now, 0), |(run, count)| (run.since, *count));
        let run = Failing { since, last: now, answer: answer.to_owned(), is_our_fault: false };
        self.refusing = Some((run, count.saturating_add(1)));
    }

    /// Records how an attempt ended.
    pub fn record(&mut self, pass: Pass, outcome: &ProviderOutcome, now: MachineTime) {
        match outcome {
            ProviderOutcome::Throttled { after, .. } => {
                self.admissions.empty_until(MachineTime(now.0.saturating_add(*after)))
            }
            ProviderOutcome::Accepted { .. } | ProviderOutcome::Responded { .. } => self.refusing = None,
            _ => {}
        }
        self.breaker.record(pass, outcome, now);
        Failing::record(&mut self.failing, outcome, now, self.breaker.is_open());
    }

    /// Frees the slot. An attempt that made no request also returns its token, and its turn to probe.
    pub fn leave(&mut self, pass: Pass, made_request: bool) {
        debug_assert!(self.in_flight > 0, "an attempt leaves once");
        self.in_flight = self.in_flight.saturating_sub(1);
        if !made_request {
            self.admissions.put_back();
            self.breaker.abandon(pass);
        }
    }

    /// Continues at another rate.
    pub fn set_rate(&mut self, rate: Rate, now: MachineTime) {
        self.admissions.change(rate, now);
        self.requests.change(rate, now);
    }

    /// Whether the breaker is open or probing; for people and metrics.
    pub fn is_broken(&self) -> bool {
        self.breaker.is_open()
    }

    /// Whether the provider has asked for a pause, so that a higher rate would not help.
    pub fn is_paused(&self, now: MachineTime) -> bool {
        self.admissions.is_paused(now)
    }

    /// How many slots it has.
    pub fn in_flight_max(&self) -> u32 {
        self.in_flight_max
    }

    /// Whether every slot is taken.
    pub fn is_busy(&self) -> bool {
        self.in_flight >= self.in_flight_max
    }

    /// Its failures in a row while the breaker is open or probing.
    pub fn failing(&self) -> Option<&Failing> {
        self.failing.as_ref().filter(|_| self.is_broken())
    }

    /// Its refusals since it last accepted a message, and their number, if they are many.
    pub fn refusing(&self) -> Option<&(Failing, u32)> {
        self.refusing.as_ref().filter(|(_, count)| *count >= REFUSALS_MIN)
    }
}
