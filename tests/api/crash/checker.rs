//! Checks after the last restart that the clients' acknowledgements, the node's timelines and the sinks' messages
//! agree.

use std::collections::{BTreeMap, BTreeSet};

use baton_ctl::ClusterConnection;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as EventResult;
use tests::enrolments;

use super::arrivals::SinkMessages;
use super::client::{CrashClient, INTRODUCTION, SendMode};
use crate::harness::{FullTimeline, NodeProcess, eventually, ingest, read_timeline};

/// Fewer events than may wait for one customer at a time.
const QUEUED_MAX: usize = 50;

/// The totals of the checks so far.
#[derive(Default)]
pub(super) struct CrashChecker {
    acknowledged: usize,
    unacknowledged: usize,
    enrolments: usize,
    /// The customer of each send, by send id.
    sends: BTreeMap<String, String>,
    /// The customer of each stored event, by message id.
    events: BTreeMap<String, String>,
    attempts: u64,
}

impl CrashChecker {
    /// Asserts that each acknowledged event is stored once, any other at most once, and that each had its expected
    /// effects.
    pub(super) async fn check_client(&mut self, node: &NodeProcess, client: &CrashClient) {
        for (customer, sent) in &client.sent {
            self.check_duplicates(node.connection(), client, customer).await;
            settled(node.connection(), customer).await;
            let timeline = read_timeline(node.connection(), customer).await;
            let mut there: Vec<&str> = timeline.message_ids().collect();
            assert_eq!(there.remove(0), INTRODUCTION, "{customer} was introduced first");
            let sent_ids: Vec<String> = sent.iter().map(|number| client.message_id(*number)).collect();
            for message_id in &there {
                assert!(sent_ids.iter().any(|id| id == message_id), "{message_id} of {customer} was never sent");
                let other = self.events.insert((*message_id).to_owned(), customer.clone());
                assert_eq!(other, None, "{message_id} of {customer} is there twice");
            }
            let (acknowledged, other): (Vec<_>, Vec<_>) = sent_ids.iter().partition(|id| client.is_acknowledged(id));
            for message_id in &acknowledged {
                let is_there = self.events.contains_key(*message_id);
                assert!(is_there, "{message_id} of {customer} was acknowledged and is missing");
            }
            if client.mode == SendMode::Stream {
                assert_eq!(there, sent_ids, "{customer}: a stream keeps the order and loses nothing");
            }
            self.acknowledged += acknowledged.len();
            self.unacknowledged += other.len();
            self.check_decisions(customer, &timeline, there.len());
        }
    }

    /// Asserts that resent acknowledged events are reported as duplicates.
    async fn check_duplicates(&mut self, connection: &ClusterConnection, client: &CrashClient, customer: &str) {
        let acknowledged =
            client.sent[customer].iter().filter(|number| client.is_acknowledged(&client.message_id(**number)));
        let resent: Vec<pb::Event> = acknowledged.map(|number| client.event(customer, *number)).collect();
        for resent in resent.chunks(QUEUED_MAX) {
            for (event, answer) in resent.iter().zip(ingest(connection, resent.to_vec()).await.unwrap()) {
                assert!(matches!(answer, EventResult::Duplicate(_)), "{}: {answer:?}", event.message_id);
            }
        }
    }

    fn check_decisions(&mut self, customer: &str, timeline: &FullTimeline, events: usize) {
        for send in enrolments::verify(customer, timeline, events) {
            let other = self.sends.insert(send.clone(), customer.to_owned());
            assert_eq!(other, None, "{customer}: send {send} was decided twice");
        }
        self.enrolments += events;
    }

    /// The sinks received exactly the sends that were decided, each to its customer; each event's under one id.
    pub(super) fn check_arrivals(&mut self, arrivals: &SinkMessages) {
        let received: BTreeSet<&String> = arrivals.by_send.keys().collect();
        let decided: BTreeSet<&String> = self.sends.keys().collect();
        assert_eq!(received, decided, "the sends that arrived are those that were decided");
        let mut notes = BTreeSet::new();
        for (send, arrival) in &arrivals.by_send {
            assert!(notes.insert(&arrival.note), "{} arrived under a second id, {send}", arrival.note);
            let customer = &self.sends[send];
            assert_eq!(self.events.get(&arrival.note), Some(customer), "{send}");
            assert!(
                arrival.customer.as_ref().is_none_or(|recipient| recipient == customer),
                "{send}: {:?}",
                arrival.customer
            );
        }
        assert_eq!(notes.len(), self.events.len(), "each event led to a message");
        self.attempts = arrivals.attempts;
    }

    /// Asserts that the run did enough work and that kills interrupted some of it. Returns a summary line.
    pub(super) fn check_coverage(&self, enrolments_min: usize) -> String {
        let Self { acknowledged, unacknowledged, enrolments, attempts, sends, .. } = self;
        let summary = format!(
            "{acknowledged} events acknowledged, {unacknowledged} not; {enrolments} enrolments, {} sends in {attempts} attempts",
            sends.len()
        );
        let is_enough = *enrolments >= enrolments_min && *unacknowledged > 0 && *attempts > sends.len() as u64;
        assert!(is_enough, "too little happened: {summary}");
        summary
    }
}

/// Waits until nothing is left to happen to a customer.
async fn settled(connection: &ClusterConnection, customer: &str) {
    let request =
        pb::GetCustomerRequest { workspace: 0, customer_id: customer.to_owned(), stale: false, overview: false };
    eventually(&format!("{customer} has nothing left to wait for"), async || {
        let customer = connection.customers().get(request.clone()).await.unwrap().into_inner();
        (customer.enrolments.is_empty() && customer.pending_messages.is_empty()).then_some(())
    })
    .await;
}
