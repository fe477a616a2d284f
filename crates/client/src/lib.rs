//! A Rust client for a Baton cluster. Any node accepts any call, but this client sends each call directly to the shard
//! leader when it knows it, fails over when a node is down, and retries events until each has a final result.
//!
//! * [`Client::connect`] creates a client from a [`ClientConfig`].
//! * [`Client::ingest`] sends events and returns an [`Answer`] for each. Events whose result is `retry` or `unknown`
//!   are resent with the same `message_id`, so none is processed twice. A customer's events are never accepted out of
//!   order, and the total time is bounded.
//! * [`Client::changes`] follows the change feed, and resumes it on another node.
//! * [`Client::ask`] makes any other call that is safe to retry, and [`Client::tell`] makes one that is not. Both pass
//!   your closure a [`Node`], which provides the gRPC service clients.
//!
//! ```text
//! events ─▶ planner (pure: batching, retries, deadlines) ──▶ a few concurrent calls ─▶ nodes
//!               ▲                                                     │
//!               └── responses ◀───────────────────────────────────────┤
//!           routes (pure: shard leaders, suspect nodes) ◀─────────────┘ hints, GetCluster
//! ```
//!
//! A stale route costs an extra hop but never fails a call, because nodes forward calls to the leader.
//!
//! The crate uses only the public gRPC API, and must not depend on the crates that implement a node.

mod address;
mod answer;
pub mod backoff;
mod changes;
mod channel;
mod client;
mod config;
mod connections;
mod failure;
mod hint;
mod ingest;
mod key;
mod node;
mod routes;
#[cfg(test)]
mod tests;

pub use address::{Address, InvalidAddress};
pub use answer::Answer;
pub use changes::Changes;
pub use channel::Channel;
pub use client::{Client, Unreachable};
pub use config::{ClientConfig, ConfigError};
pub use key::{InvalidKey, Key};
pub use node::Node;
