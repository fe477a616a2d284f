//! Files in, documents and notes out. What comes out is published by the same code that nodes use, so that a file that was imported
//! and has nothing left open is one that `baton apply` takes.

use std::path::Path;
use std::{env, fs};

use baton_journey::text::SourceText;
use baton_model::ids::DefinitionsVersion;

use super::{SourceFile, import};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/tests");

fn read(name: &str) -> SourceFile {
    let text = fs::read_to_string(Path::new(FOLDER).join(name)).unwrap();
    SourceFile { name: name.to_owned(), text }
}

/// What publishing says of documents.
fn faults(yaml: &str) -> Vec<String> {
    let source = SourceText::new("t.yaml", yaml);
    let told = |errors: Vec<baton_journey::DocumentError>| errors.iter().map(ToString::to_string).collect();
    let documents = match baton_journey::parse(&source) {
        Ok(documents) => documents,
        Err(errors) => return told(errors),
    };
    let published = baton_journey::publish(&documents, DefinitionsVersion(1), "730d".parse().unwrap());
    published.map_or_else(told, |_| Vec::new())
}

/// Compares with the file that has what came out last; `BATON_GOLDEN=write` writes it.
fn check(names: &[&str], golden: &str) -> String {
    let imported = import(&names.iter().map(|name| read(name)).collect::<Vec<_>>()).unwrap();
    let yaml = imported.to_yaml();
    let path = Path::new(FOLDER).join(golden);
    if env::var_os("BATON_GOLDEN").is_some() {
        fs::write(&path, &yaml).unwrap();
    }
    assert_eq!(
        yaml,
        fs::read_to_string(&path).unwrap_or_default(),
        "{golden}: run with BATON_GOLDEN=write if it is right"
    );
    yaml
}

#[test]
fn a_journey_of_dittofeed_can_be_published_once_its_templates_are_written() {
    let yaml = check(&["dittofeed-journey.json", "dittofeed-segments.yaml"], "dittofeed.yaml");
    let templates =
        "---\nkind: Template\nid: welcome\nsubject: Hello\ntext: Hello\n---\nkind: Template\nid: tip\ntext: Try this\n";
    assert_eq!(faults(&(yaml + templates)), Vec::<String>::new());
}

#[test]
fn a_workflow_of_posthog_can_be_published() {
    assert_eq!(faults(&check(&["posthog-workflow.json"], "posthog.yaml")), Vec::<String>::new());
}

/// What somebody has to write is refused by publishing, at the line where it is missing.
#[test]
fn what_has_no_counterpart_is_left_open_and_noted() {
    let yaml = check(&["posthog-open.json"], "posthog-open.yaml");
    let check = |yaml: &str, parts: &[&str]| {
        let faults = faults(yaml);
        for part in parts {
            assert!(faults.iter().any(|fault| fault.contains(part)), "`{part}` is not among {faults:#?}");
        }
    };
    check(&yaml, &["steps[0]: the step has no type"]);
    // Publishing looks at what documents mean once all have the right form.
    let written = yaml.replace("  name: Tell us\n", "  emit: {event: Newsletter Sent}\n");
    check(&written, &["entry: ", "steps[1].branch.cases[0].when", "cohort-12"]);
}

/// What cannot be said must neither pass for everybody nor go out earlier.
#[test]
fn what_is_not_understood_never_counts_as_yes() {
    let yaml = check(&["posthog-odd.json"], "posthog-odd.yaml");
    assert!(!yaml.contains("when: true"), "{yaml}");
}

#[test]
fn a_segment_that_is_not_there_and_one_that_is_its_own_part_are_noted() {
    let journey = SourceFile { name: "x".to_owned(), text: read("dittofeed-journey.json").text };
    let yaml = import(&[journey]).unwrap().to_yaml();
    assert!(
        yaml.contains("# * segment 7f2d0d4e-6c1e-4b43-8a5e-000000000001: this segment is not in the files"),
        "{yaml}"
    );
    let node = r#"{"type": "Or", "id": "1", "children": ["1"]}"#;
    let text = format!(r#"{{"name": "Odd", "definition": {{"entryNode": {node}, "nodes": [{node}]}}}}"#);
    let yaml = import(&[SourceFile { name: "x".to_owned(), text }]).unwrap().to_yaml();
    assert!(
        yaml.contains("segment odd: the condition is a placeholder: cannot convert a condition that contains itself"),
        "{yaml}"
    );
}

#[test]
fn other_files_are_refused_by_name() {
    let check = |text: &str, expected: &str| {
        let error = import(&[SourceFile { name: "x".to_owned(), text: text.to_owned() }]).unwrap_err();
        assert!(error.to_string().starts_with(expected), "{error}");
    };
    check("{", "x: not valid JSON or YAML: ");
    check("[]", "x: the file contains nothing to import");
    check("7", "x: unrecognised format: expected a Dittofeed journey or segment (`entryNode`, `nodes`) or a PostHog");
    check("kind: Journey", "x: unrecognised format");
}
