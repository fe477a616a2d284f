//! The NATS `JetStream` implementation of `Broker`. A stream is one partition, and its sequence numbers are the
//! offsets.
//!
//! Each reader creates its own durable consumer and replaces earlier ones, because a reused consumer would redeliver
//! unacknowledged messages late and out of order. It also has its own client, because a message that the client cannot
//! parse closes the connection.

mod consumers;
mod partition;
mod single_messages;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use async_nats::jetstream::consumer::{AckPolicy, DeliverPolicy, pull};
use async_nats::jetstream::context::GetStreamErrorKind;
use async_nats::jetstream::stream::{ConsumerError, ConsumerErrorKind, RetentionPolicy, State, Stream};
use async_nats::jetstream::{self, ErrorCode};
use async_nats::{Client, ConnectOptions};
use baton_model::source::RecordStamp;
use baton_model::text_id::SourceId;
use baton_ports::broker::{
    Broker, BrokerConnection, BrokerError, BrokerLogin, BrokerPartition, FETCH_RECORDS_MAX, ReaderSpec,
};
use consumers::SourceConsumers;
use futures::FutureExt;
use futures::future::BoxFuture;
use partition::NatsPartition;
use tokio::sync::{Mutex, OnceCell};

use self::partition::DisconnectTracker;
use self::single_messages::SingleMessageReader;
use crate::RESPONSE_TIMEOUT;

/// The limit of unacknowledged messages, which covers the current fetch, the previous one and some prefetching. The
/// server, account or stream may allow fewer.
const UNACKNOWLEDGED_MAX: usize = 4 * FETCH_RECORDS_MAX;

/// After this time the server redelivers a message, which stops the reader.
const ACKNOWLEDGE_WITHIN: Duration = Duration::from_hours(1);

/// How many bytes are prefetched, unless a single message may be larger.
const PREFETCH_BYTES: usize = 4 << 20;

/// The interval of the server's idle heartbeats.
const HEARTBEAT: Duration = Duration::from_secs(5);

/// A connection to one NATS cluster.
pub(crate) struct NatsBroker {
    connection: BrokerConnection,
    /// The client for queries about streams. Once connected, it reconnects by itself.
    client: OnceCell<Client>,

    disconnects: Mutex<BTreeMap<SourceId, Arc<DisconnectTracker>>>,
}

impl NatsBroker {
    pub(crate) fn new(connection: BrokerConnection) -> Self {
        Self { connection, client: OnceCell::new(), disconnects: Mutex::default() }
    }

    async fn connect(&self) -> Result<Client, BrokerError> {
        let BrokerConnection { servers, tls, login, .. } = self.connection.clone();
        let options =
            ConnectOptions::new().name("baton").connection_timeout(RESPONSE_TIMEOUT).require_tls(tls.is_some());
        let mut options = match login {
            BrokerLogin::Anonymous => options,
            BrokerLogin::Password { user, password, .. } => options.user_and_password(user, password),
            BrokerLogin::Token(token) => options.token(token),
            BrokerLogin::Credentials(file) => {
                options.credentials_file(&file).await.map_err(|error| broker_error(file.display(), error))?
            }
        };
        let tls = tls.unwrap_or_default();
        if let Some(authority) = tls.ca_file {
            options = options.add_root_certificates(authority);
        }
        if let Some((certificate, key)) = tls.identity {
            options = options.add_client_certificate(certificate, key);
        }
        options.connect(servers.clone()).await.map_err(|error| broker_error(servers.join(", "), error))
    }

    /// Fetches the current state of a stream.
    async fn stream(&self, name: &str) -> Result<Stream, BrokerError> {
        get_stream(self.client.get_or_try_init(|| self.connect()).await?, name).await
    }

    async fn open_reader(&self, spec: ReaderSpec) -> Result<Box<dyn BrokerPartition>, BrokerError> {
        let client = self.connect().await?;
        let stream = get_stream(&client, &spec.topic).await?;
        // A work queue allows one consumer, which starts at its oldest message. Other streams may discard messages that
        // no consumer waits for.
        let is_queue = stream.cached_info().config.retention == RetentionPolicy::WorkQueue;
        let disconnects = Arc::clone(self.disconnects.lock().await.entry(spec.source.clone()).or_default());
        if disconnects.is_repeated.swap(false, Ordering::Relaxed) {
            return Ok(Box::new(SingleMessageReader::new(client, stream, spec.from, is_queue)));
        }
        let known = SourceConsumers::list(&stream, &spec).await?;
        let predecessors = known.predecessors(&stream, &spec).await?;
        if is_queue {
            predecessors.delete_abandoned(&stream, &spec).await?;
            consumers::delete(&stream, &known.earlier).await?;
        }
        let unique: String = client.new_inbox().chars().rev().take_while(char::is_ascii_alphanumeric).take(8).collect();
        let from = DeliverPolicy::ByStartSequence { start_sequence: spec.from };
        let config = pull::Config {
            durable_name: Some(format!("{}-{}-{unique}", spec.reader_name(), spec.epoch)),
            description: predecessors.description(),
            deliver_policy: if is_queue { DeliverPolicy::All } else { from },
            ack_policy: AckPolicy::Explicit,
            ack_wait: ACKNOWLEDGE_WITHIN,
            max_ack_pending: i64::try_from(UNACKNOWLEDGED_MAX).unwrap_or(i64::MAX),
            ..pull::Config::default()
        };
        let consumer = match stream.create_consumer(config.clone()).await {
            // For 0 the server chooses a number within all its limits.
            Err(error) if is_over_limit(&error) => {
                stream.create_consumer(pull::Config { max_ack_pending: 0, ..config }).await
            }
            created => created,
        };
        let consumer = consumer.map_err(|error| broker_error("cannot create a consumer", error))?;
        if !is_queue {
            consumers::delete(&stream, &known.earlier).await?;
        }
        let bytes = PREFETCH_BYTES.max(2 * client.server_info().max_payload);
        let limit = |count: i64| usize::try_from(count).ok().filter(|count| *count > 0).unwrap_or(usize::MAX);
        let granted = &consumer.cached_info().config;
        let batch = FETCH_RECORDS_MAX.min(limit(granted.max_batch));
        let window = limit(granted.max_ack_pending);
        let builder = consumer.stream().max_bytes_per_batch(bytes).max_messages_per_batch(batch);
        let messages = builder
            .heartbeat(HEARTBEAT)
            .messages()
            .await
            .map_err(|error| broker_error("cannot request messages", error))?;

        let mut partition = NatsPartition::new(client, stream.clone(), messages, spec.from, window, disconnects);
        if !spec.is_catching_up {
            partition.background.spawn(predecessors.delete_when_abandoned(stream, spec));
        }
        Ok(Box::new(partition))
    }
}

impl Broker for NatsBroker {
    fn partitions(&self, topic: &str) -> BoxFuture<'_, Result<u32, BrokerError>> {
        let name = topic.to_owned();
        async move { self.stream(&name).await.map(|_| 1) }.boxed()
    }

    fn offset_range(&self, topic: &str, _: u32) -> BoxFuture<'_, Result<Range<u64>, BrokerError>> {
        let name = topic.to_owned();
        async move { Ok(extent(&self.stream(&name).await?.cached_info().state)) }.boxed()
    }

    fn sample(&self, topic: &str, _: u32, from: u64) -> BoxFuture<'_, Result<Option<RecordStamp>, BrokerError>> {
        let name = topic.to_owned();
        async move { Ok(sample(&self.stream(&name).await?.cached_info().state, from)) }.boxed()
    }

    fn deletes_skipped(&self, topic: &str) -> BoxFuture<'_, Result<bool, BrokerError>> {
        let name = topic.to_owned();
        async move {
            let stream = self.stream(&name).await?;
            let info = stream.cached_info();
            Ok(info.config.retention == RetentionPolicy::WorkQueue && info.state.messages > 0)
        }
        .boxed()
    }

    fn release<'a>(
        &'a self,
        topic: &'a str,
        cluster: &'a str,
        source: &'a SourceId,
    ) -> BoxFuture<'a, Result<(), BrokerError>> {
        async move { consumers::delete_own(&self.stream(topic).await?, cluster, source.as_str()).await }.boxed()
    }

    fn open(&self, spec: ReaderSpec) -> BoxFuture<'_, Result<Box<dyn BrokerPartition>, BrokerError>> {
        self.open_reader(spec).boxed()
    }
}

async fn get_stream(client: &Client, name: &str) -> Result<Stream, BrokerError> {
    let mut context = jetstream::new(client.clone());
    context.set_timeout(RESPONSE_TIMEOUT);
    context.get_stream(name).await.map_err(|error| match error.kind() {
        GetStreamErrorKind::JetStream(cause) if cause.error_code() == ErrorCode::STREAM_NOT_FOUND => {
            BrokerError(format!("stream `{name}` does not exist"))
        }
        _ => broker_error(format_args!("stream `{name}`"), error),
    })
}

/// Returns the stream's offsets. A stream that never had a message reports 0 as its start, although its first message
/// will be 1.
fn extent(state: &State) -> Range<u64> {
    state.first_sequence.max(1)..state.last_sequence + 1
}

/// Samples the first or else the last message. The stream's state has their times, so Baton needs no permission to get
/// single messages.
fn sample(state: &State, from: u64) -> Option<RecordStamp> {
    let ends = [(state.first_sequence, state.first_timestamp), (state.last_sequence, state.last_timestamp)];
    let (offset, time) = ends.into_iter().find(|(offset, _)| state.messages > 0 && *offset >= from)?;
    let millis = i64::try_from(time.unix_timestamp_nanos() / 1_000_000).ok().filter(|millis| *millis > 0)?;
    Some(RecordStamp { offset, millis })
}

fn is_over_limit(error: &ConsumerError) -> bool {
    matches!(
        error.kind(),
        ConsumerErrorKind::JetStream(cause) if cause.error_code() == ErrorCode::CONSUMER_MAX_PENDING_ACK_EXCESS
    )
}

fn broker_error(what: impl Display, error: impl Display) -> BrokerError {
    BrokerError(format!("{what}: {error}"))
}

/// Identifies a message, however it was read.
fn record_name(stream: &str, sequence: u64, nanos: i128) -> String {
    format!("{stream}:{sequence}@{}", nanos / 1_000_000)
}
