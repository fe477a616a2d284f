//! The checksums with which replicas are compared.

use baton_management::cluster::replicas::checksum_of;
use baton_ports::record_store::KeyspaceName;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::engine::StorageEngine;
use bytes::Bytes;

fn check(one: &[(&'static [u8], &'static str)], other: &[(&'static [u8], &'static str)], are_equal: bool) {
    let directory = tempfile::tempdir().unwrap();
    let store = StorageEngine::Sled.open(directory.path(), 1 << 20).unwrap();
    let sum = |name: &str, rows: &[(&'static [u8], &'static str)]| {
        let keyspace = store.open(&KeyspaceName::new(name).unwrap()).unwrap();
        let row = |(key, value): &(&'static [u8], &'static str)| RowWrite {
            key: Bytes::from_static(key),
            value: Some(Bytes::from_static(value.as_bytes())),
        };
        keyspace.write(&rows.iter().map(row).collect::<Vec<_>>()).unwrap();
        checksum_of(&*keyspace).unwrap()
    };
    assert_eq!(sum("one", one) == sum("other", other), are_equal, "{one:?} {other:?}");
}

#[test]
fn checksums_cover_all_rows_except_consensus_rows() {
    check(&[(b"a", "1"), (b"b", "2")], &[(b"a", "1"), (b"b", "2")], true);
    check(&[(b"a", "1"), (b"\0\x02", "7")], &[(b"a", "1"), (b"\0\x02", "8")], true);
    check(&[(b"a", "1"), (b"b", "2")], &[(b"a", "1")], false);
    check(&[(b"a", "1")], &[(b"a", "2")], false);
    check(&[(b"a", "12")], &[(b"a1", "2")], false);
}
