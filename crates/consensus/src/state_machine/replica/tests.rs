//! Tests applying entries and installing snapshots directly on a replica, without openraft.
//!
//! An `Activate` entry opens an *epoch*, numbered by its log index. The *gate* accepts only consecutive batches of that
//! epoch. Each snapshot is installed into a new keyspace, called a *generation*.

use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

use baton_model::ids::{DefinitionsVersion, Epoch, NodeId, Seq};
use baton_ports::record_store::{KeyRange, RecordStore};
use baton_shard_protocol::entry::{Activate, ApplyOutcome, GroupEntry, RowBatch, RowWrite};
use baton_storage::engine::StorageEngine;
use baton_storage::entry::encode;
use bytes::Bytes;
use jiff::Timestamp;
use openraft::{EntryPayload, Membership};

use super::*;
use crate::group::tests::memory_store::PowerLossStore;
use crate::snapshot::SnapshotData;
use crate::type_config::{MemberLocation, RaftLogEntry, RaftPayload};
use baton_storage::chunk::RowChunk;

const GROUP: GroupId = GroupId(1);
const REPLICA: ReplicaId = ReplicaId(5);

fn open(store: &Arc<dyn RecordStore>) -> StoredReplica {
    StoredReplica::open(Arc::new(ReplicaStore::open(store.clone()).unwrap()), GROUP, REPLICA).unwrap()
}

fn store(directory: &Path) -> Arc<dyn RecordStore> {
    StorageEngine::Fjall.open(directory, 8 << 20).unwrap()
}

fn entry(index: u64, payload: EntryPayload<RaftPayload, Membership<u64, MemberLocation>>) -> RaftLogEntry {
    RaftLogEntry { log_id: LogId::new_term_index(1, index), payload }
}

fn blank(index: u64) -> RaftLogEntry {
    entry(index, EntryPayload::Blank)
}

fn activate(index: u64) -> RaftLogEntry {
    let activate = GroupEntry::Activate(Activate { node: NodeId(1), at: Timestamp::UNIX_EPOCH, above: Epoch(0) });
    entry(index, EntryPayload::Normal(RaftPayload(encode(&activate))))
}

/// Returns the log entry at `index` with batch `seq` of `epoch`, which writes one row.
fn put(index: u64, epoch: u64, seq: u64, key: &'static [u8], value: &'static [u8]) -> RaftLogEntry {
    let batch = GroupEntry::Batch(RowBatch {
        epoch: Epoch(epoch),
        seq: Seq(seq),
        definitions_version: DefinitionsVersion(0),
        at: Timestamp::UNIX_EPOCH,
        writes: vec![RowWrite { key: Bytes::from_static(key), value: Some(Bytes::from_static(value)) }],
    });
    entry(index, EntryPayload::Normal(RaftPayload(encode(&batch))))
}

/// Formats the rows as `key=value` pairs, without those reserved for consensus.
fn rows(replica: &StoredReplica) -> String {
    let own = replica.view().unwrap().range(KeyRange::all().after(&[0, 255][..]));
    let row = |row: baton_ports::record_store::Row| {
        format!("{}={}", String::from_utf8_lossy(&row.key), String::from_utf8_lossy(&row.value))
    };
    own.map(|found| row(found.unwrap())).collect::<Vec<_>>().join(" ")
}

fn applied(replica: &StoredReplica) -> Option<u64> {
    replica.applied_state().position.map(|log_id| log_id.index)
}

#[test]
fn entries_applied_together_are_one_batch() {
    let directory = tempfile::tempdir().unwrap();
    let store = store(directory.path());
    let replica = open(&store);
    let entries = [blank(0), activate(1), put(2, 1, 1, b"a", b"1"), put(3, 1, 2, b"a", b"2"), put(4, 9, 3, b"b", b"x")];
    let outcomes = replica.apply(&entries).unwrap();
    let expected = [
        ApplyOutcome::Internal,
        ApplyOutcome::Activated(Epoch(1)),
        ApplyOutcome::Accepted,
        ApplyOutcome::Accepted,
        ApplyOutcome::Refused,
    ];
    assert_eq!(outcomes, expected);
    assert_eq!(rows(&replica), "a=2");
    replica.flush().unwrap();
    drop(replica);
    let replica = open(&store);
    assert_eq!(applied(&replica), Some(4), "a refused entry is applied, too");
    assert_eq!(
        replica.apply(&[put(5, 1, 3, b"b", b"1")]).unwrap(),
        [ApplyOutcome::Accepted],
        "the gate survives a restart"
    );
}

/// Counts the rows in the record store, which excludes buffered rows.
fn flushed_count(records: &Arc<dyn RecordStore>) -> usize {
    let rows = records
        .open(&KeyspaceGeneration { group: GROUP, replica: REPLICA, number: 1, creator: None }.keyspace())
        .unwrap();
    rows.range(KeyRange::all().after(&[0, 255][..])).count()
}

#[test]
fn applied_rows_can_be_read_at_once_and_are_flushed_when_the_buffer_is_full() {
    let directory = tempfile::tempdir().unwrap();
    let records = store(directory.path());
    let replica = open(&records);
    replica.try_apply(&[blank(0), activate(1), put(2, 1, 1, b"a", b"1")]).unwrap().unwrap();
    assert_eq!((applied(&replica), flushed_count(&records)), (Some(2), 0));
    assert_eq!((rows(&replica).as_str(), flushed_count(&records)), ("a=1", 0));
    let read = AppliedState::read(&*replica.view().unwrap()).unwrap();
    assert_eq!(
        (read.gate, read.position),
        (replica.gate(), replica.applied_state().position),
        "a view includes its own log position, which backups need"
    );

    let large = [put(3, 1, 2, b"b", vec![b'x'; 1 << 20].leak())];
    assert!(replica.try_apply(&large).is_none(), "the entry is too large for the buffer");
    assert_eq!((replica.apply(&large).unwrap(), flushed_count(&records)), (vec![ApplyOutcome::Accepted], 1));
    let next = [put(4, 1, 3, b"c", b"1")];
    assert!(replica.try_apply(&next).is_none(), "the full buffer needs a blocking flush");
    assert_eq!((replica.apply(&next).unwrap(), flushed_count(&records)), (vec![ApplyOutcome::Accepted], 2));
    replica.flush().unwrap();
    assert_eq!(flushed_count(&records), 3);
}

#[test]
fn rows_that_cannot_be_flushed_stay_buffered_and_are_flushed_later() {
    let records = PowerLossStore::default();
    let store: Arc<dyn RecordStore> = Arc::new(records.clone());
    let replica = open(&store);
    replica.apply(&[blank(0), activate(1), put(2, 1, 1, b"a", b"1")]).unwrap();
    records.fail_after(0);
    assert!(replica.flush().is_err(), "a checkpoint must not count what is not flushed");
    assert_eq!((rows(&replica).as_str(), applied(&replica)), ("a=1", Some(2)));
    records.fail_after(u64::MAX);
    assert_eq!(replica.flush().unwrap().last_log_id, replica.applied_state().position);
    drop(replica);
    assert_eq!(rows(&open(&store)), "a=1");
}

#[test]
fn an_entry_that_cannot_be_applied_leaves_nothing_of_its_batch() {
    #[track_caller]
    fn check(bad: RaftLogEntry, expected: &str) {
        let directory = tempfile::tempdir().unwrap();
        let replica = open(&store(directory.path()));
        replica.apply(&[blank(0), activate(1)]).unwrap();
        let error = replica.apply(&[put(2, 1, 1, b"a", b"1"), bad]).unwrap_err();
        assert_eq!(error.to_string(), expected);
        assert_eq!((rows(&replica).as_str(), applied(&replica)), ("", Some(1)));
        assert_eq!(replica.apply(&[put(2, 1, 1, b"a", b"1")]).unwrap(), [ApplyOutcome::Accepted]);
    }
    let unknown = EntryPayload::Normal(RaftPayload(Bytes::from_static(&[99])));
    check(entry(3, unknown), "the log entry at index 3 cannot be applied");
    check(put(3, 1, 2, b"\0\x01", b"x"), "the log entry at index 3 writes a row that is reserved for consensus");
}

/// Returns a snapshot of a new replica that has applied `entries`.
fn snapshot_of(entries: &[RaftLogEntry]) -> (SnapshotMeta, Vec<RowChunk>) {
    let directory = tempfile::tempdir().unwrap();
    let replica = open(&store(directory.path()));
    replica.apply(entries).unwrap();
    let (meta, data) = replica.snapshot().unwrap().unwrap();
    (meta, data.into_chunks().map(Result::unwrap).collect())
}

fn data(chunks: Vec<RowChunk>) -> SnapshotData {
    SnapshotData::from_chunks(chunks.into_iter().map(Ok))
}

#[test]
fn a_snapshot_replaces_all_rows_and_is_durable() {
    let (meta, chunks) = snapshot_of(&[blank(0), activate(1), put(2, 1, 1, b"new", b"1"), blank(3)]);
    let directory = tempfile::tempdir().unwrap();
    let records = store(directory.path());
    let replica = open(&records);
    replica.apply(&[blank(0), activate(1), put(2, 1, 1, b"old", b"1")]).unwrap();
    let mut seen = replica.applied();
    replica.install(meta.last_log_id, data(chunks)).unwrap();
    assert_eq!((rows(&replica).as_str(), applied(&replica)), ("new=1", Some(3)));
    assert_eq!(*seen.borrow_and_update(), Some(3));
    assert_eq!(replica.durable_position().unwrap(), meta);
    assert_eq!(keyspace_names(&records), ["generations", "group-1.replica-5.generation-2"], "the old rows are gone");
    drop(replica);
    let replica = open(&records);
    assert_eq!((rows(&replica).as_str(), applied(&replica)), ("new=1", Some(3)));
    assert_eq!(
        replica.apply(&[put(4, 1, 2, b"a", b"1")]).unwrap(),
        [ApplyOutcome::Accepted],
        "the snapshot includes the gate"
    );
}

/// Records the key of each applied row, and `all` for an installed snapshot.
#[derive(Default)]
struct RecordingListener(Mutex<Vec<String>>);

impl ApplyListener for RecordingListener {
    fn applied(&self, rows: &[RowWrite]) {
        self.0.lock().unwrap().extend(rows.iter().map(|row| String::from_utf8_lossy(&row.key).into_owned()));
    }

    fn replaced(&self) {
        self.0.lock().unwrap().push("all".to_owned());
    }
}

#[test]
fn the_listener_is_notified_of_applied_rows_and_snapshots() {
    let (meta, chunks) = snapshot_of(&[blank(0), activate(1), put(2, 1, 1, b"new", b"1"), blank(3)]);
    let directory = tempfile::tempdir().unwrap();
    let replica = open(&store(directory.path()));
    let listener = Arc::<RecordingListener>::default();
    replica.set_apply_listener(listener.clone());
    replica.apply(&[blank(0), activate(1), put(2, 1, 1, b"a", b"1"), put(3, 9, 2, b"refused", b"1")]).unwrap();
    replica.try_apply(&[put(4, 1, 2, b"b", b"1")]).unwrap().unwrap();
    replica.install(meta.last_log_id, data(chunks)).unwrap();
    assert_eq!(*listener.0.lock().unwrap(), ["a", "b", "all"]);
}

#[test]
fn an_invalid_snapshot_changes_nothing() {
    #[track_caller]
    fn check(change: impl FnOnce(&mut SnapshotMeta, &mut Vec<RowChunk>), expected: &str) {
        let (mut meta, mut chunks) = snapshot_of(&[blank(0), activate(1), put(2, 1, 1, b"new", b"1"), blank(3)]);
        change(&mut meta, &mut chunks);
        let directory = tempfile::tempdir().unwrap();
        let records = store(directory.path());
        let replica = open(&records);
        replica.apply(&[blank(0), activate(1), put(2, 1, 1, b"old", b"1")]).unwrap();
        let error = replica.install(meta.last_log_id, data(chunks)).unwrap_err();
        assert!(error.to_string().starts_with(expected), "{error}");
        assert_eq!((rows(&replica).as_str(), applied(&replica)), ("old=1", Some(2)));
        assert_eq!(keyspace_names(&records), ["generations", "group-1.replica-5.generation-1"]);
    }
    check(|_, chunks| chunks.clear(), "a snapshot ends before chunk 0");
    check(|_, chunks| chunks[0].last = false, "a snapshot ends before chunk 1");
    check(|meta, _| meta.last_log_id = Some(LogId::new_term_index(1, 4)), "a snapshot was announced at");
}

#[test]
fn the_applied_state_is_readable_during_an_installation() {
    const WAIT: Duration = Duration::from_secs(5);
    let (meta, chunks) = snapshot_of(&[blank(0), activate(1), put(2, 1, 1, b"new", b"1"), blank(3)]);
    let directory = tempfile::tempdir().unwrap();
    let replica = Arc::new(open(&store(directory.path())));
    replica.apply(&[blank(0), activate(1)]).unwrap();
    let (begun, begins) = mpsc::sync_channel(1);
    let (resume, resumed) = mpsc::sync_channel(1);
    let chunks = chunks.into_iter().map(move |chunk| {
        begun.send(()).unwrap();
        resumed.recv_timeout(WAIT).expect("reading the applied state must not wait for the installation");
        Ok(chunk)
    });
    let installing = std::thread::spawn({
        let replica = replica.clone();
        move || replica.install(meta.last_log_id, SnapshotData::from_chunks(chunks))
    });
    begins.recv_timeout(WAIT).unwrap();
    assert_eq!((applied(&replica), replica.gate().epoch), (Some(1), Epoch(1)));
    // Fails if the installing thread has timed out, which the `join` reports.
    let _ = resume.send(());
    installing.join().unwrap().unwrap();
    assert_eq!((rows(&replica).as_str(), applied(&replica)), ("new=1", Some(3)));
}

#[test]
fn a_partly_installed_snapshot_is_deleted_on_open() {
    let directory = tempfile::tempdir().unwrap();
    let records = store(directory.path());
    let replica = open(&records);
    replica.apply(&[blank(0)]).unwrap();
    replica.flush().unwrap();
    let next = KeyspaceGeneration { group: GROUP, replica: REPLICA, number: 2, creator: None };
    records.open(&next.keyspace()).unwrap().write(&partial_snapshot_rows()).unwrap();
    drop(replica);
    let replica = open(&records);
    assert_eq!(keyspace_names(&records), ["generations", "group-1.replica-5.generation-1"]);
    assert_eq!(applied(&replica), Some(0));
}

#[test]
fn flushing_a_removed_replica_writes_nothing() {
    let records: Arc<dyn RecordStore> = Arc::new(PowerLossStore::default());
    let replicas = Arc::new(ReplicaStore::open(records.clone()).unwrap());
    let replica = StoredReplica::open(replicas.clone(), GROUP, REPLICA).unwrap();
    replica.apply(&[blank(0), activate(1), put(2, 1, 1, b"a", b"1")]).unwrap();
    replica.discard_buffer();
    replicas.remove(GROUP).unwrap();
    replica.flush().unwrap();
    assert_eq!(keyspace_names(&records), ["generations"]);
}

#[test]
fn a_replica_id_is_not_used_again() {
    let directory = tempfile::tempdir().unwrap();
    let records = store(directory.path());
    drop(open(&records));
    let replicas = Arc::new(ReplicaStore::open(records).unwrap());
    let refused = StoredReplica::open(replicas.clone(), GROUP, ReplicaId(6)).err().unwrap();
    assert_eq!(
        refused.to_string(),
        "the records of group 1 belong to replica 5, not to 6: replica ids are never reused"
    );
    replicas.remove(GROUP).unwrap();
    assert_eq!(applied(&StoredReplica::open(replicas, GROUP, ReplicaId(6)).unwrap()), None);
}

fn partial_snapshot_rows() -> Vec<RowWrite> {
    vec![RowWrite { key: Bytes::from_static(b"half"), value: Some(Bytes::from_static(b"x")) }]
}

fn keyspace_names(store: &Arc<dyn RecordStore>) -> Vec<String> {
    store.names().unwrap().iter().map(ToString::to_string).collect()
}
