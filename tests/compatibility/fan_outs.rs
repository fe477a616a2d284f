//! Fan-outs, the index of lists and groups, and an input with its data format, of format 10.

use baton_customer::{EventArrival, HistoryInput, SetChange};
use baton_model::customer_set::CustomerSet;
use baton_model::format::DataFormat;
use baton_model::ids::DefinitionsVersion;
use baton_storage::records::fan_outs::{self, FanOutRecord};
use baton_storage::records::{self, AddressIndexProgress};
use baton_wire::event::CustomerEvent;
use serde_json::json;
use tests::events::track;

use crate::{full_customer, golden, stored, text};

#[test]
fn rows_of_format_10_match_golden_bytes() {
    let (mut customer, mut decision) = full_customer();
    let id = customer.id().clone();
    decision.history.truncate(1);
    decision.history[0].format = Some(DataFormat(10));
    let HistoryInput::Event { arrival, .. } = &mut decision.history[0].input else { panic!("an event comes first") };
    *arrival = EventArrival::Late;
    let mut rows = records::decision_writes(&mut customer, &decision);

    let sets = [CustomerSet::List("vip".to_owned()), CustomerSet::Group("acme".to_owned())];
    rows.extend(records::set_writes(&id, &sets.map(|set| SetChange { set, is_member: true })));
    let progress = AddressIndexProgress::SetsUpTo(id.clone());
    rows.push(records::address_index_progress_write(Some(&progress)));
    let event = CustomerEvent::try_from(track("member", "m", "Delayed", &json!({"minutes": 40}))).unwrap().event;
    let fan_out = FanOutRecord {
        status: vec![10, 1, b'f'],
        sequence: 7,
        version: DefinitionsVersion(2),
        content_hash: "ab".to_owned(),
        event: Some(baton_model::event::Event { origin: None, ..event }),
    };
    rows.extend(fan_outs::writes("f", &fan_out));

    let written: Vec<String> = rows.iter().filter(|row| row.value.is_some()).map(text).collect();
    assert_eq!(written, golden("fan-outs-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let stored = stored(&directory, "fan-outs-1.txt");
    assert_eq!(records::inputs(&*stored, &id, u64::MAX, 1).unwrap(), decision.history);
    assert_eq!(records::address_index_progress(&*stored).unwrap(), Some(progress));
    assert_eq!(fan_outs::read(&*stored, "f").unwrap(), Some(fan_out));
}
