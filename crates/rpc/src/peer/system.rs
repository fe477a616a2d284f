//! Has another node write to the system group, the Raft group for cluster-wide state, on this node's behalf.

use std::time::Duration;

use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use futures::future::BoxFuture;

use super::{PeerCallError, PeerChannels};

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// A write to the system group.
#[derive(Debug, Clone)]
pub enum SystemWrite {
    /// An entry of the audit log.
    Audit(pb::SupportAction),
    /// A record that a background job ran, or that a user's session ended.
    Record(pb::record_request::Record),
    /// The caller's new peer address.
    Address(String),
}

/// Sends `write` to the node at `address`, without retries.
pub fn write<'a>(
    peers: &'a PeerChannels,
    address: &'a str,
    write: SystemWrite,
) -> BoxFuture<'a, Result<(), PeerCallError>> {
    Box::pin(async move {
        let mut client = PeerServiceClient::new(peers.channel(address)?);
        let call = async {
            match write {
                SystemWrite::Audit(action) => client.audit(peers.request(action)).await.map(drop),
                SystemWrite::Record(record) => {
                    client.record(peers.request(pb::RecordRequest { record: Some(record) })).await.map(drop)
                }
                SystemWrite::Address(peer_address) => {
                    client.change_address(peers.request(pb::ChangeAddressRequest { peer_address })).await.map(drop)
                }
            }
        };
        let response = tokio::time::timeout(RESPONSE_TIMEOUT, call).await;
        response.map_err(|_| PeerCallError::TimedOut(RESPONSE_TIMEOUT))?.map_err(PeerCallError::Failed)
    })
}
