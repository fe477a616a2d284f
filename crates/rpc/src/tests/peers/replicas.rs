//! Tests the clients of two calls between nodes: `Checksum`, which hashes a replica's rows at a log index, and
//! `Recall`, which detects a disk restored from an old copy.
//!
//! The fake service behind `PeerFixture` returns a fixed checksum (none for index 0) and an empty `Recall` response.

use baton_model::ids::{NodeId, ShardId};

use super::{CLUSTER, PeerFixture, channels};
use crate::peer::checksum::fetch_checksum;
use crate::peer::recall::{RecallRequest, RecallResponse, recall};

#[tokio::test]
async fn checksum_and_recall_responses_reach_the_caller() {
    let fixture = PeerFixture::start();
    let peers = channels(CLUSTER);
    let address = fixture.address.to_string();
    assert_eq!(fetch_checksum(&peers, &address, ShardId(2), 5).await, Ok(Some([7; 32])));
    assert_eq!(fetch_checksum(&peers, &address, ShardId(2), 0).await, Ok(None), "an empty checksum is `None`");
    let request = RecallRequest { from: NodeId(1), to: NodeId(2), known: None };
    assert_eq!(
        recall(&peers, &address, request, std::time::Duration::from_secs(5)).await,
        Some(RecallResponse::default())
    );
}
