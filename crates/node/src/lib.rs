//! Starts and stops a node: opens the data directory, wires the components together and starts the listeners.
//!
//! [`RunningNode`] is a running node. [`BootstrapMode`] selects what a node with an empty data directory does, and
//! [`StartError`] describes why startup failed.
//!
//! This crate contains only wiring. The logic of each component belongs in that component's own crate.

mod bootstrap;
mod certificates;
mod console;
mod node;
mod start_error;
mod timed_disk;

use std::sync::Arc;

use baton_control::access::NodeGatekeeper;
use baton_http::HttpAccess;

pub use baton_worker::health::failure::FatalNodeError;
pub use bootstrap::BootstrapMode;
pub use node::RunningNode;
pub use start_error::StartError;

/// Makes the HTTP servers use the same access checks and certificates as the gRPC server.
fn http_access(guard: &Arc<NodeGatekeeper>) -> HttpAccess {
    HttpAccess { gatekeeper: Arc::clone(guard) as _, certificates: guard.certificates.clone() }
}
