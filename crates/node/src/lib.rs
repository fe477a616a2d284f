//! Starts a node and stops it: opens the disk, puts the parts together and listens. How each part works is in its own crate.

mod birth;
mod certificates;
mod console;
mod node;
mod start_error;
mod timed_disk;

use std::sync::Arc;

use baton_control::access::Guard;
use baton_http::HttpEntrance;

pub use birth::Birth;
pub use node::Node;
pub use start_error::StartError;

/// Has the HTTP servers admit callers as the gRPC server does.
fn http_entrance(guard: &Arc<Guard>) -> HttpEntrance {
    HttpEntrance { gatekeeper: Arc::clone(guard) as _, certificates: guard.certificates.clone() }
}
