//! The rows of the change feed and of the syncs that follow it, and cursors, of format 9.

use baton_customer::{FeedBaseline, FeedItem};
use baton_model::erasure::ErasureId;
use baton_model::feed::{FeedCursor, FeedOrigin, FeedPosition, PartitionCursor};
use baton_model::ids::{Epoch, Seq, Slot};
use baton_model::sync::{ExternalList, KeyHolder, SyncBrake, SyncEligibility};
use baton_storage::records::feed::consumers::{self, ConsumerRecord, ConsumerSettings};
use baton_storage::records::feed::customers::{self, CustomerFeedEntry, FeedSubject};
use baton_storage::records::syncs::{self, ListControl, holders};
use jiff::Timestamp;

use crate::golden::golden;
use crate::samples::full_customer;
use crate::{stored, text};

const POSITION: FeedPosition = FeedPosition { epoch: Epoch(1), seq: Seq(2), index: 0 };

#[test]
fn feed_rows_match_golden_bytes() {
    let (customer, decision) = full_customer();
    let at = Timestamp::from_second(3).unwrap();
    let changes = customer.feed_items(&FeedBaseline::default(), &decision).unwrap();
    let entries = [changes, vec![FeedItem::Merged(4), FeedItem::MergedInto], vec![FeedItem::Erased]]
        .map(|items| CustomerFeedEntry { subject: FeedSubject::Customer(customer.id().clone()), at, items });
    let settings = ConsumerSettings {
        name: "crm".to_owned(),
        provider: Some("hook".to_owned()),
        types: vec!["event".to_owned()],
        retention_seconds: 5,
        key: None,
    };
    let consumer = ConsumerRecord { settings, cursor: "cursor".to_owned(), expires_at: Some(at) };
    let target = ExternalList { provider: "meta".to_owned(), list: "1".to_owned(), key: "email".to_owned() };
    let control = ListControl { brake: SyncBrake::accepting(6), generation: 7, incarnation: 8, has_holders: true };
    let id = ErasureId { slot: Slot(9), hash: 10 };
    let mut holder = KeyHolder {
        customer: Some(customer.id().clone()),
        since: at,
        eligibility: SyncEligibility::Member,
        keys: vec!["old".to_owned()],
        digest: 11,
        former_keys: Vec::new(),
        tags: vec![12],
        filled_fields: vec![13],
        merged_into: Some(id),
    };
    holder.set_keys(vec!["new".to_owned()]);

    let mut rows = customers::batch_writes(POSITION, at, entries.to_vec());
    rows.extend([
        consumers::consumer_write("crm", Some(&consumer)),
        consumers::incarnation_write(8),
        syncs::control_write(&target, Some(control)),
    ]);
    rows.extend(holders::writes(&target, id, &KeyHolder::default(), &holder));
    let written: Vec<_> = rows.iter().map(text).collect();
    assert_eq!(written, golden("feed-1.txt", &written));

    let directory = tempfile::tempdir().unwrap();
    let read = stored(&directory, "feed-1.txt");
    let batch = customers::batches(read.as_ref(), POSITION).next().unwrap().unwrap();
    assert_eq!(customers::batch_writes(batch.position, batch.written_at, batch.entries), rows[..2]);
    assert_eq!(consumers::consumers(read.as_ref()).unwrap(), [consumer]);
    assert_eq!(syncs::control(read.as_ref(), &target).unwrap(), Some(control));
    assert_eq!(holders::with_tag(read.as_ref(), &target, 12).unwrap(), [(id, holder)]);
}

#[test]
fn a_consumer_with_a_key_matches_golden_bytes() {
    let settings = ConsumerSettings {
        name: "crm".to_owned(),
        provider: None,
        types: Vec::new(),
        retention_seconds: 5,
        key: Some("loader".to_owned()),
    };
    let consumer = ConsumerRecord { settings, cursor: "cursor".to_owned(), expires_at: None };
    let written = [text(&consumers::consumer_write("crm", Some(&consumer)))];
    assert_eq!(golden("feed-consumer-2.txt", &written), written);
    let directory = tempfile::tempdir().unwrap();
    assert_eq!(consumers::consumers(stored(&directory, "feed-consumer-2.txt").as_ref()).unwrap(), [consumer]);
}

#[test]
fn cursor_matches_golden_bytes() {
    let partition = PartitionCursor {
        slots: Some(Slot(3)..Slot(Slot::COUNT)),
        position: POSITION,
        snapshot_after: Some("ada".to_owned()),
    };
    let cursor =
        FeedCursor { origin: FeedOrigin { incarnation: 4, recovery: 5, generation: 6 }, partitions: vec![partition] };
    let bytes = consumers::encode_cursor(&cursor);
    let written = [format!("{bytes:x}")];
    assert_eq!(golden("feed-cursor-1.txt", &written), written);
    assert_eq!(consumers::decode_cursor(&bytes).unwrap(), cursor);
}
