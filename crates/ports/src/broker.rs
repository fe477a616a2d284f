//! Brokers that keep records in order under offsets: Kafka, and NATS `JetStream`, whose stream is a topic of one partition.
//!
//! How far a partition is read is for its reader to know. After any error the reader opens it again from there.

mod connection;

use std::ops::Range;

use baton_model::ids::Epoch;
use baton_model::source::{RecordStamp, SourcePayload};
use baton_model::text_id::SourceId;
use futures::future::BoxFuture;

pub use connection::{Connection, Login, Mechanism, Tls};

/// The most records of one fetch: as many events as one call to a shard takes.
pub const FETCH_RECORDS_MAX: usize = 1_000;

/// A fetch ends with the record that brings it to so many bytes.
pub const FETCH_BYTES_MAX: usize = 1 << 20;

/// One configured connection.
pub trait Broker: Send + Sync {
    /// How many partitions a topic has.
    fn partitions(&self, topic: &str) -> BoxFuture<'_, Result<u32, BrokerError>>;

    /// The offsets that a partition has: from its oldest record to the one that comes next.
    fn extent(&self, topic: &str, partition: u32) -> BoxFuture<'_, Result<Range<u64>, BrokerError>>;

    /// A record at or after an offset within the extent, if there is one. It is the first such record if `from` is the start of the
    /// extent, and elsewhere if the broker can tell without consuming anything.
    fn sample(&self, topic: &str, partition: u32, from: u64)
    -> BoxFuture<'_, Result<Option<RecordStamp>, BrokerError>>;

    /// Whether starting at the end of a topic would delete the records that it has.
    fn deletes_skipped(&self, _topic: &str) -> BoxFuture<'_, Result<bool, BrokerError>> {
        Box::pin(async { Ok(false) })
    }

    /// Deletes what the broker stores about a source of a [cluster](Reading::cluster) that no longer reads the topic.
    fn release<'a>(
        &'a self,
        _topic: &'a str,
        _cluster: &'a str,
        _source: &'a SourceId,
    ) -> BoxFuture<'a, Result<(), BrokerError>> {
        Box::pin(async { Ok(()) })
    }

    /// Begins to read.
    fn open(&self, reading: Reading) -> BoxFuture<'_, Result<Box<dyn Partition>, BrokerError>>;
}

/// What is to be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reading {
    /// The last eight characters of the cluster's id.
    pub cluster: String,
    /// The source that reads. It has one reader of a partition at a time.
    pub source: SourceId,
    /// No reader of this source in this cluster had a greater one before.
    pub epoch: Epoch,
    /// The cluster was restored from a backup, so the broker may still have a reader of the cluster that it replaces.
    pub is_restored: bool,
    /// The topic.
    pub topic: String,
    /// Its partition.
    pub partition: u32,
    /// The first offset.
    pub from: u64,
}

impl Reading {
    /// The reader as the broker's tools show it: letters, digits, `-` and `_`.
    pub fn reader(&self) -> String {
        format!("baton-{}-{}", self.cluster, self.source)
    }
}

/// A partition that is being read.
pub trait Partition: Send {
    /// The next records, in order and without leaving one out; none after a short wait.
    fn fetch(&mut self) -> BoxFuture<'_, Result<Fetched, BrokerError>>;

    /// The records before that offset are not needed again.
    fn acknowledge(&mut self, before: u64) -> BoxFuture<'_, Result<(), BrokerError>>;
}

/// Some records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fetched {
    /// In the order of their offsets, which may have gaps.
    pub records: Vec<SourcePayload>,
    /// There is no other record before this offset.
    pub next: u64,
    /// The client has reconnected by itself since the last records, possibly to a recreated topic.
    pub has_reconnected: bool,
}

/// What went wrong, for operators. It has no secret and nothing of a record.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct BrokerError(pub String);
