//! Tracks this node's callers since it started: use of API keys, rate limits and failed authentications. The state is
//! in memory and bounded.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use baton_model::access::{AccessRequirement, CallerTransport, Keyring, Principal};
use baton_model::ids::NodeId;
use baton_model::text_id::KeyName;
use baton_ports::gatekeeper::IncomingCall;
use baton_rpc::peer::access::InsecureCaller;
use jiff::Timestamp;
use tokio::time::Instant;

/// The most callers without a key or without TLS that are tracked. The least recently seen one is evicted first.
const UNSECURED_CALLERS_MAX: usize = 100;

/// An address is throttled after this many calls with an unknown key within [`FAILURES_WINDOW`].
const FAILURES_MAX: u32 = 20;
const FAILURES_WINDOW: Duration = Duration::from_mins(1);

/// The most addresses whose failures are counted. Once it is reached, every failure is throttled.
const FAILING_ADDRESSES_MAX: usize = 10_000;

/// A key may use the allowance for this much time in one burst.
const BURST: Duration = Duration::from_secs(1);

/// Recent activity by API key and by client address.
#[derive(Default)]
pub struct CallerUsage {
    last_used: BTreeMap<KeyName, Timestamp>,
    /// The time of the last call that a secured cluster would reject, by address, method and whether it had a key.
    unsecured_callers: BTreeMap<(IpAddr, &'static str, bool), Timestamp>,
    /// The instant up to which each key has spent its allowance (the generic cell rate algorithm).
    spent_until: BTreeMap<KeyName, Instant>,
    failures: BTreeMap<IpAddr, u32>,
    failures_since: Option<Instant>,
}

impl CallerUsage {
    /// Returns when each key was last used. Forgets the keys that are no longer in `keyring`.
    pub fn last_used(&mut self, keyring: &Keyring) -> BTreeMap<KeyName, Timestamp> {
        self.last_used.retain(|name, _| keyring.keys.contains_key(name));
        self.spent_until.retain(|name, _| keyring.keys.contains_key(name));
        self.last_used.clone()
    }

    /// Returns the callers that were served only because the cluster does not require TLS and keys. `node` is this
    /// node.
    pub fn unsecured_callers(&self, node: NodeId) -> Vec<InsecureCaller> {
        let callers = self.unsecured_callers.iter();
        callers
            .map(|(&(address, method, has_key), &last)| InsecureCaller {
                node,
                address: address.to_string(),
                method: method.to_owned(),
                has_key,
                last_call_at: last,
            })
            .collect()
    }

    pub(super) fn record_call(&mut self, call: &IncomingCall, principal: &Principal, now: Timestamp) {
        let has_key = if let Principal::Key(key) = principal {
            self.last_used.insert(key.name.clone(), now);
            true
        } else {
            false
        };
        let allowed_if_secured = call.method.requirement == AccessRequirement::Nothing
            || (has_key && call.transport != CallerTransport::Plain);
        let Some(from) = call.from.filter(|_| !allowed_if_secured) else { return };
        self.unsecured_callers.insert((from, call.method.path, has_key), now);
        if self.unsecured_callers.len() > UNSECURED_CALLERS_MAX
            && let Some((&oldest, _)) = self.unsecured_callers.iter().min_by_key(|(_, last)| **last)
        {
            self.unsecured_callers.remove(&oldest);
        }
    }

    /// Counts one request against a limit of `rate` per second. The error is the time until the limit would allow it.
    pub(super) fn check_rate(&mut self, key: &KeyName, rate: u32, now: Instant) -> Result<(), Duration> {
        let spent = self.spent_until.entry(key.clone()).or_insert(now);
        let next_spent = now.max(*spent) + Duration::from_secs(1) / rate.max(1);
        if next_spent > now + BURST {
            return Err(next_spent - (now + BURST));
        }
        *spent = next_spent;
        Ok(())
    }

    /// Counts a call with an unknown key, and returns whether its address should be throttled.
    pub(super) fn record_failure(&mut self, from: IpAddr, now: Instant) -> bool {
        if self.failures_since.is_none_or(|since| now >= since + FAILURES_WINDOW) {
            self.failures = BTreeMap::new();
            self.failures_since = Some(now);
        }
        if self.failures.len() >= FAILING_ADDRESSES_MAX {
            return true;
        }
        let failures = self.failures.entry(from).or_default();
        *failures = failures.saturating_add(1);
        *failures > FAILURES_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_limit_allows_a_burst_of_one_second() {
        let mut usage = CallerUsage::default();
        let key = KeyName::new("shop").unwrap();
        let start = Instant::now();
        let admitted = [0, 100, 150, 60_000].map(|ms| {
            (0..50).filter(|_| usage.check_rate(&key, 10, start + Duration::from_millis(ms)).is_ok()).count()
        });
        assert_eq!(admitted, [10, 1, 0, 10]);
    }

    #[test]
    fn failures_are_counted_per_address_and_minute() {
        let mut usage = CallerUsage::default();
        let start = Instant::now();
        let [one, other] = [1, 2].map(|last| IpAddr::from([127, 0, 0, last]));
        assert_eq!((0..25).filter(|_| usage.record_failure(one, start)).count(), 5);
        assert!(!usage.record_failure(other, start) && !usage.record_failure(one, start + FAILURES_WINDOW));
    }
}
