//! Admits a node to the cluster by storing its node id and replica id. The `reconcile` task then adds its replica to
//! the system group (the Raft group for cluster-wide state).

use baton_model::format::DataFormat;
use baton_model::ids::{NodeId, ReplicaId};
use baton_net::IssuedCertificate;
use baton_ports::errors::MembershipError;
use baton_rpc::peer::channels::PeerChannels;
use baton_rpc::peer::join::{JoinRequest, JoinResponse};
use baton_storage::records::{NodeRecord, cluster_write, node_write};

use super::SystemGroup;
use crate::membership::address_proof;
use crate::membership::join_secrets::{expired_at, hash, is_nonce};

impl SystemGroup {
    /// Assigns the caller a node id. A retry has the same nonce (a random id on the caller's disk), and gets the same
    /// id. A node whose disk was wiped has a new nonce and becomes a new node, because it has lost its Raft votes and
    /// log.
    ///
    /// The caller may join at a member's address only if that member is unreachable and the address leads to the
    /// caller. It then replaces the member.
    pub async fn join(
        &self,
        request: JoinRequest,
        peers: &PeerChannels,
        cluster_ca: Option<&IssuedCertificate>,
    ) -> Result<JoinResponse, MembershipError> {
        if !is_nonce(&request.nonce) {
            let message = "is invalid: generate 32 random hexadecimal digits, and store them before calling".to_owned();
            return Err(MembershipError::Invalid { field: "nonce", message });
        }
        check_address("peer_address", &request.peer_address)?;
        check_address("grpc_address", &request.grpc_address)?;
        let unavailable = |reason: String| MembershipError::Unavailable { reason };
        // Probe before locking the writer, because a probe can take seconds.
        let has_taken_over = self.has_taken_over_address(&request, peers).await;
        let mut writer = self.writer().await.map_err(|error| unavailable(error.to_string()))?;
        let topology = self.read_topology().await.map_err(|error| unavailable(error.to_string()))?;
        let unreachable = self.silent_nodes(&topology);
        let Some(mut cluster) = topology.cluster else {
            return Err(unavailable("the cluster is still being initialised".to_owned()));
        };
        if hash(&request.token) != cluster.token_hash {
            return Err(MembershipError::WrongToken);
        }
        if let Some(end) = expired_at(&request.token, self.clock.wall_now()) {
            let message = format!("expired at {end}: create a new one with `baton cluster token --renew`");
            return Err(MembershipError::Invalid { field: "cluster.join_token", message });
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
        let is_secured = topology.keyring.is_secured;
        let joined = |node, system_replica| JoinResponse {
            cluster: Some(id),
            node,
            system_replica,
            shard_count,
            is_secured,
            cluster_ca: cluster_ca.cloned(),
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
        let is_in_use =
            |node: &&NodeRecord| node.peer_address == request.peer_address && !unreachable.contains(&node.node);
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

    /// Returns whether the caller listens at the address of an unreachable member. Only a caller with the join token is
    /// probed.
    async fn has_taken_over_address(&self, request: &JoinRequest, peers: &PeerChannels) -> bool {
        let topology = self.topology();
        let has_same_address = |node: &NodeId| topology.nodes[node].peer_address == request.peer_address;
        topology.cluster.as_ref().is_some_and(|cluster| cluster.token_hash == hash(&request.token))
            && self.silent_nodes(&topology).iter().any(has_same_address)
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
