//! A load on an at-most-once channel, which checks that no send is attempted twice while leaders are killed.

use std::collections::BTreeSet;
use std::time::Duration;

use baton_client::{Client, ClientConfig};
use baton_local_cluster::LocalClusterConfig;
use baton_providers::sink::{HttpSink, ScriptedResponse};
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::events::track;
use tests::timeline::FullTimeline;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::checker::settled;
use crate::fixture::{ClusterFixture, add_channel, sink};

/// Every event leads to one message.
const DOCUMENTS: &str = "
kind: Channel
id: once
type: webhook
at_most_once: true
---
kind: Journey
id: by-once
category: transactional
entry: {event: AskedOnce, key: event.properties.note}
reentry: {policy: never, max_concurrent: 1000}
steps:
  - {id: note, message: {channel: once, template: note, vars: {note: context.note}}}
  - {id: done, exit: sent}
";

/// The receiver delays its responses, so that some attempts are in flight whenever a node dies.
const RESPONSE_DELAY: Duration = Duration::from_millis(300);

/// More attempts than there are.
const ATTEMPTS_MAX: usize = 20_000;

/// Customers, and the pause between two events.
const CUSTOMERS: usize = 6;
const PAUSE: Duration = Duration::from_millis(50);

/// Messages that may be sent once, and their receiver.
pub(crate) struct AtMostOnceLoad {
    sink: HttpSink,
    stop: watch::Sender<bool>,
    sending: Option<JoinHandle<()>>,
}

impl AtMostOnceLoad {
    /// A receiver. Give its settings to the nodes, and then [`begin`](Self::begin).
    pub(crate) async fn new() -> Self {
        let sink = sink().await;
        sink.script(std::iter::repeat_n(ScriptedResponse::AcceptAndStall(RESPONSE_DELAY), ATTEMPTS_MAX));
        Self { sink, stop: watch::Sender::new(false), sending: None }
    }

    /// Adds the channel to what all nodes are configured with.
    pub(crate) fn configure(&self, config: &mut LocalClusterConfig) {
        add_channel(config, "once", &self.sink);
    }

    /// Sends events until [`verify`](Self::verify) is called.
    pub(crate) async fn begin(&mut self, fixture: &ClusterFixture) {
        fixture.publish("once.yaml", DOCUMENTS.to_owned()).await;
        let client = Client::connect(ClientConfig::to(fixture.cluster.endpoints())).unwrap();
        let stop = self.stop.subscribe();
        self.sending = Some(tokio::spawn(async move {
            for number in 0.. {
                if *stop.borrow() {
                    return;
                }
                let note = format!("once-{number}");
                // The customer's timeline shows later whether the event was accepted.
                let _ = client.ingest(vec![event(number % CUSTOMERS, &note)]).await;
                tokio::time::sleep(PAUSE).await;
            }
        }));
    }

    /// Each send was attempted once, or never; and some were in flight when their node died.
    pub(crate) async fn verify(mut self, fixture: &ClusterFixture) {
        self.stop.send_replace(true);
        self.sending.take().unwrap().await.unwrap();
        let mut sends = BTreeSet::new();
        let mut unknown_outcomes = 0;
        for number in 0..CUSTOMERS {
            let timeline: FullTimeline = settled(&fixture.client, &customer(number)).await;
            sends.extend(timeline.send_outcomes("released").into_iter().map(|record| record.send.clone()));
            unknown_outcomes += timeline.send_outcomes("unknown").len();
        }
        let receipts = self.sink.receipts();
        for send in receipts.send_ids() {
            let permits = receipts.get(send).unwrap().permits;
            assert_eq!(permits.len(), 1, "{send} was attempted again: {permits:?}");
            assert!(sends.contains(&send.to_string()), "{send} was never decided");
        }
        assert!(unknown_outcomes > 0, "no attempt was in flight when a node died");
        println!(
            "at most once: {} sends, {} arrived, {unknown_outcomes} with an unknown outcome",
            sends.len(),
            receipts.sends()
        );
    }
}

fn customer(number: usize) -> String {
    format!("once-customer-{number}")
}

fn event(number: usize, note: &str) -> pb::Event {
    track(&customer(number), note, "AskedOnce", &json!({"note": note}))
}
