//! Draws a block of single-use codes from the leader of the system group, the Raft group for cluster-wide state.

use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use futures::future::BoxFuture;

use super::{PeerCallError, PeerChannels};

/// Sends `draw` to the leader at `address`.
pub fn draw_codes<'a>(
    peers: &'a PeerChannels,
    address: &'a str,
    draw: pb::CodeDraw,
) -> BoxFuture<'a, Result<pb::CodeGrant, PeerCallError>> {
    Box::pin(async move {
        let mut client = PeerServiceClient::new(peers.channel(address)?);
        let response = client.draw_codes(peers.request(draw)).await;
        response.map(tonic::Response::into_inner).map_err(PeerCallError::Failed)
    })
}
