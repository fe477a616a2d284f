//! What the rows of a replica on another node come to.

use baton_model::ids::ShardId;
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;

use super::channels::PeerChannels;
use super::reason;

/// Of all rows of a replica. Equal ones are of equal rows.
pub type Checksum = [u8; 32];

/// A node did not tell a checksum.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot get a checksum from {address}: {reason}")]
pub struct ChecksumError {
    address: String,
    reason: String,
}

/// Asks the node at `address` for a checksum of its rows of a shard, right after the entry at `index`. `None` if they have changed since, or do
/// not come to it soon. It takes as long as reading all of them; connections that are silent end by themselves.
pub async fn checksum(
    peers: &PeerChannels,
    address: &str,
    shard: ShardId,
    index: u64,
) -> Result<Option<Checksum>, ChecksumError> {
    let failed = |reason: String| ChecksumError { address: address.to_owned(), reason };
    let channel = peers.to(address).map_err(|error| failed(error.to_string()))?;
    let request = peers.request(pb::ChecksumRequest { shard: shard.0, index });
    let answer = PeerServiceClient::new(channel).checksum(request).await.map_err(|status| failed(reason(&status)))?;
    Ok(answer.into_inner().checksum.as_ref().try_into().ok())
}
