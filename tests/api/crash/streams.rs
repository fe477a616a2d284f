//! The streaming client of the crash test. It numbers its events, respects flow-control credits, and resends unaccepted
//! events first, in order.
//!
//! Sometimes it resends events that are still in flight, on the same stream or after abandoning it, so that a retry
//! races with its first attempt.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use baton_ctl::ClusterConnection;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as EventResult;
use futures::SinkExt;
use futures::channel::mpsc;
use tokio::time::timeout;
use tonic::{Status, Streaming};

use super::client::{CrashClient, PAUSE};

/// The most batches of one stream, so that some streams end before a kill and others with it.
const BATCHES_MAX: usize = 30;

/// Longer than a node may take to answer every event that it received.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);

/// The server is gone.
struct Disconnected;

/// One stream.
struct Session {
    requests: mpsc::Sender<pb::IngestStreamRequest>,
    responses: Streaming<pb::IngestStreamResponse>,
    /// The number of the last event sent.
    sent: u64,
    /// Every event up to this number is answered.
    acknowledged: u64,
    /// Events up to this number may be sent.
    granted: u64,
    /// Events without a response yet, in order.
    in_flight: VecDeque<pb::Event>,
    /// Events that the node did not accept, in order.
    refused: Vec<pb::Event>,
}

/// Streams until the connection is gone.
pub(super) async fn run(client: &mut CrashClient, connection: &ClusterConnection) {
    while let Ok(mut session) = Session::open(connection).await {
        let batches = 1 + client.rng.below(BATCHES_MAX);
        let sent = session.send(client, batches).await;
        let sent = match sent {
            Ok(()) if client.rng.once_in(2) => session.close(client).await,
            // The stream is given up in the middle.
            sent => sent,
        };
        session.requeue(client);
        if sent.is_err() {
            return;
        }
    }
}

/// Streams what is left until all of it is acknowledged.
pub(super) async fn finish(client: &mut CrashClient, connection: &ClusterConnection) {
    let finishing = async {
        while !client.retry_queue.is_empty() {
            let mut session = Session::open(connection).await.unwrap();
            let sent = session.send(client, 1).await;
            assert!(
                sent.is_ok() && session.close(client).await.is_ok(),
                "the stream failed although the node was not killed"
            );
            session.requeue(client);
        }
    };
    timeout(RESPONSE_TIMEOUT, finishing).await.expect("a running node accepts all events in time");
}

impl Session {
    /// Opens a stream; the first response grants the first credits.
    async fn open(connection: &ClusterConnection) -> Result<Self, Status> {
        let (requests, stream) = mpsc::channel(1);
        let responses = connection.events().ingest_stream(stream).await?.into_inner();
        let under_way = VecDeque::new();
        let refused = Vec::new();
        Ok(Self { requests, responses, sent: 0, acknowledged: 0, granted: 0, in_flight: under_way, refused })
    }

    async fn send(&mut self, client: &mut CrashClient, batches: usize) -> Result<(), Disconnected> {
        for _ in 0..batches {
            // New events must not overtake what is to be sent again.
            if !self.refused.is_empty() {
                self.wait_for_responses(client).await?;
                self.requeue(client);
            }
            let batch = client.batch();
            self.send_batch(client, &batch).await?;
            if client.rng.once_in(4) {
                self.send_batch(client, &batch).await?;
            }
            if let Ok(gone) = timeout(PAUSE, self.listen(client)).await {
                return Err(gone);
            }
        }
        Ok(())
    }

    async fn send_batch(&mut self, client: &mut CrashClient, batch: &[pb::Event]) -> Result<(), Disconnected> {
        let last = self.sent + batch.len() as u64;
        // From here on, the node may have accepted these even if the stream fails.
        self.in_flight.extend(batch.iter().cloned());
        while self.granted < last {
            self.receive(client).await?;
        }
        let request = pb::IngestStreamRequest { workspace: 0, first_sequence: self.sent + 1, events: batch.to_vec() };
        self.sent = last;
        self.requests.send(request).await.map_err(|_| Disconnected)
    }

    /// Handles responses until the stream ends.
    async fn listen(&mut self, client: &mut CrashClient) -> Disconnected {
        loop {
            if let Err(gone) = self.receive(client).await {
                return gone;
            }
        }
    }

    async fn wait_for_responses(&mut self, client: &mut CrashClient) -> Result<(), Disconnected> {
        while self.acknowledged < self.sent {
            self.receive(client).await?;
        }
        Ok(())
    }

    /// Closes the stream gracefully, so that every event gets a response.
    async fn close(&mut self, client: &mut CrashClient) -> Result<(), Disconnected> {
        self.requests.close_channel();
        self.wait_for_responses(client).await?;
        match self.responses.message().await {
            Ok(None) => Ok(()),
            Ok(Some(response)) => panic!("everything was answered, and then came {response:?}"),
            Err(_) => Err(Disconnected),
        }
    }

    /// Waits for one response.
    async fn receive(&mut self, client: &mut CrashClient) -> Result<(), Disconnected> {
        match timeout(RESPONSE_TIMEOUT, self.responses.message()).await.expect("every event is answered in time") {
            Ok(Some(response)) => {
                self.handle_response(response, client);
                Ok(())
            }
            Ok(None) | Err(_) => Err(Disconnected),
        }
    }

    fn handle_response(&mut self, response: pb::IngestStreamResponse, client: &mut CrashClient) {
        let pb::IngestStreamResponse { acknowledged_sequence, not_accepted, credits, hints: _, warned: _ } = response;
        let answered = self.acknowledged + 1..=acknowledged_sequence;
        assert!(acknowledged_sequence <= self.sent, "{acknowledged_sequence} is answered and was not sent");
        let mut not_accepted: BTreeMap<u64, EventResult> = not_accepted
            .into_iter()
            .map(|reported| (reported.sequence, reported.result.unwrap().result.unwrap()))
            .collect();
        for number in answered {
            let event = self.in_flight.pop_front().unwrap();
            match not_accepted.remove(&number) {
                None | Some(EventResult::Duplicate(_)) => client.acknowledge(&event),
                Some(EventResult::Retry(_) | EventResult::Unknown(_)) => self.refused.push(event),
                Some(other) => panic!("{other:?} for {event:?}"),
            }
        }
        assert!(not_accepted.is_empty(), "told too early, too late or twice: {not_accepted:?}");
        self.acknowledged = acknowledged_sequence;
        self.granted = acknowledged_sequence + u64::from(credits);
    }

    /// Puts refused and in-flight events at the front of the client's retry queue.
    fn requeue(&mut self, client: &mut CrashClient) {
        let left: Vec<pb::Event> = self.refused.drain(..).chain(self.in_flight.drain(..)).collect();
        for event in left.into_iter().rev() {
            client.retry_queue.push_front(event);
        }
    }
}
