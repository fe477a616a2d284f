//! Failover between the gates (circuit breaker, slots and rate limit) of a node's providers.
//!
//! A provider is used only while all more preferred ones have an open breaker or hold the journey. Attempts wait for a
//! provider that is merely busy or throttled, because failing over to shed load would spend the fallback's sender
//! reputation.

use baton_model::text_id::JourneyId;
use baton_ports::clock::MachineTime;

use super::breaker::BreakerPass;
use super::gate::{GateBlocker, GateConfig, ProviderGate};
use super::holds::HoldCause;

/// Permission for one attempt with one provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use = "its slot stays taken until it leaves the gate"]
pub struct GatePermit {
    /// The index of the provider.
    pub provider: usize,
    /// The pass from the provider's circuit breaker.
    pub pass: BreakerPass,
}

/// Why no provider can be called now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GateWait {
    /// The chosen provider has used up its rate until this time.
    Throttled(MachineTime),
    /// The chosen provider has no free slot. Retry when an attempt has ended.
    Busy,
    /// Every provider has an open breaker or holds the journey. The earliest allows a probe at this time.
    AllCircuitsOpen(MachineTime),
}

/// One gate per provider.
#[derive(Debug, Clone)]
pub struct ProviderGates(Vec<ProviderGate>);

impl ProviderGates {
    /// Creates idle gates, in the order of `providers`.
    pub fn new(providers: impl IntoIterator<Item = GateConfig>) -> Self {
        Self(providers.into_iter().map(ProviderGate::new).collect())
    }

    /// Admits one attempt at the first available provider in `order`, or returns what to wait for. An empty `order`
    /// gives [`GateWait::AllCircuitsOpen`] with `now`.
    pub fn enter(
        &mut self,
        order: &[usize],
        now: MachineTime,
        journey: Option<&JourneyId>,
        was_refused: bool,
    ) -> Result<GatePermit, GateWait> {
        let mut earliest: Option<MachineTime> = None;
        for &provider in order {
            let Some(gate) = self.0.get_mut(provider) else { continue };
            let entered = match journey.and_then(|journey| gate.holds.hold(journey)).filter(|(_, probe)| now < *probe) {
                Some((HoldCause::Reputation, probe)) => return Err(GateWait::AllCircuitsOpen(probe)),
                Some((HoldCause::Provider, probe)) => Err(GateBlocker::CircuitOpen(probe)),
                None => gate.enter(now, was_refused),
            };
            match entered {
                Ok(pass) => {
                    if let Some(journey) = journey {
                        gate.holds.admit(journey, now);
                    }
                    return Ok(GatePermit { provider, pass });
                }
                Err(GateBlocker::CircuitOpen(until)) => {
                    earliest = Some(earliest.map_or(until, |known| known.min(until)));
                }
                Err(GateBlocker::Busy) => return Err(GateWait::Busy),
                Err(GateBlocker::Throttled(until)) => return Err(GateWait::Throttled(until)),
            }
        }
        Err(GateWait::AllCircuitsOpen(earliest.unwrap_or(now)))
    }

    /// Returns the gate of the provider with this index.
    pub fn gate_mut(&mut self, provider: usize) -> &mut ProviderGate {
        &mut self.0[provider]
    }

    /// The gates, in the order of the providers.
    pub fn all(&self) -> &[ProviderGate] {
        &self.0
    }
}

#[cfg(test)]
mod tests;
