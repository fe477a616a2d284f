//! What another node remembers of its disk and of this node's.

use std::time::Duration;

use baton_model::ids::NodeId;
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use tokio::time::timeout;

use super::channels::PeerChannels;

/// A moment in the life of a node's disk. Each is on the disk before anybody hears of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Incarnation {
    /// How often a node was started on it.
    pub start: u64,
    /// Made up at that start. A copy that is started has another one.
    pub id: u64,
    /// Counts while the node runs.
    pub beat: u64,
}

/// What a node asks another one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecallRequest {
    /// Who asks.
    pub from: NodeId,
    /// Who is meant. Somebody else may answer at an address by now.
    pub to: NodeId,
    /// The last that it heard of the other one's disk.
    pub known: Option<Incarnation>,
}

/// What a node remembers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Recalled {
    /// How far its own disk is.
    pub own: Option<Incarnation>,
    /// The last that it heard of the disk of whoever asked.
    pub known: Option<Incarnation>,
    /// Its disk never came to what it was asked about: it is older.
    pub forgotten: bool,
}

/// Asks the node at `address`; `None` if it does not answer within `max`, or is of a release that remembers nothing.
pub async fn recall(peers: &PeerChannels, address: &str, asked: RecallRequest, max: Duration) -> Option<Recalled> {
    let channel = peers.to(address).ok()?;
    let mut request = peers.request(request_to_pb(asked));
    request.set_timeout(max);
    let answer = timeout(max, async { PeerServiceClient::new(channel).recall(request).await }).await.ok()?;
    answer.ok().map(|answer| recalled_from_pb(answer.into_inner()))
}

fn request_to_pb(asked: RecallRequest) -> pb::RecallRequest {
    pb::RecallRequest { node: asked.from.0, to: asked.to.0, known: asked.known.map(to_pb) }
}

/// The question of another node.
pub fn request_from_pb(asked: pb::RecallRequest) -> RecallRequest {
    RecallRequest { from: NodeId(asked.node), to: NodeId(asked.to), known: asked.known.map(from_pb) }
}

/// The answer to another node.
pub fn recalled_to_pb(recalled: Recalled) -> pb::RecallResponse {
    let Recalled { own, known, forgotten } = recalled;
    pb::RecallResponse { own: own.map(to_pb), known: known.map(to_pb), forgotten }
}

fn recalled_from_pb(recalled: pb::RecallResponse) -> Recalled {
    let pb::RecallResponse { own, known, forgotten } = recalled;
    Recalled { own: own.map(from_pb), known: known.map(from_pb), forgotten }
}

fn to_pb(Incarnation { start, id, beat }: Incarnation) -> pb::Incarnation {
    pb::Incarnation { start, id, beat }
}

fn from_pb(pb::Incarnation { start, id, beat }: pb::Incarnation) -> Incarnation {
    Incarnation { start, id, beat }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_remembered_arrives_as_it_was_sent() {
        let known = Some(Incarnation { start: 2, id: u64::MAX - 1, beat: 9 });
        let asked = RecallRequest { from: NodeId(3), to: NodeId(4), known };
        assert_eq!(request_from_pb(request_to_pb(asked)), asked);
        for recalled in [Recalled::default(), Recalled { own: known, known: None, forgotten: true }] {
            assert_eq!(recalled_from_pb(recalled_to_pb(recalled)), recalled);
        }
    }
}
