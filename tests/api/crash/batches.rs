//! A client that sends batches, some of them twice at once, as one does whose first try seems lost.

use baton_ctl::ClusterConnection;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as EventResult;
use tonic::Status;

use super::client::{CrashClient, PAUSE};
use crate::harness::ingest;

/// Sends until the connection is gone.
pub(super) async fn run(client: &mut CrashClient, connection: &ClusterConnection, another: &ClusterConnection) {
    loop {
        let batch = client.batch();
        // Two tries in flight at once: whichever is acknowledged, the events must be there once.
        let answers = if client.rng.once_in(3) {
            tokio::join!(ingest(connection, batch.clone()), ingest(another, batch.clone()))
        } else {
            (ingest(connection, batch.clone()).await, Ok(Vec::new()))
        };
        let alive = answers.0.is_ok() && answers.1.is_ok();
        for answers in [answers.0, answers.1] {
            remember(client, &batch, answers);
        }
        keep_for_later(client, batch);
        if !alive {
            return;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

fn remember(client: &mut CrashClient, batch: &[pb::Event], answers: Result<Vec<EventResult>, Status>) {
    for (event, answer) in batch.iter().zip(answers.unwrap_or_default()) {
        match answer {
            EventResult::Accepted(_) | EventResult::Duplicate(_) => client.acknowledge(event),
            EventResult::Retry(_) | EventResult::Unknown(_) => {}
            EventResult::Rejected(rejected) => panic!("{rejected:?}"),
        }
    }
}

/// Half of what was not acknowledged is sent again.
fn keep_for_later(client: &mut CrashClient, batch: Vec<pb::Event>) {
    for event in batch {
        if !client.is_acknowledged(&event.message_id) && client.rng.once_in(2) {
            client.retry_queue.push_back(event);
        }
    }
}
