//! Tests the row that names a replica's active generation, the keyspace that holds its data. Its golden bytes must
//! never change: a new encoding needs a new version.

use baton_storage::engine::StorageEngine;

use super::*;

#[test]
fn format_1_is_written_and_read() {
    const KEY: &[u8] = &[0, 0, 0, 7];
    const VALUE: &[u8] = &[1, 0xac, 0x02, 1];

    let directory = tempfile::tempdir().unwrap();
    let replicas = ReplicaStore::open(StorageEngine::Fjall.open(directory.path(), 1 << 20).unwrap()).unwrap();
    let generation = replicas.claim(GroupId(7), ReplicaId(300)).unwrap();
    assert_eq!(replicas.rows.get(KEY).unwrap().as_deref(), Some(VALUE));

    let row = RowWrite { key: Bytes::from_static(KEY), value: Some(Bytes::from_static(VALUE)) };
    replicas.rows.write(&[row]).unwrap();
    assert_eq!(replicas.active_generations().unwrap(), [generation]);
    assert_eq!(generation, KeyspaceGeneration { group: GroupId(7), replica: ReplicaId(300), number: 1, creator: None });
}

#[test]
fn handing_over_an_unknown_group_reports_missing_records() {
    let directory = tempfile::tempdir().unwrap();
    let replicas = ReplicaStore::open(StorageEngine::Fjall.open(directory.path(), 1 << 20).unwrap()).unwrap();
    let error = replicas.hand_over(GroupId(7), ReplicaId(300)).unwrap_err();
    assert_eq!(error.to_string(), "this node has no records of group 7");
}
