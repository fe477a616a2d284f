//! The position of a scan across splits.

use baton_api::scan_cursor::ScanCursor;
use baton_model::ids::ShardId;
use baton_model::slots::SlotTable;
use baton_model::text_id::CustomerId;
use serde_json::Value;

#[test]
fn a_scan_reads_each_customer_once_whenever_its_shard_is_split() {
    let customers: Vec<CustomerId> = (100..200).map(|number| format!("c{number}").parse().unwrap()).collect();
    for pages_per_split in 2..40_u32 {
        let mut slots = SlotTable::initial(2);
        let mut next = (0, Value::Null);
        let mut read = Vec::new();
        let mut pages = 0_u32;
        while let Some(cursor) = ScanCursor::parse(next.0, next.1, &slots, 2) {
            let is_unread = |id: &&CustomerId| slots.shard_of(id) == cursor.shard && Some(*id) > cursor.after.as_ref();
            let last = customers.iter().find(is_unread).cloned();
            read.extend(last.clone());
            pages += 1;
            if pages.is_multiple_of(pages_per_split) {
                slots.split(cursor.shard, [ShardId(2 * pages), ShardId(2 * pages + 1)]);
            }
            next = cursor.advance(last);
            assert!(
                slots.was_split() || !next.1.is_array(),
                "nodes of the last release must be able to read the token"
            );
        }
        read.sort();
        assert_eq!(read, customers, "a split every {pages_per_split} pages");
    }
}
