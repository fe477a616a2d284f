//! Tests which rows and errors a JSON file gives.

use super::*;

/// Formats each row with its line, and marks an error that ends the file with `!`.
fn read(reader: impl Read) -> Vec<String> {
    let describe = |row: Result<RawRow, ImportRowError>| match row {
        Ok(RawRow { line, data: RowData::Object(object), .. }) => format!("{line} {}", Value::Object(object)),
        Ok(row) => panic!("{row:?}"),
        Err(error) => format!("{}{error}", if error.ends_file { "!" } else { "" }),
    };
    JsonRows::new(reader).map(describe).collect()
}

/// Each expected string is the start of a row. Spaces move the end of the first read through the whole text.
fn check(text: &str, expected: &[&str]) {
    for cut in 0..=text.len() {
        let rows = read((" ".repeat(READ_BYTES - cut) + text).as_bytes());
        let is_expected = rows.iter().zip(expected).all(|(row, expected)| row.starts_with(expected));
        assert!(is_expected && rows.len() == expected.len(), "{text:?} cut after {cut} bytes: {rows:#?}");
    }
}

#[test]
fn every_layout_is_split_into_rows() {
    check("{\"a\":1}\n\n  {\"b\":2} \r\n{\"c\":3}", &["1 {\"a\":1}", "3 {\"b\":2}", "4 {\"c\":3}"]);
    check("[{\"a\":-1.5e+1},{\"b\":[{}]}]", &["1 {\"a\":-15.0}", "1 {\"b\":[{}]}"]);
    check("[\n  {\n    \"a\": \"}\\\"\"\n  },\n  {}\n]\n", &["2 {\"a\":\"}\\\"\"}", "5 {}"]);
    check("{\n\"a\": true\n}\n{\n\"b\": 2\n}\n", &["1 {\"a\":true}", "4 {\"b\":2}"]);
    check("{\"a\":1}{\"b\":2}\r\x1e{\"c\":3}", &["1 {\"a\":1}", "1 {\"b\":2}", "1 {\"c\":3}"]);
    check("{\"batch\": [\n{\"a\":1}\n]}\n", &["1 {\"a\":1}"]);
    check("", &[]);
    check("[]", &[]);
}

#[test]
fn a_damaged_line_affects_only_itself() {
    check("[WARN] a\n[2027-01-05] b\n{}\n", &["line 1: expected an object", "line 2: expected an object", "3 {}"]);
    check("{\"a\":1,\n{\"b\":2}\n{\"c\":3}\n", &["line 1: EOF while parsing", "2 {\"b\":2}", "3 {\"c\":3}"]);
    check("{\"a\":[\n{\"b\":2}\n{\"c\":3}\n", &["line 1: EOF while parsing", "2 {\"b\":2}", "3 {\"c\":3}"]);
    check("{\"a\":{\n{\"b\":2}", &["line 1: EOF while parsing", "2 {\"b\":2}"]);
    check("{\"a\":\"x\n{\"b\":2}\n", &["line 1: EOF while parsing a string", "2 {\"b\":2}"]);
    check("{\"a\":NaN}\n{\"b\":2}\n{\"c\":", &["line 1: expected value at column 6", "2 {\"b\":2}", "line 3: EOF"]);
    check("\"a\":1}\nnonsense\n{\"b\":2}\n", &["line 1: expected an object", "line 2: expected an", "3 {\"b\":2}"]);
}

#[test]
fn other_syntax_errors_end_the_file() {
    check("[{\"a\":1},\n{\"b\":NaN},{\"c\":3}]", &["1 {\"a\":1}", "!line 2: expected value at column 6; the rest"]);
    check("{\n\"a\": [\n{\"b\":2}\n],\n}\n{}", &["!line 5: "]);
    check("[{\"a\":1},\n{\"b\":", &["1 {\"a\":1}", "!line 2: EOF while parsing"]);
    check("[{\"a\":1},\n", &["1 {\"a\":1}", "line 2: the file ends inside an array"]);
    check("[\nnull,{\"a\":1e999},{}]", &["line 2: `null` is not an event", "line 2: number out of range", "2 {}"]);
}

#[test]
fn an_endless_value_is_refused_at_the_limit() {
    let mut endless = b"{}\n{\"a\": \"".chain(io::repeat(b'x')).take(u64::MAX);
    let expected = format!("!line 2: the value is longer than {VALUE_BYTES_MAX} bytes: put one event on each line");
    assert_eq!(read(&mut endless), ["1 {}", &expected]);
    assert!(u64::MAX - endless.limit() <= (VALUE_BYTES_MAX + READ_BYTES) as u64);
}

#[test]
fn the_rows_before_a_failed_read_are_kept() {
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::none());
    io::Write::write_all(&mut packed, b"{}\n{\"a\": \"a value that is cut off\"}").unwrap();
    let packed = packed.finish().unwrap();
    let rows = read(flate2::read::GzDecoder::new(&packed[..packed.len() - 25]));
    assert!(
        rows.len() == 2 && rows[0] == "1 {}" && rows[1].starts_with("!line 2: the file cannot be read"),
        "{rows:?}"
    );
}
