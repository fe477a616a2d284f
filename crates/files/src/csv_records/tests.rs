//! Tests the CSV reader, and compares it with the `csv` crate.

use proptest::collection::vec;
use proptest::prelude::*;

use super::*;

/// Parses `text` in chunks of `piece` bytes, and formats each record with its line.
fn read(text: &str, piece: usize) -> Vec<String> {
    let reader = std::io::BufReader::with_capacity(piece, text.as_bytes());
    let describe = |record: Result<CsvRecord, ImportRowError>| match record {
        Ok(record) => {
            let cells = (0..record.len()).map(|index| std::str::from_utf8(record.cell(index)).unwrap());
            format!("{}: {}", record.line, cells.collect::<Vec<_>>().join("|"))
        }
        Err(error) => error.to_string(),
    };
    CsvReader::new(reader, b',').map(describe).collect()
}

fn check(text: &str, expected: &[&str]) {
    for piece in [1, 2, 7, 1000] {
        assert_eq!(read(text, piece), expected, "{text:?} by {piece} bytes");
    }
}

const UNTERMINATED: &str =
    "unterminated quoted field: add the closing quote, or double the quote if it is part of the value";

#[test]
fn cells_in_quotes_may_hold_anything() {
    check("a,b\r\n\r\n\"1,\"\"2\"\"\r\n3\",\r\nc,d", &["1: a|b", "3: 1,\"2\"\r\n3|", "5: c|d"]);
    check("a, \"b, c\" ,d\n", &["1: a|b, c |d"]);
    check("a\rb\rc\r", &["1: a", "2: b", "3: c"]);
    check("12\" monitor,\"12\" monitor\"\n", &["1: 12\" monitor|12 monitor\""]);
    check("", &[]);
    check("\n\n", &[]);
}

#[test]
fn unterminated_quote_rejects_only_its_line() {
    check("1,\"a\n2,b\n3,c\n", &[&format!("line 1: {UNTERMINATED}"), "2: 2|b", "3: 3|c"]);
    check("1,\"a\n2,b\n3,\"c\"\n4,d\n", &[&format!("line 1: {UNTERMINATED}"), "2: 2|b", "3: 3|c", "4: 4|d"]);
    check("1,\"a\nb\",\"c\n2,d\n", &[&format!("line 2: {UNTERMINATED}"), "3: 2|d"]);
    check("1,\"a", &[&format!("line 1: {UNTERMINATED}")]);
}

#[test]
fn an_open_quote_holds_no_more_than_a_record_in_memory() {
    let rows = "2,some text\n".repeat(RECORD_BYTES_MAX / 8);
    let mut records = CsvReader::new(Cursor::new(format!("1,\"a\n{rows}")), b',');
    assert_eq!(records.next().unwrap().unwrap_err().line, 1);
    assert_eq!(
        records.filter(|record| record.as_ref().is_ok_and(|record| record.len() == 2)).count(),
        RECORD_BYTES_MAX / 8
    );
}

proptest! {
    /// For valid input, the cells equal those of the `csv` crate.
    #[test]
    fn records_match_the_csv_crate(
        rows in vec(vec("[a-c ,\"\n\r]{0,4}", 2..4), 0..6),
        is_windows: bool,
        empty_after in 0..6_usize,
    ) {
        let terminator = if is_windows { csv::Terminator::CRLF } else { csv::Terminator::Any(b'\n') };
        let mut text = Vec::new();
        for (index, row) in rows.iter().enumerate() {
            let mut writer = csv::WriterBuilder::new().terminator(terminator).flexible(true).from_writer(Vec::new());
            writer.write_record(row).unwrap();
            text.extend(writer.into_inner().unwrap());
            if index == empty_after {
                text.extend(if is_windows { &b"\r\n"[..] } else { b"\n" });
            }
        }
        let mut theirs = csv::ReaderBuilder::new().has_headers(false).flexible(true).from_reader(&text[..]);
        let theirs = theirs.byte_records().map(|record| {
            let record = record.unwrap();
            (record.as_slice().to_owned(), record.len())
        });
        let ours = CsvReader::new(&text[..], b',').map(|record| {
            let record = record.unwrap();
            (record.text().to_owned(), record.len())
        });
        prop_assert_eq!(ours.collect::<Vec<_>>(), theirs.collect::<Vec<_>>());
    }
}
