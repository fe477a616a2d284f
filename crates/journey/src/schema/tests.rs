//! The schema agrees with the parser, and the files that are generated from it are current.

mod reference;

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

use serde_json::{Value, json};

use super::json_schema;
use crate::document::DocumentKind;
use crate::parse::parse;
use crate::text::node::{YamlNode, YamlValue};
use crate::text::{SourceText, yaml};

fn repository(path: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../..").join(path)
}

/// A function that checks a document against the schema of `kinds`.
fn validator(kinds: &[DocumentKind]) -> impl Fn(&Value) -> Result<(), String> + use<> {
    let mut compiler = boon::Compiler::new();
    let mut schemas = boon::Schemas::new();
    compiler.add_resource("urn:baton:schema", serde_json::from_str(&json_schema(kinds)).unwrap()).unwrap();
    let index = compiler.compile("urn:baton:schema", &mut schemas).unwrap();
    move |document| schemas.validate(document, index).map_err(|error| format!("{error:#}"))
}

/// A YAML value as an editor sees it.
fn to_json(node: &YamlNode) -> Value {
    match &node.data {
        YamlValue::Null => Value::Null,
        YamlValue::Bool(value) => json!(value),
        YamlValue::Int(number) => json!(number),
        YamlValue::Float(number) => json!(number),
        YamlValue::Digits(digits) => json!(digits.parse::<f64>().unwrap()),
        YamlValue::Text(text) => json!(text),
        YamlValue::List(items) => items.iter().map(to_json).collect(),
        YamlValue::Map(fields) => fields.iter().map(|field| (field.name.clone(), to_json(&field.value))).collect(),
    }
}

/// The documents of the examples and of the scenarios, each with the name of its file.
fn corpus() -> Vec<(String, DocumentKind, Value)> {
    let mut corpus = Vec::new();
    for directory in ["journeys", "sources", "tests/journeys", "tests/journeys/documents"] {
        let before = corpus.len();
        let paths: BTreeSet<_> =
            fs::read_dir(repository(directory)).unwrap().map(|file| file.unwrap().path()).collect();
        for path in paths.iter().filter(|path| path.extension().is_some_and(|end| end == "yaml" || end == "txt")) {
            let name = path.display().to_string();
            let text = fs::read_to_string(path).unwrap();
            // In a scenario, the documents come before a line of equals signs.
            let text = text.split("\n====").next().unwrap();
            let documents = parse(&SourceText::new(&name, text)).unwrap();
            corpus.extend(documents.iter().map(|document| (name.clone(), document.kind, to_json(&document.tree))));
        }
        assert!(corpus.len() > before, "{directory} has no documents");
    }
    corpus
}

#[test]
fn the_generated_files_are_current() {
    let schema = json_schema(&DocumentKind::ALL);
    let page = reference::page(&serde_json::from_str(&schema).unwrap());
    for (path, text) in [("docs/reference/baton.schema.json", schema), ("docs/reference/fields.md", page)] {
        if std::env::var("BATON_GOLDEN").is_ok_and(|value| value == "write") {
            fs::write(repository(path), &text).unwrap();
        }
        let is_current = fs::read_to_string(repository(path)).is_ok_and(|found| found == text);
        assert!(is_current, "{path} is out of date: run this test with BATON_GOLDEN=write");
    }
}

#[test]
fn the_examples_and_scenarios_are_valid() {
    let all = validator(&DocumentKind::ALL);
    let each = DocumentKind::ALL.map(|kind| (kind, validator(&[kind])));
    for (file, kind, document) in corpus() {
        assert_eq!(all(&document), Ok(()), "{file}");
        for (only, validate) in &each {
            assert_eq!(validate(&document).is_ok(), *only == kind, "{file}: the schema of {only}");
        }
    }
}

/// The JSON pointers of all maps in a value.
fn maps(value: &Value, pointer: &str) -> Vec<String> {
    let inside = |name: &str, value| maps(value, &format!("{pointer}/{}", name.replace('/', "~1")));
    match value {
        Value::Array(items) => items.iter().zip(0..).flat_map(|(item, at)| inside(&at.to_string(), item)).collect(),
        Value::Object(fields) => {
            fields.iter().flat_map(|(name, value)| inside(name, value)).chain([pointer.to_owned()]).collect()
        }
        _ => Vec::new(),
    }
}

#[test]
fn the_schema_and_the_parser_agree_on_missing_unknown_and_mistyped_fields() {
    let validate = validator(&DocumentKind::ALL);
    let mut seen = BTreeSet::new();
    let mut disagreements = Vec::new();
    for (_, kind, document) in corpus() {
        for pointer in maps(&document, "") {
            let fields = document.pointer(&pointer).unwrap().as_object().unwrap().keys().map(String::as_str);
            let pointer_pattern = pointer.replace(|letter: char| letter.is_ascii_digit(), "");
            for field in
                fields.chain(["unknown"]).filter(|field| seen.insert(format!("{kind}{pointer_pattern}/{field}")))
            {
                for value in [None, Some(Value::Null), Some(json!(true)), Some(json!({}))] {
                    let mut changed = document.clone();
                    let map = changed.pointer_mut(&pointer).unwrap().as_object_mut().unwrap();
                    map.remove(field);
                    map.extend(value.clone().map(|value| (field.to_owned(), value)));
                    let parsed = parse(&SourceText::new("changed.json", &changed.to_string()));
                    if parsed.is_ok() != validate(&changed).is_ok() {
                        disagreements.push(format!("{kind}{pointer}/{field} = {value:?}: {:?}", parsed.err()));
                    }
                }
            }
        }
    }
    assert!(disagreements.is_empty(), "{}", disagreements.join("\n"));
}

#[test]
fn short_forms_are_valid_and_mistakes_are_not() {
    let validate = validator(&DocumentKind::ALL);
    let check = |text: &str, is_valid: bool| {
        let source = SourceText::new("test.yaml", text);
        assert_eq!(parse(&source).is_ok(), is_valid, "the parser: {text}");
        assert_eq!(validate(&to_json(&yaml::parse(&source).unwrap())).is_ok(), is_valid, "the schema: {text}");
    };
    let journey = |step: &str| {
        format!("{{kind: Journey, id: a, category: service, entry: {{segment: enters a}}, steps: [{{id: a, {step}}}]}}")
    };
    for step in [
        "delay: {for: 1d 12h, past: goto a}, on_error: {goto: a}",
        "delay: {until: {at: context.day, offset: -PT24H}}",
        "time_window: {days: [sat .. mon, wed], from: '00:00', to: '23:59'}",
        "wait_for: {when: true, status: opened}",
        "emit: {event: E, properties: {a: 01067, b: [1], c: {value: {d: 1}}}}",
        "exit: {reason: done, as: goal}",
        "goto: {to: a}",
    ] {
        check(&journey(step), true);
    }
    for step in [
        "name: no type",
        "exit: done, goto: a",
        "delay: {fro: 1d}",
        "delay: {for: soon}",
        "delay: {for: 1d, past: wait}",
        "message: {channel: email}",
        "time_window: {from: '9:00', to: '17:00'}",
        "time_window: {days: [monday], from: '09:00', to: '17:00'}",
        "wait_for: {when: {segment: a, consent: b}}",
        "emit: {event: E, properties: {a: {b: 1}}}",
    ] {
        check(&journey(step), false);
    }
    check("{kind: Campaign, id: a}", false);
    check("{kind: Topic, id: a, default: maybe}", false);
    check("{kind: Policy, id: a, checks: [{frequency_cap: {scope: global, limit: 1, window: weekly}}]}", false);
    check("{kind: Catalog, id: a, items: {tea: {price: 8.5}}, http: {url: a, cache: 5m}}", true);
}
