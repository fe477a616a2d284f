//! What the wall clock of another node says, which shards it leads, and whether it takes more.

use std::time::Duration;

use baton_model::format::DataFormat;
use baton_model::ids::{Epoch, NodeId, ReplicaId, ShardId};
use baton_model::time::from_millis;
use baton_placement::observed::{NodeStatus, RaftGroup, ReplicaStatus};
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::ReadClockRequest;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use jiff::Timestamp;
use tokio::time::timeout;
use tonic_types::StatusExt;

use super::channels::PeerChannels;
use super::reason;
use crate::status::NODE_REMOVED;

/// What a node's configuration says of it as a place for replicas. It may say something else after a start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Configured {
    /// Where services reach it, as `host:port`.
    pub grpc_address: String,
    /// Its failure domain.
    pub zone: String,
    /// How much it takes beside others.
    pub capacity: u32,
}

/// A node did not say what its clock says.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot read the clock of {address}: {reason}")]
pub struct ReadClockError {
    address: String,
    reason: String,
    /// It refuses because the caller was removed from the cluster.
    pub removed: bool,
    /// The node that answered at the address instead.
    pub answered_by: Option<NodeId>,
}

/// What a node says of itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerClock {
    /// Its wall clock.
    pub wall: Timestamp,
    /// It takes no leadership for now: its disk is almost full, it stops, or an operator says so.
    pub declines_leadership: bool,
    /// The shards that it leads, with their epochs.
    pub led: Vec<(ShardId, Epoch)>,
    /// The newest format that it reads.
    pub format: DataFormat,
    /// How it is configured, if it says so.
    pub configured: Option<Configured>,
    /// The caller was removed from the cluster.
    pub removed: bool,
    /// It cannot connect to the caller, although it reaches a majority of the cluster.
    pub cannot_reach_caller: bool,
    /// Its free space and replicas, unless it runs an earlier release.
    pub status: Option<NodeStatus>,
}

/// Asks `node`, which advertises `address`, for its wall clock, within `max`, with the connection that it may need. An answer
/// from another node at that address is an error.
pub async fn read_clock(
    peers: &PeerChannels,
    node: NodeId,
    address: &str,
    max: Duration,
) -> Result<PeerClock, ReadClockError> {
    let failed =
        |reason: String| ReadClockError { address: address.to_owned(), reason, removed: false, answered_by: None };
    let channel = peers.to(address).map_err(|error| failed(error.to_string()))?;
    let mut request = peers.request(ReadClockRequest {});
    request.set_timeout(max);
    let asked = timeout(max, async { PeerServiceClient::new(channel).read_clock(request).await }).await;
    let answer = asked.map_err(|_| failed(format!("no response within {max:?}")))?;
    let answer = answer.map_err(|status| {
        let removed = status.get_details_error_info().is_some_and(|info| info.reason == NODE_REMOVED);
        ReadClockError { removed, ..failed(reason(&status)) }
    });
    let answer = answer?.into_inner();
    if ![0, node.0].contains(&answer.node) {
        let error = failed(format!("this address belongs to node {}", answer.node));
        return Err(ReadClockError { answered_by: Some(NodeId(answer.node)), ..error });
    }
    let led = answer.leads.iter().map(|lead| (ShardId(lead.shard), Epoch(lead.epoch))).collect();
    let wall = from_millis(answer.unix_ms);
    let format = DataFormat(answer.format.max(1));
    let configured = answer.configured.map(|pb::Configured { grpc_address, zone, capacity }| Configured {
        grpc_address,
        zone,
        capacity,
    });
    Ok(PeerClock {
        wall,
        declines_leadership: answer.declines_leads,
        led,
        format,
        configured,
        removed: answer.removed,
        cannot_reach_caller: answer.cannot_reach_caller,
        status: answer.status.map(status_from_pb),
    })
}

/// This node's status, for another node.
pub fn status_to_pb(status: NodeStatus) -> pb::NodeStatus {
    let replicas = status.replicas.into_iter().map(|(group, ReplicaStatus { lag, leads, bytes, load, applied_at })| {
        let lag_ms = lag.map(|lag| lag.as_millis().try_into().unwrap_or(u64::MAX));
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
    pb::NodeStatus { spare_bytes: status.spare_bytes, replicas: replicas.collect(), fences: fences.collect() }
}

fn status_from_pb(status: pb::NodeStatus) -> NodeStatus {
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
    NodeStatus { spare_bytes: status.spare_bytes, replicas: replicas.collect(), fences: fences.collect() }
}
