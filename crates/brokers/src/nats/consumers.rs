//! Finds and deletes the NATS consumers that a new reader replaces. Their names are
//! `baton-CLUSTER-SOURCE-EPOCH-UNIQUE`.
//!
//! A restored cluster also replaces the consumer of the cluster that made the backup, which would otherwise block a
//! work queue, or retain every message of a stream with interest retention. A cluster's *predecessors* are the clusters
//! that had a consumer before its own first one. Its consumer's description lists them until they are gone, so that
//! later clusters are left alone. Another cluster's consumer is never deleted while it is in use.

use std::collections::BTreeSet;
use std::time::Duration;

use async_nats::jetstream::consumer::Info;
use async_nats::jetstream::stream::Stream;
use baton_ports::broker::{BrokerError, ReaderSpec};
use futures::TryStreamExt;
use tokio::time::sleep;

use super::broker_error;

/// A consumer of another cluster is abandoned if it shows no activity in so many checks. Together they outlast a
/// failover.
const IDLE_CHECKS: usize = 6;
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// The wait before consumers of predecessors that were in use are checked again.
const CHECK_AGAIN_AFTER: Duration = Duration::from_secs(10);

/// The prefix of a consumer's description, which the predecessors follow.
const REPLACES: &str = "replaces clusters:";

/// The consumers that a stream has for one source.
pub(super) struct SourceConsumers {
    /// The consumers of this cluster's earlier readers.
    pub(super) earlier: Vec<String>,
    /// All others, as `(cluster, consumer name)`.
    others: Vec<(String, String)>,
}

/// The clusters that this one replaces, and that still have a consumer.
#[derive(Default)]
pub(super) struct PredecessorClusters(BTreeSet<String>);

impl SourceConsumers {
    pub(super) async fn list(stream: &Stream, spec: &ReaderSpec) -> Result<Self, BrokerError> {
        let names: Vec<String> =
            stream.consumer_names().try_collect().await.map_err(|error| broker_error("consumers", error))?;
        let mut earlier = Vec::new();
        let mut others = Vec::new();
        for name in names {
            match cluster_and_epoch(&name, spec.source.as_str()) {
                Some((cluster, epoch)) if cluster == spec.cluster && epoch <= spec.epoch.0 => earlier.push(name),
                Some((cluster, _)) => others.push((cluster.to_owned(), name)),
                None => {}
            }
        }
        Ok(Self { earlier, others })
    }

    pub(super) async fn predecessors(
        &self,
        stream: &Stream,
        spec: &ReaderSpec,
    ) -> Result<PredecessorClusters, BrokerError> {
        if !spec.is_restored || self.others.is_empty() {
            return Ok(PredecessorClusters::default());
        }
        let mut clusters: BTreeSet<String> = self.others.iter().map(|(cluster, _)| cluster.clone()).collect();
        if let Some(own) = self.earlier.first() {
            let described = info(stream, own).await?.config.description.unwrap_or_default();
            clusters.retain(|cluster| described.split(' ').any(|word| word == cluster));
        }
        Ok(PredecessorClusters(clusters))
    }
}

impl PredecessorClusters {
    /// The description of a new consumer.
    pub(super) fn description(&self) -> Option<String> {
        (!self.0.is_empty()).then(|| self.0.iter().fold(REPLACES.to_owned(), |text, cluster| text + " " + cluster))
    }

    /// Deletes the predecessors' unused consumers. Returns whether none remain.
    pub(super) async fn delete_abandoned(&self, stream: &Stream, spec: &ReaderSpec) -> Result<bool, BrokerError> {
        if self.0.is_empty() {
            return Ok(true);
        }
        let others = SourceConsumers::list(stream, spec).await?.others;
        let mut are_gone = true;
        for (_, name) in others.into_iter().filter(|(cluster, _)| self.0.contains(cluster)) {
            if is_abandoned(stream, &name).await? {
                tracing::info!(consumer = name, "deleting a NATS consumer from before the restore");
                delete(stream, &[name]).await?;
            } else {
                are_gone = false;
            }
        }
        Ok(are_gone)
    }

    /// Deletes the predecessors' consumers as they become unused, until none remain.
    pub(super) async fn delete_when_abandoned(self, stream: Stream, spec: ReaderSpec) {
        loop {
            match self.delete_abandoned(&stream, &spec).await {
                Ok(true) => return,
                Ok(false) => {}
                Err(error) => tracing::warn!(%error, "cannot delete a NATS consumer from before the restore"),
            }
            sleep(CHECK_AGAIN_AFTER).await;
        }
    }
}

/// Deletes all consumers that a cluster has for a source.
pub(super) async fn delete_own(stream: &Stream, cluster: &str, source: &str) -> Result<(), BrokerError> {
    let mut names: Vec<String> =
        stream.consumer_names().try_collect().await.map_err(|error| broker_error("consumers", error))?;
    names.retain(|name| cluster_and_epoch(name, source).is_some_and(|(owner, _)| owner == cluster));
    delete(stream, &names).await
}

pub(super) async fn delete(stream: &Stream, consumers: &[String]) -> Result<(), BrokerError> {
    for name in consumers {
        stream
            .delete_consumer(name)
            .await
            .map_err(|error| broker_error(format_args!("cannot delete consumer `{name}`"), error))?;
    }
    Ok(())
}

/// Parses a consumer's name. Returns `None` if it does not belong to `source`.
fn cluster_and_epoch<'a>(name: &'a str, source: &str) -> Option<(&'a str, u64)> {
    let (cluster, rest) = name.strip_prefix("baton-")?.split_at_checked(8)?;
    let (epoch, unique) = rest.strip_prefix('-')?.strip_prefix(source)?.strip_prefix('-')?.split_once('-')?;
    Some((cluster, epoch.parse().ok().filter(|_| !unique.contains('-'))?))
}

async fn is_abandoned(stream: &Stream, name: &str) -> Result<bool, BrokerError> {
    let mut before = None;
    for _ in 0..IDLE_CHECKS {
        if before.is_some() {
            sleep(CHECK_EVERY).await;
        }
        let info = info(stream, name).await?;
        let position = (info.delivered.consumer_sequence, info.ack_floor.consumer_sequence);
        if info.num_waiting > 0 || *before.get_or_insert(position) != position {
            return Ok(false);
        }
    }
    Ok(true)
}

async fn info(stream: &Stream, name: &str) -> Result<Info, BrokerError> {
    stream.consumer_info(name).await.map_err(|error| broker_error(format_args!("consumer `{name}`"), error))
}
