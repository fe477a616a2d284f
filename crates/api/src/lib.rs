//! The gRPC services about customers, their events and their messages, one module per service. Each method routes the
//! call to the right node, parses the request, reads or writes, and builds the response.
//!
//! [`NodeApi`] assembles the services. Each service keeps only the handles that it needs and builds its protobuf
//! messages directly. Servers, forwarding, deadlines and the mapping from errors to gRPC statuses are in `baton-rpc`,
//! and the services that manage documents and the cluster are in `baton-management`.
//!
//! This crate must not depend on HTTP routing or on node startup. It has no unit tests, because they would compile all
//! services again. `tests/parts` tests the logic that needs no node.

// `cargo test --lib` ignores `test = false` in the manifest, so the crate is empty there instead.
#![cfg(not(test))]

mod approvals;
pub mod audit;
mod contacts;
mod conversations;
pub mod customers;
pub mod email_extras;
pub mod events;
mod fan_outs;
mod inboxes;
pub mod internal_client;
mod led_shards;
pub mod messages;
pub mod not_found;
pub mod provider_template;
pub mod replay;
pub mod scan_cursor;
mod services;
pub mod sources;
mod suppressions;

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
pub fn page_budget(clock: Arc<dyn Clock>) -> impl Fn() -> bool {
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
