//! Reads rows from JSON. Each value is an event, a batch of events, or an object that the mappings convert.

use std::collections::VecDeque;
use std::io::BufRead;

use baton_wire::segment;
use serde_json::Value;
use xxhash_rust::xxh3::xxh3_64;

use super::json_splitter::{JsonSplitter, RawJsonValue};
use super::row::{ImportRowError, RawRow, RowData};

/// The most bytes that an error quotes of a value that is not an object.
const SHOWN_BYTES_MAX: usize = 40;

/// Reads the objects of a JSON file.
pub(super) struct JsonRows<R> {
    splitter: JsonSplitter<R>,
    /// The remaining rows of a value that contained a batch.
    batch: VecDeque<RawRow>,
}

impl<R: BufRead> JsonRows<R> {
    /// Reads from the beginning of a file.
    pub(super) fn new(reader: R) -> Self {
        Self { splitter: JsonSplitter::new(reader), batch: VecDeque::new() }
    }
}

impl<R: BufRead> Iterator for JsonRows<R> {
    type Item = Result<RawRow, ImportRowError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(row) = self.batch.pop_front() {
                return Some(Ok(row));
            }
            match self.splitter.next()?.and_then(|text| rows(&text)) {
                Ok(rows) => self.batch = rows,
                Err(error) => return Some(Err(error)),
            }
        }
    }
}

/// The objects of one value.
fn rows(text: &RawJsonValue) -> Result<VecDeque<RawRow>, ImportRowError> {
    let RawJsonValue { line, bytes, .. } = text;
    let value = serde_json::from_slice::<Value>(bytes).map_err(|error| parse_error(text, &error))?;
    let calls = segment::calls(value).map_err(|message| ImportRowError::new(*line, message))?;
    let content = xxh3_64(bytes.trim_ascii());
    let bytes = bytes.len() / calls.len().max(1);
    let row = |object| RawRow { line: *line, bytes, data: RowData::Object(object), content_hash: content };
    Ok(calls.into_iter().map(row).collect())
}

/// Why a value cannot be read, with the line of the file and not of the value.
fn parse_error(text: &RawJsonValue, error: &serde_json::Error) -> ImportRowError {
    let content = text.bytes.trim_ascii();
    if !content.starts_with(b"{") {
        let begin = String::from_utf8_lossy(&content[..content.len().min(SHOWN_BYTES_MAX)]);
        return ImportRowError::new(
            text.line,
            format!("expected an object such as {{\"userId\": \"ada\"}}, found `{begin}`"),
        );
    }
    let position = format!(" at line {} ", error.line());
    let lines = u64::try_from(error.line()).unwrap_or(1).saturating_sub(1);
    let line = text.line + if text.is_line { 0 } else { lines };
    ImportRowError::new(line, error.to_string().replace(&position, " at "))
}
