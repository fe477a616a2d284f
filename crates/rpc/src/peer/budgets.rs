//! Draws a portion of a journey's budget, which all nodes share. The leader of the system group, the Raft group for
//! cluster-wide state, grants the portions.

use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use futures::future::BoxFuture;

use super::{PeerCallError, PeerChannels};

/// Sends `draw` to the leader at `address`. The call must not be retried.
pub fn draw_budget<'a>(
    peers: &'a PeerChannels,
    address: &'a str,
    draw: pb::BudgetDraw,
) -> BoxFuture<'a, Result<pb::BudgetGrant, PeerCallError>> {
    Box::pin(async move {
        let mut client = PeerServiceClient::new(peers.channel(address)?);
        client.draw_budget(peers.request(draw)).await.map(tonic::Response::into_inner).map_err(PeerCallError::Failed)
    })
}
