//! The control plane: the state that all nodes agree on, and the background tasks that maintain it.
//!
//! * [`system::SystemGroup`] is the Raft group that stores the topology, cluster settings, API keys and documents.
//! * [`definitions::DefinitionStore`] publishes and loads documents.
//! * [`suppression::SuppressionList`] is a second Raft group, which also has a replica on every node.
//! * [`access::NodeGatekeeper`] authenticates and authorises callers.
//! * [`membership`] initialises and joins clusters, and [`controller`] moves replicas between nodes.
//!
//! This crate must not depend on the shard actors or the API services, and it never sends a message to a customer.

pub mod access;
pub mod budgets;
pub mod clock;
pub mod codes;
pub mod controller;
pub mod definitions;
pub mod draw_error;
pub mod load;
pub mod membership;
pub mod peer_watch;
pub mod rule_health;
pub mod settings;
pub mod sole_writer;
pub mod source_credentials;
pub mod suppression;
pub mod system;
