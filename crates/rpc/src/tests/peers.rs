//! The peer port over real connections: frames, snapshots, joining, and who may call.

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

use super::fixture::services;
use super::scripted::Scripted;
use super::scripted_cluster::{Echo, ScriptedRouting};
use crate::peer::server::{PeerServer, PeerServices};
use crate::peer::{Caller, PeerChannels};
use crate::server::ServerError;

/// The cluster of all nodes here.
pub(crate) const CLUSTER: ClusterId = ClusterId(0xba70);

/// The peer port of a node.
pub(super) struct PeerPort {
    pub(super) scripted: Arc<Scripted>,
    inbox: Arc<Echo>,
    pub(super) address: SocketAddr,
    shutdown: oneshot::Sender<()>,
    server: JoinHandle<Result<(), ServerError>>,
}

impl PeerPort {
    fn start() -> Self {
        Self::with(ScriptedRouting::alone())
    }

    pub(super) fn with(routing: ScriptedRouting) -> Self {
        Self::bound((Ipv4Addr::LOCALHOST, 0).into(), routing)
    }

    fn bound(address: SocketAddr, routing: ScriptedRouting) -> Self {
        let scripted = Arc::new(Scripted::default());
        let inbox = Arc::new(Echo::default());
        let api = services(&scripted, routing, channels(CLUSTER), inbox.clone());
        let services = PeerServices { cluster: CLUSTER, api, calls: Handle::current() };
        let server = PeerServer::bind(address, services).unwrap();
        let address = server.local_addr();
        let (shutdown, ended) = oneshot::channel();
        let server = tokio::spawn(server.run(Box::pin(async move {
            let _ = ended.await;
        })));
        Self { scripted, inbox, address, shutdown, server }
    }

    /// The node as a member of a group.
    fn member(&self) -> MemberLocation {
        member(&self.address.to_string())
    }
}

fn member(address: &str) -> MemberLocation {
    MemberLocation { node: NodeId(2), address: address.to_owned(), zone: String::new() }
}

/// The connections of node 1 of a cluster.
pub(crate) fn channels(cluster: ClusterId) -> PeerChannels {
    PeerChannels::new(Caller { cluster, node: NodeId(1) }, BTreeMap::new(), None)
}
