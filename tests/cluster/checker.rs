//! Checks after a cluster has recovered that the clients' acknowledgements, the nodes' timelines and the sink's
//! messages agree.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use baton_client::{Answer, Client};
use baton_model::ids::Epoch;
use baton_providers::sink::{HttpSink, SinkReceipt};
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use futures::future::join_all;
use jiff::{SignedDuration, Timestamp};
use serde_json::Value;
use tests::enrolments;
use tests::timeline::FullTimeline;
use tests::waiting::eventually;

use crate::load::{FinishedLoad, LoadClient, RetryStyle, event};

/// How wrong the time of a decision may be.
const CLOCK_ERROR_MAX: SignedDuration = SignedDuration::from_millis(500);

/// Accumulates the sends and events of all phases of a test.
#[derive(Debug, Default)]
pub(crate) struct ConsistencyChecker {
    /// The customer of each send, by send id.
    sends: BTreeMap<String, String>,
    /// The customer of each stored event, by message id.
    events: BTreeMap<String, String>,
}

/// The counts of one phase: a fault under load.
#[derive(Debug, Clone, Default)]
pub(crate) struct PhaseReport {
    acknowledged: usize,
    /// The errors that clients with default retries got for events and reads.
    pub(crate) failures: Vec<String>,
    /// How often a client with a short timeout gave up.
    gave_up: usize,
    enrolments: usize,
    attempts: u64,
    /// Attempts that arrived after one of a newer epoch.
    pub(crate) late: usize,
    /// Reads and writes of registers, and how many of them never ended.
    operations: (usize, usize),
}

impl ConsistencyChecker {
    /// Asserts that each acknowledged event is stored once, any other at most once, and that each had its expected
    /// effects. Also checks that the registers are linearizable.
    pub(crate) async fn check_phase(
        &mut self,
        cluster: &Client,
        hook: &HttpSink,
        loaded: &FinishedLoad,
    ) -> PhaseReport {
        let mut outcome = PhaseReport::default();
        let mut decided = BTreeSet::new();
        for client in &loaded.clients {
            let mut customers = Vec::new();
            for (customer, sent) in &client.sent {
                // A customer need not exist unless one of their events was acknowledged.
                if sent.iter().any(|id| client.acknowledged.contains(id)) || !is_unknown(cluster, customer).await {
                    customers.push((customer, sent));
                }
            }
            let timelines = join_all(customers.iter().map(|(customer, _)| settled(cluster, customer))).await;
            for ((customer, sent), timeline) in customers.into_iter().zip(timelines) {
                check_times(customer, &timeline, loaded.began);
                self.check_events(client, customer, sent, &timeline);
                check_duplicates(cluster, client, customer, sent).await;
                let events = timeline.message_ids().count();
                for send in enrolments::verify(customer, &timeline, events) {
                    let other = self.sends.insert(send.clone(), customer.clone());
                    assert_eq!(other, None, "{customer}: send {send} was decided twice");
                    decided.insert(send);
                }
                outcome.enrolments += events;
            }
            outcome.acknowledged += client.acknowledged.len();
            match client.retry_style {
                RetryStyle::Patient => outcome.failures.extend(client.failures.iter().cloned()),
                RetryStyle::Impatient => outcome.gave_up += client.failures.len(),
            }
        }
        outcome.failures.extend(loaded.reader.failures.iter().cloned());
        for register in &loaded.registers {
            let (operations, open) = register.assert_linearizable();
            outcome.operations.0 += operations;
            outcome.operations.1 += open;
        }
        self.check_arrivals(hook, &decided, &mut outcome);
        outcome
    }

    /// The sink received exactly what was decided in all phases.
    pub(crate) fn check_sink(&self, hook: &HttpSink) {
        let received: BTreeSet<String> = hook.receipts().send_ids().iter().map(ToString::to_string).collect();
        let decided: BTreeSet<String> = self.sends.keys().cloned().collect();
        let unexpected: Vec<&String> = received.difference(&decided).collect();
        let missing: Vec<&String> = decided.difference(&received).collect();
        assert!(unexpected.is_empty() && missing.is_empty(), "arrived: {unexpected:?}; did not: {missing:?}");
        assert_eq!(decided.len(), self.events.len(), "each event led to one message");
    }

    fn check_events(&mut self, client: &LoadClient, customer: &str, sent: &[String], timeline: &FullTimeline) {
        let there: Vec<&str> = timeline.message_ids().collect();
        for message_id in &there {
            assert!(sent.iter().any(|id| id == message_id), "{message_id} of {customer} was never sent");
            let other = self.events.insert((*message_id).to_owned(), customer.to_owned());
            assert_eq!(other, None, "{message_id} of {customer} is there twice");
        }
        for message_id in sent.iter().filter(|id| client.acknowledged.contains(*id)) {
            let is_there = self.events.contains_key(message_id);
            assert!(is_there, "{message_id} of {customer} was acknowledged and is missing");
        }
        if client.retry_style == RetryStyle::Patient && client.failures.is_empty() {
            assert_eq!(there, *sent, "{customer}: a patient client's events keep their order");
        }
    }

    /// Each send arrived under one id, each attempt had a permit of its own.
    fn check_arrivals(&self, hook: &HttpSink, decided: &BTreeSet<String>, outcome: &mut PhaseReport) {
        let receipts = hook.receipts();
        let arrived: BTreeMap<String, SinkReceipt> =
            receipts.send_ids().into_iter().filter_map(|id| Some((id.to_string(), receipts.get(id)?))).collect();
        let mut notes = BTreeSet::new();
        for send in decided {
            let receipt = arrived.get(send).unwrap_or_else(|| panic!("{send} of {} never arrived", self.sends[send]));
            let body: Value = serde_json::from_slice(receipt.body.as_ref().unwrap()).unwrap();
            let note = body["data"]["message"]["body"].as_str().unwrap().to_owned();
            assert_eq!(self.events.get(&note), self.sends.get(send), "{send} says {note}");
            assert_eq!(body["data"]["customer_id"].as_str(), self.sends.get(send).map(String::as_str), "{send}");
            let permits: BTreeSet<&(Epoch, u32)> = receipt.permits.iter().collect();
            assert_eq!(permits.len(), receipt.permits.len(), "{send}: a permit was used twice: {:?}", receipt.permits);
            outcome.late += receipt.permits.windows(2).filter(|two| two[1].0 < two[0].0).count();
            outcome.attempts += receipt.attempts;
            assert!(notes.insert(note), "{send} arrived under two ids");
        }
    }
}

async fn is_unknown(cluster: &Client, customer: &str) -> bool {
    let request = pb::GetCustomerRequest { customer_id: customer.to_owned(), ..Default::default() };
    let get = cluster.ask_about(customer, request, async |node, request| node.customers().get(request).await);
    get.await.is_err_and(|status| status.code() == tonic::Code::NotFound)
}

/// Waits until the customer has no pending work, and returns their timeline.
pub(crate) async fn settled(cluster: &Client, customer: &str) -> FullTimeline {
    let request = pb::GetCustomerRequest { customer_id: customer.to_owned(), ..Default::default() };
    eventually(&format!("{customer} has nothing left to wait for"), async || {
        let get =
            cluster.ask_about(customer, request.clone(), async |node, request| node.customers().get(request).await);
        let customer = get.await.ok()?;
        (customer.enrolments.is_empty() && customer.pending_messages.is_empty()).then_some(())
    })
    .await;
    read_timeline(cluster, customer).await
}

/// Reads the customer's current timeline.
pub(crate) async fn read_timeline(cluster: &Client, customer: &str) -> FullTimeline {
    FullTimeline::read(customer, async |request| {
        let page = cluster.ask_about(customer, request, async |node, request| node.customers().timeline(request).await);
        page.await.unwrap()
    })
    .await
}

/// Everything was decided between the beginning of the load and now.
fn check_times(customer: &str, timeline: &FullTimeline, began: Timestamp) {
    let earliest = began - CLOCK_ERROR_MAX;
    let latest = now() + CLOCK_ERROR_MAX;
    for record in timeline.records() {
        let at = instant::from_pb(record.at.unwrap()).unwrap();
        assert!(
            earliest <= at && at <= latest,
            "{customer}: {} was decided at {at}, {began} was the first",
            record.verdict
        );
    }
}

/// The clock of this machine, which those of the nodes are compared with.
#[expect(clippy::disallowed_methods, reason = "the real time is the reference for the nodes' clocks")]
pub(crate) fn now() -> Timestamp {
    Timestamp::now()
}

/// Asserts that resent acknowledged events are reported as duplicates.
async fn check_duplicates(cluster: &Client, client: &LoadClient, customer: &str, sent: &[String]) {
    let acknowledged = sent.iter().filter(|id| client.acknowledged.contains(*id));
    let resent: Vec<pb::Event> = acknowledged.map(|message_id| event(customer, message_id)).collect();
    for (event, answer) in resent.iter().zip(cluster.ingest(resent.clone()).await) {
        assert!(matches!(answer, Answer::Duplicate), "{}: {answer:?}", event.message_id);
    }
}

impl fmt::Display for PhaseReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { acknowledged, failures, gave_up, enrolments, attempts, late, operations } = self;
        write!(f, "{acknowledged} events acknowledged, {} given back, {gave_up} given up; ", failures.len())?;
        write!(f, "{enrolments} enrolments, timers and sends in {attempts} attempts, {late} late; ")?;
        write!(f, "{} operations of registers, {} open", operations.0, operations.1)
    }
}
