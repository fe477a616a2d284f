//! The state of rules, and segments without a value, of format 8.

use std::sync::Arc;

use baton_customer::{
    Customer, EventFields, EventTrack, SectionSet, SegmentMemberships, StoredCustomer, StoredRuleState, StoredSections,
    TrackedEvent,
};
use baton_model::history::InputNumber;
use baton_model::value::{Fields, Value};
use baton_storage::records;

use crate::golden::golden;
use crate::samples::full_customer;
use crate::{section_rows, stored, text};

#[test]
fn rule_state_matches_golden_bytes() {
    let (known, decision) = full_customer();
    let plain =
        TrackedEvent { at: decision.at, number: InputNumber(7), id: None, value: None, fields: None, is_unknown: true };
    let properties = Fields::from_iter([("total".to_owned(), Value::from(1))]).into();
    let full = TrackedEvent {
        number: InputNumber(9),
        id: Some("m9".parse().unwrap()),
        value: Some(Value::from(2)),
        fields: Some(Box::new(EventFields { properties, ..EventFields::default() })),
        is_unknown: false,
        ..plain.clone()
    };
    let track = EventTrack::new(Some((decision.at, InputNumber(3))), [plain, full.clone()].into(), Some(full));
    let rules = StoredRuleState {
        through: InputNumber(31),
        is_unsaved: false,
        untouched: vec![5],
        tracks: vec![(u64::MAX, Arc::new(track))],
    };
    let segments = SegmentMemberships { undecided: vec!["vip".parse().unwrap()], ..SegmentMemberships::default() };
    let sections = StoredSections { segments: segments.clone(), ..StoredSections::default() };
    let customer = Customer::restore(
        known.id().clone(),
        StoredCustomer { sections, rules: rules.clone(), ..StoredCustomer::default() },
    );

    let sections = SectionSet::SEGMENTS.with(SectionSet::RULES).with(SectionSet::RULES_POSITION);
    let decision = baton_customer::Decision { sections, history: Vec::new(), ..decision };
    let rows = section_rows(&customer, &decision);
    let written: Vec<_> = rows[..3].iter().map(text).collect();
    assert_eq!(written, golden("rules-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let read = records::load_customer(stored(&directory, "rules-1.txt").as_ref(), known.id()).unwrap().unwrap();
    assert_eq!((read.rule_state(), read.sections().segments), (rules, &segments));
}
