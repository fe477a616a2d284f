//! The `ReadClock` call between nodes. Besides the peer's wall clock, it returns the shards that the peer leads, its
//! configuration and the status of its replicas.

use std::time::Duration;

use baton_model::format::DataFormat;
use baton_model::ids::{Epoch, NodeId, ReplicaId, ShardId};
use baton_model::time::from_millis;
use baton_placement::fitness::{Fitness, NodeCondition, ProviderRun};
use baton_placement::observed::{NodeStatus, RaftGroup, ReplicaStatus};
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::ReadClockRequest;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use jiff::Timestamp;
use tokio::time::timeout;
use tonic_types::StatusExt;

use super::channels::PeerChannels;
use super::describe_status;
use crate::status::NODE_REMOVED;

/// The part of a node's configuration that is used for routing and replica placement. It can change at a restart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdvertisedConfig {
    /// The address at which clients reach the node, as `host:port`.
    pub grpc_address: String,
    /// The node's failure domain.
    pub zone: String,
    /// The node's weight in replica placement, relative to other nodes.
    pub capacity: u32,
}

/// A `ReadClock` call failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot read the clock of {address}: {reason}")]
pub struct ReadClockError {
    address: String,
    reason: String,
    /// Whether the peer refused because the caller was removed from the cluster.
    pub removed: bool,
    /// The node that responded at the address, if it was not the expected one.
    pub responding_node: Option<NodeId>,
}

/// A peer's response to `ReadClock`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerReport {
    /// The peer's current time.
    pub wall_clock: Timestamp,
    /// The shards that the peer leads, each with the epoch that identifies this period of leadership.
    pub led_shards: Vec<(ShardId, Epoch)>,
    /// The newest data format version that the peer can read.
    pub format: DataFormat,
    /// The peer's configuration, if it reports one.
    pub configured: Option<AdvertisedConfig>,
    /// Whether the caller was removed from the cluster.
    pub removed: bool,
    /// Whether the peer cannot connect to the caller, although it reaches a majority of the cluster.
    pub cannot_reach_caller: bool,
    /// The peer's free space and replicas, if it reports them.
    pub status: Option<NodeStatus>,
}

/// Fetches the report of `node` at `address`. `time_limit` includes connecting. A response from a different node at
/// that address is an error.
pub async fn read_clock(
    peers: &PeerChannels,
    node: NodeId,
    address: &str,
    time_limit: Duration,
) -> Result<PeerReport, ReadClockError> {
    let failed =
        |reason: String| ReadClockError { address: address.to_owned(), reason, removed: false, responding_node: None };
    let channel = peers.channel(address).map_err(|error| failed(error.to_string()))?;
    let mut request = peers.request(ReadClockRequest {});
    request.set_timeout(time_limit);
    let result = timeout(time_limit, async { PeerServiceClient::new(channel).read_clock(request).await }).await;
    let response = result.map_err(|_| failed(format!("no response within {time_limit:?}")))?;
    let response = response.map_err(|status| {
        let removed = status.get_details_error_info().is_some_and(|info| info.reason == NODE_REMOVED);
        ReadClockError { removed, ..failed(describe_status(&status)) }
    });
    let response = response?.into_inner();
    // An id of 0 means that the peer did not report one.
    if ![0, node.0].contains(&response.node) {
        let error = failed(format!("this address belongs to node {}", response.node));
        return Err(ReadClockError { responding_node: Some(NodeId(response.node)), ..error });
    }
    let led_shards = response.leads.iter().map(|lead| (ShardId(lead.shard), Epoch(lead.epoch))).collect();
    let wall_clock = from_millis(response.unix_ms);
    // Builds of the first format reported none. They must be recognised, so that this node can refuse to join them.
    let format = DataFormat(response.format.max(1));
    let configured = response.configured.map(|pb::Configured { grpc_address, zone, capacity }| AdvertisedConfig {
        grpc_address,
        zone,
        capacity,
    });
    Ok(PeerReport {
        wall_clock,
        led_shards,
        format,
        configured,
        removed: response.removed,
        cannot_reach_caller: response.cannot_reach_caller,
        status: response.status.map(status_from_pb),
    })
}

/// Converts this node's status to protobuf, for a `ReadClock` response.
pub fn status_to_pb(status: NodeStatus) -> pb::NodeStatus {
    let replicas = status.replicas.into_iter().map(|(group, ReplicaStatus { lag, leads, bytes, load, applied_at })| {
        let lag_ms = lag.map(to_millis);
        (
            group.number(),
            pb::ReplicaStatus {
                lag_ms,
                leads,
                bytes,
                load,
                applied_unix_ms: applied_at.map(Timestamp::as_millisecond),
            },
        )
    });
    let fences = status.fences.into_iter().map(|(shard, replica)| (shard.0, replica.0));
    let fitness = match status.fitness {
        Fitness::Fit => pb::Fitness::Fit,
        Fitness::Recovering => pb::Fitness::Recovering,
        Fitness::Degraded => pb::Fitness::Degraded,
        Fitness::Unfit => pb::Fitness::Unfit,
        Fitness::Excluded => pb::Fitness::Excluded,
    };
    let NodeCondition { failure, sync, links, is_confirmed, providers } = status.condition;
    let run_to_pb = |ProviderRun { is_failing, first, last }| pb::ProviderRun {
        failing: is_failing,
        first_unix_ms: first.as_millisecond(),
        last_unix_ms: last.as_millisecond(),
    };
    pb::NodeStatus {
        spare_bytes: status.spare_bytes,
        replicas: replicas.collect(),
        fences: fences.collect(),
        fitness: fitness.into(),
        failure,
        sync_ms: to_millis(sync),
        round_trips_ms: links.into_iter().map(|(node, round_trip)| (node.0, to_millis(round_trip))).collect(),
        list_confirmed: is_confirmed,
        providers: providers.into_iter().map(|(name, run)| (name, run_to_pb(run))).collect(),
    }
}

fn status_from_pb(status: pb::NodeStatus) -> NodeStatus {
    let fitness = match status.fitness() {
        pb::Fitness::Unspecified | pb::Fitness::Fit => Fitness::Fit,
        pb::Fitness::Recovering => Fitness::Recovering,
        pb::Fitness::Degraded => Fitness::Degraded,
        pb::Fitness::Unfit => Fitness::Unfit,
        pb::Fitness::Excluded => Fitness::Excluded,
    };
    let links = status.round_trips_ms.into_iter().map(|(node, millis)| (NodeId(node), Duration::from_millis(millis)));
    let run_from_pb = |run: pb::ProviderRun| ProviderRun {
        is_failing: run.failing,
        first: from_millis(run.first_unix_ms),
        last: from_millis(run.last_unix_ms),
    };
    let condition = NodeCondition {
        providers: status.providers.into_iter().map(|(name, run)| (name, run_from_pb(run))).collect(),
        failure: status.failure,
        sync: Duration::from_millis(status.sync_ms),
        links: links.collect(),
        is_confirmed: status.list_confirmed,
    };
    let replicas = status.replicas.into_iter().map(
        |(group, pb::ReplicaStatus { lag_ms, leads, bytes, load, applied_unix_ms })| {
            let lag = lag_ms.map(Duration::from_millis);
            (
                RaftGroup::from_number(group),
                ReplicaStatus { lag, leads, bytes, load, applied_at: applied_unix_ms.map(from_millis) },
            )
        },
    );
    let fences = status.fences.into_iter().map(|(shard, replica)| (ShardId(shard), ReplicaId(replica)));
    NodeStatus {
        spare_bytes: status.spare_bytes,
        replicas: replicas.collect(),
        fences: fences.collect(),
        fitness,
        condition,
    }
}

fn to_millis(duration: Duration) -> u64 {
    duration.as_millis().try_into().unwrap_or(u64::MAX)
}
