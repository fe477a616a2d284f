//! Tests of Raft groups on one node and on several in-process nodes, with simulated power losses and network
//! partitions.

mod lifecycle;
mod local_snapshots;
pub(crate) mod memory_store;
mod moves;
mod network;
mod node;
mod power_loss;
mod proposals;
mod replaced_tail;
mod scans;
mod snapshot_link;
mod snapshots;
mod takeover;
mod three_nodes;
