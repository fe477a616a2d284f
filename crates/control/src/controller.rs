//! What the leader of the system group does by itself: it moves replicas, balances nodes, schedules scrubs and raises the format.

pub mod balancer;
pub mod operations;
pub mod places;
pub mod scrub;
pub mod upgrade;
