//! What comes in without gRPC: the Segment API, sources, the callbacks of providers, and the links in messages.
//!
//! `baton-http` and `baton-brokers` bring the requests and records. What follows from them goes through the node's own API.

pub mod callbacks;
pub mod holders;
pub mod intake;
mod persist;
pub mod preferences;
pub mod sources;
pub mod tracking;
