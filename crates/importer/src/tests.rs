//! Tests conversions against golden files. The output is published with the same code that nodes use, to show that
//! `baton apply` accepts an import without placeholders.

use std::path::Path;
use std::{env, fs};

use baton_journey::text::SourceText;
use baton_model::ids::DefinitionsVersion;

use super::{VendorFile, import};

const DATA_DIR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/tests");

fn read(name: &str) -> VendorFile {
    let text = fs::read_to_string(Path::new(DATA_DIR).join(name)).unwrap();
    VendorFile { name: name.to_owned(), text }
}

/// Returns the errors from publishing the documents.
fn publish_errors(yaml: &str) -> Vec<String> {
    let source = SourceText::new("t.yaml", yaml);
    let describe = |errors: Vec<baton_journey::DocumentError>| errors.iter().map(ToString::to_string).collect();
    let documents = match baton_journey::parse(&source) {
        Ok(documents) => documents,
        Err(errors) => return describe(errors),
    };
    let published = baton_journey::publish(&documents, DefinitionsVersion(1), "730d".parse().unwrap());
    published.map_or_else(describe, |_| Vec::new())
}

/// Converts the files, compares the YAML with a golden file, and returns it. `BATON_GOLDEN=write` updates that file.
fn check(names: &[&str], golden: &str) -> String {
    let imported = import(&names.iter().map(|name| read(name)).collect::<Vec<_>>()).unwrap();
    let yaml = imported.to_yaml();
    let path = Path::new(DATA_DIR).join(golden);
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
    assert_eq!(publish_errors(&(yaml + templates)), Vec::<String>::new());
}

#[test]
fn a_workflow_of_posthog_can_be_published() {
    assert_eq!(publish_errors(&check(&["posthog-workflow.json"], "posthog.yaml")), Vec::<String>::new());
}

/// Publishing refuses each placeholder at its line.
#[test]
fn unsupported_features_become_placeholders_with_notes() {
    let yaml = check(&["posthog-open.json"], "posthog-open.yaml");
    let check = |yaml: &str, parts: &[&str]| {
        let faults = publish_errors(yaml);
        for part in parts {
            assert!(faults.iter().any(|fault| fault.contains(part)), "`{part}` is not among {faults:#?}");
        }
    };
    check(&yaml, &["steps[0]: the step has no type"]);
    // Publishing checks semantics only after all documents are well-formed.
    let written = yaml.replace("  name: Tell us\n", "  emit: {event: Newsletter Sent}\n");
    check(&written, &["entry: ", "steps[1].branch.cases[0].when", "cohort-12"]);
}

/// An unsupported construct must neither match all customers nor make a message go out earlier.
#[test]
fn unconverted_conditions_never_match() {
    let yaml = check(&["posthog-odd.json"], "posthog-odd.yaml");
    assert!(!yaml.contains("when: true"), "{yaml}");
}

#[test]
fn missing_and_cyclic_segments_are_noted() {
    let journey = VendorFile { name: "x".to_owned(), text: read("dittofeed-journey.json").text };
    let yaml = import(&[journey]).unwrap().to_yaml();
    assert!(
        yaml.contains("# * segment 7f2d0d4e-6c1e-4b43-8a5e-000000000001: this segment is not in the files"),
        "{yaml}"
    );
    let node = r#"{"type": "Or", "id": "1", "children": ["1"]}"#;
    let text = format!(r#"{{"name": "Odd", "definition": {{"entryNode": {node}, "nodes": [{node}]}}}}"#);
    let yaml = import(&[VendorFile { name: "x".to_owned(), text }]).unwrap().to_yaml();
    assert!(
        yaml.contains("segment odd: the condition is a placeholder: cannot convert a condition that contains itself"),
        "{yaml}"
    );
}

#[test]
fn other_files_are_refused_by_name() {
    let check = |text: &str, expected: &str| {
        let error = import(&[VendorFile { name: "x".to_owned(), text: text.to_owned() }]).unwrap_err();
        assert!(error.to_string().starts_with(expected), "{error}");
    };
    check("{", "x: not valid JSON or YAML: ");
    check("[]", "x: the file contains nothing to import");
    check("7", "x: unrecognised format: expected a Dittofeed journey or segment (`entryNode`, `nodes`) or a PostHog");
    check("kind: Journey", "x: unrecognised format");
}
