//! A fake node for the server to call. An event's name selects its result: for example, `busy` gives
//! `retry: customer_busy`.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use baton_model::ids::{Epoch, Seq, ShardId};
use baton_model::reason::{Reason, ReasonCode};
use baton_ports::events::{DecisionPosition, EventIngester, EventOutcome, IngestEvent, ParkedEventPolicy, RetryReason};
use baton_ports::readiness::{Readiness, ReadinessBlocker};
use futures::FutureExt;
use futures::future::BoxFuture;

use crate::observer::RpcObserver;
use crate::peer::join::JoinRequest;

/// Fakes a node's event ingestion, readiness and metrics, and records the calls that it receives.
#[derive(Default)]
pub(crate) struct FakeNode {
    /// The message ids of each ingested batch.
    pub(super) batches: Mutex<Vec<Vec<String>>>,
    /// The event metrics that were reported, as `(result, count)`.
    pub(super) event_counts: Mutex<Vec<(&'static str, u64)>>,
    /// The call metrics that were reported, as `(method, gRPC code)`.
    pub(super) calls: Mutex<Vec<(String, &'static str)>>,
    /// The requests to join the cluster that this node handled.
    pub(super) joins: Mutex<Vec<JoinRequest>>,
    /// How many calls about a customer this node handled itself.
    pub(super) customer_calls: AtomicUsize,
    /// When set, the node reports that it is not ready, and fails queries over its shards.
    pub(super) not_ready: AtomicBool,
}

fn result_for(event: &IngestEvent) -> EventOutcome {
    let retry = |reason| EventOutcome::Retry { reason, after: Duration::from_millis(250) };
    match event.event.name.as_str() {
        "repeat" => EventOutcome::Duplicate(None),
        "old" => EventOutcome::Rejected { reason: Reason::new(ReasonCode::TooOld, "400 d"), field: None },
        "busy" => retry(RetryReason::CustomerBusy),
        "lost" => EventOutcome::Unknown,
        _ => EventOutcome::Accepted(DecisionPosition { shard: ShardId(3), epoch: Epoch(2), seq: Seq(1) }.into()),
    }
}

impl EventIngester for FakeNode {
    fn ingest(&self, events: Vec<IngestEvent>, _: ParkedEventPolicy) -> BoxFuture<'_, Vec<EventOutcome>> {
        let ids = events.iter().map(|event| event.event.message_id.to_string()).collect();
        self.batches.lock().unwrap().push(ids);
        async move {
            if events.iter().any(|event| event.event.name.as_str() == "hang") {
                std::future::pending::<()>().await;
            }
            events.iter().map(result_for).collect()
        }
        .boxed()
    }
}

impl Readiness for FakeNode {
    fn blockers(&self) -> Vec<ReadinessBlocker> {
        let blocker = ReadinessBlocker { reason: "shards_without_leader", detail: "shard 3".to_owned() };
        if self.not_ready.load(Ordering::SeqCst) { vec![blocker] } else { Vec::new() }
    }
}

impl RpcObserver for FakeNode {
    fn record_events(&self, result: &'static str, count: u64) {
        self.event_counts.lock().unwrap().push((result, count));
    }

    fn record_call(&self, method: &str, code: &'static str, _duration: Duration) {
        self.calls.lock().unwrap().push((method.to_owned(), code));
    }
}
