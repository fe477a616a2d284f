//! What the leader of the system group does by itself: it moves replicas, balances nodes and raises the format.

pub mod balancer;
pub mod operations;
pub mod places;
pub mod upgrade;
