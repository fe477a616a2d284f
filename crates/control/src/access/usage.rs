//! Who has called this node since it was started, and how fast. In memory, and bounded.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use baton_model::access::{AccessRequirement, CallerTransport, Keyring, Principal};
use baton_model::ids::NodeId;
use baton_model::text_id::KeyName;
use baton_ports::gatekeeper::Visit;
use baton_rpc::peer::access::InsecureCaller;
use jiff::Timestamp;
use tokio::time::Instant;

/// Callers without a key or without TLS that are remembered. Further ones take the place of the one that was seen longest ago.
const OPEN_CALLERS_MAX: usize = 100;

/// So many unknown keys from one address are answered at once within [`FAILURES_WINDOW`].
const FAILURES_MAX: u32 = 20;
const FAILURES_WINDOW: Duration = Duration::from_mins(1);

/// Addresses whose failures are counted. Further ones count as failing often.
const FAILING_MAX: usize = 10_000;

/// A key may use so much of its rate at once.
const BURST: Duration = Duration::from_secs(1);

/// Who has called.
#[derive(Default)]
pub struct Usage {
    uses: BTreeMap<KeyName, Timestamp>,
    /// By address, method and whether there was a key.
    open_callers: BTreeMap<(IpAddr, &'static str, bool), Timestamp>,
    /// Up to when each key has spent its rate (the generic cell rate algorithm).
    spent: BTreeMap<KeyName, Instant>,
    failures: BTreeMap<IpAddr, u32>,
    failures_since: Option<Instant>,
}

impl Usage {
    /// When each key was last used. Those that are gone are forgotten.
    pub fn uses(&mut self, keyring: &Keyring) -> BTreeMap<KeyName, Timestamp> {
        self.uses.retain(|name, _| keyring.keys.contains_key(name));
        self.spent.retain(|name, _| keyring.keys.contains_key(name));
        self.uses.clone()
    }

    /// Who was served at `node`, this one, only because the cluster is open.
    pub fn open_callers(&self, node: NodeId) -> Vec<InsecureCaller> {
        let callers = self.open_callers.iter();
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

    pub(super) fn served(&mut self, visit: &Visit, principal: &Principal, now: Timestamp) {
        let has_key = if let Principal::Key(key) = principal {
            self.uses.insert(key.name.clone(), now);
            true
        } else {
            false
        };
        let outlasts_closing = visit.method.requirement == AccessRequirement::Nothing
            || (has_key && visit.transport == CallerTransport::Tls);
        let Some(from) = visit.from.filter(|_| !outlasts_closing) else { return };
        self.open_callers.insert((from, visit.method.path, has_key), now);
        if self.open_callers.len() > OPEN_CALLERS_MAX
            && let Some((&oldest, _)) = self.open_callers.iter().min_by_key(|(_, last)| **last)
        {
            self.open_callers.remove(&oldest);
        }
    }

    /// Takes one request off a rate, or says when there is room for it.
    pub(super) fn pace(&mut self, key: &KeyName, rate: u32, now: Instant) -> Result<(), Duration> {
        let spent = self.spent.entry(key.clone()).or_insert(now);
        let then = now.max(*spent) + Duration::from_secs(1) / rate.max(1);
        if then > now + BURST {
            return Err(then - (now + BURST));
        }
        *spent = then;
        Ok(())
    }

    /// Counts an unknown key from there.
    pub(super) fn fails_often(&mut self, from: IpAddr, now: Instant) -> bool {
        if self.failures_since.is_none_or(|since| now >= since + FAILURES_WINDOW) {
            self.failures = BTreeMap::new();
            self.failures_since = Some(now);
        }
        if self.failures.len() >= FAILING_MAX {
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
    fn a_rate_allows_a_second_of_it_at_once_and_saves_up_no_more() {
        let mut usage = Usage::default();
        let key = KeyName::new("shop").unwrap();
        let start = Instant::now();
        let taken = [0, 100, 150, 60_000]
            .map(|ms| (0..50).filter(|_| usage.pace(&key, 10, start + Duration::from_millis(ms)).is_ok()).count());
        assert_eq!(taken, [10, 1, 0, 10]);
    }

    #[test]
    fn failures_count_for_one_address_and_one_minute() {
        let mut usage = Usage::default();
        let start = Instant::now();
        let [one, other] = [1, 2].map(|last| IpAddr::from([127, 0, 0, last]));
        assert_eq!((0..25).filter(|_| usage.fails_often(one, start)).count(), 5);
        assert!(!usage.fails_often(other, start) && !usage.fails_often(one, start + FAILURES_WINDOW));
    }
}
