//! NATS `JetStream`. A stream is one partition, and its sequence numbers are the offsets.
//!
//! Each reading has a durable consumer of its own, which replaces those before it: one that was taken over would deliver what was not
//! acknowledged late, and out of order. It also has a client of its own, because a message that the client cannot parse ends the
//! connection.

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
use consumers::Consumers;
use futures::FutureExt;
use futures::future::BoxFuture;
use partition::NatsPartition;
use tokio::sync::{Mutex, OnceCell};

use self::partition::Losses;
use self::single_messages::SingleMessages;
use crate::ANSWER_MAX;

/// Messages that are delivered and not acknowledged: those that are being taken, the fetch before them, and some ahead. The
/// server, the account or the stream may allow fewer.
const UNACKNOWLEDGED_MAX: usize = 4 * FETCH_RECORDS_MAX;

/// After this time the server delivers a message again, which ends the reading.
const ACKNOWLEDGE_WITHIN: Duration = Duration::from_hours(1);

/// What is asked for ahead, unless single messages may be larger.
const AHEAD_BYTES: usize = 4 << 20;

/// How often the server says that it is there while no message comes.
const HEARTBEAT: Duration = Duration::from_secs(5);

/// One cluster.
pub(crate) struct Nats {
    connection: BrokerConnection,
    /// For questions about streams. Once it was connected it connects again by itself.
    client: OnceCell<Client>,

    losses: Mutex<BTreeMap<SourceId, Arc<Losses>>>,
}

impl Nats {
    pub(crate) fn new(connection: BrokerConnection) -> Self {
        Self { connection, client: OnceCell::new(), losses: Mutex::default() }
    }

    async fn connect(&self) -> Result<Client, BrokerError> {
        let BrokerConnection { servers, tls, login, .. } = self.connection.clone();
        let options = ConnectOptions::new().name("baton").connection_timeout(ANSWER_MAX).require_tls(tls.is_some());
        let mut options = match login {
            BrokerLogin::Anonymous => options,
            BrokerLogin::Password { user, password, .. } => options.user_and_password(user, password),
            BrokerLogin::Token(token) => options.token(token),
            BrokerLogin::Credentials(file) => {
                options.credentials_file(&file).await.map_err(|error| failed(file.display(), error))?
            }
        };
        let tls = tls.unwrap_or_default();
        if let Some(authority) = tls.ca_file {
            options = options.add_root_certificates(authority);
        }
        if let Some((certificate, key)) = tls.identity {
            options = options.add_client_certificate(certificate, key);
        }
        options.connect(servers.clone()).await.map_err(|error| failed(servers.join(", "), error))
    }

    /// The stream as it is now.
    async fn stream(&self, name: &str) -> Result<Stream, BrokerError> {
        get_stream(self.client.get_or_try_init(|| self.connect()).await?, name).await
    }

    async fn begin(&self, reading: ReaderSpec) -> Result<Box<dyn BrokerPartition>, BrokerError> {
        let client = self.connect().await?;
        let stream = get_stream(&client, &reading.topic).await?;
        // A work queue has one consumer, which begins at its oldest message. Other streams may forget what no consumer waits for.
        let is_queue = stream.cached_info().config.retention == RetentionPolicy::WorkQueue;
        let losses = Arc::clone(self.losses.lock().await.entry(reading.source.clone()).or_default());
        if losses.is_repeated.swap(false, Ordering::Relaxed) {
            return Ok(Box::new(SingleMessages::new(client, stream, reading.from, is_queue)));
        }
        let known = Consumers::of(&stream, &reading).await?;
        let predecessors = known.predecessors(&stream, &reading).await?;
        if is_queue {
            predecessors.delete_abandoned(&stream, &reading).await?;
            consumers::delete(&stream, &known.earlier).await?;
        }
        let unique: String = client.new_inbox().chars().rev().take_while(char::is_ascii_alphanumeric).take(8).collect();
        let from = DeliverPolicy::ByStartSequence { start_sequence: reading.from };
        let config = pull::Config {
            durable_name: Some(format!("{}-{}-{unique}", reading.reader_name(), reading.epoch)),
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
        let consumer = consumer.map_err(|error| failed("cannot create a consumer", error))?;
        if !is_queue {
            consumers::delete(&stream, &known.earlier).await?;
        }
        let bytes = AHEAD_BYTES.max(2 * client.server_info().max_payload);
        let limit = |count: i64| usize::try_from(count).ok().filter(|count| *count > 0).unwrap_or(usize::MAX);
        let granted = &consumer.cached_info().config;
        let batch = FETCH_RECORDS_MAX.min(limit(granted.max_batch));
        let window = limit(granted.max_ack_pending);
        let asked = consumer.stream().max_bytes_per_batch(bytes).max_messages_per_batch(batch);
        let messages =
            asked.heartbeat(HEARTBEAT).messages().await.map_err(|error| failed("cannot request messages", error))?;

        let mut partition = NatsPartition::new(client, stream.clone(), messages, reading.from, window, losses);
        partition.background.spawn(predecessors.delete_when_abandoned(stream, reading));
        Ok(Box::new(partition))
    }
}

impl Broker for Nats {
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

    fn open(&self, reading: ReaderSpec) -> BoxFuture<'_, Result<Box<dyn BrokerPartition>, BrokerError>> {
        self.begin(reading).boxed()
    }
}

async fn get_stream(client: &Client, name: &str) -> Result<Stream, BrokerError> {
    let mut context = jetstream::new(client.clone());
    context.set_timeout(ANSWER_MAX);
    context.get_stream(name).await.map_err(|error| match error.kind() {
        GetStreamErrorKind::JetStream(said) if said.error_code() == ErrorCode::STREAM_NOT_FOUND => {
            BrokerError(format!("stream `{name}` does not exist"))
        }
        _ => failed(format_args!("stream `{name}`"), error),
    })
}

/// A stream that never had a message begins at 0, and its first one is 1.
fn extent(state: &State) -> Range<u64> {
    state.first_sequence.max(1)..state.last_sequence + 1
}

/// The first or else the last message. The state of a stream has their times, so Baton needs no permission to get single messages.
fn sample(state: &State, from: u64) -> Option<RecordStamp> {
    let ends = [(state.first_sequence, state.first_timestamp), (state.last_sequence, state.last_timestamp)];
    let (offset, time) = ends.into_iter().find(|(offset, _)| state.messages > 0 && *offset >= from)?;
    let millis = i64::try_from(time.unix_timestamp_nanos() / 1_000_000).ok().filter(|millis| *millis > 0)?;
    Some(RecordStamp { offset, millis })
}

fn is_over_limit(error: &ConsumerError) -> bool {
    matches!(error.kind(), ConsumerErrorKind::JetStream(said) if said.error_code() == ErrorCode::CONSUMER_MAX_PENDING_ACK_EXCESS)
}

fn failed(what: impl Display, error: impl Display) -> BrokerError {
    BrokerError(format!("{what}: {error}"))
}

/// Identifies a message, however it was read.
fn record_name(stream: &str, sequence: u64, nanos: i128) -> String {
    format!("{stream}:{sequence}@{}", nanos / 1_000_000)
}
