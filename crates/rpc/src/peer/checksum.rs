//! Fetches the checksum of a shard's replica on another node, so that the leader can compare it with its own.

use baton_model::ids::ShardId;
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;

use super::channels::PeerChannels;
use super::describe_status;

/// A hash of all rows of a replica. Equal checksums mean equal rows.
pub type ReplicaChecksum = [u8; 32];

/// The request for a node's checksum failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot get a checksum from {address}: {reason}")]
pub struct ChecksumError {
    address: String,
    reason: String,
}

/// Fetches the checksum of the node's rows of `shard`, as they are right after the log entry at `index`. Returns `None`
/// if the rows have changed since, or the replica does not reach that entry soon.
///
/// There is no timeout, because the node must read all rows. Keepalive pings detect a dead connection.
pub async fn fetch_checksum(
    peers: &PeerChannels,
    address: &str,
    shard: ShardId,
    index: u64,
) -> Result<Option<ReplicaChecksum>, ChecksumError> {
    let failed = |reason: String| ChecksumError { address: address.to_owned(), reason };
    let channel = peers.channel(address).map_err(|error| failed(error.to_string()))?;
    let request = peers.request(pb::ChecksumRequest { shard: shard.0, index });
    let response =
        PeerServiceClient::new(channel).checksum(request).await.map_err(|status| failed(describe_status(&status)))?;
    Ok(response.into_inner().checksum.as_ref().try_into().ok())
}
