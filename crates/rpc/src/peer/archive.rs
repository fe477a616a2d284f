//! Requests that another node copy the shards that it leads into the archive, the cluster's continuous backup.

use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;

use super::PeerChannels;

/// Has the node at `address` run its part of an archiving round, and returns its report.
pub async fn request(peers: &PeerChannels, address: &str, round: pb::ArchiveRound) -> Result<String, String> {
    let mut client = PeerServiceClient::new(peers.channel(address).map_err(|error| error.to_string())?);
    let response = client.archive(peers.request(round)).await;
    Ok(response.map_err(|status| status.message().to_owned())?.into_inner().report)
}
