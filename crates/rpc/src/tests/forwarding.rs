//! The fixture for forwarding tests: two real servers over fake nodes. Tests call the public port of node 1, which
//! forwards to the peer port of node 2.

mod customers;
mod events;
mod fan_out;
mod proxy;
mod system;

use baton_ports::routing::{LeaderRoute, PeerNode};

use super::fake_cluster::{FakeRouting, peer_node};
use super::fixture::Fixture;
use super::peers::{CLUSTER, PeerFixture, channels};

/// An address that refuses connections.
const UNREACHABLE_ADDRESS: &str = "127.0.0.1:1";

/// Node 1 (`first`) receives the test's calls. By default it routes shard 1 to node 2 (`second`), and leads the other
/// shards itself.
struct TwoNodeCluster {
    first: Fixture,
    second: PeerFixture,
}

impl TwoNodeCluster {
    async fn start() -> Self {
        Self::start_with(|_| {}).await
    }

    /// Starts both nodes, after applying `edit_routing` to node 1's routes.
    async fn start_with(edit_routing: impl FnOnce(&FakeRouting)) -> Self {
        // Node 2's routes to node 1 are unreachable, so a call fails if it is wrongly forwarded a second time.
        let second_routing = FakeRouting::new(peer_node(2, "peer-2:7401"), Vec::new());
        second_routing.set_leader(0, LeaderRoute::Peer(peer_node(1, UNREACHABLE_ADDRESS)));
        second_routing.set_system_leader(LeaderRoute::Peer(peer_node(1, UNREACHABLE_ADDRESS)));
        let second = PeerFixture::with_routing(second_routing);
        let first = start_first_node(peer_node(2, &second.address.to_string()), edit_routing).await;
        Self { first, second }
    }

    /// Returns the message ids of each event batch that reached node 2.
    fn second_batches(&self) -> Vec<Vec<String>> {
        self.second.node.batches.lock().unwrap().clone()
    }
}

/// Starts the public server of node 1. It routes shard 1 to `second`, unless `edit_routing` changes that.
async fn start_first_node(second: PeerNode, edit_routing: impl FnOnce(&FakeRouting)) -> Fixture {
    let routing = FakeRouting::new(peer_node(1, "peer-1:7401"), vec![second.clone()]);
    routing.set_leader(1, LeaderRoute::Peer(second));
    edit_routing(&routing);
    Fixture::with_routing(routing, channels(CLUSTER)).await
}
