//! The traits through which the core reaches storage, providers, clocks and other nodes.
//!
//! The main ones are [`record_store::RecordStore`] (an ordered key-value store), [`replica::ReplicaPort`] (a member of
//! a Raft group), [`channel::Provider`] (message delivery) and [`clock::Clock`]. Adapter crates implement them, and
//! `baton-node` wires them together.
//!
//! This crate must not depend on any framework.

pub mod attempts;
pub mod broker;
pub mod budgets;
pub mod callbacks;
pub mod channel;
pub mod clock;
pub mod codes;
pub mod courier;
pub mod erasure;
pub mod errors;
pub mod events;
pub mod gatekeeper;
pub mod inbox;
pub mod intake;
pub mod items;
pub mod preferences;
pub mod preview;
pub mod public_paths;
pub mod readiness;
pub mod record_store;
pub mod replica;
pub mod routing;
pub mod surveys;
pub mod tracker;
pub mod webhooks;
