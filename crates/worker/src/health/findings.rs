//! What a node that is ready contributes to the cluster's health. A *problem* makes the cluster unhealthy, and a
//! *warning* is only advice. The metrics for the alerts come from the same measurements.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_actors::WorkStage;
use baton_control::clock::ClockVerdict;
use baton_model::access::ApiKey;
use baton_model::format::DataFormat;
use baton_model::ids::ShardId;
use baton_model::number::format_duration;
use baton_model::plural::agreeing;
use baton_placement::fitness::{Fitness, SYNC_MAX};
use jiff::{SignedDuration, Timestamp};

use super::vitals::NodeVitals;

/// Work that has not moved for this long is a problem. An election or a leadership transfer takes much less.
const STALL_MAX: Duration = Duration::from_secs(10);

const EXPIRY_NOTICE: SignedDuration = SignedDuration::from_hours(14 * 24);

/// Each stage with its label in the metrics, what its stall means, and where to look.
const STAGES: [(WorkStage, &str, &str, &str); 3] = [
    (WorkStage::Events, "events", "events do not commit", "check the disks and the network"),
    (WorkStage::Timers, "timers", "due timers do not fire", "check the disks and the network"),
    (WorkStage::Messages, "messages", "messages do not leave", "see `baton message list`, and check the providers"),
];

impl NodeVitals {
    /// Describes the stalled work on this node, and an impairment that leaves it ready.
    pub fn problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        for (stage, _, symptom, advice) in STAGES {
            let mut stalls = self.stalls(stage);
            stalls.retain(|_, lasted| *lasted >= STALL_MAX);
            let Some(longest) = stalls.values().max() else { continue };
            let noun = agreeing(stalls.len(), "shard", "shards");
            let shards: Vec<_> = stalls.keys().map(ToString::to_string).collect();
            let longest = format_duration(longest.as_secs());
            problems.push(format!("{symptom} in {noun} {} (for {longest}): {advice}", shards.join(", ")));
        }
        let frozen = self.timers_frozen_for();
        if frozen >= STALL_MAX {
            problems.push(format!(
                "timers do not fire for another {}, because a clock was ahead and has been set back",
                format_duration(frozen.as_secs())
            ));
        }
        // Any other expired certificate is a fault, and makes the node unready. Nodes ignore the expiry of their CA.
        let expiry =
            self.readiness.certificate_expiry.borrow().filter(|_| self.readiness.certificate_fault.borrow().is_none());
        if let Some(expiry) = expiry.filter(|expiry| *expiry <= self.leadership.system.now()) {
            problems
                .push(format!("the CA in `tls.ca` expired at {expiry}, so clients may refuse to connect: replace it"));
        }
        problems.extend(self.readiness.impairment_at(Fitness::Degraded).map(|impairment| impairment.detail));
        problems
    }

    /// Describes what will become a problem, or makes the node slow without making it worse than its peers.
    pub fn warnings(&self) -> Vec<String> {
        let system = &self.leadership.system;
        let (fitness, condition) = system.local().fitness.borrow().clone();
        let mut warnings = Vec::new();
        if fitness == Fitness::Recovering {
            warnings.push("this node has recovered, and leads again after a quiet period".to_owned());
        }
        if fitness <= Fitness::Recovering {
            warnings.extend(condition.failure);
            if condition.sync > SYNC_MAX {
                warnings.push(format!("the disk is slow: a sync has taken {} ms", condition.sync.as_millis()));
            }
            let fastest = condition.links.into_values().min().unwrap_or_default();
            if fastest > system.group().round_trip_max() {
                warnings.push(format!(
                    "round trips to other nodes take at least {} ms: set `raft.heartbeat_ms` to twice that",
                    fastest.as_millis()
                ));
            }
        }
        let expiry = *self.readiness.certificate_expiry.borrow();
        let is_near =
            |expiry: &Timestamp| *expiry > system.now() && expiry.duration_since(system.now()) < EXPIRY_NOTICE;
        if let Some(expiry) = expiry.filter(is_near) {
            warnings
                .push(format!("a certificate in `tls.certificate` or `tls.ca` is valid only until {expiry}: renew it"));
        }
        warnings.extend(self.readiness.certificate_warning.borrow().clone());
        if system.leader_term().is_some() {
            let topology = system.topology();
            let blocking = system.silent_nodes(&topology).into_iter().filter(|_| system.format() < DataFormat::NEWEST);
            warnings.extend(blocking.filter(|node| topology.replica_count(*node) == 0).map(|node| {
                format!("the cluster cannot switch to the new data format while node {node} is down: start it, or run `baton cluster remove {node}`")
            }));
            warnings.extend(system.topology().keyring.keys.values().filter_map(|key| expiring_key(key, system.now())));
        }
        warnings
    }

    /// Returns the seconds of the longest stall of each stage, by its label.
    pub(super) fn longest_stalls(&self) -> BTreeMap<&'static str, f64> {
        let longest = |stage| self.stalls(stage).into_values().max().unwrap_or_default().as_secs_f64();
        STAGES.into_iter().map(|(stage, label, ..)| (label, longest(stage))).collect()
    }

    /// Returns how far the time of any shard that is led here is ahead of the wall clock. A shard's time never goes
    /// back, so it stands still for that long.
    pub(super) fn timers_frozen_for(&self) -> Duration {
        let clocks = self.leadership.clocks.borrow().clone();
        // A clock for development differs from the wall clock on purpose, and a wrong one has its own finding.
        if clocks.steady.is_none() || clocks.verdict != ClockVerdict::Agrees {
            return Duration::ZERO;
        }
        let led = self.leadership.shards.all().into_iter().filter(|served| served.handle.status().leading);
        let latest = led.map(|served| served.group.gate().at.max(self.clock.now())).max();
        latest.and_then(|latest| latest.duration_since(self.clock.wall_now()).try_into().ok()).unwrap_or_default()
    }

    /// Returns the time until each kill switch expires, by its scope.
    pub(super) fn kill_switches(&self) -> BTreeMap<String, Duration> {
        let now = self.clock.now();
        let switches = self.leadership.system.kill_switches(now).into_iter();
        switches
            .filter_map(|switch| {
                Some((switch.scope.to_string(), switch.hold.until?.duration_since(now).unsigned_abs()))
            })
            .collect()
    }

    fn stalls(&self, stage: WorkStage) -> BTreeMap<ShardId, Duration> {
        let now = self.clock.machine_now();
        let shards = self.leadership.shards.all().into_iter();
        shards
            .filter_map(|served| Some((served.shard, now.since(*served.handle.status().stalled_since.get(&stage)?))))
            .collect()
    }
}

/// Warns about a key that is in use, from shortly before its expiry until as long after it. A key that was issued for a
/// short time gets a third of that time as its notice.
fn expiring_key(key: &ApiKey, now: Timestamp) -> Option<String> {
    let expiry = key.expires_at?;
    let notice = EXPIRY_NOTICE.min(expiry.duration_since(key.issued_at) / 3);
    let is_in_use = now.duration_since(key.last_used?) < 2 * EXPIRY_NOTICE;
    (is_in_use && expiry.duration_since(now).abs() < notice).then(|| {
        let verb = if expiry > now { "expires" } else { "expired" };
        format!("the API key `{}` is in use, and {verb} at {expiry:.0}: replace it, or revoke it", key.name)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_in_use_has_a_warning_around_its_expiry() {
        let day = |number: i64| Timestamp::UNIX_EPOCH + SignedDuration::from_hours(24 * number);
        for (lifetime, last_used, now, expected) in [
            (90, Some(70), 70, None),
            (90, Some(77), 77, Some("expires")),
            (90, Some(89), 91, Some("expired")),
            (90, Some(89), 110, None),
            (90, Some(1), 80, None),
            (90, None, 80, None),
            (6, Some(1), 1, None),
            (6, Some(5), 5, Some("expires")),
        ] {
            let key = ApiKey {
                name: "shop".parse().unwrap(),
                roles: Vec::new(),
                hash: baton_model::access::KeyHash(Vec::new()),
                previous: None,
                issued_at: day(0),
                expires_at: Some(day(lifetime)),
                rate: None,
                last_used: last_used.map(day),
                browser: None,
            };
            let warning = expiring_key(&key, day(now));
            assert_eq!(warning.as_ref().and_then(|text| text.split(' ').nth(8)), expected, "{warning:?}");
        }
    }
}
