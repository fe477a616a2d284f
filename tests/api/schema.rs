//! `baton schema`, which needs no node.

use std::process::{Command, Output, Stdio};

use serde_json::{Value, json};

use crate::harness::baton;

fn schema(arguments: &[&str]) -> Output {
    Command::new(baton()).arg("schema").args(arguments).output().unwrap()
}

#[test]
fn the_printed_schema_is_the_one_in_the_manual() {
    for arguments in [&[][..], &["-o", "json"]] {
        let output = schema(arguments);
        assert!(output.status.success(), "{output:?}");
        assert!(output.stdout == include_bytes!("../../docs/reference/baton.schema.json"), "{arguments:?}");
    }
}

#[test]
fn the_schema_of_one_kind_describes_only_that_kind() {
    for kind in ["Segment", "segment"] {
        let printed: Value = serde_json::from_slice(&schema(&[kind]).stdout).unwrap();
        assert_eq!(printed["properties"]["kind"]["enum"], json!(["Segment"]));
        assert!(printed["definitions"]["Rule"].is_object() && printed["definitions"]["Journey"].is_null());
    }
}

#[test]
fn the_definition_of_the_requested_kind_comes_first() {
    let all: Value = serde_json::from_slice(&schema(&[]).stdout).unwrap();
    for kind in all["properties"]["kind"]["enum"].as_array().unwrap().iter().filter_map(Value::as_str) {
        let text = String::from_utf8(schema(&[kind]).stdout).unwrap();
        assert!(text.contains(&format!("\"definitions\": {{\n    \"{kind}\": {{")), "{kind}");
        let printed: Value = serde_json::from_str(&text).unwrap();
        assert!(printed["definitions"][kind].is_object(), "{kind}");
    }
}

#[test]
fn an_unknown_kind_is_a_usage_error_that_lists_the_kinds() {
    let output = schema(&["Campaign"]);
    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8(output.stderr).unwrap().contains("Journey, Segment, Policy"));
}

#[test]
fn a_closed_pipe_is_not_an_error() {
    let mut child = Command::new(baton()).arg("schema").stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    drop(child.stdout.take());
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
}
