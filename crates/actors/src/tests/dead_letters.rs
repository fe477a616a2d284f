//! A decision that cannot be made is set aside: its retry is a repeat, and everybody else goes on. One that needs much work is no such
//! decision.

use baton_model::ids::DefinitionsVersion;
use baton_model::reason::ReasonCode;
use baton_ports::events::EventAnswer;

use super::parking::damaged_world;
use super::world::{World, named};
use crate::Bound;

#[test]
fn a_decision_that_panics_becomes_a_dead_letter() {
    let world = damaged_world();
    let risk = || world.ingest_all(vec![named("ana", "risk", "Risk Taken")]);
    let answers = risk();
    let EventAnswer::Rejected { reason, .. } = &answers[0] else { panic!("{answers:?}") };
    assert_eq!(reason.code, ReasonCode::Internal);
    assert!(reason.detail.contains("dead letter"), "{}", reason.detail);
    assert!(matches!(world.ingest(&[("bob", "m1")])[..], [EventAnswer::Accepted(_)]));
    assert_eq!(risk(), [EventAnswer::Duplicate]);
}

#[test]
fn new_rules_that_read_a_long_history_reject_no_event() {
    let world = World::new();
    let ids: Vec<String> = (0..4_000).map(|number| format!("m{number}")).collect();
    for ids in ids.chunks(50) {
        let events: Vec<(&str, &str)> = ids.iter().map(|id| ("ana", id.as_str())).collect();
        world.ingest(&events);
    }
    let segment = |number: usize| {
        format!(
            "{{kind: Segment, id: s{number}, rule: {{did: {{event: Signed Up, where: event.name == 'n{number}'}}}}}}\n"
        )
    };
    world.publish(&(0..60).map(segment).collect::<Vec<_>>().join("---\n"), DefinitionsVersion(2));
    let answers = world.ingest(&[("ana", "first"), ("bob", "m1"), ("ana", "second")]);
    assert!(answers.iter().all(|answer| matches!(answer, EventAnswer::Accepted(_))), "{answers:?}");
    assert_eq!(world.observer.refused(Bound::DecisionBudget), 0);
}
