//! A client that sends events for its own customers, and records which were acknowledged.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use baton_client::{Answer, Client, ClientConfig};
use baton_testkit::seeded::SimRng;
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::events::track;
use tokio::sync::watch;

use super::cluster;
use super::progress::AckCounter;
use crate::fixture::EVENT;

/// Events of one batch.
const BATCH: usize = 3;

/// The customers of one client; few, so that several events of one are in a batch, and enough that every shard has
/// some.
const CUSTOMERS: usize = 6;

/// Between two batches, so that three nodes on two slow cores have time left for elections.
const PAUSE: Duration = Duration::from_millis(80);

/// How long an impatient client tries.
const IMPATIENT_TIMEOUT: Duration = Duration::from_millis(700);

/// How a client sends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RetryStyle {
    /// Uses the client's defaults, and resends every unacknowledged event in order.
    Patient,
    /// Times out early, and resends only some unacknowledged events. It also sends some batches twice concurrently, as
    /// if the first attempt seemed lost.
    Impatient,
}

/// One client. It numbers its events from 1.
pub(crate) struct LoadClient {
    name: String,
    pub(crate) retry_style: RetryStyle,
    rng: SimRng,
    last: usize,
    /// The message ids of each customer's events that the cluster may have stored, in the order of their first
    /// attempts.
    pub(crate) sent: BTreeMap<String, Vec<String>>,
    /// The message ids that were answered `accepted` or `duplicate`.
    pub(crate) acknowledged: BTreeSet<String>,
    /// The errors of events that were not accepted before the client gave up.
    pub(crate) failures: Vec<String>,
    retry_queue: VecDeque<pb::Event>,
    progress: Arc<AckCounter>,
}

impl LoadClient {
    pub(super) fn new(load: &str, number: usize, retry_style: RetryStyle) -> Self {
        let name = format!("{load}-client-{number}");
        Self {
            sent: (0..CUSTOMERS).map(|customer| (format!("{name}-customer-{customer}"), Vec::new())).collect(),
            name,
            retry_style,
            rng: SimRng::new(u64::try_from(number).unwrap() + 1),
            last: 0,
            acknowledged: BTreeSet::new(),
            failures: Vec::new(),
            retry_queue: VecDeque::new(),
            progress: Arc::default(),
        }
    }

    pub(super) fn progress(&self) -> Arc<AckCounter> {
        Arc::clone(&self.progress)
    }

    /// Sends until it is told to stop.
    pub(super) async fn run(mut self, endpoints: Vec<String>, stop: watch::Receiver<bool>) -> Self {
        let patience = match self.retry_style {
            RetryStyle::Patient => ClientConfig::GIVE_UP_AFTER,
            RetryStyle::Impatient => IMPATIENT_TIMEOUT,
        };
        let one = cluster(endpoints.clone(), patience);
        let other = cluster(endpoints, patience);
        while !*stop.borrow() {
            let batch = self.batch();
            if self.retry_style == RetryStyle::Impatient && self.rng.once_in(3) {
                let (one, other) = tokio::join!(one.ingest(batch.clone()), other.ingest(batch.clone()));
                self.remember(&batch, one);
                self.remember(&batch, other);
            } else {
                let answers = one.ingest(batch.clone()).await;
                self.remember(&batch, answers);
            }
            self.keep_for_later(batch);
            super::pause(PAUSE).await;
        }
        self
    }

    /// Sends a patient client's remaining events, which must be accepted.
    pub(super) async fn finish(&mut self, cluster: &Client) {
        if self.retry_style == RetryStyle::Patient {
            let left: Vec<pb::Event> = self.retry_queue.drain(..).collect();
            let answers = cluster.ingest(left.clone()).await;
            self.remember(&left, answers);
            self.keep_for_later(left);
            assert!(
                self.retry_queue.is_empty(),
                "{}: a healed cluster takes everything: {:?}",
                self.name,
                self.failures
            );
        }
    }

    /// Returns the next batch: retries first, then new events.
    fn batch(&mut self) -> Vec<pb::Event> {
        let mut batch: Vec<pb::Event> = self.retry_queue.drain(..self.retry_queue.len().min(BATCH)).collect();
        while batch.len() < BATCH {
            self.last += 1;
            let customer = format!("{}-customer-{}", self.name, self.rng.below(CUSTOMERS));
            let message_id = format!("{}-event-{}", self.name, self.last);
            batch.push(event(&customer, &message_id));
            self.sent.entry(customer).or_default().push(message_id);
        }
        batch
    }

    fn remember(&mut self, batch: &[pb::Event], answers: Vec<Answer>) {
        for (event, answer) in batch.iter().zip(answers) {
            match answer {
                Answer::Accepted(_) | Answer::Duplicate => {
                    self.acknowledged.insert(event.message_id.clone());
                    self.progress.add(1);
                }
                Answer::Unanswered(reason) => self.failures.push(reason),
                Answer::Refused(status) => self.failures.push(status.to_string()),
                Answer::Rejected(rejected) => panic!("{}: {rejected:?}", event.message_id),
            }
        }
    }

    fn keep_for_later(&mut self, batch: Vec<pb::Event>) {
        let mut kept = Vec::new();
        for event in batch {
            let should_retry = self.retry_style == RetryStyle::Patient || self.rng.once_in(2);
            if !self.acknowledged.contains(&event.message_id) && should_retry {
                kept.push(event);
            }
        }
        for event in kept.into_iter().rev() {
            self.retry_queue.push_front(event);
        }
    }
}

/// Builds an event that causes a timer, and a message whose text is `message_id`.
pub(crate) fn event(customer: &str, message_id: &str) -> pb::Event {
    track(customer, message_id, EVENT, &json!({"note": message_id}))
}
