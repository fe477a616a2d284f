//! Tests that a journey's outline includes every edge that makes a step reachable.

use super::publish_files;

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
fn outline_includes_on_error_edges() {
    let definitions = publish_files(&[("tiers.yaml", JOURNEY)]).unwrap();
    let journey = definitions.journeys.values().next().unwrap();
    let edges: Vec<_> = journey
        .edges(&journey.steps[0])
        .iter()
        .map(|edge| format!("{}: {}", edge.when, edge.to.as_ref().unwrap()))
        .collect();
    assert_eq!(edges, ["a: gold", "b: plain", "error: unknown"]);
}
