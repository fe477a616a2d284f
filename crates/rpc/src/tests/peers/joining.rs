//! Tests joining a cluster through a seed, which can be any existing node. Each `PeerFixture` is the peer server of a
//! fake node that records join requests, and accepts those with `JOIN_TOKEN`.

use std::collections::BTreeMap;

use baton_model::ids::{ClusterId, NodeId, ReplicaId};
use baton_ports::routing::LeaderRoute;

use super::{CLUSTER, PeerFixture};
use crate::peer::join::{JoinError, JoinRequest, JoinResponse, JoinToken, join};
use crate::peer::{PeerChannels, PeerIdentity};
use crate::tests::fake_cluster::{FakeRouting, JOIN_TOKEN, peer_node};
use crate::tests::fixture::Fixture;

fn request(token: &str) -> JoinRequest {
    JoinRequest {
        token: JoinToken(token.to_owned()),
        nonce: "n1".to_owned(),
        peer_address: "node-9:7401".to_owned(),
        grpc_address: "node-9:7400".to_owned(),
        zone: "eu-1".to_owned(),
        capacity: 2,
        shard_count: Some(8),
        format: baton_model::format::DataFormat::NEWEST,
    }
}

/// Returns a connection pool for a joining node, which has no id yet and calls as node 0.
fn joining_channels(cluster: ClusterId) -> PeerChannels {
    PeerChannels::new(PeerIdentity { cluster, node: NodeId(0) }, BTreeMap::new(), None)
}

async fn join_via(seed: &PeerFixture, cluster: ClusterId, request: JoinRequest) -> Result<JoinResponse, JoinError> {
    join(&joining_channels(cluster), &seed.address.to_string(), request).await
}

const EXPECTED_RESPONSE: JoinResponse = JoinResponse {
    cluster: None,
    node: NodeId(9),
    system_replica: ReplicaId(17),
    shard_count: 8,
    is_secured: false,
    cluster_ca: None,
};

#[tokio::test]
async fn every_field_of_a_join_request_reaches_the_seed() {
    let seed = PeerFixture::start();
    assert_eq!(join_via(&seed, CLUSTER, request(JOIN_TOKEN)).await, Ok(EXPECTED_RESPONSE));
    assert_eq!(*seed.node.joins.lock().unwrap(), [request(JOIN_TOKEN)]);
}

#[tokio::test]
async fn a_seed_forwards_a_join_to_the_leader_at_most_once() {
    let leader = PeerFixture::start();
    // This leader's own route is stale and points to an unreachable node. It must not forward the request again.
    let stale_routing = FakeRouting::single_node();
    stale_routing.set_system_leader(LeaderRoute::Peer(peer_node(3, "127.0.0.1:1")));
    let stale_leader = PeerFixture::with_routing(stale_routing);
    for (decider, joins) in [(&leader, 1), (&stale_leader, 1)] {
        let routing = FakeRouting::single_node();
        routing.set_system_leader(LeaderRoute::Peer(peer_node(2, &decider.address.to_string())));
        let seed = PeerFixture::with_routing(routing);
        assert_eq!(join_via(&seed, CLUSTER, request(JOIN_TOKEN)).await, Ok(EXPECTED_RESPONSE));
        assert_eq!(decider.node.joins.lock().unwrap().len(), joins);
        assert!(seed.node.joins.lock().unwrap().is_empty());
    }
}

#[tokio::test]
async fn permanent_refusals_are_distinguished_from_temporary_failures() {
    let seed = PeerFixture::start();
    let token = join_via(&seed, CLUSTER, request("guess")).await.unwrap_err();
    assert!(matches!(&token, JoinError::Refused { .. }), "{token}");
    assert!(token.to_string().contains("cluster.join_token does not match this cluster"), "{token}");
    let cluster = join_via(&seed, ClusterId(5), request(JOIN_TOKEN)).await.unwrap_err();
    assert!(matches!(&cluster, JoinError::Refused { .. }), "{cluster}");
    assert!(cluster.to_string().contains("cluster.id"), "{cluster}");

    let fixture = Fixture::start().await;
    let public = fixture.address.to_string();
    let error = join(&joining_channels(CLUSTER), &public, request(JOIN_TOKEN)).await.unwrap_err();
    assert_eq!(error.to_string(), format!("{public} refused the join request: it is not the peer port of a node"));
    let error = join(&joining_channels(CLUSTER), "not an address", request(JOIN_TOKEN)).await.unwrap_err();
    let expected = "not an address refused the join request: cluster.seeds: `not an address` is not a valid address: \
                    expected `host:port`";
    assert_eq!(error.to_string(), expected);

    let address = seed.address.to_string();
    seed.shutdown.send(()).unwrap();
    seed.server.await.unwrap().unwrap();
    let gone = join(&joining_channels(CLUSTER), &address, request(JOIN_TOKEN)).await.unwrap_err();
    assert!(matches!(&gone, JoinError::Unavailable { .. }), "{gone}");
    assert!(gone.to_string().contains("Connection refused"), "{gone}");
}
