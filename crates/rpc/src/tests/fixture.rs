//! The shared test fixture: a real API server on loopback, in front of a `FakeNode` that gives canned results and
//! records its calls.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use baton_wire::pb::peer::v1::peer_service_server::PeerServiceServer;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::customer_service_server::CustomerServiceServer;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tonic::transport::{Channel, Endpoint};

use super::fake_access::server_options;
use super::fake_cluster::{EchoInbox, FakeRouting};
use super::fake_node::FakeNode;
use super::fake_services::{FakeCustomerService, FakePeerService};
use super::peers::{CLUSTER, channels};
use crate::events::router::EventRouter;
use crate::forward::Forwarder;
use crate::peer::PeerChannels;
use crate::server::routes::{PortKind, PortRoutes, RpcServices};
use crate::server::{ApiServer, RpcServerError};

/// A running API server, its fake node, and a client channel connected to it.
pub(super) struct Fixture {
    pub(super) node: Arc<FakeNode>,
    pub(super) channel: Channel,
    pub(super) address: SocketAddr,
    shutdown: oneshot::Sender<()>,
    server: JoinHandle<Result<(), RpcServerError>>,
}

impl Fixture {
    /// Starts a single node that leads every shard.
    pub(super) async fn start() -> Self {
        Self::with_routing(FakeRouting::single_node(), channels(CLUSTER)).await
    }

    /// Starts a server that forwards calls to the leaders in `routing`.
    pub(super) async fn with_routing(routing: FakeRouting, peers: PeerChannels) -> Self {
        let node = Arc::new(FakeNode::default());
        let services = fake_services(&node, routing, peers, Arc::default());
        let server = ApiServer::bind((Ipv4Addr::LOCALHOST, 0).into(), services).unwrap();
        let address = server.local_addr();
        let (shutdown, shutdown_signal) = oneshot::channel();
        let server = tokio::spawn(server.run(Box::pin(async move {
            let _ = shutdown_signal.await;
        })));
        let channel = Endpoint::from_shared(format!("http://{address}")).unwrap().connect().await.unwrap();
        Self { node, channel, address, shutdown, server }
    }

    /// Starts a graceful shutdown, and returns the server's task.
    pub(super) fn shut_down(self) -> JoinHandle<Result<(), RpcServerError>> {
        self.shutdown.send(()).unwrap();
        self.server
    }

    /// Returns the message ids of each event batch that reached the fake node.
    pub(super) fn batches(&self) -> Vec<Vec<String>> {
        self.node.batches.lock().unwrap().clone()
    }
}

/// Returns a router that passes every event to `node`.
pub(crate) fn local_router(node: &Arc<FakeNode>) -> Arc<EventRouter> {
    let forwarder =
        Forwarder { routing: Arc::new(FakeRouting::single_node()), peers: channels(CLUSTER), port: PortKind::Public };
    Arc::new(EventRouter { local: node.clone(), forwarder })
}

/// Returns the real event service and a fake customer service, plus a fake node-to-node service on the peer port.
pub(super) fn fake_services(
    fake_node: &Arc<FakeNode>,
    routing: FakeRouting,
    peers: PeerChannels,
    inbox: Arc<EchoInbox>,
) -> RpcServices {
    let routing = Arc::new(routing);
    let node = Arc::clone(fake_node);
    let register = move |routes: &mut PortRoutes| {
        let port = routes.port();
        let shutting_down = routes.shutting_down();
        let forwarder = Forwarder { routing: routing.clone(), peers: peers.clone(), port };
        let bytes_max = port.request_bytes_max();
        routes.add_events(EventRouter { local: node.clone(), forwarder: forwarder.clone() });
        routes
            .add(CustomerServiceServer::new(FakeCustomerService { node: node.clone(), forwarder: forwarder.clone() }));
        if port == PortKind::Peer {
            let peers = FakePeerService { node: node.clone(), inbox: inbox.clone(), forwarder, shutting_down };
            let peers = PeerServiceServer::new(peers).max_decoding_message_size(bytes_max);
            routes.add_for_raft(peers.max_encoding_message_size(bytes_max));
        }
    };
    RpcServices {
        register: Arc::new(register),
        options: server_options(),
        readiness: fake_node.clone(),
        observer: fake_node.clone(),
    }
}

/// Builds an event. `name` selects the fake node's result: for example, `buy` is accepted and `busy` must be retried.
pub(crate) fn event(customer: &str, message_id: &str, name: &str) -> pb::Event {
    pb::Event {
        customer_id: customer.to_owned(),
        message_id: message_id.to_owned(),
        r#type: pb::EventType::Track.into(),
        name: name.to_owned(),
        ..pb::Event::default()
    }
}

/// Summarises an event's result, such as `rejected invalid_event timestamp` or `retry predecessor`.
pub(crate) fn summarise_result(result: &pb::EventResult) -> String {
    use pb::event_result::Result as Kind;
    match result.result.as_ref().unwrap() {
        Kind::Accepted(accepted) => {
            assert_eq!(accepted.position, Some(pb::ShardPosition { shard: 3, epoch: 2, seq: 1 }));
            "accepted".to_owned()
        }
        Kind::Duplicate(_) => "duplicate".to_owned(),
        Kind::Rejected(rejected) => format!("rejected {} {}", rejected.reason, rejected.field).trim().to_owned(),
        Kind::Retry(retry) => format!("retry {}", retry.reason),
        Kind::Unknown(_) => "unknown".to_owned(),
    }
}
