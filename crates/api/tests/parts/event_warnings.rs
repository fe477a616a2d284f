//! The list of recent warnings about events.

use baton_api::events::warnings::{RecentWarnings, WARNINGS_MAX};
use baton_model::event::EventWarning;
use baton_model::text_id::CustomerId;
use baton_wire::pb::admin::v1 as pb;
use jiff::Timestamp;

#[test]
fn warnings_are_sorted_by_count_and_the_oldest_are_evicted() {
    let warnings = RecentWarnings::default();
    let warning = |number: usize| EventWarning::new("not_published", "properties.topic", number.to_string());
    let note = |number: usize, second: i64| {
        let customer = CustomerId::new(&format!("c{second}")).unwrap();
        warnings.record(&warning(number), Some(&customer), Timestamp::from_second(second).unwrap());
    };
    let rare = EventWarning::new("unfit", "id", String::new());
    warnings.record(&rare, None, Timestamp::MIN);
    for number in 0..=WARNINGS_MAX {
        note(number, i64::try_from(number).unwrap());
    }
    note(7, 100);
    let listed = warnings.list();
    assert_eq!(listed.len(), WARNINGS_MAX);
    let is = |listed: &pb::CountedWarning, warning| listed.warning == Some(baton_wire::warning::to_pb(&warning));
    assert!(is(&listed[0], warning(7)));
    assert_eq!((listed[0].count, listed[0].customer_id.as_str()), (2, "c100"));
    assert!(!listed.iter().any(|listed| is(listed, warning(0))), "the least recent warning is evicted");
    assert!(listed.iter().any(|listed| is(listed, rare.clone())));
}
