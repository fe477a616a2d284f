//! Tests whole sets of documents: digests, replacing documents, incremental compilation and limits.

use std::sync::Arc;

use baton_model::ids::DefinitionsVersion;

use super::{examples, history, publish_files};
use crate::definitions::Definitions;
use crate::digest::DocumentDigest;
use crate::document::{Document, DocumentKind, overlay};
use crate::parse::{parse, parse_all};
use crate::publish::{publish, revise};
use crate::step::{StepKind, StepTarget};
use crate::text::SourceText;

const FIRST: &str = "{kind: Channel, id: app, type: webhook}\n---\n{kind: Topic, id: a, default: subscribed}\n";
/// The same set, written differently.
const SAME: &str =
    "# a comment\nkind: Topic\ndefault: subscribed\nid: \"a\"\n---\nid: app\nkind: Channel\ntype: webhook\n";
const OTHER: &str = "{kind: Channel, id: app, type: webhook}\n---\n{kind: Topic, id: a, default: unsubscribed}\n";

fn definitions(text: &str) -> Definitions {
    publish_files(&[("t.yaml", text)]).unwrap()
}

fn documents(text: &str) -> Vec<Document> {
    parse(&SourceText::new("t", text)).unwrap()
}

fn digest(text: &str) -> DocumentDigest {
    DocumentDigest::from_documents(&documents(text))
}

#[test]
fn digest_depends_only_on_content() {
    assert_eq!(digest(SAME), digest(FIRST));
    assert_ne!(digest(OTHER), digest(FIRST));
}

#[test]
fn json_and_yaml_are_equivalent() {
    let json = "{\n  \"kind\": \"Purpose\",\n  \"id\": \"p\",\n  \"legal_basis\": \"consent\"\n}";
    assert_eq!(digest(json), digest("{kind: Purpose, id: p, legal_basis: consent}"));
}

#[test]
fn stored_sources_keep_their_line_numbers() {
    let kept = &documents(FIRST)[1].source;
    let errors =
        publish(&parse_all(&[kept.clone(), kept.clone()]).unwrap(), DefinitionsVersion(2), history()).unwrap_err();
    assert_eq!(errors[0].at.line, 3);
}

#[test]
fn changes_replace_documents_by_kind_and_id() {
    assert_eq!(DocumentDigest::from_documents(&overlay(documents(FIRST), documents(OTHER))), digest(OTHER));
    let added = overlay(documents(FIRST), documents("{kind: Purpose, id: a, legal_basis: consent}"));
    assert_eq!(added.len(), 3);
}

#[test]
fn a_revised_set_equals_one_that_is_compiled_whole_and_shares_the_rest() {
    let whole = publish_files(examples::FILES).unwrap();
    let expected = format!("{whole:?}");
    for (_, text) in examples::FILES {
        for document in documents(text) {
            let kind = document.kind;
            let id = document.id.clone();
            let revised = revise(&whole, whole.version, &[(kind, id.clone())], &[document]).unwrap();
            assert!(format!("{revised:?}") == expected, "{kind}/{id}");
            for (name, journey) in &whole.journeys {
                let is_revised = kind == DocumentKind::Journey && name.as_str() == id;
                assert_ne!(Arc::ptr_eq(journey, &revised.journeys[name]), is_revised, "{name} after {kind}/{id}");
            }
        }
    }
}

#[test]
fn next_defaults_to_the_following_step() {
    let steps = "kind: Journey\nid: j\ncategory: service\nentry: {event: E}\nsteps:\n\
                 - {id: a, delay: {for: 1d}, next: c}\n- {id: b, delay: {for: 1d}}\n\
                 - {id: c, wait_for: {event: F}, timeout: 1d, on_timeout: b}\n";
    let definitions = definitions(steps);
    let journey = &definitions.journeys["j"];
    let next: Vec<_> = journey.steps.iter().map(|step| step.next).collect();
    let step = |id: &str| StepTarget::Step(journey.find(&id.parse().unwrap()).unwrap().0);
    assert_eq!(next, [step("c"), step("c"), StepTarget::End]);
    let StepKind::WaitFor(wait) = &journey.steps[2].kind else { panic!("{:?}", journey.steps[2]) };
    assert_eq!((wait.on_timeout, wait.branches[0].then), (step("b"), StepTarget::End));
}

#[test]
fn number_of_errors_is_limited() {
    let wrong = "{kind: Nothing}\n---\n".repeat(1_000);
    assert_eq!(parse(&SourceText::new("t", &wrong)).unwrap_err().len(), 100);
}

#[test]
fn a_file_that_is_too_large_is_refused_and_the_others_are_read() {
    let large = SourceText::new("large", &"#".repeat(SourceText::BYTES_MAX + 1));
    let errors = parse_all(&[large, SourceText::new("t", "{kind: Nothing}")]).unwrap_err();
    let files: Vec<_> = errors.iter().map(|error| &*error.file).collect();
    assert_eq!(files, ["large", "t"]);
}

#[test]
fn a_journey_has_a_bounded_number_of_steps() {
    let steps =
        |count| (0..count).map(|n| format!("- {{id: s{n}, delay: {{for: 1d}}}}\n")).collect::<Vec<_>>().concat();
    let head = "kind: Journey\nid: j\ncategory: service\nentry: {event: E}\nsteps:\n";
    assert_eq!(definitions(&format!("{head}{}", steps(200))).journeys["j"].steps.len(), 200);
    let errors = publish_files(&[("t", &format!("{head}{}", steps(201)))]).unwrap_err();
    assert_eq!(errors[0].to_string(), "t:6:3: steps: too many steps: found 201, but the limit is 200");
}
