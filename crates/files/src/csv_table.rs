//! Detects the separator and header of a CSV file, and reads its rows.

use std::io::BufRead;
use std::sync::Arc;

use serde_json::Value;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::cell::trimmed;
use super::csv_records::{CsvReader, CsvRecord};
use super::header::{self, TableHeader};
use super::row::{ImportRowError, RawRow, RowData};

/// The supported separators, the most common first.
const SEPARATORS: [u8; 4] = *b",;\t|";

/// How a CSV file is written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct CsvTable {
    /// What separates its cells.
    pub(super) separator: u8,
    /// Its columns.
    pub(super) header: Arc<TableHeader>,
}

impl CsvTable {
    /// Detects the separator and header at the start of a file, by looking for the requested columns.
    pub(super) fn detect(beginning: &[u8], sources: &[&str], hints: &[&str]) -> Result<Self, ImportRowError> {
        let declared = declared_separator(beginning);
        let separators = declared.as_ref().map_or(&SEPARATORS[..], std::slice::from_ref);
        let candidates = separators.iter().filter_map(|separator| {
            let records = CsvReader::new(beginning, *separator).filter_map(Result::ok);
            let rows = records.map(|record| (record.line, cells(&record)));
            Some((*separator, header::find(rows, &[sources, hints].concat())?))
        });
        // On a tie, the earlier and more common separator wins.
        let best = candidates.reduce(|best, next| if next.1.score() > best.1.score() { next } else { best });
        let (separator, candidate) =
            best.ok_or_else(|| ImportRowError::new(1, "the file is empty: expected a header row"))?;
        let line = candidate.line;
        let header = candidate.into_header(sources)?;
        // With hints, any name can become a trait or be a value itself.
        let is_invalid = str::from_utf8(beginning).is_err_and(|error| error.error_len().is_some());
        let garbled = header.names.iter().find(|name| name.contains(char::REPLACEMENT_CHARACTER));
        if let Some(name) = garbled.filter(|_| is_invalid && !hints.is_empty()) {
            return Err(ImportRowError::new(line, not_utf8(name)));
        }
        Ok(Self { separator, header: Arc::new(header) })
    }

    /// Returns the rows below the header.
    pub(super) fn rows<R: BufRead>(&self, reader: R) -> CsvRows<R> {
        CsvRows {
            records: CsvReader::new(reader, self.separator),
            table: self.clone(),
            records_to_skip: self.header.rows_above_data(),
        }
    }
}

/// Returns the separator that a first line such as `sep=;` declares for spreadsheets.
fn declared_separator(beginning: &[u8]) -> Option<u8> {
    let line = beginning.split(|byte| b"\r\n".contains(byte)).next()?.trim_ascii_start();
    let line = line.strip_prefix(b"\"").unwrap_or(line);
    match line {
        [name @ .., b'=', separator] | [name @ .., b'=', separator, b'"'] if name.eq_ignore_ascii_case(b"sep") => {
            Some(*separator)
        }
        _ => None,
    }
}

fn cells(record: &CsvRecord) -> Vec<String> {
    (0..record.len()).map(|index| trimmed(&String::from_utf8_lossy(record.cell(index))).to_owned()).collect()
}

/// The rows of a CSV file, without blank ones.
pub(super) struct CsvRows<R> {
    records: CsvReader<R>,
    table: CsvTable,
    /// The number of records, up to and including the header, that are still to be skipped.
    records_to_skip: usize,
}

impl<R: BufRead> Iterator for CsvRows<R> {
    type Item = Result<RawRow, ImportRowError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            match self.records.next()? {
                Ok(_) if self.records_to_skip > 0 => self.records_to_skip -= 1,
                Err(error) if self.records_to_skip > 0 && !error.ends_file => {}
                Ok(record) if record.text().iter().all(u8::is_ascii_whitespace) => {}
                Ok(record) => {
                    return Some(
                        self.table.row(&record).map_err(|error| ImportRowError { cells: cells(&record), ..error }),
                    );
                }
                Err(error) => return Some(Err(error)),
            }
        }
    }
}

impl CsvTable {
    fn row(&self, record: &CsvRecord) -> Result<RawRow, ImportRowError> {
        let is_empty = |index: usize| record.cell(index).trim_ascii().is_empty();
        if let Some(fault) = self.header.width_error(record.len(), is_empty) {
            return Err(ImportRowError::new(record.line, fault));
        }
        let cell = |index: &usize| {
            let text = std::str::from_utf8(record.cell(*index));
            text.map(Value::from).map_err(|_| ImportRowError::new(record.line, not_utf8(&self.header.names[*index])))
        };
        let cells = self.header.column_indexes.iter().map(cell).collect::<Result<_, _>>()?;
        let content = xxh3_64_with_seed(record.text(), record.len() as u64);
        Ok(RawRow { line: record.line, bytes: record.text().len(), data: RowData::Cells(cells), content_hash: content })
    }
}

fn not_utf8(column: &str) -> String {
    format!(
        "column `{column}` is not UTF-8: save the file as `CSV UTF-8`, or specify its encoding, such as `--encoding \
         windows-1252` for Excel in Western Europe"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str, sources: &[&str], expected: &[&str]) {
        let table = CsvTable::detect(text.as_bytes(), sources, &[]).unwrap();
        let declared = |row: Result<RawRow, ImportRowError>| match row {
            Ok(RawRow { line, data: RowData::Cells(cells), .. }) => {
                let cells: Vec<&str> = cells.iter().filter_map(Value::as_str).collect();
                format!("{line}: {}", cells.join("|"))
            }
            Ok(row) => panic!("{row:?}"),
            Err(error) => error.to_string(),
        };
        assert_eq!(table.rows(text.as_bytes()).map(declared).collect::<Vec<_>>(), expected, "{text:?}");
    }

    #[test]
    fn every_separator_is_detected() {
        check("id,total\n1,\"2,5\"\n", &["total", "id"], &["2: 2,5|1"]);
        check("id;total\n1;2,5\n", &["total", "id"], &["2: 2,5|1"]);
        check("id\ttotal\n1\t2,5\n", &["id", "total"], &["2: 1|2,5"]);
        check("sep=|\r\nid|total\r\n1|2,5\r\n", &["id", "total"], &["3: 1|2,5"]);
        check("a,b;c,d;e,f\n1;2;3\n", &["c,d"], &["2: 2"]);
        check("id\n1\n", &["id"], &["2: 1"]);
    }

    #[test]
    fn blank_rows_are_skipped_and_ragged_rows_rejected() {
        check("Orders,,\n\nid,total\n1,2\n,,\n   \n3,4,\n", &["id"], &["4: 1", "7: 3"]);
        let fields = |line, count| format!("line {line}: expected 2 fields as in the header, found {count}");
        check("id,total,\n1\n1,2,3\n1,2\n", &["id"], &[&fields(2, 1), &fields(3, 3), "4: 1"]);
    }

    #[test]
    fn an_empty_file_has_no_header() {
        let error = CsvTable::detect(b"\n", &["id"], &[]).unwrap_err().to_string();
        assert_eq!(error, "line 1: the file is empty: expected a header row");
    }
}
