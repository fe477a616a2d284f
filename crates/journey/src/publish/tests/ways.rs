//! The picture of a journey has the ways that make its steps reachable.

use super::publish_texts;

const JOURNEY: &str = "
kind: Journey
id: tiers
category: transactional
entry: {event: signed_up}
steps:
  - id: tier
    split: {experiment: tiers, variants: [{id: a, weight: 0.5, then: gold}, {id: b, weight: 0.5, then: plain}]}
    on_error: continue
  - {id: unknown, exit: unknown}
  - {id: gold, exit: gold}
  - {id: plain, exit: plain}
";

#[test]
fn a_step_that_only_an_error_leads_to_has_its_way() {
    let definitions = publish_texts(&[("tiers.yaml", JOURNEY)]).unwrap();
    let journey = definitions.journeys.values().next().unwrap();
    let ways: Vec<_> = journey
        .edges(&journey.steps[0])
        .iter()
        .map(|way| format!("{}: {}", way.when, way.to.as_ref().unwrap()))
        .collect();
    assert_eq!(ways, ["a: gold", "b: plain", "error: unknown"]);
}
