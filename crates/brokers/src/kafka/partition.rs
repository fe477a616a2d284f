//! Reads one Kafka partition on a thread that stays one fetch ahead, and ends when its receiver is dropped.

use std::thread;
use std::time::Duration;

use baton_model::source::{RecordStamp, SourcePayload};
use baton_ports::broker::{
    BrokerError, BrokerPartition, FETCH_BYTES_MAX, FETCH_RECORDS_MAX, FetchedRecords, ReaderSpec,
};
use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use jiff::Timestamp;
use rdkafka::consumer::Consumer as _;
use rdkafka::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use rdkafka::message::{BorrowedMessage, Headers};
use rdkafka::{ClientConfig, Message as _, Offset, TopicPartitionList};
use tokio::sync::mpsc;

use super::client::KafkaClient;
use crate::{FETCH_WAIT, RESPONSE_TIMEOUT};

struct KafkaPartition(mpsc::Receiver<Result<FetchedRecords, BrokerError>>);

pub(super) fn open(config: ClientConfig, spec: ReaderSpec) -> Result<Box<dyn BrokerPartition>, BrokerError> {
    let (sender, fetches) = mpsc::channel(1);
    let read = move || {
        let read = KafkaClient::new(&config)
            .and_then(|client| read(&client, &spec, &sender).map_err(|error| client.explain(&spec.topic, &error)));
        if let Err(error) = read {
            // The receiver may have been dropped.
            let _ = sender.blocking_send(Err(error));
        }
    };
    thread::Builder::new().name("kafka".to_owned()).spawn(read).map_err(|error| BrokerError(error.to_string()))?;
    Ok(Box::new(KafkaPartition(fetches)))
}

impl BrokerPartition for KafkaPartition {
    fn fetch(&mut self) -> BoxFuture<'_, Result<FetchedRecords, BrokerError>> {
        let ended = || Err(BrokerError("the Kafka reader thread has stopped".to_owned()));
        self.0.recv().map(move |fetched| fetched.unwrap_or_else(ended)).boxed()
    }

    /// Does nothing, because Kafka's retention does not depend on consumers.
    fn acknowledge(&mut self, _: u64) -> BoxFuture<'_, Result<(), BrokerError>> {
        futures::future::ok(()).boxed()
    }
}

/// The first record at or after an offset. The client must report the end of the partition.
pub(super) fn first_record(
    client: &KafkaClient,
    topic: &str,
    partition: u32,
    from: u64,
) -> KafkaResult<Option<RecordStamp>> {
    assign(client, topic, partition, from)?;
    for _ in 0..RESPONSE_TIMEOUT.as_millis() / FETCH_WAIT.as_millis() {
        match client.consumer.poll(FETCH_WAIT) {
            Some(Ok(message)) => return Ok(Some(record(&message).stamp())),
            Some(Err(KafkaError::PartitionEOF(_))) => return Ok(None),
            Some(Err(error)) if !is_transient(&error) => return Err(error),
            Some(Err(_)) | None => {}
        }
    }
    Err(KafkaError::MessageConsumption(RDKafkaErrorCode::OperationTimedOut))
}

fn assign(client: &KafkaClient, topic: &str, partition: u32, from: u64) -> KafkaResult<()> {
    let mut assigned = TopicPartitionList::new();
    assigned.add_partition_offset(topic, partition.cast_signed(), Offset::Offset(from.cast_signed()))?;
    client.consumer.assign(&assigned)
}

fn read(
    client: &KafkaClient,
    spec: &ReaderSpec,
    sender: &mpsc::Sender<Result<FetchedRecords, BrokerError>>,
) -> KafkaResult<()> {
    assign(client, &spec.topic, spec.partition, spec.from)?;
    let mut next = spec.from;
    let mut was_interrupted = false;
    loop {
        let records = fetch(client, &mut was_interrupted)?;
        let has_reconnected = !records.is_empty() && std::mem::take(&mut was_interrupted);
        // The consumer's position also advances past transaction markers and aborted records.
        let position = || Some(client.consumer.position().ok()?.elements().first()?.offset());
        next = match (records.last(), records.is_empty().then(position).flatten()) {
            (Some(last), _) => last.offset + 1,
            (None, Some(Offset::Offset(position))) => next.max(position.cast_unsigned()),
            (None, _) => next,
        };
        if sender.blocking_send(Ok(FetchedRecords { records, next, has_reconnected })).is_err() {
            return Ok(());
        }
    }
}

/// Returns the available records, waiting briefly for the first.
fn fetch(client: &KafkaClient, was_interrupted: &mut bool) -> KafkaResult<Vec<SourcePayload>> {
    let mut records = Vec::new();
    let mut bytes = 0;
    while records.len() < FETCH_RECORDS_MAX && bytes < FETCH_BYTES_MAX {
        match client.consumer.poll(if records.is_empty() { FETCH_WAIT } else { Duration::ZERO }) {
            None => break,
            Some(Ok(message)) => {
                let record = record(&message);
                bytes += record.body.len() + record.headers.values().map(String::len).sum::<usize>();
                records.push(record);
            }
            Some(Err(error)) if is_transient(&error) => {
                *was_interrupted |= error.rdkafka_error_code() != Some(RDKafkaErrorCode::GroupAuthorizationFailed);
            }
            Some(Err(error)) => return Err(error),
        }
    }
    Ok(records)
}

/// Whether an error can be ignored: librdkafka reconnects by itself, to another broker if necessary, and the consumer
/// group is not used.
fn is_transient(error: &KafkaError) -> bool {
    use RDKafkaErrorCode::{BrokerTransportFailure, GroupAuthorizationFailed, Resolve};
    matches!(error, KafkaError::MessageConsumption(BrokerTransportFailure | Resolve | GroupAuthorizationFailed))
}

fn record(message: &BorrowedMessage<'_>) -> SourcePayload {
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    let headers =
        message.headers().into_iter().flat_map(|headers| (0..headers.count()).filter_map(|at| headers.try_get(at)));
    let headers = headers.filter_map(|header| Some((header.key.to_ascii_lowercase(), text(header.value?))));
    let millis = message.timestamp().to_millis().filter(|millis| *millis > 0);
    SourcePayload {
        offset: message.offset().cast_unsigned(),
        name: format!("{}:{}:{}@{}", message.topic(), message.partition(), message.offset(), millis.unwrap_or(0)),
        at: millis.and_then(|millis| Timestamp::from_millisecond(millis).ok()),
        headers: headers.collect(),
        key: message.key().map(text),
        body: Bytes::copy_from_slice(message.payload().unwrap_or_default()),
    }
}
