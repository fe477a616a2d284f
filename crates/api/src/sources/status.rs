//! Reports the status of event sources on this node, and merges the reports of all nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::source::{PartitionProgress, SkippedItem, SkippedItemKind, SourceCounts};
use baton_model::text_id::SourceId;
use baton_ports::errors::{ClusterError, QueryError};
use baton_ports::record_store::Records;
use baton_rpc::forward::fan_out::NodeResponse;
use baton_rpc::status::RpcError;
use baton_source::{Source, SourceOrigin};
use baton_storage::records;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;

use super::{SourceService, find_source};

/// The stored progress of a partition, and its latest items that did not become events.
type StoredPartition = (PartitionProgress, Vec<SkippedItem>);

impl SourceService {
    /// Returns this node's status of all published sources, or of the source `only` together with its skipped items.
    pub(super) async fn list_here(&self, only: Option<SourceId>) -> Result<pb::ListSourcesResponse, QueryError> {
        let definitions = Arc::clone(self.definitions.newest().current());
        let sources = match &only {
            Some(id) => vec![find_source(&definitions, id)?],
            None => definitions.event_sources.values().collect(),
        };
        let mut stored = BTreeMap::<SourceId, Vec<StoredPartition>>::new();
        for served in self.customers.led().into_iter().filter(|_| !sources.is_empty()) {
            let only = only.clone();
            for rows in served.read_applied(move |rows| read_partitions(rows, only.as_ref())).await? {
                stored.entry(rows.0.partition.source.clone()).or_default().push(rows);
            }
        }
        let status =
            |source: &Arc<Source>| self.status(source, stored.remove(&source.id).unwrap_or_default(), only.is_some());
        Ok(pb::ListSourcesResponse { sources: sources.into_iter().map(status).collect(), missing_nodes: Vec::new() })
    }

    fn status(&self, source: &Source, stored: Vec<StoredPartition>, with_leftovers: bool) -> pb::SourceStatus {
        let node = self.forwarder.routing.local_node().node;
        let seen = self.activity.with(&source.id, |seen| {
            seen.follow_scrubs(&self.customers.system.topology().scrubs);
            seen.clone()
        });
        let here =
            self.credentials.configuration_problem(source).or_else(|| seen.signature_problem(self.clock.wall_now()));
        let here = here.map(|problem| format!("node {node}: {problem}"));
        let mut status = pb::SourceStatus {
            id: source.id.to_string(),
            origin: format!("webhook /in/{}", source.id),
            paused: source.is_paused,
            refused: seen.refused,
            latency_ms: seen.latency.as_secs_f64() * 1_000.0,
            problems: here.into_iter().chain(seen.problems()).collect(),
            last_refusal: seen.last_refusal.unwrap_or_default(),
            leftovers: seen
                .skipped_items
                .into_iter()
                .filter(|_| with_leftovers)
                .map(|it| skipped_item_to_pb(None, it))
                .collect(),
            ..Default::default()
        };
        let mut counts = seen.counts;
        if let SourceOrigin::Topic(topic) = &source.origin {
            let path = topic.path();
            status.origin = format!("{} {path}", topic.kind.name());
            counts = SourceCounts::default();
            for (progress, leftovers) in stored.into_iter().filter(|(progress, _)| progress.partition.topic == path) {
                let partition = progress.partition.number;
                let next_offset = progress.next;
                counts += progress.counts;
                status.partitions.push(pb::PartitionStatus {
                    partition,
                    node: node.0,
                    next_offset,
                    end_offset: seen
                        .partitions
                        .get(&partition)
                        .and_then(|seen| seen.end)
                        .map(|end| end.max(next_offset)),
                    loss_time: progress.loss.map(|loss| instant::to_pb(loss.at)),
                    lost_records: progress.loss.map_or(0, |loss| loss.records),
                });
                status.leftovers.extend(leftovers.into_iter().map(|it| skipped_item_to_pb(Some(partition), it)));
            }
        }
        let SourceCounts { payloads, events, unmatched, set_aside } = counts;
        pb::SourceStatus { payloads, events, unmatched, set_aside, ..status }
    }
}

fn skipped_item_to_pb(
    partition: Option<u32>,
    SkippedItem { kind, at, offset, reason, excerpt }: SkippedItem,
) -> pb::Leftover {
    let set_aside = kind == SkippedItemKind::SetAside;
    let time = Some(instant::to_pb(at));
    pb::Leftover { set_aside, reason, time, partition, offset, excerpt }
}

/// Reads a shard's partitions: all of them, or those of the source `only` together with their skipped items.
fn read_partitions(rows: &dyn Records, only: Option<&SourceId>) -> Result<Vec<StoredPartition>, records::ReadRowError> {
    let mut all = records::all_progress(rows)?;
    all.retain(|progress| only.is_none_or(|only| *only == progress.partition.source));
    let with_leftovers = |progress: PartitionProgress| {
        let leftovers = only.map(|_| records::skipped_records(rows, &progress.partition)).transpose()?;
        Ok((progress, leftovers.unwrap_or_default()))
    };
    all.into_iter().map(with_leftovers).collect()
}

/// Adds up the responses of all nodes. The first is that of the node that received the call.
pub(super) fn merge(parts: Vec<NodeResponse<pb::ListSourcesResponse>>) -> Result<pb::ListSourcesResponse, RpcError> {
    let mut sources = BTreeMap::<String, pb::SourceStatus>::new();
    let mut missing_nodes = Vec::new();
    for (index, NodeResponse { node, result }) in parts.into_iter().enumerate() {
        match result {
            Ok(part) => {
                for more in part.sources {
                    match sources.get_mut(&more.id) {
                        Some(known) => add(known, more)?,
                        None => drop(sources.insert(more.id.clone(), more)),
                    }
                }
            }
            Err(failure) if index == 0 => return Err(failure),
            Err(_) => missing_nodes.push(node.node.0),
        }
    }
    Ok(pb::ListSourcesResponse { sources: sources.into_values().map(normalise).collect(), missing_nodes })
}

/// Fails if both nodes report the same partition, as the old and the new leader of its shard can. The sum would count
/// its records twice.
pub fn add(known: &mut pb::SourceStatus, more: pb::SourceStatus) -> Result<(), ClusterError> {
    if more.partitions.iter().any(|new| known.partitions.iter().any(|old| old.partition == new.partition)) {
        return Err(ClusterError::unavailable("a partition of a source is moving to another node"));
    }
    known.payloads += more.payloads;
    known.events += more.events;
    known.unmatched += more.unmatched;
    known.set_aside += more.set_aside;
    known.refused += more.refused;
    known.latency_ms = known.latency_ms.max(more.latency_ms);
    if known.last_refusal.is_empty() {
        known.last_refusal = more.last_refusal;
    }
    known.problems.extend(more.problems);
    known.partitions.extend(more.partitions);
    known.leftovers.extend(more.leftovers);
    Ok(())
}

/// Deduplicates the problems, and keeps the newest skipped items of each kind.
fn normalise(mut status: pb::SourceStatus) -> pb::SourceStatus {
    status.problems.sort();
    status.problems.dedup();
    status.partitions.sort_by_key(|partition| partition.partition);
    status.leftovers.sort_by_key(|leftover| leftover.time.map(|time| (time.seconds, time.nanos)));
    let mut left = [false, true].map(|kind| status.leftovers.iter().filter(|known| known.set_aside == kind).count());
    status.leftovers.retain(|leftover| {
        let left = &mut left[usize::from(leftover.set_aside)];
        *left -= 1;
        *left < SkippedItem::SAMPLES_MAX
    });
    status
}
