//! Kafka. Partitions are assigned and no group is joined: who reads what follows from who leads a shard. Only committed records are read.
//!
//! librdkafka blocks, also when a client is dropped: questions are asked on threads for that, and each partition has a thread of its own.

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

use crate::ANSWER_MAX;
use client::Client;

/// One cluster.
pub(crate) struct Kafka {
    config: ClientConfig,
    group: String,
    /// Asks about topics, from the first question on.
    asker: Arc<Mutex<Option<Arc<Client>>>>,
}

impl Kafka {
    /// Fails if librdkafka does not take the settings.
    pub(crate) fn new(connection: &BrokerConnection) -> Result<Self, BrokerError> {
        let config = client::config(connection);
        config.create_native_config().map_err(|error| client::refused(&error))?;
        Ok(Self { config, group: connection.group.clone(), asker: Arc::default() })
    }

    fn ask<T: Send + 'static>(
        &self,
        topic: &str,
        question: impl FnOnce(&Client, &str) -> KafkaResult<T> + Send + 'static,
    ) -> BoxFuture<'_, Result<T, BrokerError>> {
        let config = self.config.clone();
        let asker = Arc::clone(&self.asker);
        let topic = topic.to_owned();
        let ask = move || {
            let client = {
                let mut asker = asker.lock().unwrap_or_else(PoisonError::into_inner);
                let known = asker.take().map_or_else(|| Client::new(&config).map(Arc::new), Ok)?;
                Arc::clone(asker.insert(known))
            };
            client.hear_errors();
            question(&client, &topic).map_err(|error| {
                client.hear_errors();
                client.explain(&topic, &error)
            })
        };
        blocking(ask)
    }
}

impl Broker for Kafka {
    fn partitions(&self, topic: &str) -> BoxFuture<'_, Result<u32, BrokerError>> {
        self.ask(topic, |client, topic| {
            let metadata = client.consumer.fetch_metadata(Some(topic), ANSWER_MAX)?;
            let known = metadata.topics().first();
            if let Some(error) = known.and_then(rdkafka::metadata::MetadataTopic::error) {
                return Err(KafkaError::MetadataFetch(error.into()));
            }
            Ok(u32::try_from(known.map_or(0, |topic| topic.partitions().len())).unwrap_or(u32::MAX))
        })
    }

    fn offset_range(&self, topic: &str, partition: u32) -> BoxFuture<'_, Result<Range<u64>, BrokerError>> {
        self.ask(topic, move |client, topic| {
            let (low, high) = client.consumer.fetch_watermarks(topic, partition.cast_signed(), ANSWER_MAX)?;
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
            let client = Client::new(&config)?;
            partition::first(&client, &topic, partition, from).map_err(|error| client.explain(&topic, &error))
        })
    }

    fn open(&self, reading: ReaderSpec) -> BoxFuture<'_, Result<Box<dyn BrokerPartition>, BrokerError>> {
        let mut config = self.config.clone();
        config.set("group.id", &self.group).set("client.id", reading.reader_name());
        futures::future::ready(partition::open(config, reading)).boxed()
    }
}

fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, BrokerError> + Send + 'static,
) -> BoxFuture<'static, Result<T, BrokerError>> {
    spawn_blocking(work).map(|done| done.unwrap_or_else(|ended| Err(BrokerError(ended.to_string())))).boxed()
}
