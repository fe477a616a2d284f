//! Runs a cluster of real `baton` processes on this machine, for tests, demos, benchmarks and experiments.
//!
//! Each node has its own directory, ports and log, and can be killed, paused and restarted. A relay on each link
//! between two nodes can inject network faults.
//!
//! ```text
//!  LocalCluster ─┬─ Node 1 ── process, node-1.toml, node-1.log, node-1/data
//!                ├─ Node 2 ── …                                  │ dials its peers through
//!                └─ Links ─── Relay 1→2, Relay 1→3, Relay 2→1 … ◀┘ `node.dial`
//! ```
//!
//! The processes stop when the [`LocalCluster`] is dropped, including during a panic. If this process is killed, a
//! guardian process kills them. The directory is deleted too, unless something failed or the caller chose to keep it.
//!
//! This crate depends on no other Baton crate. It controls a node as a user does: through the command line, the
//! configuration file, HTTP and signals.

mod birth;
mod closed;
mod cluster;
mod config;
mod error;
mod folder;
mod guardian;
mod links;
mod node;
mod port;
mod probe;
mod process;
mod relay;
mod settings;
mod sources;

pub use cluster::LocalCluster;
pub use config::{Config, Elections, NodeOptions};
pub use error::{NodeError, StartError};
pub use links::Links;
pub use node::Node;
pub use port::{NoPort, Port};
pub use probe::{Answer, get};
pub use relay::{Counts, Direction, Flow, Mode, Relay};
pub use sources::{BUILT, NoBinary, binary_beside, binary_of_sources};
