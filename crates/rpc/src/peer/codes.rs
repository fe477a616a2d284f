//! Draws a block of single-use codes from the leader of the system group, the Raft group for cluster-wide state.

use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use futures::future::BoxFuture;

use super::{PeerChannels, describe_status};

/// Sends `draw` to the leader at `address`. The error is a human-readable message.
pub fn draw_codes<'a>(
    peers: &'a PeerChannels,
    address: &'a str,
    draw: pb::CodeDraw,
) -> BoxFuture<'a, Result<pb::CodeGrant, String>> {
    Box::pin(async move {
        let mut client = PeerServiceClient::new(peers.channel(address).map_err(|error| error.to_string())?);
        let response = client.draw_codes(peers.request(draw)).await;
        response.map(tonic::Response::into_inner).map_err(|status| describe_status(&status))
    })
}
