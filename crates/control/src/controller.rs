//! Background tasks on the leader of the system group (the Raft group for cluster-wide state). They move replicas,
//! split shards, balance nodes, schedule scrubs (the removal of erased data from disk) and upgrade the data format.

pub mod balancer;
mod failures;
mod lifecycle;
pub mod node_config;
pub mod operations;
pub mod scrub;
mod splits;
pub mod upgrade;
