//! Reads rows from JSON. Each value is an event, a batch of events, or an object that the mappings convert.
//!
//! The values are lines, elements of an array, or objects of several lines. Only the current one is in memory. A
//! damaged line does not affect the lines after it. Any other syntax error ends the file, because the start of the
//! next value is unknown.

use std::collections::VecDeque;
use std::io::{self, Read};

use baton_wire::segment;
use serde::de::IgnoredAny;
use serde_json::{Deserializer, Value};
use xxhash_rust::xxh3::xxh3_64;

use super::row::{ImportRowError, RawRow, RowData};

/// The largest value. A batch of events has at most a few MiB, so a larger value ends the file.
const VALUE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// How much is read at a time, unless a value is longer.
const READ_BYTES: usize = 64 * 1024;

/// The most bytes that an error quotes of a value that is not an object.
const SHOWN_BYTES_MAX: usize = 40;

/// Reads the objects of a JSON file.
pub(super) struct JsonRows<R> {
    /// `None` once it has ended or failed.
    reader: Option<R>,
    /// Why the reader has failed. It is reported after the values before it.
    failure: Option<io::Error>,
    buffer: Vec<u8>,
    /// Where the unparsed part of `buffer` starts.
    start: usize,
    /// The line at `start`, from 1.
    line: u64,
    is_in_array: bool,
    /// The remaining rows of a value that contained a batch.
    batch: VecDeque<RawRow>,
}

impl<R: Read> Iterator for JsonRows<R> {
    type Item = Result<RawRow, ImportRowError>;

    fn next(&mut self) -> Option<Self::Item> {
        while self.batch.is_empty() {
            match self.next_value()? {
                Ok(rows) => self.batch = rows,
                Err(error) => {
                    if error.ends_file {
                        *self = Self::with_reader(None);
                    }
                    return Some(Err(error));
                }
            }
        }
        self.batch.pop_front().map(Ok)
    }
}

impl<R: Read> JsonRows<R> {
    /// Reads from the beginning of a file.
    pub(super) fn new(reader: R) -> Self {
        Self::with_reader(Some(reader))
    }

    fn with_reader(reader: Option<R>) -> Self {
        Self {
            reader,
            failure: None,
            buffer: Vec::new(),
            start: 0,
            line: 1,
            is_in_array: false,
            batch: VecDeque::new(),
        }
    }

    fn next_value(&mut self) -> Option<Result<VecDeque<RawRow>, ImportRowError>> {
        // 0x1e starts each value of a JSON text sequence.
        while let Some(byte) = self.peek().filter(|byte| b" \t\r\n,[]\x1e".contains(byte)) {
            if byte == b'[' && !self.is_in_array && !self.opens_array() {
                break;
            }
            self.is_in_array = byte == b'[' || (self.is_in_array && byte != b']');
            self.consume(1);
        }
        if self.peek().is_some() {
            return Some(self.value());
        }
        if let Some(error) = self.failure.take() {
            return Some(Err(ImportRowError::unreadable(self.line, &error)));
        }
        let is_cut_off = std::mem::take(&mut self.is_in_array);
        is_cut_off.then(|| Err(ImportRowError::new(self.line, "the file ends inside an array; it may be truncated")))
    }

    /// Whether the next bracket opens an array of objects. A damaged line can start with one too, as lines of a log do.
    fn opens_array(&mut self) -> bool {
        while self.unparsed()[1..].trim_ascii_start().is_empty() && self.read_more() {}
        let rest = self.unparsed()[1..].trim_ascii_start();
        // An array is also recognised by a line that has only its bracket, whatever its first element is.
        matches!(rest.first(), None | Some(b'{' | b'[' | b']')) || self.first_line() == b"["
    }

    /// Reads the value that starts the unparsed bytes. Nothing is built until its end is found within the limit.
    fn value(&mut self) -> Result<VecDeque<RawRow>, ImportRowError> {
        if !self.is_in_array && !self.unparsed().starts_with(b"{") {
            return Err(self.skip_line());
        }
        loop {
            let text = self.unparsed();
            let mut values = Deserializer::from_slice(text).into_iter::<IgnoredAny>();
            let Some(Err(error)) = values.next() else {
                let length = values.byte_offset();
                let rows = rows(self.line, &text[..length]);
                self.consume(length);
                return rows;
            };
            // A number that is cut after its sign, point or `e` looks invalid rather than unfinished.
            if error.is_eof() || text.last().is_some_and(|byte| b"+-.eE".contains(byte)) {
                if text.len() >= VALUE_BYTES_MAX {
                    let message =
                        format!("the value is longer than {VALUE_BYTES_MAX} bytes: put one event on each line");
                    return Err(ImportRowError { ends_file: true, ..ImportRowError::new(self.line, message) });
                }
                if self.read_more() {
                    continue;
                }
                if let Some(failure) = &self.failure {
                    return Err(ImportRowError::unreadable(self.line, failure));
                }
            }
            // The parser finds the fault of a truncated line at the start of a later one.
            let is_one_line = self.first_line() != b"{" && (error.line() == 1 || error.column() <= 1);
            if is_one_line && !self.is_in_array {
                return Err(self.skip_line());
            }
            let ImportRowError { line, message, .. } = syntax_error(self.line, &error);
            let message = format!("{message}; the rest of the file cannot be read");
            return Err(ImportRowError { ends_file: true, ..ImportRowError::new(line, message) });
        }
    }

    /// Skips the rest of a damaged line, and returns what is wrong with it.
    fn skip_line(&mut self) -> ImportRowError {
        let text = self.first_line();
        let error = match serde_json::from_slice::<IgnoredAny>(text) {
            Err(error) if text.starts_with(b"{") => syntax_error(self.line, &error),
            _ => {
                let found = String::from_utf8_lossy(&text[..text.len().min(SHOWN_BYTES_MAX)]);
                let message = format!("expected an object such as {{\"userId\": \"ada\"}}, found `{found}`");
                ImportRowError::new(self.line, message)
            }
        };
        while self.peek().is_some_and(|byte| byte != b'\n') {
            self.consume(1);
        }
        error
    }

    fn first_line(&self) -> &[u8] {
        self.unparsed().split(|byte| *byte == b'\n').next().unwrap_or_default().trim_ascii_end()
    }

    fn unparsed(&self) -> &[u8] {
        &self.buffer[self.start..]
    }

    fn peek(&mut self) -> Option<u8> {
        if self.unparsed().is_empty() {
            self.read_more();
        }
        self.unparsed().first().copied()
    }

    fn consume(&mut self, length: usize) {
        self.line += self.unparsed()[..length].iter().map(|byte| u64::from(*byte == b'\n')).sum::<u64>();
        self.start += length;
    }

    /// Doubles the unparsed bytes, so that a long value is parsed only a few times. Returns whether any were added.
    fn read_more(&mut self) -> bool {
        let Some(reader) = &mut self.reader else { return false };
        self.buffer.drain(..std::mem::take(&mut self.start));
        let length = self.buffer.len();
        let wanted = length.max(READ_BYTES).min(VALUE_BYTES_MAX - length);
        self.failure = reader.take(wanted as u64).read_to_end(&mut self.buffer).err();
        if self.buffer.len() < length + wanted {
            self.reader = None;
        }
        self.buffer.len() > length
    }
}

/// The objects of one value, which starts on `line`.
fn rows(line: u64, text: &[u8]) -> Result<VecDeque<RawRow>, ImportRowError> {
    let not_utf8 = "the value is not UTF-8: save the file as UTF-8, or specify its encoding with `--encoding`";
    let text = str::from_utf8(text).map_err(|_| ImportRowError::new(line, not_utf8))?;
    let value = serde_json::from_str::<Value>(text).map_err(|error| syntax_error(line, &error))?;
    let calls = segment::calls(value).map_err(|error| ImportRowError::new(line, error))?;
    let content_hash = xxh3_64(text.as_bytes());
    let bytes = text.len() / calls.len().max(1);
    Ok(calls.into_iter().map(|object| RawRow { line, bytes, data: RowData::Object(object), content_hash }).collect())
}

/// Describes an error in the value that starts on `first_line`, with the line of the file and not of the value.
fn syntax_error(first_line: u64, error: &serde_json::Error) -> ImportRowError {
    let message = error.to_string().replace(&format!(" at line {} ", error.line()), " at ");
    ImportRowError::new(first_line + (error.line() as u64).saturating_sub(1), message)
}

#[cfg(test)]
mod tests;
