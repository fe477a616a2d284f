//! What a node asks others so that it can write to the suppression list, and trust its own copy.

use std::time::Duration;

use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use futures::future::BoxFuture;
use tokio::time::timeout;
use tonic::Code;
use tonic::codegen::Bytes;

use super::{MESSAGE_BYTES_MAX, PeerChannels, reason};

/// What a node knows of a group that every node has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Confirmation {
    /// The last applied entry, if the node leads the group and a quorum follows it.
    pub index: Option<u64>,
    /// With `index`, for the system group: a hash of the rows that senders depend on.
    pub digest: u64,
    /// The node hears a leader.
    pub has_quorum: bool,
    /// The node has just confirmed that its own copies are current.
    pub is_current: bool,
}

/// Asks the node at `address` about the list's group, or else the system group, within `max`. `Ok(None)` if it runs a release that does
/// not know the call. The error is for people.
pub fn confirm<'a>(
    peers: &'a PeerChannels,
    address: &'a str,
    of_list: bool,
    max: Duration,
) -> BoxFuture<'a, Result<Option<Confirmation>, String>> {
    Box::pin(async move {
        let mut client = PeerServiceClient::new(peers.to(address).map_err(|error| error.to_string())?);
        match timeout(max, client.confirm(peers.request(pb::ConfirmRequest { suppression_list: of_list }))).await {
            Ok(Ok(answer)) => {
                let pb::ConfirmResponse { index, digest, has_quorum, is_current } = answer.into_inner();
                Ok(Some(Confirmation { index, digest, has_quorum, is_current }))
            }
            Ok(Err(status)) if status.code() == Code::Unimplemented => Ok(None),
            Ok(Err(status)) => Err(reason(&status)),
            Err(_) => Err(format!("no response within {max:?}")),
        }
    })
}

/// Has the leader of the list apply changes, and returns their effects, both encoded. The error is for people.
pub fn change_suppressions<'a>(
    peers: &'a PeerChannels,
    address: &'a str,
    changes: Bytes,
) -> BoxFuture<'a, Result<Bytes, String>> {
    Box::pin(async move {
        let client = PeerServiceClient::new(peers.to(address).map_err(|error| error.to_string())?);
        let request = peers.request(pb::SuppressionChanges { changes });
        let answer = client.max_decoding_message_size(MESSAGE_BYTES_MAX).change_suppressions(request).await;
        answer.map(|answer| answer.into_inner().effects).map_err(|status| reason(&status))
    })
}
