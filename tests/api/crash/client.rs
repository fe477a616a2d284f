//! A client for crash tests, which records the events that it sent, those that were acknowledged, and those to resend.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use baton_ctl::ClusterConnection;
use baton_testkit::seeded::SimRng;
use baton_wire::pb::v1 as pb;
use serde_json::json;

use super::{EVENTS, batches, streams};
use crate::harness::{identify, track};

/// Events of one batch.
pub(super) const BATCH: usize = 6;

/// The customers of one client; few, so that several events of one are in a batch.
const CUSTOMERS: usize = 8;

/// Between two batches, so that 20 rounds are a few thousand events.
pub(super) const PAUSE: Duration = Duration::from_millis(20);

/// The message id with which each customer is introduced.
pub(super) const INTRODUCTION: &str = "introduction";

/// How a client sends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SendMode {
    /// Batches. Part is sent twice at once; part of what was not acknowledged is never sent again.
    Batches,
    /// A stream, over which everything is sent until it is acknowledged, each customer's events in order.
    Stream,
}

/// One client with its own customers. It numbers its events from 1.
pub(super) struct CrashClient {
    name: String,
    pub(super) mode: SendMode,
    pub(super) rng: SimRng,
    last: usize,
    /// The numbers of each customer's events that the node may have stored, in the order of their first attempts.
    pub(super) sent: BTreeMap<String, Vec<usize>>,
    /// The message ids that were answered `accepted` or `duplicate`.
    acknowledged: BTreeSet<String>,
    /// What to send again, before anything new.
    pub(super) retry_queue: VecDeque<pb::Event>,
}

impl CrashClient {
    pub(super) fn new(number: usize, mode: SendMode, seed: usize) -> Self {
        let name = format!("client-{number}");
        let customers = (0..CUSTOMERS).map(|customer| (format!("{name}-customer-{customer}"), Vec::new())).collect();
        Self {
            name,
            mode,
            rng: SimRng::new(u64::try_from(seed + number + 1).unwrap()),
            last: 0,
            sent: customers,
            acknowledged: BTreeSet::new(),
            retry_queue: VecDeque::new(),
        }
    }

    /// Returns the events that give each customer an address.
    pub(super) fn introductions(&self) -> Vec<pb::Event> {
        let introduce =
            |customer: &String| identify(customer, INTRODUCTION, &json!({"email": format!("{customer}@shop.example")}));
        self.sent.keys().map(introduce).collect()
    }

    /// Sends until the connection is gone.
    pub(super) async fn run(mut self, connection: ClusterConnection, another: ClusterConnection) -> Self {
        match self.mode {
            SendMode::Batches => batches::run(&mut self, &connection, &another).await,
            SendMode::Stream => streams::run(&mut self, &connection).await,
        }
        self
    }

    /// Finishes sending, after the last kill.
    pub(super) async fn finish(&mut self, connection: &ClusterConnection) {
        match self.mode {
            SendMode::Batches => {}
            SendMode::Stream => streams::finish(self, connection).await,
        }
    }

    /// Builds the event with this number. Its name selects the channel of the resulting message, and its message id
    /// becomes the text.
    pub(super) fn event(&self, customer: &str, number: usize) -> pb::Event {
        let message_id = self.message_id(number);
        let note = json!({"note": message_id});
        track(customer, &message_id, EVENTS[number % EVENTS.len()], &note)
    }

    pub(super) fn message_id(&self, number: usize) -> String {
        format!("{}-event-{number}", self.name)
    }

    /// Returns the next batch: retries first, then new events.
    pub(super) fn batch(&mut self) -> Vec<pb::Event> {
        let mut batch: Vec<pb::Event> = self.retry_queue.drain(..self.retry_queue.len().min(BATCH)).collect();
        while batch.len() < BATCH {
            self.last += 1;
            let customer = format!("{}-customer-{}", self.name, self.rng.below(CUSTOMERS));
            batch.push(self.event(&customer, self.last));
            self.sent.entry(customer).or_default().push(self.last);
        }
        batch
    }

    /// The event was answered `accepted` or `duplicate`.
    pub(super) fn acknowledge(&mut self, event: &pb::Event) {
        self.acknowledged.insert(event.message_id.clone());
    }

    pub(super) fn is_acknowledged(&self, message_id: &str) -> bool {
        self.acknowledged.contains(message_id)
    }
}
