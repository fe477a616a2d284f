//! The consumers that a new reading replaces. Their names are `baton-CLUSTER-SOURCE-EPOCH-UNIQUE`.
//!
//! A restored cluster also replaces the consumer of the cluster that made the backup, which would block a work queue, and keep every
//! message of a stream with interest retention. It does so only before its first own consumer, and never while the other is in use.

use std::time::Duration;

use async_nats::jetstream::stream::Stream;
use baton_ports::broker::{BrokerError, Reading};
use futures::TryStreamExt;
use tokio::time::sleep;

use super::failed;

/// A consumer of another cluster is abandoned if it shows no activity in so many checks. Together they outlast a failover.
const IDLE_CHECKS: usize = 6;
const CHECK_EVERY: Duration = Duration::from_secs(1);

pub(super) async fn replaced_by(stream: &Stream, reading: &Reading) -> Result<Vec<String>, BrokerError> {
    let names: Vec<String> = stream.consumer_names().try_collect().await.map_err(|error| failed("consumers", error))?;
    let (mut earlier, mut others) = (Vec::new(), Vec::new());
    for name in names {
        match cluster_and_epoch(&name, reading.source.as_str()) {
            Some((cluster, epoch)) if cluster == reading.cluster && epoch <= reading.epoch.0 => earlier.push(name),
            Some(_) => others.push(name),
            None => {}
        }
    }
    if reading.is_restored && earlier.is_empty() {
        for name in others {
            if is_abandoned(stream, &name).await? {
                tracing::info!(consumer = name, "replacing a NATS consumer from before the restore");
                earlier.push(name);
            }
        }
    }
    Ok(earlier)
}

pub(super) async fn delete(stream: &Stream, consumers: &[String]) -> Result<(), BrokerError> {
    for name in consumers {
        stream.delete_consumer(name).await.map_err(|error| failed(format_args!("consumer `{name}` stays"), error))?;
    }
    Ok(())
}

/// `None` for a consumer that is not of that source.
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
        let info =
            stream.consumer_info(name).await.map_err(|error| failed(format_args!("consumer `{name}`"), error))?;
        let position = (info.delivered.consumer_sequence, info.ack_floor.consumer_sequence);
        if info.num_waiting > 0 || *before.get_or_insert(position) != position {
            return Ok(false);
        }
    }
    Ok(true)
}
