//! Reads the messages of one NATS consumer, and acknowledges each once it is no longer needed.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use async_nats::Client;
use async_nats::jetstream::Message;
use async_nats::jetstream::consumer::pull;
use async_nats::jetstream::message::Acker;
use async_nats::jetstream::stream::Stream;
use baton_model::source::SourcePayload;
use baton_ports::broker::{BrokerError, BrokerPartition, FETCH_BYTES_MAX, FETCH_RECORDS_MAX, FetchedRecords};
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use jiff::Timestamp;
use tokio::task::JoinSet;
use tokio::task::coop::unconstrained;
use tokio::time::timeout;

use super::{broker_error, extent};
use crate::FETCH_WAIT;

pub(super) struct NatsPartition {
    stream: Stream,
    messages: pull::Stream,
    /// The sequence number that is expected.
    next: u64,
    /// The number of messages received. If the server's count is higher, one was lost in transit.
    delivered: u64,
    unacknowledged: VecDeque<(u64, Acker)>,
    /// The server pauses delivery while this many messages are unacknowledged.
    window: usize,
    client: Client,
    /// The client's connection count when this reader started.
    connects: u64,

    disconnects: Arc<DisconnectTracker>,
    /// Tasks that end with this reader.
    pub(super) background: JoinSet<()>,
}

/// Detects that a source repeatedly loses its connection at the same message.
#[derive(Default)]
pub(super) struct DisconnectTracker {
    /// The expected sequence number at the last disconnect.
    last_at: AtomicU64,
    /// Whether the last two disconnects were at the same sequence number, so that a message may be the cause.
    pub(super) is_repeated: AtomicBool,
}

impl NatsPartition {
    pub(super) fn new(
        client: Client,
        stream: Stream,
        messages: pull::Stream,
        from: u64,
        window: usize,
        disconnects: Arc<DisconnectTracker>,
    ) -> Self {
        let connects = client.statistics().connects.load(Ordering::Relaxed);
        let unacknowledged = VecDeque::new();
        let background = JoinSet::new();
        Self {
            stream,
            messages,
            next: from,
            delivered: 0,
            unacknowledged,
            window,
            client,
            connects,
            disconnects,
            background,
        }
    }

    async fn fetch_some(&mut self) -> Result<FetchedRecords, BrokerError> {
        let mut records = Vec::new();
        let mut bytes = 0;
        let expected = self.next;
        // The client silently drops its connection when it cannot parse a message.
        if self.client.statistics().connects.load(Ordering::Relaxed) != self.connects {
            let is_repeated = self.disconnects.last_at.swap(self.next, Ordering::Relaxed) == self.next;
            self.disconnects.is_repeated.store(is_repeated, Ordering::Relaxed);
            return Err(BrokerError("the connection was lost".to_owned()));
        }
        // An empty fetch makes the reader acknowledge what it has.
        let is_full = self.unacknowledged.len() >= self.window;
        let mut coming = if is_full { None } else { timeout(FETCH_WAIT, self.messages.next()).await.ok() };
        while let Some(message) = coming.take() {
            let message = message.ok_or_else(|| BrokerError("the consumer has stopped".to_owned()))?;
            if let Some(record) =
                self.accept_message(message.map_err(|error| broker_error("cannot receive messages", error))?)?
            {
                bytes += record.body.len();
                records.push(record);
            }
            if records.len() < FETCH_RECORDS_MAX && bytes < FETCH_BYTES_MAX {
                coming = unconstrained(self.messages.next()).now_or_never();
            }
        }
        // A gap may come from deleting single messages. If the stream now starts after the gap, its retention limits
        // removed them.
        let after_gap = records.iter().zip(expected..).position(|(record, expected)| record.offset != expected);
        if let Some(index) = after_gap {
            let info = self.stream.get_info().await.map_err(|error| broker_error("cannot query the stream", error))?;
            if extent(&info.state).start > expected + index as u64 {
                return Err(BrokerError("messages were removed from the stream before they were read".to_owned()));
            }
        }

        Ok(FetchedRecords { records, next: self.next, has_reconnected: false })
    }

    /// Converts a message to a record. Returns `None` for a work queue's message that was processed earlier but not
    /// acknowledged.
    fn accept_message(&mut self, message: Message) -> Result<Option<SourcePayload>, BrokerError> {
        let info = message.info().map_err(|error| broker_error("received a message without stream metadata", error))?;
        self.delivered += 1;
        if info.consumer_sequence != self.delivered || info.delivered > 1 {
            return Err(BrokerError("a message was lost in transit".to_owned()));
        }
        let offset = info.stream_sequence;
        let nanos = info.published.unix_timestamp_nanos();
        let name = super::record_name(info.stream, offset, nanos);
        let (message, acker) = message.split();
        self.unacknowledged.push_back((offset, acker));
        if offset < self.next {
            return Ok(None);
        }
        self.next = offset + 1;
        let headers = message.headers.iter().flat_map(async_nats::HeaderMap::iter).map(|(name, values)| {
            let values: Vec<&str> = values.iter().map(async_nats::HeaderValue::as_str).collect();
            (name.to_string().to_ascii_lowercase(), values.join(", "))
        });
        let at = Timestamp::from_nanosecond(nanos).ok();
        let key = Some(message.subject.to_string());
        Ok(Some(SourcePayload { offset, name, at, headers: headers.collect(), key, body: message.payload }))
    }
}

impl BrokerPartition for NatsPartition {
    fn fetch(&mut self) -> BoxFuture<'_, Result<FetchedRecords, BrokerError>> {
        self.fetch_some().boxed()
    }

    fn acknowledge(&mut self, before: u64) -> BoxFuture<'_, Result<(), BrokerError>> {
        let acknowledge = async move {
            while let Some((_, acker)) = self.unacknowledged.pop_front_if(|(offset, _)| *offset < before) {
                acker.ack().await.map_err(|error| broker_error("cannot acknowledge a message", error))?;
            }
            Ok(())
        };
        acknowledge.boxed()
    }
}
