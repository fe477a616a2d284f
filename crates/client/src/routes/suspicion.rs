//! Tracks *suspect* nodes, which did not respond and are avoided with exponential backoff.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::address::Address;

/// How long a node is suspect after one failure, which is about the duration of a restart.
const SUSPICION_MIN: Duration = Duration::from_millis(500);

/// The longest time that a node is avoided before it is tried again.
const SUSPICION_MAX: Duration = Duration::from_secs(30);

/// Failures within this window count once, because concurrent calls fail together.
const SAME_FAILURE_WINDOW: Duration = Duration::from_millis(100);

/// The nodes that have failed since they last responded.
#[derive(Debug, Default)]
pub(crate) struct SuspectNodes {
    suspects: BTreeMap<Address, Suspect>,
}

#[derive(Debug, Clone, Copy)]
struct Suspect {
    since: Duration,
    failures: u32,
}

impl SuspectNodes {
    /// Whether the node should be avoided.
    pub(super) fn is_suspect(&self, address: &Address, now: Duration) -> bool {
        now < self.until(address)
    }

    /// Returns until when the node is suspect, or zero if it has no recorded failure.
    pub(super) fn until(&self, address: &Address) -> Duration {
        self.suspects.get(address).map_or(Duration::ZERO, |suspect| {
            let doublings = suspect.failures.saturating_sub(1);
            suspect.since + SUSPICION_MIN.saturating_mul(2_u32.saturating_pow(doublings)).min(SUSPICION_MAX)
        })
    }

    pub(super) fn record_failure(&mut self, address: &Address, now: Duration) {
        let suspect = self.suspects.entry(address.clone()).or_insert(Suspect { since: now, failures: 0 });
        if suspect.failures == 0 || now >= suspect.since + SAME_FAILURE_WINDOW {
            *suspect = Suspect { since: now, failures: suspect.failures.saturating_add(1) };
        }
    }

    /// Forgets the failures of a node that has responded.
    pub(super) fn clear(&mut self, address: &Address) {
        self.suspects.remove(address);
    }
}
