//! The fixture for tests of the peer port, on which a node serves Raft traffic, join requests and forwarded calls to
//! other nodes.

mod admission;
mod joining;
mod raft;
mod replicas;

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use baton_consensus::type_config::MemberLocation;
use baton_model::ids::{ClusterId, NodeId};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use super::fake_cluster::{EchoInbox, FakeRouting};
use super::fake_node::FakeNode;
use super::fixture::fake_services;
use crate::peer::server::{PeerServer, PeerServices};
use crate::peer::{PeerChannels, PeerIdentity};
use crate::server::RpcServerError;

/// The cluster id of all test nodes.
pub(crate) const CLUSTER: ClusterId = ClusterId(0xba70);

/// A real peer server on loopback. `node` gives canned API results, and `inbox` echoes Raft messages.
pub(super) struct PeerFixture {
    pub(super) node: Arc<FakeNode>,
    inbox: Arc<EchoInbox>,
    pub(super) address: SocketAddr,
    shutdown: oneshot::Sender<()>,
    server: JoinHandle<Result<(), RpcServerError>>,
}

impl PeerFixture {
    fn start() -> Self {
        Self::with_routing(FakeRouting::single_node())
    }

    pub(super) fn with_routing(routing: FakeRouting) -> Self {
        Self::start_at((Ipv4Addr::LOCALHOST, 0).into(), routing)
    }

    fn start_at(address: SocketAddr, routing: FakeRouting) -> Self {
        let node = Arc::new(FakeNode::default());
        let inbox = Arc::new(EchoInbox::default());
        let api = fake_services(&node, routing, channels(CLUSTER), inbox.clone());
        let services = PeerServices { cluster: CLUSTER, api, api_runtime: Handle::current() };
        let server = PeerServer::bind(address, services).unwrap();
        let address = server.local_addr();
        let (shutdown, shutdown_signal) = oneshot::channel();
        let server = tokio::spawn(server.run(Box::pin(async move {
            let _ = shutdown_signal.await;
        })));
        Self { node, inbox, address, shutdown, server }
    }

    /// Returns this server as the Raft member on node 2.
    fn member(&self) -> MemberLocation {
        member(&self.address.to_string())
    }
}

fn member(address: &str) -> MemberLocation {
    MemberLocation { node: NodeId(2), address: address.to_owned(), zone: String::new() }
}

/// Returns a connection pool that identifies its caller as node 1 of `cluster`.
pub(crate) fn channels(cluster: ClusterId) -> PeerChannels {
    PeerChannels::new(PeerIdentity { cluster, node: NodeId(1) }, BTreeMap::new(), None)
}
