//! Tests splitting YAML into documents, and the positions of values and errors.

use std::fmt::Write;

use super::{parse, split_documents};
use crate::text::path::DocumentPath;
use crate::text::{SourcePosition, SourceText};

/// `(text, (first line, text) of each document)`.
const SPLIT_CASES: &[(&str, &[(u32, &str)])] = &[
    ("", &[]),
    ("# nothing\n\n---\n---\n", &[]),
    ("a: 1\n", &[(1, "a: 1\n")]),
    ("%YAML 1.2\n---\na: 1\n---\nb: 2", &[(2, "---\na: 1\n"), (4, "---\nb: 2")]),
    ("--- {a: 1}\n...\n# end\nb: 2\n", &[(1, "--- {a: 1}\n"), (3, "# end\nb: 2\n")]),
    ("\u{feff}a: 1\r\n---\r\nb: 2\r\n", &[(1, "a: 1\r\n"), (2, "---\r\nb: 2\r\n")]),
    ("a: ---b\n---c: 1\n", &[(1, "a: ---b\n---c: 1\n")]),
];

#[test]
fn source_is_split_at_document_markers() {
    for (text, expected) in SPLIT_CASES {
        let cuts = split_documents(&SourceText::new("t", text));
        let found: Vec<_> = cuts.iter().map(|part| (part.first_line, &*part.text)).collect();
        assert_eq!(found, *expected, "{text:?}");
    }
}

#[test]
fn values_have_their_file_positions() {
    let file = "a: 1\n---\nlist:\n  - x\n  - {deep: \"é\", last: [1, two]}\nalias: &k {v: 1}\nuse: *k\n";
    let second = &split_documents(&SourceText::new("t", file))[1];
    let tree = parse(second).unwrap();
    let expected = [
        ("", 3, 1),
        ("list[0]", 4, 5),
        ("list[1].deep", 5, 12),
        ("list[1].last[1]", 5, 27),
        ("list[1].absent.more", 5, 5),
        ("alias.v", 6, 15),
        ("use", 7, 6),
    ];
    for (path, line, column) in expected {
        assert_eq!(tree.locate(&DocumentPath::root().join(path)), SourcePosition { line, column }, "{path}");
    }
}

#[test]
fn json_is_read_with_its_escapes() {
    let text = "{\"a\": \"\\u00e9\\/\\ud83d\\ude00\",\n\t\"b\": [1, 2.5, true, null, -1e3]}";
    let tree = parse(&SourceText::new("t.json", text)).unwrap();
    assert_eq!(tree.get("a").unwrap().as_str(), Some("é/😀"));
    assert_eq!(tree.get("b").unwrap().items().len(), 5);
    assert_eq!(tree.locate(&DocumentPath::root().join("b[3]")).line, 2);
}

#[test]
fn a_standard_tag_may_have_one_exclamation_mark() {
    let tree = parse(&SourceText::new("t.yaml", "é: !str 5\nb: '!str 6'\nc: !!str 7\nd: &d !str 8\n")).unwrap();
    assert_eq!(["é", "b", "c", "d"].map(|name| tree.get(name).unwrap().as_str().unwrap()), ["5", "!str 6", "7", "8"]);
}

/// `(invalid YAML, line, column, expected part of the message)`.
const BROKEN: &[(&str, u32, u32, &str)] = &[
    ("a: [1, 2\nb: 3\n", 2, 2, ""),
    ("a: 1\na: 2\n", 2, 1, "duplicate"),
    ("a: \"open\n", 1, 4, "quoted string"),
    ("a: .inf\n", 1, 4, "finite"),
    ("a: !Program {}\n", 1, 13, "type"),
];

#[test]
fn syntax_errors_have_positions() {
    for (text, line, column, part) in BROKEN {
        let error = parse(&SourceText::new("t", text)).unwrap_err();
        assert!(error.message.to_lowercase().contains(part), "{text:?}: {error:?}");
        assert_eq!(error.at, SourcePosition { line: *line, column: *column }, "{text:?}: {error:?}");
    }
}

#[test]
fn nesting_is_bounded() {
    let deep = "[".repeat(5_000) + &"]".repeat(5_000);
    parse(&SourceText::new("t", &deep)).unwrap_err();
    let mut bomb = "a0: &a0 [x]\n".to_owned();
    for n in 1..12 {
        writeln!(bomb, "a{n}: &a{n} [{}]", vec![format!("*a{}", n - 1); 6].join(", ")).unwrap();
    }
    parse(&SourceText::new("t", &bomb)).unwrap_err();
}
