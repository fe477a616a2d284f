//! Examples of each edit. The console's tests edit every field of the example documents.

use serde_json::json;

use super::*;

fn path(text: &str) -> DocumentPath {
    DocumentPath::root().join(text)
}

#[test]
fn only_the_field_changes() {
    let check = |text: &str, path: &str, value: Value, expected: Option<&str>| {
        assert_eq!(set(text, &DocumentPath::root().join(path), &value).ok().as_deref(), expected, "{text}");
    };
    check("a: 1 # one\nb: 2\n", "a", json!(0.5), Some("a: 0.5 # one\nb: 2\n"));
    check("a: 'x'\n", "a", json!("y: z"), Some("a: \"y: z\"\n"));
    check("a: 1\n# About b.\nb: 2\n", "c.d", json!(3), Some("a: 1\nc: {d: 3}\n# About b.\nb: 2\n"));
    check("é: 1\r\nb:\r\n  c: 2\r\n", "b.d", json!("x"), Some("é: 1\r\nb:\r\n  c: 2\r\n  d: x\r\n"));
    check("s:\n- {é: 1, b: [2]}\n", "s[0].c", json!("true"), Some("s:\n- {é: 1, c: \"true\", b: [2]}\n"));
    check("s:\n- b: 2\n", "s[0].c", json!(1), Some("s:\n- b: 2\n  c: 1\n"));
    check("{\n  \"a\": 1\n}", "c", json!("x"), Some("{\n  \"a\": 1,\n  \"c\": \"x\"\n}"));
    check("a: &x {b: 1}\nc: *x\n", "a.b", json!(2), None);
    check("a: [1]\n", "a[3]", json!(2), None);
}

#[test]
fn a_replaced_value_leaves_its_comments() {
    for (text, value, expected) in [
        ("a: x # one\nb: 2\n", json!("y\n\n# z\n"), "# one\na: |\n  y\n\n  # z\nb: 2\n"),
        ("a: > # one\n  x # text\n\n# two\nb: 2\n", json!("y"), "# one\na: y\n\n# two\nb: 2\n"),
        ("a:\n  # one\n  c: 'it''s'\nb: 2", json!([1]), "# one\na:\n  - 1\nb: 2"),
        ("a:\nb: 2\n", json!({"x": 1, "id": "p, q"}), "a: {id: \"p, q\", x: 1}\nb: 2\n"),
        ("b: &b {x: 1}\nc: {<<: *b, y: 2}\na: 1\n", json!(2), "b: &b {x: 1}\nc: {<<: *b, y: 2}\na: 2\n"),
    ] {
        assert_eq!(set(text, &path("a"), &value).as_deref(), Ok(expected));
    }
}

#[test]
fn removing_an_inserted_item_restores_the_text() {
    for text in ["a: [1, 2]\n", "a:\n- 1 # one\n# two\n- b: |\n    x\nc: 3\n", "{\"a\": [\n  1,\n  2\n]}", "a: []\r\n"]
    {
        for index in 0..=get(text, &path("a")).unwrap().as_array().unwrap().len() {
            let item = path("a").item(index);
            assert_eq!(remove(&insert(text, &item, &json!({"x": "y\nz"})).unwrap(), &item).as_deref(), Ok(text));
        }
    }
}

#[test]
fn a_field_is_renamed_or_removed() {
    assert_eq!(rename("all: # one\n- 1\n", &path("all"), "any").unwrap(), "any: # one\n- 1\n");
    assert_eq!(remove("- a: 1\n  # two\n  b: 2\n", &path("[0].a")).unwrap(), "- # two\n  b: 2\n");
}
