//! Starts a server and connects to it.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use baton_wire::pb::peer::v1::peer_service_server::PeerServiceServer;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::customer_service_server::CustomerServiceServer;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tonic::transport::{Channel, Endpoint};

use super::peers::{CLUSTER, channels};
use super::scripted::Scripted;
use super::scripted_access::entrance;
use super::scripted_cluster::{Echo, ScriptedRouting};
use super::scripted_services::{Customers, Peers};
use crate::events::router::Router;
use crate::forward::Forwarder;
use crate::peer::PeerChannels;
use crate::server::routes::{Port, PortRoutes, Services};
use crate::server::{Server, ServerError};

/// A running server.
pub(super) struct Fixture {
    pub(super) scripted: Arc<Scripted>,
    pub(super) channel: Channel,
    pub(super) address: SocketAddr,
    shutdown: oneshot::Sender<()>,
    server: JoinHandle<Result<(), ServerError>>,
}

impl Fixture {
    pub(super) async fn start() -> Self {
        Self::forwarding(ScriptedRouting::alone(), channels(CLUSTER)).await
    }

    /// A server that asks other nodes as well.
    pub(super) async fn forwarding(routing: ScriptedRouting, peers: PeerChannels) -> Self {
        let scripted = Arc::new(Scripted::default());
        let services = services(&scripted, routing, peers, Arc::default());
        let server = Server::bind((Ipv4Addr::LOCALHOST, 0).into(), services).unwrap();
        let address = server.local_addr();
        let (shutdown, ended) = oneshot::channel();
        let server = tokio::spawn(server.run(Box::pin(async move {
            let _ = ended.await;
        })));
        let channel = Endpoint::from_shared(format!("http://{address}")).unwrap().connect().await.unwrap();
        Self { scripted, channel, address, shutdown, server }
    }

    /// Tells the server to end; gives what waits for its end.
    pub(super) fn shut_down(self) -> JoinHandle<Result<(), ServerError>> {
        self.shutdown.send(()).unwrap();
        self.server
    }

    /// The message ids of each batch that the node was asked about.
    pub(super) fn batches(&self) -> Vec<Vec<String>> {
        self.scripted.batches.lock().unwrap().clone()
    }
}

/// Takes every event to that node.
pub(crate) fn router(scripted: &Arc<Scripted>) -> Arc<Router> {
    let forwarder =
        Forwarder { routing: Arc::new(ScriptedRouting::alone()), peers: channels(CLUSTER), port: Port::Public };
    Arc::new(Router { local: scripted.clone(), forwarder })
}

pub(super) fn services(
    scripted: &Arc<Scripted>,
    routing: ScriptedRouting,
    peers: PeerChannels,
    inbox: Arc<Echo>,
) -> Services {
    let routing = Arc::new(routing);
    let node = Arc::clone(scripted);
    let add = move |routes: &mut PortRoutes| {
        let port = routes.port();
        let ending = routes.ending();
        let forwarder = Forwarder { routing: routing.clone(), peers: peers.clone(), port };
        let bytes_max = port.message_bytes_max().0;
        routes.add_events(Router { local: node.clone(), forwarder: forwarder.clone() });
        routes.add(CustomerServiceServer::new(Customers { node: node.clone(), forwarder: forwarder.clone() }));
        if port == Port::Peer {
            let peers = Peers { node: node.clone(), inbox: inbox.clone(), forwarder, ending };
            let peers = PeerServiceServer::new(peers).max_decoding_message_size(bytes_max);
            routes.add_for_raft(peers.max_encoding_message_size(bytes_max));
        }
    };
    Services { add: Arc::new(add), entrance: entrance(), readiness: scripted.clone(), observer: scripted.clone() }
}

/// An event of `customer` with that message id, whose name says how it is answered.
pub(crate) fn event(customer: &str, message: &str, name: &str) -> pb::Event {
    pb::Event {
        customer_id: customer.to_owned(),
        message_id: message.to_owned(),
        r#type: pb::EventType::Track.into(),
        name: name.to_owned(),
        ..pb::Event::default()
    }
}

/// An answer in short, such as `rejected timestamp` or `retry predecessor`.
pub(crate) fn short(result: &pb::EventResult) -> String {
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
