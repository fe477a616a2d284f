//! Draws on a budget at the leader of the system group.

use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use futures::future::BoxFuture;

use super::{PeerChannels, reason};

/// Makes the call once. The error is for people.
pub fn draw_budget<'a>(
    peers: &'a PeerChannels,
    address: &'a str,
    draw: pb::BudgetDraw,
) -> BoxFuture<'a, Result<pb::BudgetGrant, String>> {
    Box::pin(async move {
        let mut client = PeerServiceClient::new(peers.to(address).map_err(|error| error.to_string())?);
        client.draw_budget(peers.request(draw)).await.map(tonic::Response::into_inner).map_err(|status| reason(&status))
    })
}
