//! The shards on this node: their replicas and actors, who leads them, and whether the node is fit to lead.
//!
//! It follows the topology of `baton-control`, and knows neither providers nor the API.

pub mod adoption;
pub mod background;
pub mod customers;
pub mod health;
pub mod leadership;
pub mod observer;
pub mod other_replicas;
pub mod routing;
pub mod shards;
