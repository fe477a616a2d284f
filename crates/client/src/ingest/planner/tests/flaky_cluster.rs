//! A simulated cluster that fails randomly, and records the order in which it accepts events.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::*;

/// Which faults the cluster injects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FaultMode {
    /// Only those that the API allows: after an event is not accepted, neither are the customer's later events.
    Allowed,
    /// Any result for any event.
    Any,
}

/// The events that the simulated nodes have accepted.
#[derive(Default)]
pub(super) struct FlakyCluster {
    /// The event indexes of each customer, in order of acceptance.
    pub(super) accepted: BTreeMap<usize, Vec<usize>>,
    /// The events whose acceptance was reported to the client.
    pub(super) acknowledged: BTreeSet<usize>,
}

impl FlakyCluster {
    /// Completes a call. `owners` maps each event to its customer, and `is_healed` turns faults off.
    pub(super) fn complete_call(
        &mut self,
        call: &PlannedCall,
        owners: &[usize],
        faults: FaultMode,
        is_healed: bool,
        rng: &mut fastrand::Rng,
    ) -> IngestCallOutcome {
        if !is_healed && rng.u64(..4) == 0 {
            // The connection breaks, before or after the node did its work.
            if rng.u64(..2) == 0 {
                self.process_events(call, owners, faults, is_healed, rng);
            }
            return IngestCallOutcome::Failed { reason: "broken".to_owned(), after: Duration::ZERO };
        }
        let results = self.process_events(call, owners, faults, is_healed, rng);
        for (event, result) in call.events.iter().zip(&results) {
            if let Some(Answered::Accepted(_)) = result.result {
                self.acknowledged.insert(*event);
            }
        }
        IngestCallOutcome::Responded(results)
    }

    fn process_events(
        &mut self,
        call: &PlannedCall,
        owners: &[usize],
        faults: FaultMode,
        is_healed: bool,
        rng: &mut fastrand::Rng,
    ) -> Vec<pb::EventResult> {
        let mut held_back = BTreeSet::new();
        let answer = |event: &usize| {
            let customer = owners[*event];
            let accepted = self.accepted.entry(customer).or_default();
            let is_refused = faults == FaultMode::Allowed && held_back.contains(&customer);
            let result = match if is_healed { 9 } else { rng.u64(..10) } {
                _ if is_refused => retry("predecessor", 0),
                0 => retry("no_leader", rng.u64(..3_000)),
                1 => Answered::Unknown(pb::Unknown {}),
                2 if !accepted.contains(event) => {
                    accepted.push(*event);
                    Answered::Unknown(pb::Unknown {})
                }
                _ if accepted.contains(event) => Answered::Duplicate(pb::Duplicate::default()),
                _ => {
                    accepted.push(*event);
                    Answered::Accepted(pb::Accepted::default())
                }
            };
            if matches!(result, Answered::Retry(_) | Answered::Unknown(_)) {
                held_back.insert(customer);
            }
            pb::EventResult { result: Some(result) }
        };
        call.events.iter().map(answer).collect()
    }
}

fn retry(reason: &str, after_ms: u64) -> Answered {
    let after = Duration::from_millis(after_ms).try_into().ok();
    Answered::Retry(pb::Retry { reason: reason.to_owned(), after })
}
