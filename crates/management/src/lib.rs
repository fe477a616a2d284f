//! The gRPC services that manage a cluster and its documents, and that report on journeys. The service for other nodes
//! is here too. They follow the conventions of `baton-api`, and [`ManagementApi`] assembles them from its parts.
//!
//! They are a crate of their own so that the two are compiled in parallel. This one has no unit tests either, and
//! `tests/parts` tests the logic that needs no node.

// `cargo test --lib` ignores `test = false` in the manifest, so the crate is empty there instead.
#![cfg(not(test))]

mod access;
mod backups;
mod broadcasts;
pub mod catalogs;
pub mod cluster;
mod codes;
mod definitions;
mod drafts;
mod feed;
pub mod images;
mod insights;
mod journeys;
mod list_leader;
mod models;
mod patch;
mod peers;
mod proposals;
mod sample;
mod services;
mod syncs;

pub use services::ManagementApi;
