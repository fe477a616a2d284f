//! The configuration of a local cluster.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use toml::Table;

/// The configuration of a local cluster. Start with [`Self::new`] and override fields.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent of each other")]
pub struct LocalClusterConfig {
    /// The `baton` to run; see [`binary_under_test`](crate::binary_under_test).
    pub binary: PathBuf,
    /// How many nodes, at least one. They are numbered from 1, as their files are.
    pub nodes: usize,
    /// How many of them, the last ones, are started later by [`Node::start`](crate::Node::start), and join then.
    pub late_nodes: usize,
    /// The directory for all files, created if missing. It must not contain a cluster. `None` uses a temporary
    /// directory.
    pub directory: Option<PathBuf>,
    /// 32 hexadecimal digits, or `None` for a random id. A fixed id makes send ids reproducible.
    pub cluster_id: Option<String>,
    /// The initial number of shards.
    pub shard_count: u32,
    /// Raft timeouts, or `None` for Baton's defaults.
    pub elections: Option<ElectionTimeouts>,
    /// Whether nodes reach each other through relays, so that the network can be broken.
    pub relays: bool,
    /// Whether the cluster is secured, and gets an admin key.
    pub secured: bool,
    /// Whether the nodes of a secured cluster get certificates from `baton cert`, instead of managed ones.
    pub certificate_files: bool,
    /// Whether the nodes run like those of `baton dev`, which take events before they have documents.
    pub is_temporary: bool,
    /// Options for all nodes.
    pub every_node: NodeOptions,
    /// Further options for individual nodes, by node number.
    pub per_node: BTreeMap<usize, NodeOptions>,
    /// The timeout for starting one node, and for initialising the cluster.
    pub start_max: Duration,
}

/// Options for a node, in addition to those that this crate generates.
#[derive(Debug, Clone, Default)]
pub struct NodeOptions {
    /// Configuration keys, such as `delivery`. They override the generated ones, and tables are merged.
    pub settings: Table,
    /// Flags for `baton serve`. Paths are relative to the node's directory.
    pub flags: Vec<String>,
    /// Variables on top of the environment of this process.
    pub environment: BTreeMap<String, String>,
}

/// The timing settings of the `raft` configuration section.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ElectionTimeouts {
    /// Between two heartbeats of a leader.
    pub heartbeat_ms: u64,
    /// The shortest time without a heartbeat after which a follower starts an election.
    pub election_min_ms: u64,
    /// The longest such time.
    pub election_max_ms: u64,
}

impl LocalClusterConfig {
    /// Creates a configuration with 12 shards, a temporary directory and no relays.
    pub fn new(binary: impl Into<PathBuf>, nodes: usize) -> Self {
        Self {
            binary: binary.into(),
            nodes,
            late_nodes: 0,
            directory: None,
            cluster_id: None,
            shard_count: 12,
            elections: None,
            relays: false,
            secured: false,
            certificate_files: false,
            is_temporary: false,
            every_node: NodeOptions::default(),
            per_node: BTreeMap::new(),
            start_max: START_MAX,
        }
    }

    /// The same for a cluster that takes events before it has documents.
    pub fn temporary(binary: impl Into<PathBuf>, nodes: usize) -> Self {
        Self { is_temporary: true, ..Self::new(binary, nodes) }
    }
}

impl ElectionTimeouts {
    /// For tests that do not measure fail-over: a machine that is busy with other tests causes no elections.
    pub const RELAXED: Self = Self { heartbeat_ms: 250, election_min_ms: 1_000, election_max_ms: 2_000 };

    /// What the deployment guide gives for distant nodes. It also suits many nodes on one machine.
    pub const DISTANT: Self = Self { heartbeat_ms: 500, election_min_ms: 1_500, election_max_ms: 2_500 };
}

/// The default start timeout, long enough for a busy machine.
const START_MAX: Duration = Duration::from_mins(1);
