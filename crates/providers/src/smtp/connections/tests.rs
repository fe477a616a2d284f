//! Tests of the pool against a relay that limits its connections.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;

use baton_ports::channel::Provider;
use futures::future::{join_all, try_join_all};
use tokio::io::BufReader;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;

use super::*;
use crate::smtp::{SmtpConfig, SmtpProvider};
use crate::testing;
use crate::testing::relay::{LOOPBACK, config, run_script};

/// As many as a provider has by default.
const SLOTS: usize = 32;

const TOO_MANY: &[&str] = &["421 Too many concurrent SMTP connections"];

struct LimitedRelay {
    provider: SmtpProvider,
    places: Arc<Semaphore>,
    refusals: Arc<AtomicUsize>,
}

impl LimitedRelay {
    /// Starts a relay that serves `limit` connections, and replies with `refusal` on any other.
    async fn start(limit: usize, refusal: &'static [&'static str]) -> Self {
        let listener = TcpListener::bind(LOOPBACK).await.unwrap();
        let config = SmtpConfig { timeout: Duration::from_mins(1), ..config(listener.local_addr().unwrap()) };
        let places = Arc::new(Semaphore::new(limit));
        let refusals = Arc::<AtomicUsize>::default();
        let relay = Self {
            provider: SmtpProvider::new(config).unwrap(),
            places: Arc::clone(&places),
            refusals: Arc::clone(&refusals),
        };
        let emails = ["250 ok", "250 ok", "354 go", "250 done"].repeat(2 * SLOTS);
        let serves: &[&str] = [&["220 hi", "250 relay"], &emails[..]].concat().leak();
        tokio::spawn(async move {
            loop {
                let stream = BufReader::new(listener.accept().await.unwrap().0);
                let place = Arc::clone(&places).try_acquire_owned();
                refusals.fetch_add(place.is_err().into(), SeqCst);
                tokio::spawn(async move { run_script(stream, if place.is_ok() { serves } else { refusal }).await });
            }
        });
        relay
    }

    /// Makes an attempt in each slot at once.
    async fn send_in_each_slot(&self) -> Vec<ProviderOutcome> {
        join_all((0..SLOTS).map(|_| self.provider.deliver(testing::email(1, 1)))).await
    }

    async fn take(&self, wait: Duration) -> Result<PooledConnection<'_>, ProviderOutcome> {
        self.provider.connections.take(None, Timestamp::UNIX_EPOCH, Instant::now() + wait).await
    }

    /// Sets the time until the next probe, so that no test depends on its own speed.
    fn probe_in(&self, pause: Duration) {
        self.provider.connections.state().probe_at = Instant::now() + pause;
    }
}

const LONG: Duration = Duration::from_secs(30);

#[tokio::test]
async fn refused_attempts_use_the_open_connections() {
    for refusal in [TOO_MANY, &["554 too many sessions"], &[""], &["220 hi", "421 4.7.0 try again later"]] {
        let relay = LimitedRelay::start(3, refusal).await;
        let outcomes = relay.send_in_each_slot().await;
        let is_no_failure = |outcome: &ProviderOutcome| outcome.name() == "accepted" || *outcome == all_busy();
        assert!(outcomes.iter().all(is_no_failure), "{refusal:?}: {outcomes:?}");
        relay.probe_in(Duration::ZERO);
        assert_eq!(relay.provider.concurrency_limit(), Some(4), "one more attempt probes");
        relay.probe_in(LONG);
        assert_eq!(relay.provider.concurrency_limit(), Some(3));
        relay.refusals.store(0, SeqCst);
        assert!(relay.send_in_each_slot().await.iter().all(is_no_failure));
        assert_eq!(relay.refusals.load(SeqCst), 0, "the pool knows the limit");
    }
}

#[tokio::test]
async fn a_relay_that_refuses_every_connection_fails() {
    let relay = LimitedRelay::start(0, TOO_MANY).await;
    let outcomes = relay.send_in_each_slot().await;
    assert!(outcomes.iter().all(|it| (it.name(), it.reason()) == ("retry", TOO_MANY[0])), "{outcomes:?}");
    assert!(relay.refusals.load(SeqCst) < 3 * SLOTS);
}

#[tokio::test]
async fn one_probe_finds_that_the_limit_has_stayed_or_risen() {
    let relay = LimitedRelay::start(1, TOO_MANY).await;
    let _busy = relay.take(LONG).await.unwrap();
    for refusals in [1, 2] {
        relay.probe_in(Duration::ZERO);
        assert!(relay.take(Duration::ZERO).await.is_err());
        assert_eq!(relay.refusals.load(SeqCst), refusals);
    }
    relay.places.add_permits(SLOTS);
    relay.probe_in(Duration::from_millis(10));
    let opened = try_join_all((0..SLOTS).map(|_| relay.take(LONG))).await.unwrap();
    assert_eq!((opened.len(), relay.refusals.load(SeqCst)), (SLOTS, 2));
}

#[tokio::test]
async fn a_wait_for_a_connection_is_short_and_is_no_failure() {
    let relay = LimitedRelay::start(1, TOO_MANY).await;
    let busy = relay.take(LONG).await.unwrap();
    let email = testing::email(1, 1);
    assert_eq!(relay.provider.deliver(email.clone()).await, all_busy());
    assert_eq!(relay.refusals.load(SeqCst), 1, "it has not waited for a probe");
    relay.provider.connections.put_back(busy);
    assert_eq!(relay.provider.deliver(email).await.name(), "accepted");
}

#[tokio::test]
async fn every_connection_is_kept_for_the_next_email() {
    let relay = LimitedRelay::start(SLOTS, TOO_MANY).await;
    for is_reuse_expected in [false, true] {
        for connection in try_join_all((0..SLOTS).map(|_| relay.take(LONG))).await.unwrap() {
            assert_eq!(connection.is_reused, is_reuse_expected);
            relay.provider.connections.put_back(connection);
        }
    }
}

#[tokio::test]
async fn idle_connection_is_closed_without_a_further_email() {
    let relay = LimitedRelay::start(1, TOO_MANY).await;
    let pool = &relay.provider.connections;
    pool.put_back(relay.take(LONG).await.unwrap());
    tokio::time::pause();
    sleep(2 * IDLE_FOR_MAX).await;
    assert!(pool.state().idle.is_empty());
}
