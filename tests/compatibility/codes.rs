//! The pools of single-use codes, of format 10.

use std::sync::Arc;

use baton_model::ids::EnrolmentId;
use baton_model::text_id::PoolId;
use baton_ports::record_store::{KeyRange, Keyspace, KeyspaceName, RecordStore};
use baton_storage::engine::fjall::FjallStore;
use baton_storage::records::codes::{self, CodePool};
use jiff::Timestamp;

use crate::{golden, stored, text};

fn empty(directory: &tempfile::TempDir) -> Arc<dyn Keyspace> {
    FjallStore::open(directory.path(), 1 << 20).unwrap().open(&KeyspaceName::new("codes").unwrap()).unwrap()
}

fn claims(enrolments: &[u128]) -> Vec<(PoolId, EnrolmentId)> {
    enrolments.iter().map(|id| ("spring".parse().unwrap(), EnrolmentId(*id))).collect()
}

fn spring(rows: &dyn Keyspace) -> CodePool {
    CodePool::read(rows, &"spring".parse().unwrap()).unwrap()
}

#[test]
fn pools_of_codes_match_golden_bytes() {
    let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let rows = empty(&directories[0]);
    let mut writes = spring(&*rows).add(&*rows, &["Tea-1".to_owned(), "TEA-2".to_owned()]).unwrap();
    rows.write(&writes).unwrap();
    writes.extend(codes::give(&*rows, &claims(&[7])).unwrap().1);
    let written: Vec<_> = writes.iter().map(text).collect();
    assert_eq!(written, golden("codes-1.txt", &written));

    let stored = stored(&directories[1], "codes-1.txt");
    let given = codes::give(&*stored, &claims(&[8, 7, 8, 9])).unwrap().0;
    assert_eq!(given, [Some("TEA-2"), Some("Tea-1"), Some("TEA-2"), None].map(|code| code.map(str::to_owned)));
}

#[test]
fn a_large_pool_is_deleted_and_then_forgotten_in_several_batches() {
    let directory = tempfile::tempdir().unwrap();
    let rows = empty(&directory);
    let all: Vec<_> = (0..4_000).map(|number| format!("TEA-{number}")).collect();
    rows.write(&spring(&*rows).add(&*rows, &all).unwrap()).unwrap();
    rows.write(&codes::give(&*rows, &claims(&(0..1_500).collect::<Vec<_>>())).unwrap().1).unwrap();
    while spring(&*rows).record.deleted_at.is_none() {
        rows.write(&spring(&*rows).delete(&*rows, Timestamp::UNIX_EPOCH).unwrap()).unwrap();
    }
    assert_eq!((spring(&*rows).record.uploaded, spring(&*rows).available()), (1_500, 0));
    assert_eq!(codes::give(&*rows, &claims(&[3, 2_000])).unwrap().0, [Some("TEA-3".to_owned()), None]);
    while let Some(pool) = codes::pools(&*rows).unwrap().pop() {
        rows.write(&pool.forget(&*rows).unwrap()).unwrap();
    }
    assert_eq!(rows.range(KeyRange::prefix(Vec::new())).count(), 1_500, "only the hashes of given codes remain");

    let again: Vec<_> = all.iter().map(|code| code.to_lowercase()).collect();
    rows.write(&spring(&*rows).add(&*rows, &again).unwrap()).unwrap();
    assert_eq!(spring(&*rows).record.uploaded, 2_500);
    assert_eq!(codes::give(&*rows, &claims(&[9_000])).unwrap().0, [Some("tea-1500".to_owned())]);
}
