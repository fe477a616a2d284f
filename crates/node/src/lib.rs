//! Starts and stops a node: opens the data directory, wires the components together and starts the listeners.
//!
//! [`Node`] is a running node. [`Birth`] selects what a node with an empty data directory does, and [`StartError`]
//! describes why startup failed.
//!
//! This crate contains only wiring. The logic of each component belongs in that component's own crate.

mod birth;
mod certificates;
mod console;
mod node;
mod start_error;
mod timed_disk;

use std::sync::Arc;

use baton_control::access::NodeGatekeeper;
use baton_http::HttpEntrance;

pub use birth::Birth;
pub use node::Node;
pub use start_error::StartError;

/// Has the HTTP servers admit callers as the gRPC server does.
fn http_entrance(guard: &Arc<NodeGatekeeper>) -> HttpEntrance {
    HttpEntrance { gatekeeper: Arc::clone(guard) as _, certificates: guard.certificates.clone() }
}
