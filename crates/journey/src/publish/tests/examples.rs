//! Tests that the example documents in `journeys/` can be published.

use super::publish_files;
use crate::journey::EntryTrigger;

/// The name and content of each example file, embedded at compile time.
pub(super) const FILES: &[(&str, &str)] = &[
    ("catalogue.yaml", include_str!("../../../../../journeys/catalogue.yaml")),
    ("measures.yaml", include_str!("../../../../../journeys/measures.yaml")),
    ("policies.yaml", include_str!("../../../../../journeys/policies.yaml")),
    ("recommendations.yaml", include_str!("../../../../../journeys/recommendations.yaml")),
    ("scores.yaml", include_str!("../../../../../journeys/scores.yaml")),
    ("segments.yaml", include_str!("../../../../../journeys/segments.yaml")),
    ("tone.yaml", include_str!("../../../../../journeys/tone.yaml")),
    ("welcome.yaml", include_str!("../../../../../journeys/welcome.yaml")),
    ("post-purchase.yaml", include_str!("../../../../../journeys/post-purchase.yaml")),
    ("win-back.yaml", include_str!("../../../../../journeys/win-back.yaml")),
    ("cart-recovery.yaml", include_str!("../../../../../journeys/cart-recovery.yaml")),
    ("promo.yaml", include_str!("../../../../../journeys/promo.yaml")),
];

#[test]
fn the_examples_are_published() {
    let definitions = match publish_files(FILES) {
        Ok(definitions) => definitions,
        Err(errors) => panic!("{}", errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")),
    };
    assert_eq!(definitions.journeys.len(), 6);
    let order = "Order Completed".parse().unwrap();
    let entered: Vec<_> =
        definitions.entered_by(&EntryTrigger::Event(order)).iter().map(|journey| journey.id.as_str()).collect();
    assert_eq!(entered, ["welcome", "post-purchase", "win-back"]);
    let segments: Vec<_> = definitions.segments.iter().map(|segment| segment.id.as_str()).collect();
    assert_eq!(segments, ["customers", "frustrated", "hesitant", "big-spenders", "regulars", "fading"]);
}

#[test]
fn every_journey_has_a_goal_with_a_value() {
    let definitions = publish_files(FILES).unwrap();
    for (id, journey) in &definitions.journeys {
        assert!(journey.goal.as_ref().is_some_and(|goal| goal.value.is_some()), "{}", id.as_str());
    }
}

#[test]
fn every_file_names_the_schema() {
    for (name, text) in FILES {
        assert!(text.starts_with("# yaml-language-server: $schema=../docs/reference/baton.schema.json\n"), "{name}");
    }
}

#[test]
fn every_example_file_is_listed() {
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../../journeys");
    let names = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut documents: Vec<_> = names.filter(|name| name.ends_with(".yaml")).collect();
    documents.sort();
    let mut known: Vec<_> = FILES.iter().map(|(name, _)| *name).collect();
    known.sort_unstable();
    assert_eq!(documents, known);
}
