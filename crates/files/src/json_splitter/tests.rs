//! Tests how JSON text is split into values.

use super::*;

/// Splits `text` in chunks of `piece` bytes. Formats each value with its line, and with `|` if it is a whole line.
fn read(text: &str, piece: usize) -> Vec<String> {
    let reader = std::io::BufReader::with_capacity(piece, text.as_bytes());
    let describe = |text: Result<RawJsonValue, ImportRowError>| match text {
        Ok(RawJsonValue { line, bytes, is_line }) => {
            let bytes = String::from_utf8(bytes).unwrap();
            format!("{line} {}{}", bytes.trim(), if is_line { "|" } else { "" })
        }
        Err(error) => error.to_string(),
    };
    JsonSplitter::new(reader).map(describe).collect()
}

fn check(text: &str, expected: &[&str]) {
    for piece in [1, 2, 7, 1000] {
        assert_eq!(read(text, piece), expected, "{text:?} by {piece} bytes");
    }
}

#[test]
fn every_layout_is_split_into_values() {
    check("{\"a\":1}\n\n  {\"b\":2} \r\n{\"c\":3}", &["1 {\"a\":1}|", "3 {\"b\":2}|", "4 {\"c\":3}|"]);
    check("[{\"a\":1},{\"b\":[{}]}]", &["1 {\"a\":1}", "1 {\"b\":[{}]}"]);
    check("[\n  {\n    \"a\": \"}\\\"\"\n  },\n  {}\n]\n", &["2 {\n    \"a\": \"}\\\"\"\n  }", "5 {}|"]);
    check("{\n\"a\": 1\n}\n{\n\"b\": 2\n}\n", &["1 {\n\"a\": 1\n}", "4 {\n\"b\": 2\n}"]);
    check("{\"a\":1}{\"b\":2}\r{\"c\":3}", &["1 {\"a\":1}", "1 {\"b\":2}", "1 {\"c\":3}"]);
    check("", &[]);
    check("[]", &[]);
}

#[test]
fn truncated_value_affects_only_its_line() {
    check("{\"a\":1,\n{\"b\":2}\n{\"c\":3}\n", &["1 {\"a\":1,", "2 {\"b\":2}|", "3 {\"c\":3}|"]);
    check("{\"a\":{\n{\"b\":2}", &["1 {\"a\":{", "2 {\"b\":2}|"]);
    check("{\"a\":\"x\n{\"b\":2}\n", &["1 {\"a\":\"x|", "2 {\"b\":2}|"]);
    check("\"a\":1}\nnonsense\n{\"b\":2}\n", &["1 \"a\":1}|", "2 nonsense|", "3 {\"b\":2}|"]);
    check(
        "[{\"a\":1},\n{\"b\":",
        &["1 {\"a\":1}", "2 {\"b\":|", "line 2: the file ends inside an array; it may be truncated"],
    );
}
