//! Raft replication for the shards and the system group (the cluster's metadata), built on openraft.
//!
//! [`RaftGroups`](group::groups::RaftGroups) runs all Raft groups of a node. A [`GroupHandle`](group::GroupHandle)
//! proposes entries, serves reads and reports leadership. Replicas communicate through a
//! [`RaftTransport`](network::transport::RaftTransport), and keep their log and records in `baton-storage`.
//!
//! No other crate may depend on openraft. This crate replicates rows without interpreting them, so it must not depend
//! on journeys or customers.

mod codec;
pub mod config;
pub mod group;
pub mod log_store;
pub mod network;
pub mod observer;
pub mod runtime;
pub mod snapshot;
pub mod state_machine;
pub mod type_config;
