//! The gRPC services of a node, one module per service. Each method routes the call to the right node, parses the
//! request, reads or writes, and builds the response.
//!
//! [`NodeApi`] assembles the services. Each service keeps only the handles that it needs and builds its protobuf
//! messages directly. Servers, forwarding, deadlines and the mapping from errors to gRPC statuses are in `baton-rpc`.
//!
//! This crate must not depend on HTTP routing or on node startup.

mod access;
mod approvals;
mod audit;
mod backups;
mod broadcasts;
mod catalogs;
mod cluster;
mod codes;
mod contacts;
mod conversations;
pub mod customers;
mod definitions;
mod drafts;
mod email_extras;
pub mod events;
mod fan_outs;
mod feed;
mod images;
mod inboxes;
mod insights;
pub mod internal_client;
mod journeys;
mod led_shards;
mod list_leader;
pub mod messages;
mod models;
mod not_found;
mod patch;
mod peers;
mod proposals;
mod provider_template;
mod replay;
mod sample;
mod scan_cursor;
mod services;
pub mod sources;
mod suppressions;
mod syncs;

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use baton_jobs::{blocking, string_or_empty};
use baton_ports::clock::Clock;
pub use services::NodeApi;

/// How long one call may scan the customers of a shard.
const SCAN_MAX: Duration = Duration::from_millis(25);

/// How many customers one call scans in a debug build, so that what a test sees does not depend on the machine's speed.
const DEBUG_SCAN_CUSTOMERS_MAX: usize = 200;

/// Starts the budget of one page's scan. The returned function is called after each customer, and is true once the
/// budget is used up.
fn page_budget(clock: Arc<dyn Clock>) -> impl Fn() -> bool {
    let began = clock.machine_now();
    let scanned = Cell::new(0);
    move || {
        if cfg!(debug_assertions) {
            scanned.set(scanned.get() + 1);
            return scanned.get() >= DEBUG_SCAN_CUSTOMERS_MAX;
        }
        clock.machine_now().since(began) >= SCAN_MAX
    }
}
