//! The cluster's identity, its nodes and the placement of each shard's replicas. These rows are in the system group,
//! the Raft group that every node replicates. The file also has the generic helpers for rows of layout version 1.
//!
//! Keys, big endian: kind 0x41 alone for the cluster; kind 0x42 and the node (u64); kind 0x43 and the shard (u32).
//! Values: layout version 1.

use baton_model::ids::{ClusterId, NodeId, ReplicaId, ShardId};
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use super::layout::{Layout, layout_newtypes, layout_struct};
use super::{ReadRowError, key, layout};

/// The layout version that this release writes.
pub(crate) const VERSION: u8 = 1;

layout_newtypes!(ClusterId, NodeId, ReplicaId, ShardId);

/// The cluster's identity, and the settings that must be equal on all nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterRecord {
    /// The cluster's id, from which the ids of outgoing messages are derived.
    pub cluster: ClusterId,
    /// The number of shards at initialisation.
    pub shard_count: u32,
    /// The number of nodes that must join before the shards are created.
    pub nodes_wanted: u32,
    /// SHA-256 of the token that lets a node join, in hexadecimal digits.
    pub token_hash: String,
    /// The id for the next node.
    pub next_node: u64,
    /// The id for the next replica. Ids are never reused.
    pub next_replica: u64,
    /// The time zone for customers whose own zone is unknown.
    pub fallback_zone: String,
    /// An event older than this still updates the customer, but triggers nothing.
    pub trigger_max_age_hours: u32,
    /// The period in which an event with a known message id counts as a duplicate.
    pub dedup_days: u32,
    /// Days for which events are kept.
    pub history_days: u32,
    /// Days for which decision records are kept.
    pub records_days: u32,
    /// Development only: the current time of the simulated clock. It advances in steps, and never goes back.
    pub test_clock: Option<Timestamp>,
    /// The data format that nodes write, which all of them can read.
    pub format: u32,
}

layout_struct!(ClusterRecord {
    cluster,
    shard_count,
    nodes_wanted,
    token_hash,
    next_node,
    next_replica,
    fallback_zone,
    trigger_max_age_hours,
    dedup_days,
    history_days,
    records_days,
    test_clock,
    format,
});

/// A node of the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeRecord {
    /// The node's id.
    pub node: NodeId,
    /// The id of its replica of the system group.
    pub system_replica: ReplicaId,
    /// A random value that the node chose to join. A retried join has the same nonce, while a wiped disk has a new one.
    pub nonce: String,
    /// Where its peers reach it, as `host:port`.
    pub peer_address: String,
    /// Where services reach it, as `host:port`.
    pub grpc_address: String,
    /// Its failure domain.
    pub zone: String,
    /// The node's capacity relative to other nodes.
    pub capacity: u32,
    /// When it joined, by the system group's time.
    pub joined_at: Timestamp,
}

layout_struct!(NodeRecord { node, system_replica, nonce, peer_address, grpc_address, zone, capacity, joined_at });

/// Where the replicas of a shard are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShardRecord {
    /// The shard's id.
    pub shard: ShardId,
    /// The shard's replicas. The first is the preferred leader.
    pub replicas: Vec<PlacedReplica>,
}

layout_struct!(ShardRecord { shard, replicas });

/// A replica and the node that hosts it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PlacedReplica {
    /// The replica's id.
    pub replica: ReplicaId,
    /// The hosting node.
    pub node: NodeId,
}

layout_struct!(PlacedReplica { replica, node });

/// Returns the write that stores the cluster record.
pub fn cluster_write(cluster: &ClusterRecord) -> RowWrite {
    write(key::prefix(key::RowKind::Cluster).into(), cluster)
}

/// Returns the write that stores a node record.
pub fn node_write(node: &NodeRecord) -> RowWrite {
    write(key::node(node.node), node)
}

/// Returns the write that deletes a node record.
pub fn node_deletion(node: NodeId) -> RowWrite {
    RowWrite { key: key::node(node), value: None }
}

/// Returns the write that stores a shard record.
pub fn shard_write(shard: &ShardRecord) -> RowWrite {
    write(key::shard(shard.shard), shard)
}

/// Reads the cluster record, or `None` before the cluster is initialised.
pub fn cluster(records: &dyn Records) -> Result<Option<ClusterRecord>, ReadRowError> {
    read_singleton(records, key::RowKind::Cluster, "cluster")
}

/// Reads all nodes, ordered by id.
pub fn nodes(records: &dyn Records) -> Result<Vec<NodeRecord>, ReadRowError> {
    read_all(records, key::RowKind::Node, "node")
}

/// Reads all shards, ordered by id.
pub fn shards(records: &dyn Records) -> Result<Vec<ShardRecord>, ReadRowError> {
    read_all(records, key::RowKind::Shard, "shard")
}

pub(super) fn write<T: Layout>(key: Bytes, value: &T) -> RowWrite {
    RowWrite { key, value: Some(layout::encode_row(VERSION, value)) }
}

/// Reads the only row of `kind`. `name` labels the row in errors.
pub(super) fn read_singleton<T: Layout>(
    records: &dyn Records,
    kind: key::RowKind,
    name: &'static str,
) -> Result<Option<T>, ReadRowError> {
    get(records, &key::prefix(kind), name)
}

/// Reads and decodes one row. `name` labels the row in errors.
pub(super) fn get<T: Layout>(records: &dyn Records, key: &[u8], name: &'static str) -> Result<Option<T>, ReadRowError> {
    records
        .get(key)?
        .map(|value| layout::decode_row(VERSION, &value).map_err(|cause| ReadRowError::row(name, key, cause)))
        .transpose()
}

pub(super) fn read_all<T: Layout>(
    records: &dyn Records,
    kind: key::RowKind,
    name: &'static str,
) -> Result<Vec<T>, ReadRowError> {
    read_range(records, KeyRange::prefix(key::prefix(kind)), name).collect()
}

/// Reads and decodes the values in `range` lazily. `name` labels the rows in errors.
pub(super) fn read_range<T: Layout>(
    records: &dyn Records,
    range: KeyRange,
    name: &'static str,
) -> impl DoubleEndedIterator<Item = Result<T, ReadRowError>> {
    records.range(range).map(move |row| {
        let row = row?;
        layout::decode_row(VERSION, &row.value).map_err(|cause| ReadRowError::row(name, &row.key, cause))
    })
}
