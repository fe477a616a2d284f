//! Property tests of `IngestPlanner` against a `FlakyCluster`: no event is in flight twice, each customer's order is
//! preserved, the limits and deadline are respected, and each event gets one answer.

use std::collections::BTreeSet;
use std::time::Duration;

use baton_wire::limits::BATCH_EVENTS_MAX;
use proptest::prelude::*;

use super::flaky_cluster::{FaultMode, FlakyCluster};
use super::*;

/// When faults stop, in runs in which the cluster recovers.
const HEALED_AT: Duration = Duration::from_secs(10);

/// More than any run needs: each step ends a call or lets time go by.
const STEPS_MAX: usize = 1_000_000;

struct Simulation {
    planner: IngestPlanner,
    owners: Vec<usize>,
    sizes: Vec<usize>,
    calls: Vec<PlannedCall>,
    cluster: FlakyCluster,
    rng: fastrand::Rng,
    now: Duration,
}

impl Simulation {
    fn new(seed: u64, events: usize, customers: usize) -> Self {
        let mut rng = fastrand::Rng::with_seed(seed);
        let size = |_| if rng.u64(..50) == 0 { rng.usize(1..=REQUEST_BYTES_MAX) } else { 100 };
        let sizes: Vec<usize> = (0..events).map(size).collect();
        let owners: Vec<usize> = (0..events).map(|_| rng.usize(..customers)).collect();
        let names: Vec<String> = owners.iter().map(|owner| format!("customer-{owner}")).collect();
        let planner = IngestPlanner::new(names.iter().map(String::as_str).zip(sizes.iter().copied()), limits());
        Self { planner, owners, sizes, calls: Vec::new(), cluster: FlakyCluster::default(), rng, now: Duration::ZERO }
    }

    /// Runs to the end and checks each step.
    fn check(mut self, faults: FaultMode, heals: bool) {
        for step in 0.. {
            assert!(step < STEPS_MAX, "the planner never finishes");
            self.plan();
            if self.planner.is_done() {
                break;
            }
            self.step(faults, heals && self.now >= HEALED_AT);
        }
        assert!(self.now <= limits().give_up_at, "it took {:?}", self.now);
        self.check_answers(heals && faults == FaultMode::Allowed);
    }

    fn plan(&mut self) {
        let shift = self.rng.usize(..3);
        let planned = self.planner.plan(self.now, |customer| node(&format!("n{}", (customer.len() + shift) % 3)));
        for call in planned {
            self.check_call(&call);
            self.calls.push(call);
        }
        assert!(self.calls.len() <= limits().calls_in_flight_max);
        for call in &self.calls {
            let beside = self.calls.iter().filter(|other| other.to == call.to).count();
            assert!(beside <= limits().calls_in_flight_max.div_ceil(2), "{beside} calls to one node");
        }
    }

    fn check_call(&self, call: &PlannedCall) {
        let in_flight: BTreeSet<usize> =
            self.calls.iter().flat_map(|call| &call.events).map(|event| self.owners[*event]).collect();
        assert!(!call.events.is_empty() && call.events.len() <= BATCH_EVENTS_MAX);
        assert!(call.events.iter().map(|event| self.sizes[*event]).sum::<usize>() <= REQUEST_BYTES_MAX);
        assert!(self.now + call.timeout <= limits().give_up_at && !call.timeout.is_zero());
        for (at, event) in call.events.iter().enumerate() {
            let owner = self.owners[*event];
            assert!(!in_flight.contains(&owner), "customer {owner} is in flight twice");
            let is_of_owner = |other: &&usize| self.owners[**other] == owner;
            assert!(call.events[..at].iter().all(|before| before < event), "{:?} is not in order", call.events);
            let later = self.cluster.acknowledged.iter().filter(is_of_owner).max();
            assert!(
                later.is_none_or(|accepted| accepted < event),
                "event {event} is sent although {later:?} was accepted"
            );
        }
    }

    /// Completes a call or advances time. A call that reaches its timeout fails.
    fn step(&mut self, faults: FaultMode, is_healed: bool) {
        if self.calls.is_empty() || self.rng.u64(..3) == 0 {
            let soon = self.now + Duration::from_millis(1 + self.rng.u64(..400));
            let next = self.planner.next_plan(self.now);
            self.now = if self.calls.is_empty() { next } else { next.min(soon) };
            return;
        }
        let call = self.calls.remove(self.rng.usize(..self.calls.len()));
        let end = if !is_healed && self.rng.u64(..30) == 0 {
            self.now = (self.now + call.timeout).min(limits().give_up_at);
            IngestCallOutcome::Failed { reason: "timeout".to_owned(), after: Duration::ZERO }
        } else {
            self.cluster.complete_call(&call, &self.owners, faults, is_healed, &mut self.rng)
        };
        let jitter = self.rng.u128(..1_000);
        self.planner.complete_call(call.id, end, self.now, jitter);
    }

    fn check_answers(self, must_be_accepted: bool) {
        let answers = self.planner.into_answers();
        assert_eq!(answers.len(), self.owners.len());
        for (event, answer) in answers.iter().enumerate() {
            let accepted =
                self.cluster.accepted.get(&self.owners[event]).is_some_and(|accepted| accepted.contains(&event));
            match answer {
                Answer::Accepted(_) | Answer::Duplicate => assert!(accepted, "event {event} was never accepted"),
                Answer::Unanswered(reason) => {
                    assert!(!must_be_accepted, "event {event} is unanswered: {reason}");
                    assert!(!reason.is_empty(), "event {event} is unanswered without a reason");
                }
                Answer::Rejected(_) | Answer::Refused(_) => panic!("event {event}: {answer:?}"),
            }
        }
        if must_be_accepted {
            for (customer, accepted) in &self.cluster.accepted {
                assert!(accepted.is_sorted(), "customer {customer} was decided out of order: {accepted:?}");
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn recovering_cluster_accepts_all_events_in_order(seed: u64, events in 0_usize..400, customers in 1_usize..40) {
        Simulation::new(seed, events, customers).check(FaultMode::Allowed, true);
    }

    #[test]
    fn ingest_ends_by_the_deadline_if_the_cluster_never_recovers(
        seed: u64,
        events in 0_usize..400,
        customers in 1_usize..40
    ) {
        Simulation::new(seed, events, customers).check(FaultMode::Allowed, false);
    }

    #[test]
    fn order_is_preserved_for_any_responses(seed: u64, events in 0_usize..400, customers in 1_usize..10) {
        Simulation::new(seed, events, customers).check(FaultMode::Any, false);
    }
}

#[test]
fn many_events_go_in_several_calls() {
    for seed in 0..2 {
        Simulation::new(seed, 4_000, 300).check(FaultMode::Allowed, true);
    }
}
