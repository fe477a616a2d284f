//! Tests of the courier's failover and limits, with scripted `FakeProvider`s and a `TestClock`.

use std::collections::VecDeque;
use std::time::Duration;

use baton_model::send::Category;
use baton_ports::channel::ProviderOutcome;
use baton_ports::clock::MachineTime;
use futures::future::BoxFuture;
use jiff::Timestamp;
use tokio::time::{Instant, sleep, timeout};

use super::*;
use crate::delivery::{BreakerConfig, ProviderRate};
use crate::sink::SmtpSink;
use crate::smtp::{SmtpConfig, SmtpProvider};
use crate::testing;
use crate::testing::relay::{LOOPBACK, config as smtp, relay};

/// A clock whose machine time is the elapsed time plus `skipped`. These tests do not use customer time.
struct TestClock {
    began: Option<Instant>,
    skipped: Mutex<Duration>,
}

impl TestClock {
    fn start() -> Arc<Self> {
        Arc::new(Self { began: Some(Instant::now()), skipped: Mutex::default() })
    }

    /// Creates a clock that advances only through `skipped`.
    fn stopped() -> Arc<Self> {
        Arc::new(Self { began: None, skipped: Mutex::default() })
    }
}

impl Clock for TestClock {
    fn now(&self) -> Timestamp {
        Timestamp::UNIX_EPOCH
    }

    fn wall_now(&self) -> Timestamp {
        Timestamp::UNIX_EPOCH
    }

    fn machine_now(&self) -> MachineTime {
        MachineTime(self.began.map_or_default(|began| began.elapsed()) + *self.skipped.lock().unwrap())
    }

    fn until(&self, _instant: Timestamp) -> Option<Duration> {
        None
    }
}

/// After `latency`, returns the next scripted outcome, or accepts with its own name as the message id.
struct FakeProvider {
    name: &'static str,
    latency: Duration,
    outcomes: Mutex<VecDeque<ProviderOutcome>>,
}

impl Provider for FakeProvider {
    fn name(&self) -> &str {
        self.name
    }

    fn deliver(&self, _delivery: DeliveryAttempt) -> BoxFuture<'_, ProviderOutcome> {
        Box::pin(async {
            sleep(self.latency).await;
            let accepted = ProviderOutcome::Accepted { provider_message_id: Some(self.name.to_owned()) };
            self.outcomes.lock().unwrap().pop_front().unwrap_or(accepted)
        })
    }
}

fn retry() -> ProviderOutcome {
    ProviderOutcome::RetryLater { reason: "told to".to_owned(), after: None }
}

const OPEN_FOR: Duration = Duration::from_mins(1);

fn config(
    name: &'static str,
    latency_ms: u64,
    failures: usize,
    in_flight_max: u32,
    per_second: f64,
) -> ProviderRegistration {
    let outcomes = Mutex::new(std::iter::repeat_n(retry(), failures).collect());
    let provider = Arc::new(FakeProvider { name, latency: Duration::from_millis(latency_ms), outcomes });
    ProviderRegistration {
        provider,
        gate: gate(in_flight_max, per_second),
        is_rate_shared: true,
        secrets: Vec::new(),
        only_to: None,
    }
}

fn gate(in_flight_max: u32, per_second: f64) -> GateConfig {
    let breaker = BreakerConfig { failures_max: 2, open_for: OPEN_FOR };
    GateConfig { breaker, in_flight_max, rate: ProviderRate::new(per_second, 1).unwrap() }
}

fn email() -> ChannelId {
    ChannelId::new("email").unwrap()
}

fn courier(
    clock: &Arc<TestClock>,
    providers: impl IntoIterator<Item = ProviderRegistration>,
    order: &[&str],
) -> Result<Arc<ProviderCourier>, UnknownProviderError> {
    let channels = BTreeMap::from([(email(), order.iter().map(|name| (*name).to_owned()).collect())]);
    let clock = Arc::clone(clock);
    ProviderCourier::new(providers, &channels, clock)
}

/// Attempts one email. Returns the name of the provider that accepted it, or the reason for the failure.
async fn attempt(courier: &Arc<ProviderCourier>, providers: &[&str]) -> String {
    let providers: Vec<String> = providers.iter().map(|name| (*name).to_owned()).collect();
    match courier.attempt(&email(), &providers, testing::email(1, 1)).await.outcome {
        ProviderOutcome::Accepted { provider_message_id } => provider_message_id.unwrap(),
        ProviderOutcome::RetryLater { reason, .. } => reason,
        ProviderOutcome::NotAttempted { reason, .. } => format!("not asked: {reason}"),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn fails_over_while_the_preferred_circuit_is_open() {
    let clock = TestClock::start();
    let courier = courier(&clock, [config("a", 0, 2, 8, 1e6), config("b", 0, 0, 8, 1e6)], &["a", "b"]).unwrap();
    for expected in ["told to", "told to", "b", "b"] {
        assert_eq!(attempt(&courier, &[]).await, expected);
    }
    assert_eq!(courier.open_circuits(), ["a"]);
    *clock.skipped.lock().unwrap() += OPEN_FOR;
    assert_eq!(attempt(&courier, &[]).await, "a");
    assert!(courier.open_circuits().is_empty());
    assert_eq!(attempt(&courier, &["b"]).await, "b");
}

#[tokio::test]
async fn emails_fail_over_when_a_relay_denies_sending() {
    let sink = SmtpSink::start(LOOPBACK).await.unwrap();
    let no_login = relay(&["220 hi", "250 relay", "530 5.7.0 Authentication required"]).await;
    let no_relaying = relay(&["220 hi", "250 relay", "250 ok", "554 5.7.1 Relay access denied"]).await;
    for (refusing, outcomes) in [(no_login, &["our_fault"][..]), (no_relaying, &["retry", "retry"])] {
        let relays = [("first", refusing), ("second", sink.address())].map(|(name, address)| {
            let provider = SmtpProvider::new(SmtpConfig { name: name.to_owned(), ..smtp(address) }).unwrap();
            ProviderRegistration {
                provider: Arc::new(provider),
                gate: gate(8, 1e6),
                is_rate_shared: true,
                secrets: Vec::new(),
                only_to: None,
            }
        });
        let courier = courier(&TestClock::start(), relays, &["first", "second"]).unwrap();
        for expected in outcomes.iter().map(|outcome| ("first", *outcome)).chain([("second", "accepted")]) {
            let attempted = courier.attempt(&email(), &[], testing::email(1, 1)).await;
            let got = (attempted.provider.as_deref().unwrap_or_default(), attempted.outcome.name());
            assert_eq!(got, expected, "{attempted:?}");
        }
        assert_eq!(courier.open_circuits(), ["first"]);
    }
}

#[tokio::test]
async fn default_sender_comes_from_the_first_provider_that_has_one() {
    let relay = SmtpProvider::new(smtp(LOOPBACK)).unwrap();
    let relay = ProviderRegistration {
        provider: Arc::new(relay),
        gate: gate(8, 1e6),
        is_rate_shared: true,
        secrets: Vec::new(),
        only_to: None,
    };
    let courier = courier(&TestClock::start(), [config("file", 0, 0, 8, 1e6), relay], &["file"]).unwrap();
    for (providers, expected) in [(vec![], None), (vec!["file", "relay"], Some("Shop <shop@shop.example>"))] {
        let providers: Vec<String> = providers.into_iter().map(str::to_owned).collect();
        assert_eq!(courier.sender(&email(), &providers).as_deref(), expected);
    }
}

#[tokio::test]
async fn no_provider_is_called_while_all_circuits_are_open() {
    let courier = courier(&TestClock::start(), [config("a", 0, 2, 8, 1e6)], &["a"]).unwrap();
    for expected in ["told to", "told to", "not asked: backing off after consecutive failures: a"] {
        assert_eq!(attempt(&courier, &[]).await, expected);
    }
}

#[tokio::test]
async fn attempts_wait_for_a_slot_and_for_a_token() {
    let courier =
        courier(&TestClock::start(), [config("slow", 30, 0, 1, 1e6), config("rare", 0, 0, 8, 50.0)], &["slow"])
            .unwrap();
    let started = Instant::now();
    let all = futures::future::join_all((0..5).map(|_| attempt(&courier, &[]))).await;
    assert!(all.iter().all(|name| name == "slow"), "{all:?}");
    assert!(started.elapsed() >= Duration::from_millis(150), "one at a time");
    let started = Instant::now();
    for _ in 0..4 {
        assert_eq!(attempt(&courier, &["rare"]).await, "rare");
    }
    assert!(started.elapsed() >= Duration::from_millis(55), "50 per second, one at once");
}

#[tokio::test]
async fn an_attempt_that_is_dropped_gives_its_slot_back() {
    let courier = courier(&TestClock::start(), [config("stuck", 60_000, 0, 1, 1e6)], &["stuck"]).unwrap();
    for _ in 0..3 {
        assert!(timeout(Duration::from_millis(20), attempt(&courier, &[])).await.is_err());
        assert!(!courier.gates().all()[0].is_busy());
    }
    assert!(courier.open_circuits().is_empty());
}

#[tokio::test]
async fn a_wait_that_is_too_long_is_not_begun() {
    let courier = courier(&TestClock::start(), [config("rare", 0, 0, 8, 0.001)], &["rare"]).unwrap();
    assert_eq!(attempt(&courier, &[]).await, "rare");
    assert_eq!(attempt(&courier, &[]).await, "not asked: the provider's rate limit has been reached");
}

#[tokio::test]
async fn errors_name_the_missing_configuration() {
    let error = courier(&TestClock::start(), [config("a", 0, 0, 8, 1e6)], &["a", "b"]).err().unwrap().to_string();
    assert_eq!(error, "channel `email` uses provider `b`, which is not configured under delivery.providers");
    let courier = ProviderCourier::new([], &BTreeMap::new(), TestClock::start()).unwrap();
    assert_eq!(attempt(&courier, &[]).await, "not asked: channel `email` has no provider on this node");
    assert_eq!(attempt(&courier, &["c"]).await, "not asked: there is no provider `c` on this node");
}

#[test]
fn a_delivery_prints_without_its_customer_and_address() {
    for delivery in [testing::push_message(1, 1), testing::email(1, 1), testing::request("https://crm.example/Ada")] {
        let printed = format!("{delivery:?}");
        for personal in [delivery.message.to(), "\"customer-1\"", "Ada"] {
            assert!(!printed.contains(personal), "{personal}: {printed}");
        }
    }
}

#[tokio::test]
async fn a_transactional_message_gets_the_next_slot() {
    let courier = Arc::new(courier(&TestClock::start(), [config("a", 100, 0, 1, 1e6)], &["a"]).unwrap());
    let mut attempts = tokio::task::JoinSet::new();
    for category in [[Category::Marketing; 4].as_slice(), &[Category::Transactional]].concat() {
        let courier = Arc::clone(&courier);
        attempts.spawn(async move {
            courier.attempt(&email(), &[], DeliveryAttempt { category, ..testing::email(1, 1) }).await;
            category
        });
    }
    assert_eq!(attempts.join_all().await[..3], [Category::Marketing, Category::Transactional, Category::Marketing]);
}

#[tokio::test]
async fn node_is_limited_to_its_share_of_a_cluster_rate() {
    for (is_rate_shared, second) in [(true, "not asked: the provider's rate limit has been reached"), (false, "a")] {
        let provider = ProviderRegistration { is_rate_shared, ..config("a", 0, 0, 8, 10.0) };
        let courier = courier(&TestClock::start(), [provider], &["a"]).unwrap();
        courier.set_shares(crate::RATE_PARTS / 100, &BTreeMap::new());
        assert_eq!([attempt(&courier, &[]).await, attempt(&courier, &[]).await], ["a", second]);
    }
}

fn marketing() -> DeliveryRoute {
    DeliveryRoute {
        category: Category::Marketing,
        was_rejected_temporarily: false,
        ..DeliveryRoute::urgent(email(), Vec::new())
    }
}

#[tokio::test]
async fn a_slot_has_successors_until_its_turn_ends() {
    let clock = TestClock::stopped();
    let courier = courier(&clock, [config("a", 0, 0, 1, 1e6)], &["a"]).unwrap();
    let route = marketing();
    *clock.skipped.lock().unwrap() += Duration::from_millis(15);
    let mut slot = courier.try_admit(&route);
    let mut requests = 0;
    while let Some(mut held) = slot {
        held.deliver(testing::email(1, 1)).await;
        *clock.skipped.lock().unwrap() += Duration::from_millis(20);
        assert!(courier.try_admit(&route).is_none());
        requests += 1;
        slot = held.successor(&route);
    }
    assert_eq!(requests, 2, "the turn ends 50 ms after the clock began");
    assert!(courier.try_admit(&route).is_some());
}

#[tokio::test]
async fn a_successor_respects_the_rate_the_breaker_and_transactional_sends() {
    for (failures, per_second, is_awaited, successors) in
        [(0, 1e6, false, 2), (0, 1.0, false, 0), (2, 1e6, false, 1), (0, 1e6, true, 0)]
    {
        let clock = TestClock::stopped();
        let courier = courier(&clock, [config("a", 0, failures, 1, per_second)], &["a"]).unwrap();
        let route = marketing();
        let urgent = DeliveryRoute::urgent(email(), Vec::new());
        let mut slot = courier.try_admit(&route).unwrap();
        let mut count = 0;
        let mut receipt = std::pin::pin!(courier.admit(&urgent, 1, OPEN_FOR));
        assert!(!is_awaited || futures::poll!(&mut receipt).is_pending());
        while count < 2 {
            slot.deliver(testing::email(1, 1)).await;
            *clock.skipped.lock().unwrap() += Duration::from_millis(1);
            let Some(next) = slot.successor(&route) else { break };
            slot = next;
            count += 1;
        }
        assert_eq!(count, successors, "{failures} failures, {per_second} per second, awaited: {is_awaited}");
    }
}

#[tokio::test]
async fn relay_that_postpones_every_new_email_counts_as_refusing() {
    for (attempt, is_refusing) in [(1, true), (2, false)] {
        let postponed = ProviderOutcome::Postponed { reason: "451 try later".to_owned() };
        let provider = Arc::new(FakeProvider {
            name: "a",
            latency: Duration::ZERO,
            outcomes: Mutex::new(vec![postponed; 10].into()),
        });
        let courier =
            courier(&TestClock::start(), [ProviderRegistration { provider, ..config("a", 0, 0, 8, 1e6) }], &["a"])
                .unwrap();
        for _ in 0..10 {
            courier.attempt(&email(), &[], DeliveryAttempt { attempt, ..testing::email(1, 1) }).await;
        }
        assert_eq!(!courier.refusing().is_empty(), is_refusing, "attempt {attempt}");
    }
}

#[test]
fn a_run_of_successes_ends_with_a_failure_or_a_long_pause() {
    let accepted = ProviderOutcome::Accepted { provider_message_id: None };
    let mut activity = ProviderActivity::default();
    for (second, outcome, expected) in [
        (1, accepted.clone(), Some((1, 1))),
        (11, accepted.clone(), Some((1, 11))),
        (12, ProviderOutcome::InvalidAddress { reason: String::new() }, Some((1, 11))),
        (22, accepted.clone(), Some((22, 22))),
        (23, ProviderOutcome::RetryLater { reason: String::new(), after: None }, None),
        (24, accepted, Some((24, 24))),
    ] {
        activity.record(Timestamp::UNIX_EPOCH, Duration::ZERO, &outcome, MachineTime(Duration::from_secs(second)));
        assert_eq!(activity.successes.map(|(first, last)| (first.0.as_secs(), last.0.as_secs())), expected, "{second}");
    }
}
