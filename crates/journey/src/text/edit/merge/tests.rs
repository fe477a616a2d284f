//! Examples of merges, each with our text, the base, their text and the result.

use super::*;

#[test]
fn pulled_changes_keep_our_comments_and_changes() {
    for (ours, base, theirs, expected) in [
        ("# Top\na: 1 # one\nb: 2\n", "{a: 1, b: 2}", "{a: 5, b: 2}", "# Top\na: 5 # one\nb: 2\n"),
        ("a: 1\nb: 3 # mine\n", "{a: 1, b: 2}", "{a: 5, b: 2}", "a: 5\nb: 3 # mine\n"),
        ("a: 1 # one\nb: 2\n", "a: 1 # one\nb: 2\n", "{a: 1, c: 3}", "a: 1 # one\nc: 3\n"),
        ("---\r\na: 1\r\n", "a: 1", "# Theirs\na: 2", "---\r\n# Theirs\r\na: 2\r\n"),
        ("---\na: 1\nb: 2 # gone\n", "{a: 1, b: 2}", "{a: 1}", "---\n# gone\na: 1\n"),
        ("{\"a\": 1}", "{\"a\": 1}", "a: x", "{\"a\": \"x\"}"),
        ("m: {a.b: 1} # dot\n", "m: {a.b: 1}", "m: {a.b: 2}", "m: {a.b: 2} # dot\n"),
        ("a: &x 1 # one\nb: *x\n", "{a: 1, b: 1}", "{a: 2, b: 1}\n", "# one\n{a: 2, b: 1}\n"),
        ("l:\n- x # one\n- y # two\n", "l: [x, y]", "l: [w, x, z]", "l:\n- w\n- x # one\n- z # two\n"),
        (
            "s:\n- {id: new}\n# Waits.\n- {id: a, d: 1} # one\n- {id: b, d: 2}\n",
            "s: [{id: a, d: 1}, {id: b, d: 2}]",
            "s: [{id: a, d: 7}, {id: b, d: 2}]",
            "s:\n- {id: new}\n# Waits.\n- {id: a, d: 7} # one\n- {id: b, d: 2}\n",
        ),
        (
            "s:\n- {id: a} # one\n- {id: b, d: 3} # two\n",
            "s: [{id: a}, {id: b, d: 2}]",
            "s: [{id: b, d: 2}, {id: a}]",
            "# one\ns:\n- {id: b, d: 3} # two\n- {id: a}\n",
        ),
    ] {
        assert_eq!(merge(ours, Some(base), theirs).as_deref(), Ok(expected), "{ours}");
    }
}

#[test]
fn pulled_changes_to_a_value_that_we_changed_are_conflicts() {
    for (ours, base, theirs, path) in [
        ("a: {b: 2}", "a: {b: 1}", "a: {b: 3}", "a.b"),
        ("{a: 2, b: 1}", "{a: 1, b: 1}", "b: 1", "a"),
        ("l: [1, 2]", "l: [1]", "l: [1, 3]", "l"),
        ("s: [{id: a}, {id: b}]", "s: [{id: a}]", "s: [{id: a}, {id: c}]", "s"),
        ("s: [{id: a}, {id: b, d: 2}]", "s: [{id: a}, {id: b, d: 1}]", "s: [{id: a}]", "s[1]"),
        ("s: [{id: a}]", "s: [{id: a}, {id: b, d: 1}]", "s: [{id: a}, {id: b, d: 2}]", "s"),
    ] {
        assert_eq!(merge(ours, Some(base), theirs), Err(MergeError::Conflict(DocumentPath::root().join(path))));
    }
    assert_eq!(merge("a: 1", None, "a: 2"), Err(MergeError::Unrelated));
    assert_eq!(merge("a: 1 # one", None, "{a: 1}").as_deref(), Ok("a: 1 # one"));
    let anchored = merge("{a: &x 1, b: *x, c: 2}", Some("{a: 1, b: 1, c: 1}"), "{a: 2, b: 1, c: 1}");
    assert!(matches!(anchored, Err(MergeError::NotEditable(_))), "{anchored:?}");
}
