//! The gRPC services of a node, one module per service. Each method routes the call to the right node, parses the
//! request, reads or writes, and builds the response.
//!
//! [`Api`] assembles the services. Each service keeps only the handles that it needs and builds its protobuf messages
//! directly. Servers, forwarding, deadlines and the mapping from errors to gRPC statuses are in `baton-rpc`.
//!
//! This crate must not depend on HTTP routing or on node startup.

mod access;
mod approvals;
mod audit;
mod backups;
mod broadcasts;
mod catalogs;
mod cluster;
mod contacts;
mod conversations;
pub mod customers;
mod definitions;
mod drafts;
mod email_extras;
pub mod events;
mod feed;
mod held_template;
mod images;
mod inboxes;
mod insights;
mod journeys;
mod list_leader;
pub mod messages;
mod missing;
mod models;
pub mod own_calls;
mod patch;
mod peers;
mod proposals;
mod replay;
mod sample;
mod services;
pub mod sources;
mod suppressions;
mod syncs;

use std::sync::Arc;
use std::time::Duration;

use baton_jobs::{blocking, text};
use baton_ports::clock::Clock;
pub use services::Api;

/// For how long one call looks through the customers of a shard.
const SCAN_MAX: Duration = Duration::from_millis(25);

/// The budget of a scan for one page, from now on.
fn page_budget(clock: Arc<dyn Clock>) -> impl Fn() -> bool {
    let began = clock.machine_now();
    move || clock.machine_now().since(began) >= SCAN_MAX
}
