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

mod binary;
mod bootstrap;
mod cluster;
mod config;
mod directory;
mod error;
mod guardian;
mod links;
mod node;
mod port;
mod probe;
mod process;
mod relay;
mod secured;
mod settings;

pub use binary::{BINARY_VARIABLE, LocateBinaryError, binary_under_test, sibling_binary};
pub use cluster::LocalCluster;
pub use config::{ElectionTimeouts, LocalClusterConfig, NodeOptions};
pub use error::{ClusterStartError, LocalNodeError};
pub use links::ClusterLinks;
pub use node::LocalNode;
pub use port::{NoFreePortError, ReservedPort};
pub use probe::{ProbeResponse, get};
pub use relay::{FlowCounts, RelayCounts, RelayDirection, RelayMode, TcpRelay};
