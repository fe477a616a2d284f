//! Tests that an event whose decision panics is set aside as a *dead letter*: its retry is a duplicate, and other
//! customers continue. A decision that is merely expensive must succeed.
//!
//! `Fixture` runs one shard with a fake replica, clock and provider (`courier`). `ingest` sends `Signed Up` events,
//! given as (customer, event id). `damaged_fixture` adds a journey that panics on `Risk Taken`.

use baton_model::ids::DefinitionsVersion;
use baton_model::reason::ReasonCode;
use baton_ports::events::EventOutcome;

use super::fixture::{Fixture, named_event};
use super::parking::damaged_fixture;
use crate::ShardLimit;

#[test]
fn a_decision_that_panics_becomes_a_dead_letter() {
    let fixture = damaged_fixture();
    let trigger_panic = || fixture.ingest_all(vec![named_event("ana", "risk", "Risk Taken")]);
    let results = trigger_panic();
    let EventOutcome::Rejected { reason, .. } = &results[0] else { panic!("{results:?}") };
    assert_eq!(reason.code, ReasonCode::Internal);
    assert!(reason.detail.contains("dead letter"), "{}", reason.detail);
    assert!(matches!(fixture.ingest(&[("bob", "m1")])[..], [EventOutcome::Accepted(_)]));
    assert_eq!(trigger_panic(), [EventOutcome::Duplicate(None)]);
}

#[test]
fn new_rules_that_read_a_long_history_reject_no_event() {
    let fixture = Fixture::new();
    let ids: Vec<String> = (0..4_000).map(|number| format!("m{number}")).collect();
    for ids in ids.chunks(50) {
        let events: Vec<(&str, &str)> = ids.iter().map(|id| ("ana", id.as_str())).collect();
        fixture.ingest(&events);
    }
    let segment = |number: usize| {
        format!(
            "{{kind: Segment, id: s{number}, rule: {{did: {{event: Signed Up, where: event.name == 'n{number}'}}}}}}\n"
        )
    };
    fixture.publish(&(0..60).map(segment).collect::<Vec<_>>().join("---\n"), DefinitionsVersion(2));
    let results = fixture.ingest(&[("ana", "first"), ("bob", "m1"), ("ana", "second")]);
    assert!(results.iter().all(|result| matches!(result, EventOutcome::Accepted(_))), "{results:?}");
    assert_eq!(fixture.observer.refused(ShardLimit::DecisionBudget), 0);
}
