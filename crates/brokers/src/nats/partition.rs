//! The messages of one consumer, each acknowledged once it is not needed again.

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

use super::{extent, failed};
use crate::FETCH_WAIT;

pub(super) struct NatsPartition {
    stream: Stream,
    messages: pull::Stream,
    /// The sequence number that is expected.
    next: u64,
    /// How many were delivered. The server counts, too: where it has more, one was lost on its way.
    delivered: u64,
    unacknowledged: VecDeque<(u64, Acker)>,
    /// The server delivers nothing while so many are unacknowledged.
    window: usize,
    client: Client,
    /// How often the client had connected when the reading began.
    connects: u64,

    losses: Arc<Losses>,
    /// Tasks that end with the reading.
    pub(super) background: JoinSet<()>,
}

/// The connections that a source has lost.
#[derive(Default)]
pub(super) struct Losses {
    /// The sequence number that it expected the last time.
    last_at: AtomicU64,
    /// It was the same before, so a message may be the cause.
    pub(super) is_repeated: AtomicBool,
}

impl NatsPartition {
    pub(super) fn new(
        client: Client,
        stream: Stream,
        messages: pull::Stream,
        from: u64,
        window: usize,
        losses: Arc<Losses>,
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
            losses,
            background,
        }
    }

    async fn fetch_some(&mut self) -> Result<FetchedRecords, BrokerError> {
        let mut records = Vec::new();
        let mut bytes = 0;
        let expected = self.next;
        // The client drops its connection when it cannot parse a message, and tells no reader.
        if self.client.statistics().connects.load(Ordering::Relaxed) != self.connects {
            let is_repeated = self.losses.last_at.swap(self.next, Ordering::Relaxed) == self.next;
            self.losses.is_repeated.store(is_repeated, Ordering::Relaxed);
            return Err(BrokerError("the connection was lost".to_owned()));
        }
        // An empty fetch makes the reader acknowledge what it has.
        let is_full = self.unacknowledged.len() >= self.window;
        let mut coming = if is_full { None } else { timeout(FETCH_WAIT, self.messages.next()).await.ok() };
        while let Some(message) = coming.take() {
            let message = message.ok_or_else(|| BrokerError("the consumer has stopped".to_owned()))?;
            if let Some(record) = self.take(message.map_err(|error| failed("cannot receive messages", error))?)? {
                bytes += record.body.len();
                records.push(record);
            }
            if records.len() < FETCH_RECORDS_MAX && bytes < FETCH_BYTES_MAX {
                coming = unconstrained(self.messages.next()).now_or_never();
            }
        }
        // Single messages may be deleted. Where the stream begins behind a gap, they were lost to its limits.
        let after_gap = records.iter().zip(expected..).position(|(record, expected)| record.offset != expected);
        if let Some(place) = after_gap {
            let info = self.stream.get_info().await.map_err(|error| failed("cannot query the stream", error))?;
            if extent(&info.state).start > expected + place as u64 {
                return Err(BrokerError("messages were removed from the stream before they were read".to_owned()));
            }
        }

        Ok(FetchedRecords { records, next: self.next, has_reconnected: false })
    }

    /// The record of a message; `None` for one of a work queue that was taken before and not acknowledged.
    fn take(&mut self, message: Message) -> Result<Option<SourcePayload>, BrokerError> {
        let info = message.info().map_err(|error| failed("received a message without stream metadata", error))?;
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
                acker.ack().await.map_err(|error| failed("cannot acknowledge a message", error))?;
            }
            Ok(())
        };
        acknowledge.boxed()
    }
}
