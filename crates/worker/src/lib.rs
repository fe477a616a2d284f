//! Runs the shards on this node: their replicas, actors and leadership, and the node's health checks.
//!
//! [`shards::LocalShards`] starts and stops replicas to match the topology from `baton-control`.
//! [`leadership::ShardLeadership`] transfers leadership, and [`health::readiness::NodeReadiness`] reports whether the
//! node is ready to serve.
//!
//! This crate must not depend on providers or the API services.

pub mod adoption;
pub mod customers;
pub mod health;
pub mod job_runner;
pub mod leadership;
pub mod observer;
pub mod other_replicas;
pub mod routing;
pub mod scrub;
pub mod shards;
pub mod split;
