//! The `Recall` call, in which two nodes exchange the latest known state of each other's disks. It detects a disk that
//! was restored from an old copy.

use std::time::Duration;

use baton_model::ids::NodeId;
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use tokio::time::timeout;

use super::channels::PeerChannels;

/// A point in the history of a node's disk. It is persisted before any other node learns of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Incarnation {
    /// How many times a node has been started on this disk.
    pub start_count: u64,
    /// A random id generated at that start. A copy of the disk that is started separately gets a different one.
    pub id: u64,
    /// A counter that increases while the node runs.
    pub tick: u64,
}

/// The caller's knowledge of the receiver's disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecallRequest {
    /// The calling node.
    pub from: NodeId,
    /// The intended receiver, because another node may have taken over its address.
    pub to: NodeId,
    /// The latest incarnation of the receiver's disk that the caller has seen.
    pub known: Option<Incarnation>,
}

/// The receiver's knowledge of its own disk and of the caller's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RecallResponse {
    /// The current incarnation of the receiver's disk. `None` if the receiver is about to exit.
    pub own: Option<Incarnation>,
    /// The latest incarnation of the caller's disk that the receiver has seen.
    pub known: Option<Incarnation>,
    /// Whether the receiver's disk never reached the incarnation in the request, and so is an older copy.
    pub is_rolled_back: bool,
}

/// Calls the node at `address`. Returns `None` if the call fails or times out, or the node's release lacks this method.
pub async fn recall(
    peers: &PeerChannels,
    address: &str,
    query: RecallRequest,
    time_limit: Duration,
) -> Option<RecallResponse> {
    let channel = peers.channel(address).ok()?;
    let mut request = peers.request(request_to_pb(query));
    request.set_timeout(time_limit);
    let response = timeout(time_limit, async { PeerServiceClient::new(channel).recall(request).await }).await.ok()?;
    response.ok().map(|response| response_from_pb(response.into_inner()))
}

fn request_to_pb(query: RecallRequest) -> pb::RecallRequest {
    pb::RecallRequest { node: query.from.0, to: query.to.0, known: query.known.map(to_pb) }
}

/// Converts a request from protobuf.
pub fn request_from_pb(query: pb::RecallRequest) -> RecallRequest {
    RecallRequest { from: NodeId(query.node), to: NodeId(query.to), known: query.known.map(from_pb) }
}

/// Converts a response to protobuf.
pub fn response_to_pb(response: RecallResponse) -> pb::RecallResponse {
    let RecallResponse { own, known, is_rolled_back: forgotten } = response;
    pb::RecallResponse { own: own.map(to_pb), known: known.map(to_pb), forgotten }
}

fn response_from_pb(response: pb::RecallResponse) -> RecallResponse {
    let pb::RecallResponse { own, known, forgotten } = response;
    RecallResponse { own: own.map(from_pb), known: known.map(from_pb), is_rolled_back: forgotten }
}

fn to_pb(Incarnation { start_count: start, id, tick: beat }: Incarnation) -> pb::Incarnation {
    pb::Incarnation { start, id, beat }
}

fn from_pb(pb::Incarnation { start, id, beat }: pb::Incarnation) -> Incarnation {
    Incarnation { start_count: start, id, tick: beat }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_and_responses_round_trip_through_protobuf() {
        let known = Some(Incarnation { start_count: 2, id: u64::MAX - 1, tick: 9 });
        let query = RecallRequest { from: NodeId(3), to: NodeId(4), known };
        assert_eq!(request_from_pb(request_to_pb(query)), query);
        for response in [RecallResponse::default(), RecallResponse { own: known, known: None, is_rolled_back: true }] {
            assert_eq!(response_from_pb(response_to_pb(response)), response);
        }
    }
}
