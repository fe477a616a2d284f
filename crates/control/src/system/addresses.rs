//! Changes the peer address of a node that was started with a new one.
//!
//! Another node must first reach it there. A node cannot prove that to itself, because a loopback address would always
//! pass.

use std::sync::Arc;
use std::time::Duration;

use baton_model::ids::NodeId;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::peer::clock::read_clock;
use baton_rpc::peer::system::{self, SystemWrite};
use futures::future::join_all;

use super::SystemGroup;
use super::audit::AuditedCall;

/// How long a node may take to respond at its new address.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The pause between two attempts.
const RETRY_DELAY: Duration = Duration::from_millis(500);

impl SystemGroup {
    /// Announces this node's configured peer address until the cluster has stored it.
    pub async fn announce_address(self: Arc<Self>, address: String) {
        let mut last_error = None;
        loop {
            let topology = self.topology();
            match topology.nodes.get(&self.node) {
                Some(own) if own.peer_address == address => return,
                Some(own) => {
                    let error = self.try_announce(&address).await.err();
                    if error.is_some() && error != last_error {
                        let stored = &own.peer_address;
                        tracing::warn!(
                            configured = address,
                            stored,
                            error,
                            "cannot change this node's peer address yet"
                        );
                    }
                    last_error = error;
                }
                None => {}
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Checks that `address` leads to `node`. The leader also stores it.
    pub async fn accept_address(&self, node: NodeId, address: &str) -> Result<(), ClusterError> {
        let topology = self.topology();
        if let Some(other) = topology.nodes.values().find(|other| other.node != node && other.peer_address == address) {
            return Err(ClusterError::refused(format!(
                "{address} is the address of node {}: remove that node first",
                other.node
            )));
        }
        // The clock request serves as a ping: it fails unless `node` itself responds.
        read_clock(&self.local.channels, node, address, PROBE_TIMEOUT).await.map_err(ClusterError::unavailable)?;
        self.store_address(node, address).await
    }

    async fn try_announce(&self, address: &str) -> Result<(), String> {
        let topology = self.topology();
        let others = topology.current_nodes().filter(|other| other.node != self.node);
        let announce = |other| system::write(&self.local.channels, other, SystemWrite::Address(address.to_owned()));
        let proofs = join_all(others.map(|other| announce(&other.peer_address))).await;
        // One peer that reaches the new address is enough.
        proofs.into_iter().reduce(Result::or).unwrap_or(Ok(())).map_err(|error| error.to_string())?;
        self.store_address(self.node, address).await.map_err(|error| error.to_string())
    }

    async fn store_address(&self, node: NodeId, address: &str) -> Result<(), ClusterError> {
        if self.leader_term().is_none()
            || self.topology().nodes.get(&node).is_some_and(|known| known.peer_address == address)
        {
            return Ok(());
        }
        self.administer(AuditedCall::new("configure", &AuditActor::node(node)), |update| {
            update.change_address(node, address)
        })
        .await
    }
}
