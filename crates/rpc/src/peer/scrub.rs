//! Fetches another node's progress in a scrub, which rewrites its files to remove the bytes of erased customers.

use std::time::Duration;

use baton_model::ids::NodeId;
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use tokio::time::timeout;
use tonic::codegen::Bytes;

use super::channels::PeerChannels;

/// Returns the encoded report of `node`, or `None` if that node does not respond at `address` in time. With `hold`, the
/// node must not start rewriting yet, because failure zones take turns, and it is another zone's turn.
pub async fn fetch_report(
    peers: &PeerChannels,
    node: NodeId,
    address: &str,
    hold: bool,
    time_limit: Duration,
) -> Option<Bytes> {
    let mut client = PeerServiceClient::new(peers.channel(address).ok()?);
    let response =
        timeout(time_limit, client.report_scrub(peers.request(pb::ReportScrubRequest { hold }))).await.ok()?.ok()?;
    let response = response.into_inner();
    (response.node == node.0).then_some(response.report)
}
