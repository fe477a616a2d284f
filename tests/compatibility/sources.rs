//! The rows of format 6: offsets, leftovers, the index of addresses, and the events of parked customers.

use baton_customer::AddressChange;
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::event::{Event, EventKind};
use baton_model::ids::DefinitionsVersion;
use baton_model::source::{
    PartitionId, PartitionProgress, PartitionWatermark, RecordLoss, RecordStamp, ReplayPin, SkippedItem,
    SkippedItemKind, SourceCounts,
};
use baton_model::text_id::CustomerId;
use baton_model::value::Fields;
use baton_storage::records::{self, AddressIndexProgress, BacklogEvent};
use jiff::Timestamp;

use crate::golden::golden;
use crate::{stored, text};

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

#[test]
fn partition_offsets_match_golden_bytes() {
    let partition = PartitionId { source: "orders".parse().unwrap(), topic: "shop/orders".to_owned(), number: 300 };
    let found = [((400, 0), Some("ana".parse().unwrap())), ((401, 2), None)].into();
    let progress = PartitionProgress {
        partition: partition.clone(),
        next: 400,
        pin: Some(ReplayPin { until: 500, version: DefinitionsVersion(2), found }),
        counts: SourceCounts { payloads: 1, events: 2, unmatched: 3, set_aside: 4 },
        loss: Some(RecordLoss { at: at(10), records: 5 }),
        mark: None,
    };
    let leftover = |kind| SkippedItem { kind, at: at(20), offset: Some(7), reason: "why".into(), excerpt: "{}".into() };
    let leftovers = [SkippedItemKind::Unmatched, SkippedItemKind::SetAside].map(leftover);
    let written =
        [text(&records::progress_write(&progress)), text(&records::skipped_records_write(&partition, &leftovers))];
    assert_eq!(written.as_slice(), golden("offsets-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let keyspace = stored(&directory, "offsets-1.txt");
    assert_eq!(records::all_progress(keyspace.as_ref()).unwrap(), std::slice::from_ref(&progress));
    assert_eq!(records::skipped_records(keyspace.as_ref(), &partition).unwrap(), leftovers);

    let mark = Some(PartitionWatermark { last: RecordStamp { offset: 499, millis: 30_000 }, latest_millis: 40_000 });
    let marked = PartitionProgress { mark, ..progress };
    let directory = tempfile::tempdir().unwrap();
    let written = [text(&records::progress_write(&marked))];
    assert_eq!(written.as_slice(), golden("offsets-2.txt", &written));
    assert_eq!(records::progress(stored(&directory, "offsets-2.txt").as_ref(), &partition).unwrap(), Some(marked));
}

#[test]
fn index_of_addresses_matches_golden_bytes() {
    let ana: CustomerId = "ana".parse().unwrap();
    let changes = [(AddressKind::Email, "Ana@example.org"), (AddressKind::Phone, "+49 30 1")];
    let changes = changes.map(|(kind, text)| AddressChange {
        address: LookupAddress::new(kind, text).unwrap(),
        is_current: true,
        is_former: false,
    });
    let indexed = AddressIndexProgress::UpTo(Some(ana.clone()));
    let rows = records::address_writes(&ana, &changes).chain([records::address_index_progress_write(Some(&indexed))]);
    let written: Vec<String> = rows.map(|row| text(&row)).collect();
    assert_eq!(written, golden("addresses-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    assert_eq!(records::address_index_progress(stored(&directory, "addresses-1.txt").as_ref()).unwrap(), Some(indexed));
}

#[test]
fn parked_event_matches_golden_bytes() {
    let fields = |name: &str| Fields::from_iter([(name.to_owned(), "x".into())]);
    let event = Event {
        message_id: "m-1".parse().unwrap(),
        former_message_id: Some("m-0".parse().unwrap()),
        origin: None,
        kind: EventKind::Track,
        name: "Seen".parse().unwrap(),
        client_timestamp: Some("1970-01-01T00:00:10Z".to_owned()),
        timestamp: Some(at(10)),
        sent_at: Some(at(20)),
        historical: true,
        properties: fields("p").into(),
        context: fields("c").into(),
        traits: fields("t"),
    };
    let ana = "ana".parse().unwrap();
    let deferred = BacklogEvent { received_at: at(30), event };
    let written = [text(&records::backlog_event_write(&ana, 300, Some(&deferred)))];
    assert_eq!(written.as_slice(), golden("backlog-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let keyspace = stored(&directory, "backlog-1.txt");
    assert_eq!(records::backlog_events(keyspace.as_ref(), &ana, 0..u64::MAX).unwrap(), [deferred]);
    assert_eq!(records::backlogs(keyspace.as_ref()).unwrap(), [(ana, 300..301)].into());
}
