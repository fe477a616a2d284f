//! A single-node fixture. Its Raft log is on an in-memory disk that simulates power loss, and its records (the applied
//! rows) are in a temporary directory.
//!
//! Before a leader writes, it proposes an *activation*. That opens an *epoch*, whose batches are numbered from 1.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use baton_model::ids::{DefinitionsVersion, Epoch, NodeId, ReplicaId, Seq};
use baton_ports::record_store::{KeyRange, RecordStore, Records};
use baton_shard_protocol::entry::{Activate, ApplyOutcome, GroupEntry, RowBatch, RowWrite};
use baton_storage::engine::StorageEngine;
use baton_storage::log::RaftLog;
use baton_storage::log::config::RaftLogConfig;
use baton_storage::log::power_loss::PowerLossDisk;
use bytes::Bytes;
use jiff::Timestamp;
use tempfile::TempDir;

use crate::config::ConsensusConfig;
use crate::group::GroupHandle;
use crate::group::candidacy::LeaderEligibility;
use crate::group::error::CreateGroupError;
use crate::group::groups::{GroupSpec, RaftGroups, ReplicaStartMode};
use crate::group::leadership::GroupLeadership;
use crate::network::transport::StandaloneTransport;
use crate::observer::NoopConsensusObserver;
use crate::snapshot::local::LocalSnapshots;
use crate::state_machine::generations::{GroupId, ReplicaStore};
use crate::type_config::MemberLocation;

const CACHE_BYTES: u64 = 8 << 20;
pub(super) const REPLICA: ReplicaId = ReplicaId(11);

/// Returns the replica id for a node. It differs from the node id, so that tests catch mix-ups.
pub(super) fn replica_of(node: NodeId) -> ReplicaId {
    ReplicaId(node.0 + 10)
}

/// The storage of a node, which survives restarts.
pub(super) struct TestDisks {
    pub(super) log: PowerLossDisk,
    pub(super) records: TempDir,
    pub(super) engine: StorageEngine,
}

/// A running node.
pub(super) struct SingleNode {
    pub(super) groups: RaftGroups,
    pub(super) records: Arc<ReplicaStore>,
}

impl TestDisks {
    pub(super) fn new(engine: StorageEngine) -> Self {
        Self { log: PowerLossDisk::default(), records: tempfile::tempdir().unwrap(), engine }
    }

    pub(super) fn start(&self) -> SingleNode {
        start(&self.log, self.engine.open(self.records.path(), CACHE_BYTES).unwrap())
    }

    /// Returns a copy of the disks as after a crash: the record files as they are now, and the log without some
    /// unsynced writes. The original disks are unaffected.
    pub(super) fn crash(&self, seed: u64) -> Self {
        let records = tempfile::tempdir().unwrap();
        copy_directory(self.records.path(), records.path());
        Self { log: self.log.after_power_loss(seed), records, engine: self.engine }
    }
}

/// Uses small segments, because the simulated disk is copied in memory.
pub(super) fn log_config() -> RaftLogConfig {
    RaftLogConfig { segment_bytes: 64 << 10, ..RaftLogConfig::default() }
}

/// Starts a node on these disks.
pub(super) fn start(log: &PowerLossDisk, records: Arc<dyn RecordStore>) -> SingleNode {
    start_with(RaftLog::open(log_config(), Arc::new(log.clone())).unwrap(), records)
}

pub(super) fn start_with(log: RaftLog, records: Arc<dyn RecordStore>) -> SingleNode {
    start_with_snapshots(log, records, None)
}

pub(super) fn start_with_snapshots(
    log: RaftLog,
    records: Arc<dyn RecordStore>,
    local_snapshots: Option<LocalSnapshots>,
) -> SingleNode {
    let records = Arc::new(ReplicaStore::open(records).unwrap());
    // The tests trigger checkpoints themselves.
    let config = ConsensusConfig { checkpoint_interval_s: 3600, local_snapshots, ..ConsensusConfig::default() };
    let groups = RaftGroups::open(
        config,
        log,
        Arc::new(StandaloneTransport),
        Arc::new(NoopConsensusObserver),
        tokio::runtime::Handle::current(),
    )
    .unwrap();
    SingleNode { groups, records }
}

impl SingleNode {
    pub(super) async fn start_group(&self, group: u32) -> GroupHandle {
        self.try_start_group(group).await.unwrap()
    }

    pub(super) async fn try_start_group(&self, group: u32) -> Result<GroupHandle, CreateGroupError> {
        let member = MemberLocation { node: NodeId(1), address: "127.0.0.1:0".to_owned(), zone: String::new() };
        let spec = GroupSpec {
            group: GroupId(group),
            replica: REPLICA,
            start_mode: ReplicaStartMode::Bootstrap {
                members: BTreeMap::from([(REPLICA, member)]),
                first_candidate: REPLICA,
            },
            eligibility: LeaderEligibility::Always,
            records: self.records.clone(),
        };
        self.groups.create_group(spec).await
    }

    /// Shuts the node down gracefully.
    pub(super) async fn shutdown(self) {
        self.groups.shutdown().await;
    }
}

/// Writes consecutive batches of one epoch through a group's leader.
pub(super) struct LeaderWriter {
    pub(super) group: GroupHandle,
    pub(super) epoch: Epoch,
    pub(super) seq: u64,
}

impl LeaderWriter {
    /// Waits until the replica leads, and opens an epoch.
    pub(super) async fn new(group: GroupHandle) -> Self {
        wait_until_leading(&group).await;
        let epoch = group.activate(&activation()).await.unwrap();
        Self { group, epoch, seq: 0 }
    }

    /// Builds the next batch of the epoch, which writes one row.
    pub(super) fn next_batch(&mut self, key: &str, value: &str) -> GroupEntry {
        self.seq += 1;
        batch(self.epoch, self.seq, &[(key, Some(value))])
    }

    pub(super) async fn put(&mut self, key: &str, value: &str) {
        let entry = self.next_batch(key, value);
        assert_eq!(self.group.propose(&entry).await, Ok(ApplyOutcome::Accepted));
    }
}

/// Waits until the replica leads, and returns its term.
pub(super) async fn wait_until_leading(group: &GroupHandle) -> u64 {
    let mut leadership = group.leadership();
    let leading = leadership.wait_for(|now| matches!(now, GroupLeadership::Leading { .. }));
    let now = tokio::time::timeout(Duration::from_secs(10), leading).await.unwrap().unwrap().clone();
    let GroupLeadership::Leading { term } = now else { panic!("waited for a leader") };
    term
}

/// Returns whether the replica becomes the leader and opens an epoch.
pub(super) async fn try_activate(group: &GroupHandle) -> bool {
    let mut leadership = group.leadership();
    let settled = leadership.wait_for(|now| !matches!(now, GroupLeadership::Following { .. })).await;
    let leading = settled.is_ok_and(|now| matches!(*now, GroupLeadership::Leading { .. }));
    leading && group.activate(&activation()).await.is_ok()
}

/// Returns the entry with which node 1 starts a new epoch. `above`, the lower bound of that epoch, is 0 except in a
/// restore.
pub(super) fn activation() -> Activate {
    Activate { node: NodeId(1), at: Timestamp::UNIX_EPOCH, above: Epoch(0) }
}

pub(super) fn batch(epoch: Epoch, seq: u64, rows: &[(&str, Option<&str>)]) -> GroupEntry {
    let copied = |text: &str| Bytes::copy_from_slice(text.as_bytes());
    let writes = rows.iter().map(|(key, value)| RowWrite { key: copied(key), value: value.map(copied) }).collect();
    let definitions_version = DefinitionsVersion(0);
    GroupEntry::Batch(RowBatch { epoch, seq: Seq(seq), definitions_version, at: Timestamp::UNIX_EPOCH, writes })
}

/// Returns the group's rows as space-separated `key=value` pairs, without the rows reserved for consensus.
pub(super) async fn rows(group: &GroupHandle) -> String {
    group.read(|records| Ok(format_rows(records))).await.unwrap()
}

pub(super) fn format_rows(records: &dyn Records) -> String {
    // Skips the keys that start with a zero byte, which are reserved for consensus.
    let own = records.range(KeyRange::all().after(Bytes::from_static(&[0, u8::MAX]))).map(Result::unwrap);
    let text = |bytes: &Bytes| String::from_utf8(bytes.to_vec()).unwrap();
    own.map(|row| format!("{}={}", text(&row.key), text(&row.value))).collect::<Vec<_>>().join(" ")
}

pub(super) fn copy_directory(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target: PathBuf = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_directory(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), &target).unwrap();
        }
    }
}
