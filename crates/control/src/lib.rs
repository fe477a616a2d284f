//! The control plane: what the cluster has agreed on, and the work that keeps it so.
//!
//! The system group holds the topology, settings, keys and documents; the suppression list is a second group on every node. Nothing here
//! knows the actors of shards or sends a message.

pub mod access;
pub mod clock;
pub mod controller;
pub mod definitions;
pub mod membership;
pub mod peer_watch;
pub mod rule_health;
pub mod settings;
pub mod sole_writer;
pub mod source_credentials;
pub mod suppression;
pub mod system;
