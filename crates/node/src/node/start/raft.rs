//! Raft on threads of its own, with the connections to other nodes.
//!
//! A node that is busy with customers would otherwise be late with votes and heartbeats, lose leadership for it, and be
//! busier still with reading customers again. Threads that seldom work get a processor at once.

use std::sync::Arc;

use baton_consensus::config::ConsensusConfig;
use baton_consensus::group::groups::RaftGroups;
use baton_consensus::snapshot::local::LocalSnapshots;
use baton_rpc::peer::channels::PeerChannels;
use baton_rpc::peer::transport::PeerTransport;
use baton_worker::observer::GroupsObserver;

use super::StartContext;
use super::disk::NodeStorage;
use super::thread_pool::ThreadPool;
use crate::start_error::StartError;

/// Raft accounts for about a fifth of a node's work.
const CORES_PER_THREAD: usize = 4;

/// The least log between two local snapshots of a group: one segment, because the log is freed by whole segments.
const SNAPSHOT_LOG_BYTES_MIN: u64 = 64 << 20;

/// The threads and the registry of Raft groups, which starts empty.
pub(super) struct RaftRuntime {
    pub(super) threads: ThreadPool,
    pub(super) groups: RaftGroups,
    /// The connections for everything but Raft, which has its own.
    pub(super) peers: PeerChannels,
}

impl RaftRuntime {
    pub(super) fn start(context: &StartContext, disk: &NodeStorage) -> Result<Self, StartError> {
        let threads = ThreadPool::start("raft", CORES_PER_THREAD).map_err(StartError::Threads)?;
        let guard = Arc::clone(&context.guard);
        let transport =
            Arc::new(PeerTransport::new(context.peers()).with_addresses(move |node| guard.peer_address(node)));
        let observer = Arc::new(GroupsObserver { clock: context.clock(), metrics: Arc::clone(&context.metrics) });
        let handle = threads.handle().clone();
        let groups = RaftGroups::open(group_config(context), disk.log.clone(), transport, observer, handle)?;
        Ok(Self { threads, groups, peers: context.peers() })
    }
}

fn group_config(context: &StartContext) -> ConsensusConfig {
    let raft = &context.config.raft;
    let storage = &context.config.storage;
    // A node with peers fetches what it lost from them.
    let alone = context.identity.init_settings.as_ref().is_some_and(|init_settings| init_settings.nodes == 1);
    let local_snapshots = alone.then(|| LocalSnapshots::new(storage.dir.join("snapshots"), SNAPSHOT_LOG_BYTES_MIN));
    ConsensusConfig {
        heartbeat_ms: raft.heartbeat_ms,
        election_timeout_min_ms: raft.election_min_ms,
        election_timeout_max_ms: raft.election_max_ms,
        checkpoint_interval_s: storage.checkpoint_seconds,
        data_directory: Some(storage.dir.clone()),
        log_for_absent_bytes: storage.log_for_absent_mib << 20,
        incoming_snapshots: storage.dir.join("incoming"),
        snapshot_bytes_per_second: raft.snapshot_mib_per_second << 20,
        local_snapshots,
        ..ConsensusConfig::default()
    }
}
