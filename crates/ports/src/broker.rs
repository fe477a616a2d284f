//! The interface to message brokers that keep records in order under offsets: Kafka and NATS `JetStream`. A NATS stream
//! counts as a topic with one partition.
//!
//! A *source* is a document that turns a topic's records into events. Its reader tracks its own offset, and reopens the
//! partition there after any error.

mod connection;

use std::ops::Range;

use baton_model::ids::Epoch;
use baton_model::source::{RecordStamp, SourcePayload};
use baton_model::text_id::SourceId;
use futures::future::BoxFuture;

pub use connection::{BrokerConnection, BrokerLogin, BrokerTls, SaslMechanism};

/// The most records per fetch, which is also the most events per call to a shard.
pub const FETCH_RECORDS_MAX: usize = 1_000;

/// A fetch ends once its records reach this size.
pub const FETCH_BYTES_MAX: usize = 1 << 20;

/// A configured connection to a broker.
pub trait Broker: Send + Sync {
    /// Returns the number of partitions of a topic.
    fn partitions(&self, topic: &str) -> BoxFuture<'_, Result<u32, BrokerError>>;

    /// Returns a partition's offsets, from its oldest record to the next one to be written.
    fn offset_range(&self, topic: &str, partition: u32) -> BoxFuture<'_, Result<Range<u64>, BrokerError>>;

    /// Identifies a record at or after `from`, which must be within the offset range, if there is one.
    ///
    /// It is the first such record if `from` is the start of the range, or if the broker can find that record without
    /// consuming anything.
    fn sample(&self, topic: &str, partition: u32, from: u64)
    -> BoxFuture<'_, Result<Option<RecordStamp>, BrokerError>>;

    /// Whether starting at the end of a topic would delete the records that it has.
    fn deletes_skipped(&self, _topic: &str) -> BoxFuture<'_, Result<bool, BrokerError>> {
        Box::pin(async { Ok(false) })
    }

    /// Deletes the broker's state for a source of a [cluster](ReaderSpec::cluster) that no longer reads the topic.
    fn release<'a>(
        &'a self,
        _topic: &'a str,
        _cluster: &'a str,
        _source: &'a SourceId,
    ) -> BoxFuture<'a, Result<(), BrokerError>> {
        Box::pin(async { Ok(()) })
    }

    /// Opens a partition for reading.
    fn open(&self, spec: ReaderSpec) -> BoxFuture<'_, Result<Box<dyn BrokerPartition>, BrokerError>>;
}

/// Identifies a reader, its partition and its starting offset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReaderSpec {
    /// The last eight characters of the cluster's id.
    pub cluster: String,
    /// The source that reads. It has one reader of a partition at a time.
    pub source: SourceId,
    /// Orders successive readers: no earlier reader of this source in this cluster had a greater epoch.
    pub epoch: Epoch,
    /// The cluster was restored from a backup, so the broker may still have a reader of the cluster that it replaces.
    pub is_restored: bool,
    /// The restored cluster waits for its release, so the other cluster may only be paused, and still need its reader.
    pub is_catching_up: bool,
    /// The topic.
    pub topic: String,
    /// Its partition.
    pub partition: u32,
    /// The first offset.
    pub from: u64,
}

impl ReaderSpec {
    /// Returns the name that the broker's tools show. It consists of letters, digits, `-` and `_`.
    pub fn reader_name(&self) -> String {
        format!("baton-{}-{}", self.cluster, self.source)
    }
}

/// A partition that is being read.
pub trait BrokerPartition: Send {
    /// Returns the next records in order, skipping none. The batch is empty if none arrive within a short wait.
    fn fetch(&mut self) -> BoxFuture<'_, Result<FetchedRecords, BrokerError>>;

    /// Notifies the broker that the records before the offset `before` are no longer needed.
    fn acknowledge(&mut self, before: u64) -> BoxFuture<'_, Result<(), BrokerError>>;
}

/// The result of one fetch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FetchedRecords {
    /// The records, ordered by offset. Offsets may have gaps.
    pub records: Vec<SourcePayload>,
    /// The offset to continue from. All records before it have been returned.
    pub next: u64,
    /// The client has reconnected by itself since the last records, possibly to a recreated topic.
    pub has_reconnected: bool,
}

/// A broker failure, described for operators. It contains no secrets and no record contents.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct BrokerError(pub String);
