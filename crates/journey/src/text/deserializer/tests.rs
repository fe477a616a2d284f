//! Tests the position, path and message of deserialisation errors, using the type `Sample`.

use serde::Deserialize;

use super::read;
use crate::text::SourceText;
use crate::text::yaml::parse;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(dead_code, reason = "the tests check only the errors")]
struct Sample {
    name: String,
    #[serde(default)]
    count: Option<u8>,
    #[serde(default)]
    ratio: Option<f64>,
    #[serde(default)]
    inner: Vec<Inner>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[expect(dead_code, reason = "the tests check only the errors")]
enum Inner {
    Plain,
    Deep { when: bool },
    Text(String),
}

/// `(YAML, expected error)`. The error is empty for valid input.
const CASES: &[(&str, &str)] = &[
    ("{name: a, count: 3, ratio: 1, inner: [plain, {deep: {when: true}}, {text: x}, text y]}", ""),
    ("{name: a, count: null}", ""),
    ("{count: 3}", "1:1 : missing field `name`"),
    ("{name: 5}", "1:8 name: expected a string, found the number `5`: put it in quotes"),
    ("{name: 01067}", "1:8 name: expected a string, found the number `01067`: put it in quotes"),
    ("{name: a, count: 05, ratio: 007}", ""),
    ("{name: [a]}", "1:8 name: expected a string, found a list"),
    ("{name: a, count: 300}", "1:18 count: the number `300` is out of range: expected a non-negative integer"),
    ("{name: a, count: -1}", "1:18 count: the number `-1` is out of range: expected a non-negative integer"),
    ("{name: a, ratio: x}", "1:18 ratio: expected a number, found the string `x`"),
    ("{name: a,\n cuont: 3}", "2:2 : unknown field `cuont`: did you mean `count`?"),
    ("{name: a, z: 3}", "1:11 : unknown field `z`: expected `name`, `count`, `ratio` or `inner`"),
    ("{name: a, inner: [plan]}", "1:19 inner[0]: unknown value `plan`: did you mean `plain`?"),
    ("{name: a, inner: [deep]}", "1:19 inner[0]: `deep` needs a map of fields: write `{deep: {...}}`"),
    ("{name: a, inner: [text]}", "1:19 inner[0]: `text` needs a value: write `{text: ...}`"),
    ("{name: a, inner: [plain x]}", "1:19 inner[0]: `plain` does not take a value: write `plain` alone"),
    ("{name: a, inner: [{plain: 1}]}", "1:20 inner[0]: `plain` does not take a value: write `plain` alone"),
    (
        "{name: a, inner: [plain, {deep: {when: 1}}]}",
        "1:40 inner[1].deep.when: expected `true` or `false`, found the number `1`",
    ),
    ("{name: a, inner: [[1]]}", "1:19 inner[0]: expected `plain`, `deep` or `text`"),
    (
        "[1]",
        "1:1 : expected a map of fields, found a list: write `{name: ...}` (other fields: `count`, `ratio`, `inner`)",
    ),
    (
        "{name: a, inner: [{deep: x}]}",
        "1:26 inner[0].deep: expected a map of fields, found the string `x`: write `{when: ...}`",
    ),
    ("{name: a, inner: plain}", "1:18 inner: expected a list, found the string `plain`: put it in square brackets"),
];

#[test]
fn errors_have_a_position_and_a_fix() {
    for (text, expected) in CASES {
        let tree = parse(&SourceText::new("t", text)).unwrap();
        let found = match read::<Sample>(&tree) {
            Ok(_) => String::new(),
            Err(error) => format!("{} {}: {}", error.at.unwrap(), error.path, error.message),
        };
        assert_eq!(found, *expected, "{text}");
    }
}
