//! A node whose answers are written in the questions: an event called `busy` is answered `retry: customer_busy`. What it was asked is
//! recorded.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use baton_model::ids::{Epoch, Seq, ShardId};
use baton_model::reason::{Reason, ReasonCode};
use baton_ports::events::{EventAnswer, Events, IngestEvent, Position, RetryReason, WhenParked};
use baton_ports::readiness::{Obstacle, Readiness};
use futures::FutureExt;
use futures::future::BoxFuture;

use crate::observer::Observer;
use crate::peer::join::JoinRequest;

/// The node and what it saw.
#[derive(Default)]
pub(crate) struct Scripted {
    /// The message ids of each batch.
    pub(super) batches: Mutex<Vec<Vec<String>>>,
    /// What the observer was told.
    pub(super) counted: Mutex<Vec<(&'static str, u64)>>,
    /// The calls that it was told of, with their codes.
    pub(super) calls: Mutex<Vec<(String, &'static str)>>,
    /// The nodes that asked to join.
    pub(super) joins: Mutex<Vec<JoinRequest>>,
    /// How often a call about customers was answered here.
    pub(super) got: AtomicUsize,
    /// Something stands in the way of serving, and of answering for its shards.
    pub(super) not_ready: AtomicBool,
}

fn answer(event: &IngestEvent) -> EventAnswer {
    let retry = |reason| EventAnswer::Retry { reason, after: Duration::from_millis(250) };
    match event.event.name.as_str() {
        "repeat" => EventAnswer::Duplicate,
        "old" => EventAnswer::Rejected { reason: Reason::new(ReasonCode::TooOld, "400 d"), field: None },
        "busy" => retry(RetryReason::CustomerBusy),
        "lost" => EventAnswer::Unknown,
        _ => EventAnswer::Accepted(Position { shard: ShardId(3), epoch: Epoch(2), seq: Seq(1) }.into()),
    }
}

impl Events for Scripted {
    fn ingest(&self, events: Vec<IngestEvent>, _: WhenParked) -> BoxFuture<'_, Vec<EventAnswer>> {
        let ids = events.iter().map(|event| event.event.message_id.to_string()).collect();
        self.batches.lock().unwrap().push(ids);
        async move {
            if events.iter().any(|event| event.event.name.as_str() == "hang") {
                std::future::pending::<()>().await;
            }
            events.iter().map(answer).collect()
        }
        .boxed()
    }
}

impl Readiness for Scripted {
    fn obstacles(&self) -> Vec<Obstacle> {
        let obstacle = Obstacle { reason: "shards_without_leader", detail: "shard 3".to_owned() };
        if self.not_ready.load(Ordering::SeqCst) { vec![obstacle] } else { Vec::new() }
    }
}

impl Observer for Scripted {
    fn events(&self, result: &'static str, count: u64) {
        self.counted.lock().unwrap().push((result, count));
    }

    fn call(&self, method: &str, code: &'static str, _took: Duration) {
        self.calls.lock().unwrap().push((method.to_owned(), code));
    }
}
