//! Taking a node into the cluster: a row with its number and the id of its replica. The rest is reconciled afterwards.

use baton_model::format::DataFormat;
use baton_model::ids::{NodeId, ReplicaId};
use baton_ports::errors::MembershipError;
use baton_rpc::peer::channels::PeerChannels;
use baton_rpc::peer::join::{JoinRequest, JoinResponse};
use baton_storage::records::{NodeRecord, cluster_write, node_write};

use super::SystemGroup;
use crate::membership::address_proof;
use crate::membership::join_secrets::{hash, is_nonce};

impl SystemGroup {
    /// Gives the caller its number. The same nonce gets the same one; a node whose disk was wiped has another nonce and
    /// becomes another node, because what its old replica promised is forgotten. At the address of a member it may join only while that
    /// member is silent and the address leads to the caller, and then replaces it.
    pub async fn join(&self, request: JoinRequest, peers: &PeerChannels) -> Result<JoinResponse, MembershipError> {
        if !is_nonce(&request.nonce) {
            let message = "is invalid: generate 32 random hexadecimal digits, and store them before calling".to_owned();
            return Err(MembershipError::Invalid { field: "nonce", message });
        }
        check_address("peer_address", &request.peer_address)?;
        check_address("grpc_address", &request.grpc_address)?;
        let unavailable = |reason: String| MembershipError::Unavailable { reason };
        // Before the writer is locked, because a probe can take seconds.
        let has_taken_over = self.has_taken_over_address(&request, peers).await;
        let mut writer = self.writer().await.map_err(|error| unavailable(error.to_string()))?;
        let topology = self.read_topology().await.map_err(|error| unavailable(error.to_string()))?;
        let away = self.away(&topology);
        let Some(mut cluster) = topology.cluster else {
            return Err(unavailable("the cluster is still being initialised".to_owned()));
        };
        if hash(&request.token) != cluster.token_hash {
            return Err(MembershipError::WrongToken);
        }
        if let Some(configured) = request.shard_count.filter(|count| *count != cluster.shard_count) {
            return Err(MembershipError::ShardCount { configured, actual: cluster.shard_count });
        }
        if request.format < DataFormat(cluster.format) {
            let message = format!(
                "this node supports data formats up to {}, but the cluster uses format {}: run the same release as \
                 the other nodes",
                request.format, cluster.format
            );
            return Err(MembershipError::Invalid { field: "format", message });
        }
        let id = cluster.cluster;
        let shard_count = cluster.shard_count;
        let is_closed = topology.keyring.is_secured;
        let joined = |node, system_replica| JoinResponse {
            cluster: Some(id),
            node,
            system_replica,
            shard_count,
            is_secured: is_closed,
        };
        if let Some(known) = topology.nodes.values().find(|node| node.nonce == request.nonce) {
            return Ok(joined(known.node, known.system_replica));
        }
        if let Some(local) = topology.nodes.values().find(|node| is_loopback(&node.peer_address))
            && topology.nodes.len() == 1
            && !is_loopback(&request.peer_address)
        {
            return Err(unavailable(format!(
                "other hosts cannot reach node {} at {}: set its node.peer and node.advertise_peer, and restart it",
                local.node, local.peer_address
            )));
        }
        let is_in_use = |node: &&NodeRecord| node.peer_address == request.peer_address && !away.contains(&node.node);
        if let Some(NodeRecord { node, peer_address, .. }) = topology.nodes.values().find(is_in_use) {
            return Err(unavailable(format!(
                "node {node} is still running at {peer_address}: stop it if this node replaces it, or correct \
                 node.advertise_peer"
            )));
        }
        let predecessor = topology.nodes.values().rfind(|node| node.peer_address == request.peer_address);
        if let Some(NodeRecord { node, peer_address, .. }) = predecessor.filter(|_| !has_taken_over) {
            return Err(unavailable(format!(
                "{peer_address} is the address of node {node}, and connections to it do not reach this node: correct \
                 node.advertise_peer, or check DNS and firewalls if this node replaces node {node}"
            )));
        }
        let record = NodeRecord {
            node: NodeId(cluster.next_node),
            system_replica: ReplicaId(cluster.next_replica),
            nonce: request.nonce,
            peer_address: request.peer_address,
            grpc_address: request.grpc_address,
            zone: request.zone,
            capacity: request.capacity,
            joined_at: self.clock.now(),
        };
        cluster.next_node += 1;
        cluster.next_replica += 1;
        let version = writer.version();
        let written = writer.write(vec![cluster_write(&cluster), node_write(&record)], version).await;
        written.map_err(|error| unavailable(error.to_string()))?;
        tracing::info!(node = %record.node, address = record.peer_address, zone = record.zone, "a node joined");
        Ok(joined(record.node, record.system_replica))
    }

    /// Whether the caller answers at the address of a silent member. Only a caller with the join token is probed.
    async fn has_taken_over_address(&self, request: &JoinRequest, peers: &PeerChannels) -> bool {
        let topology = self.topology();
        let is_there = |node: &NodeId| topology.nodes[node].peer_address == request.peer_address;
        topology.cluster.as_ref().is_some_and(|cluster| cluster.token_hash == hash(&request.token))
            && self.away(&topology).iter().any(is_there)
            && address_proof::leads_to(peers.dial_address(&request.peer_address), &request.nonce).await
    }
}

fn check_address(field: &'static str, address: &str) -> Result<(), MembershipError> {
    let valid = address.rsplit_once(':').is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok());
    if valid {
        return Ok(());
    }
    let message = format!("`{address}` is not a valid address: expected `host:port`");
    Err(MembershipError::Invalid { field, message })
}

fn is_loopback(address: &str) -> bool {
    address.starts_with("localhost:")
        || address.parse().is_ok_and(|address: std::net::SocketAddr| address.ip().is_loopback())
}
