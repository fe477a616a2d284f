//! Calls with which a node writes to the suppression list (addresses that must not get messages), and checks that its
//! own copy is current.
//!
//! The list is a Raft group with a replica on every node, as is the system group, which stores the other cluster-wide
//! state.

use std::time::Duration;

use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use futures::future::BoxFuture;
use tokio::time::timeout;
use tonic::codegen::Bytes;

use super::{MESSAGE_BYTES_MAX, PeerCallError, PeerChannels};

/// A node's view of the suppression list's group or the system group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct GroupConfirmation {
    /// The index of the last applied entry, if the node leads the group and a quorum follows it. A copy that has
    /// reached this index is current.
    pub index: Option<u64>,
    /// A hash of the rows that message delivery depends on. Set only for the system group, together with `index`.
    pub digest: u64,
    /// Whether the node is in contact with a leader.
    pub has_quorum: bool,
    /// Whether the node has just confirmed that its own copies are current.
    pub is_current: bool,
    /// Whether the node has yet to learn that its cluster is not behind its archive.
    pub awaits_archive: bool,
    /// The index of the last entry that the node has applied.
    pub applied: u64,
    /// The term and the index of the last entry in the node's log, if its release reports them.
    pub last_entry: Option<(u64, u64)>,
}

impl From<GroupConfirmation> for pb::ConfirmResponse {
    fn from(confirmation: GroupConfirmation) -> Self {
        let GroupConfirmation { index, digest, has_quorum, is_current, awaits_archive, applied, last_entry } =
            confirmation;
        let (last_term, last_index) = last_entry.unzip();
        let last_index = last_index.unwrap_or(0);
        Self { index, digest, has_quorum, is_current, awaits_archive, applied, last_term, last_index }
    }
}

/// Queries the node at `address` about the suppression list's group, or else the system group.
pub fn confirm<'a>(
    peers: &'a PeerChannels,
    address: &'a str,
    for_suppression_list: bool,
    time_limit: Duration,
) -> BoxFuture<'a, Result<GroupConfirmation, PeerCallError>> {
    Box::pin(async move {
        let mut client = PeerServiceClient::new(peers.channel(address)?);
        match timeout(
            time_limit,
            client.confirm(peers.request(pb::ConfirmRequest { suppression_list: for_suppression_list })),
        )
        .await
        {
            Ok(Ok(response)) => {
                let pb::ConfirmResponse {
                    index,
                    digest,
                    has_quorum,
                    is_current,
                    awaits_archive,
                    applied,
                    last_term,
                    last_index,
                } = response.into_inner();
                let last_entry = last_term.map(|term| (term, last_index));
                Ok(GroupConfirmation { index, digest, has_quorum, is_current, awaits_archive, applied, last_entry })
            }
            Ok(Err(status)) => Err(status.into()),
            Err(_) => Err(PeerCallError::TimedOut(time_limit)),
        }
    })
}

/// Sends encoded changes to the list's leader at `address`, and returns their encoded effects.
pub fn change_suppressions<'a>(
    peers: &'a PeerChannels,
    address: &'a str,
    changes: Bytes,
) -> BoxFuture<'a, Result<Bytes, PeerCallError>> {
    Box::pin(async move {
        let client = PeerServiceClient::new(peers.channel(address)?);
        let request = peers.request(pb::SuppressionChanges { changes });
        let response = client.max_decoding_message_size(MESSAGE_BYTES_MAX).change_suppressions(request).await;
        response.map(|response| response.into_inner().effects).map_err(PeerCallError::Failed)
    })
}
