//! Requests that another node copy the shards that it leads into the archive, the cluster's continuous backup.

use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;

use super::{PeerCallError, PeerChannels};

/// Has the node at `address` run its part of an archiving round, and returns its report.
pub async fn request(peers: &PeerChannels, address: &str, round: pb::ArchiveRound) -> Result<String, PeerCallError> {
    let mut client = PeerServiceClient::new(peers.channel(address)?);
    let response = client.archive(peers.request(round)).await;
    Ok(response?.into_inner().report)
}
