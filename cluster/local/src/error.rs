//! Errors from starting a local cluster and controlling its nodes.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::time::Duration;

use crate::port::NoFreePortError;

/// Why a cluster could not be started. Its directory is kept for inspection.
#[derive(Debug, thiserror::Error)]
pub enum ClusterStartError {
    /// Certificates or the first key cannot be made.
    #[error("the command that creates the certificates or the first API key {0}")]
    Securing(String),
    /// The number of nodes is out of range.
    #[error(
        "invalid node count {nodes}, with {later} starting later: expected 1 to {max}, with at least one starting \
         immediately",
        max = crate::cluster::NODES_MAX
    )]
    NodeCount {
        /// The total number of nodes.
        nodes: usize,
        /// Those that start later.
        later: usize,
    },
    /// The cluster's directory, or a file in it, cannot be created.
    #[error("{path}: {source}")]
    File {
        /// The file or directory.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// There is no port left.
    #[error(transparent)]
    Port(#[from] NoFreePortError),
    /// The guardian cannot be started: the shell that kills the nodes if this process dies.
    #[error("cannot start the shell that cleans up the node processes: {0}")]
    Guardian(#[source] io::Error),
    /// A relay cannot listen.
    #[error("cannot start a relay on {address}: {source}")]
    Relay {
        /// Its address.
        address: SocketAddr,
        /// The I/O error.
        source: io::Error,
    },
    /// A node did not start.
    #[error(transparent)]
    Node(#[from] LocalNodeError),
    /// `baton cluster init` failed, or its outcome is unknown.
    #[error(
        "cannot initialise the cluster: `baton cluster init` {detail}\nthe cluster directory was kept: {}",
        directory.display()
    )]
    Bootstrap {
        /// How the command failed.
        detail: String,
        /// Where the logs are.
        directory: PathBuf,
    },
}

/// Why an operation on a node failed.
#[derive(Debug, thiserror::Error)]
pub enum LocalNodeError {
    /// It was killed or stopped, or has ended by itself.
    #[error("node {number} is not running: restart it first")]
    NotRunning {
        /// The node's number.
        number: usize,
    },
    /// A system call failed.
    #[error("node {number} cannot be {action}: {source}")]
    System {
        /// The node's number.
        number: usize,
        /// The operation as a participle, such as `started` or `killed`.
        action: &'static str,
        /// The I/O error.
        source: io::Error,
    },
    /// The node exited while the caller was waiting for it.
    #[error("node {number} exited with {status}; last lines of {}:\n{tail}", log.display())]
    Exited {
        /// The node's number.
        number: usize,
        /// How it ended.
        status: ExitStatus,
        /// Its log.
        log: PathBuf,
        /// The end of its log.
        tail: String,
    },
    /// The node is running, but did not reach the awaited state in time.
    #[error(
        "node {number} is not {awaited} after {} s: {detail}; last lines of {}:\n{tail}",
        waited.as_secs(),
        log.display()
    )]
    TimedOut {
        /// The node's number.
        number: usize,
        /// What was waited for: `ready`, `stopped` …
        awaited: &'static str,
        /// For how long.
        waited: Duration,
        /// The last response or state that was observed.
        detail: String,
        /// Its log.
        log: PathBuf,
        /// The end of its log.
        tail: String,
    },
}
