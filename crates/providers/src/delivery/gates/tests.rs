//! Tests of admission and failover, with a preferred provider (index 0) and a fallback (index 1).

use std::time::Duration;

use super::super::breaker::BreakerConfig;
use super::super::rate::ProviderRate;
use baton_ports::channel::ProviderOutcome;

use super::*;

fn at(millis: u64) -> MachineTime {
    MachineTime(Duration::from_millis(millis))
}

fn gates(in_flight_max: u32, per_second: f64, burst: u32) -> ProviderGates {
    let breaker = BreakerConfig { failures_max: 2, open_for: Duration::from_secs(10) };
    let gate = GateConfig { breaker, in_flight_max, rate: ProviderRate::new(per_second, burst).unwrap() };
    ProviderGates::new([gate, gate])
}

const BOTH: &[usize] = &[0, 1];

fn retry() -> ProviderOutcome {
    ProviderOutcome::RetryLater { reason: String::new(), after: None }
}

fn accepted() -> ProviderOutcome {
    ProviderOutcome::Accepted { provider_message_id: None }
}

fn settle(gates: &mut ProviderGates, permit: GatePermit, outcome: &ProviderOutcome, now: MachineTime) {
    gates.gate_mut(permit.provider).starting.leave(Duration::ZERO);
    gates.gate_mut(permit.provider).record(permit.pass, outcome, now);
    gates.gate_mut(permit.provider).leave(permit.pass, true);
}

#[test]
fn many_slots_fill_only_as_fast_as_attempts_are_rendered() {
    let mut gates = gates(512, 1e6, 512);
    let admit_all =
        |gates: &mut ProviderGates| std::iter::from_fn(|| gates.enter(BOTH, at(0), None, false).ok()).count();
    let mut admitted = admit_all(&mut gates);
    assert_eq!(admitted, 32);
    for _ in 0..512 {
        gates.gate_mut(0).starting.leave(Duration::ZERO);
        admitted += admit_all(&mut gates);
    }
    assert_eq!(admitted, 512);
}

#[test]
fn paused_account_is_preferably_probed_with_a_refused_message() {
    let mut gates = gates(8, 1e6, 8);
    let first = gates.enter(&[0], at(0), None, false).unwrap();
    settle(&mut gates, first, &ProviderOutcome::AccountProblem { reason: "401".to_owned() }, at(0));
    assert_eq!(gates.enter(&[0], at(10_000), None, false), Err(GateWait::AllCircuitsOpen(at(15_000))));
    let cancelled = gates.enter(&[0], at(10_000), None, true).unwrap();
    gates.gate_mut(0).leave(cancelled.pass, false);
    assert!(gates.clone().enter(&[0], at(10_001), None, true).is_ok(), "a probe that was not made is replaced at once");
    assert!(gates.enter(&[0], at(15_000), None, false).is_ok());
}

#[test]
fn after_a_slow_commit_admissions_wait_until_the_requests_have_caught_up() {
    let mut gates = gates(8, 1.0, 1);
    let _slow = gates.enter(&[0], at(0), None, false).unwrap();
    assert_eq!(gates.gate_mut(0).pace(at(900)), at(900));
    assert_eq!(gates.enter(&[0], at(1_000), None, false).unwrap_err(), GateWait::Throttled(at(1_650)));
    assert!(gates.enter(&[0], at(1_650), None, false).is_ok());
}

#[test]
fn fallback_is_used_until_the_preferred_provider_recovers() {
    let mut gates = gates(8, 1000.0, 100);
    for now in [0, 1] {
        let permit = gates.enter(BOTH, at(now), None, true).unwrap();
        assert_eq!(permit.provider, 0);
        settle(&mut gates, permit, &retry(), at(now));
    }
    for now in [2, 9_000] {
        let permit = gates.enter(BOTH, at(now), None, true).unwrap();
        assert_eq!(permit.provider, 1, "at {now}");
        settle(&mut gates, permit, &accepted(), at(now));
    }
    let probe = gates.enter(BOTH, at(10_001), None, true).unwrap();
    let beside_the_probe = gates.enter(BOTH, at(10_002), None, true).unwrap();
    assert_eq!((probe.provider, beside_the_probe.provider), (0, 1));
    settle(&mut gates, probe, &accepted(), at(10_003));
    settle(&mut gates, beside_the_probe, &accepted(), at(10_003));
    assert_eq!(gates.enter(BOTH, at(10_004), None, true).unwrap().provider, 0);
}

#[test]
fn failure_streak_has_the_first_failure_and_the_last_response() {
    let mut gates = gates(8, 1000.0, 100);
    let early = gates.enter(BOTH, at(0), None, true).unwrap();
    let retry_later = |reason: &str| ProviderOutcome::RetryLater { reason: reason.to_owned(), after: None };
    let mut reported = Vec::new();
    for (now, outcome) in
        [(1, retry_later("refused")), (2, retry_later("timed out")), (10_002, retry_later("535")), (20_002, accepted())]
    {
        let permit = gates.enter(&[0], at(now), None, true).unwrap();
        settle(&mut gates, permit, &outcome, at(now));
        if now == 2 {
            settle(&mut gates, early, &accepted(), at(3));
        }
        let failing = gates.all()[0].failing().cloned();
        reported.push(failing.map(|failing| (failing.since, failing.last, failing.last_response)));
    }
    let failing = |last: u64, response: &str| Some((at(1), at(last), response.to_owned()));
    assert_eq!(reported, [None, failing(2, "timed out"), failing(10_002, "535"), None]);
}

#[test]
fn waits_for_the_earliest_probe_if_all_circuits_are_open() {
    let mut gates = gates(8, 1000.0, 100);
    for now in [0, 1, 500, 501] {
        let permit = gates.enter(BOTH, at(now), None, true).unwrap();
        settle(&mut gates, permit, &retry(), at(now));
    }
    assert!(gates.all().iter().all(ProviderGate::is_circuit_open));
    assert_eq!(gates.enter(BOTH, at(600), None, true), Err(GateWait::AllCircuitsOpen(at(10_001))));
    assert_eq!(gates.enter(BOTH, at(10_001), None, true).unwrap().provider, 0);
}

#[test]
fn a_busy_or_throttled_provider_is_waited_for_and_nothing_is_used_up() {
    let mut busy = gates(2, 1000.0, 100);
    let first = busy.enter(BOTH, at(0), None, true).unwrap();
    let _second = busy.enter(BOTH, at(0), None, true).unwrap();
    assert_eq!(busy.enter(BOTH, at(0), None, true), Err(GateWait::Busy));
    settle(&mut busy, first, &accepted(), at(5));
    assert_eq!(busy.enter(BOTH, at(5), None, true).unwrap().provider, 0);
    assert!(busy.all()[0].is_busy());

    let mut throttled = gates(8, 10.0, 1);
    let _only = throttled.enter(BOTH, at(0), None, true).unwrap();
    for now in [0, 50, 99] {
        assert_eq!(throttled.enter(BOTH, at(now), None, true), Err(GateWait::Throttled(at(100))));
    }
    assert_eq!(throttled.enter(BOTH, at(100), None, true).unwrap().provider, 0);
}

#[test]
fn abandoned_attempt_frees_its_slot_without_an_outcome() {
    let mut gates = gates(1, 1000.0, 100);
    for now in 0..5 {
        let permit = gates.enter(BOTH, at(now), None, true).unwrap();
        assert_eq!(permit.provider, 0);
        gates.gate_mut(permit.provider).leave(permit.pass, false);
    }
    assert!(!gates.all()[0].is_circuit_open());
}

#[test]
fn without_a_provider_there_is_nothing_to_wait_for() {
    assert_eq!(gates(1, 1.0, 1).enter(&[], at(7), None, true), Err(GateWait::AllCircuitsOpen(at(7))));
}

#[test]
fn a_fallback_takes_a_held_journey_unless_that_harms_reputations() {
    let news: JourneyId = "news".parse().unwrap();
    for (cause, before_probe) in
        [(HoldCause::Provider, Ok(1)), (HoldCause::Reputation, Err(GateWait::AllCircuitsOpen(at(10_000))))]
    {
        let mut gates = gates(9, 1e6, 9);
        gates.gate_mut(0).holds.impose([(news.clone(), cause)].into(), at(0));
        let mut provider = |journey, now| gates.enter(BOTH, at(now), journey, false).map(|permit| permit.provider);
        assert_eq!(provider(Some(&news), 1), before_probe);
        assert_eq!(provider(None, 2), Ok(0));
        assert_eq!(provider(Some(&news), 10_000), Ok(0));
        assert_ne!(provider(Some(&news), 10_001), Ok(0), "one probe goes at a time");
    }
}

#[test]
fn a_learned_limit_reduces_the_slots() {
    let mut gates = gates(9, 1e6, 9);
    gates.gate_mut(0).learned_limit = Some(3);
    assert_eq!(std::iter::from_fn(|| gates.enter(&[0], at(0), None, false).ok()).count(), 3);
    gates.gate_mut(0).learned_limit = Some(2);
    assert_eq!(gates.gate_mut(0).enter_as_successor(at(0)), None);
}
