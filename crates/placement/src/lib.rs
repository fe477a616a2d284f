//! Replica placement: which nodes store each shard, how a replica moves between nodes, and which replica leads.
//!
//! [`plan::plan`] computes a [`plan::PlacementPlan`] of moves from a [`layout::ClusterLayout`] of nodes and shards, and
//! [`operation::next_action`] chooses the next step of one move. The guarantees are in `docs/internals/replication.md`.
//!
//! This crate only makes decisions. It performs no I/O and must not depend on the code that carries them out.

pub mod balancer;
pub mod fitness;
pub mod layout;
pub mod loss;
pub mod observed;
pub mod operation;
pub mod pacing;
pub mod plan;
pub mod schedule;
pub mod split;
pub mod successor;
pub mod voters;
