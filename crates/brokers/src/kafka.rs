//! The Kafka implementation of `Broker`. Partitions are assigned directly, without joining a consumer group, because
//! shard leadership determines which node reads them. Only committed records are read.
//!
//! librdkafka blocks, even when a client is dropped, so queries run on blocking threads and each partition has its own
//! thread.

mod client;
mod partition;

use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

use baton_model::source::RecordStamp;
use baton_ports::broker::{Broker, BrokerConnection, BrokerError, BrokerPartition, ReaderSpec};
use futures::FutureExt;
use futures::future::BoxFuture;
use rdkafka::ClientConfig;
use rdkafka::consumer::Consumer as _;
use rdkafka::error::{KafkaError, KafkaResult};
use tokio::task::spawn_blocking;

use crate::RESPONSE_TIMEOUT;
use client::KafkaClient;

/// A connection to one Kafka cluster.
pub(crate) struct KafkaBroker {
    config: ClientConfig,
    group: String,
    /// The client for queries about topics, created on first use.
    metadata_client: Arc<Mutex<Option<Arc<KafkaClient>>>>,
}

impl KafkaBroker {
    /// Fails if librdkafka rejects the settings.
    pub(crate) fn new(connection: &BrokerConnection) -> Result<Self, BrokerError> {
        let config = client::config(connection);
        config.create_native_config().map_err(|error| client::creation_error(&error))?;
        Ok(Self { config, group: connection.group.clone(), metadata_client: Arc::default() })
    }

    fn query<T: Send + 'static>(
        &self,
        topic: &str,
        operation: impl FnOnce(&KafkaClient, &str) -> KafkaResult<T> + Send + 'static,
    ) -> BoxFuture<'_, Result<T, BrokerError>> {
        let config = self.config.clone();
        let metadata_client = Arc::clone(&self.metadata_client);
        let topic = topic.to_owned();
        let ask = move || {
            let client = {
                let mut metadata_client = metadata_client.lock().unwrap_or_else(PoisonError::into_inner);
                let known = metadata_client.take().map_or_else(|| KafkaClient::new(&config).map(Arc::new), Ok)?;
                Arc::clone(metadata_client.insert(known))
            };
            client.drain_errors();
            operation(&client, &topic).map_err(|error| {
                client.drain_errors();
                client.explain(&topic, &error)
            })
        };
        blocking(ask)
    }
}

impl Broker for KafkaBroker {
    fn partitions(&self, topic: &str) -> BoxFuture<'_, Result<u32, BrokerError>> {
        self.query(topic, |client, topic| {
            let metadata = client.consumer.fetch_metadata(Some(topic), RESPONSE_TIMEOUT)?;
            let known = metadata.topics().first();
            if let Some(error) = known.and_then(rdkafka::metadata::MetadataTopic::error) {
                return Err(KafkaError::MetadataFetch(error.into()));
            }
            Ok(u32::try_from(known.map_or(0, |topic| topic.partitions().len())).unwrap_or(u32::MAX))
        })
    }

    fn offset_range(&self, topic: &str, partition: u32) -> BoxFuture<'_, Result<Range<u64>, BrokerError>> {
        self.query(topic, move |client, topic| {
            let (low, high) = client.consumer.fetch_watermarks(topic, partition.cast_signed(), RESPONSE_TIMEOUT)?;
            let known = u64::try_from(low).ok().zip(u64::try_from(high).ok());
            let unknown = KafkaError::MetadataFetch(rdkafka::error::RDKafkaErrorCode::OffsetNotAvailable);
            known.map(|(low, high)| low..high).ok_or(unknown)
        })
    }

    fn sample(
        &self,
        topic: &str,
        partition: u32,
        from: u64,
    ) -> BoxFuture<'_, Result<Option<RecordStamp>, BrokerError>> {
        let mut config = self.config.clone();
        let topic = topic.to_owned();
        config.set("group.id", &self.group).set("enable.partition.eof", "true");
        blocking(move || {
            let client = KafkaClient::new(&config)?;
            partition::first_record(&client, &topic, partition, from).map_err(|error| client.explain(&topic, &error))
        })
    }

    fn open(&self, spec: ReaderSpec) -> BoxFuture<'_, Result<Box<dyn BrokerPartition>, BrokerError>> {
        let mut config = self.config.clone();
        config.set("group.id", &self.group).set("client.id", spec.reader_name());
        futures::future::ready(partition::open(config, spec)).boxed()
    }
}

fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, BrokerError> + Send + 'static,
) -> BoxFuture<'static, Result<T, BrokerError>> {
    spawn_blocking(work).map(|done| done.unwrap_or_else(|ended| Err(BrokerError(ended.to_string())))).boxed()
}
