//! Splits a JSON file into unparsed values: lines, the elements of an array, or multi-line objects.
//!
//! Only the current value is in memory. A truncated line does not affect the lines after it.

use std::io::{BufRead, Cursor, ErrorKind, Read};

use serde::de::IgnoredAny;

use super::row::ImportRowError;

/// The largest value. A batch of events has at most a few MiB.
const VALUE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// An unparsed value.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct RawJsonValue {
    /// Its first line, from 1.
    pub(super) line: u64,
    /// The value, with the spaces around it.
    pub(super) bytes: Vec<u8>,
    /// The bytes are one whole line.
    pub(super) is_line: bool,
}

/// Reads values.
pub(super) struct JsonSplitter<R> {
    reader: R,
    /// A line that was consumed together with a truncated one, and is read again.
    pushback: Cursor<Vec<u8>>,
    position: ReadPosition,
}

/// The position of the next byte in the file.
struct ReadPosition {
    line: u64,
    /// An array has begun and not ended.
    is_in_array: bool,
    /// The current line already has something other than whitespace.
    is_within_line: bool,
}

impl<R: BufRead> JsonSplitter<R> {
    /// Reads from the beginning of a file.
    pub(super) fn new(reader: R) -> Self {
        let position = ReadPosition { line: 1, is_in_array: false, is_within_line: false };
        Self { reader, pushback: Cursor::default(), position }
    }

    /// Handles the end of the file: returns the last value, or an error for an unclosed array.
    fn finish_input(&mut self, draft: PartialValue) -> Option<Result<RawJsonValue, ImportRowError>> {
        if draft.state != State::Between {
            return Some(Ok(self.finish_value(draft)));
        }
        let is_cut_off = std::mem::take(&mut self.position.is_in_array);
        is_cut_off
            .then(|| Err(ImportRowError::new(self.position.line, "the file ends inside an array; it may be truncated")))
    }

    fn finish_value(&mut self, mut draft: PartialValue) -> RawJsonValue {
        if draft.is_truncated() {
            let mut pushback = draft.bytes.split_off(draft.last_line);
            self.position.line -= u64::from(pushback.ends_with(b"\n"));
            // Reading from memory cannot fail.
            let _ = self.pushback.read_to_end(&mut pushback);
            self.pushback = Cursor::new(pushback);
        }
        let is_line = draft.begins_line && draft.last_line == 0 && !self.position.is_within_line;
        RawJsonValue { line: draft.line, bytes: draft.bytes, is_line }
    }
}

impl<R: BufRead> Iterator for JsonSplitter<R> {
    type Item = Result<RawJsonValue, ImportRowError>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut draft = PartialValue::default();
        loop {
            let is_again = self.pushback.fill_buf().is_ok_and(|text| !text.is_empty());
            let text = if is_again { self.pushback.fill_buf() } else { self.reader.fill_buf() };
            let text = match text {
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(error) => return Some(Err(ImportRowError::unreadable(self.position.line, &error))),
                Ok([]) => return self.finish_input(draft),
                Ok(text) => text,
            };
            let (used, is_whole) = draft.consume(text, &mut self.position);
            if is_again {
                self.pushback.consume(used);
            } else {
                self.reader.consume(used);
            }
            if is_whole {
                return Some(Ok(self.finish_value(draft)));
            }
            if draft.bytes.len() > VALUE_BYTES_MAX {
                let message = format!("the value is longer than {VALUE_BYTES_MAX} bytes: put one event on each line");
                return Some(Err(ImportRowError { ends_file: true, ..ImportRowError::new(draft.line, message) }));
            }
        }
    }
}

/// A value that is being read.
#[derive(Default)]
struct PartialValue {
    state: State,
    line: u64,
    bytes: Vec<u8>,
    begins_line: bool,
    /// The offset in `bytes` at which the last line starts.
    last_line: usize,
    /// Objects and lists that are open.
    depth: usize,
    is_escaped: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum State {
    /// Only spaces, commas and the brackets of an array have come.
    #[default]
    Between,
    /// In a value that is not an object, which ends with its line.
    Other,
    Object,
    /// In a string within an object.
    Quoted,
    /// After an object: the spaces up to the end of the line belong to it.
    After,
}

impl PartialValue {
    /// Consumes bytes up to the end of the value. Returns their number, and whether the value has ended.
    fn consume(&mut self, text: &[u8], position: &mut ReadPosition) -> (usize, bool) {
        for (index, &byte) in text.iter().enumerate() {
            if self.state == State::After && !byte.is_ascii_whitespace() {
                position.is_within_line = true;
                return (index, true);
            }
            let is_whole = self.push_byte(byte, position);
            if byte == b'\n' {
                position.line += 1;
                position.is_within_line = false;
            }
            if is_whole {
                return (index + 1, true);
            }
        }
        (text.len(), false)
    }

    fn push_byte(&mut self, byte: u8, position: &mut ReadPosition) -> bool {
        if self.state == State::Between && self.is_between(byte, position) {
            return false;
        }
        self.bytes.push(byte);
        match (self.state, byte) {
            // A JSON string cannot continue on the next line.
            (State::Other | State::After | State::Quoted, b'\n') => return true,
            (State::Object, b'"') => self.state = State::Quoted,
            (State::Object, b'{' | b'[') => self.depth += 1,
            (State::Object, b'}' | b']') => {
                self.depth -= 1;
                if self.depth == 0 {
                    self.state = State::After;
                }
            }
            (State::Object, b'\n') => {
                if self.is_truncated() {
                    return true;
                }
                self.last_line = self.bytes.len();
            }
            (State::Quoted, _) if self.is_escaped => self.is_escaped = false,
            (State::Quoted, b'\\') => self.is_escaped = true,
            (State::Quoted, b'"') => self.state = State::Object,
            _ => {}
        }
        false
    }

    /// Whether the byte separates values. Otherwise it starts a value.
    fn is_between(&mut self, byte: u8, position: &mut ReadPosition) -> bool {
        match byte {
            b'\n' => self.bytes.clear(),
            _ if byte.is_ascii_whitespace() => self.bytes.push(byte),
            // 0x1e starts each value of a JSON text sequence.
            b',' | b'[' | b']' | b'\x1e' => {
                position.is_in_array = if byte == b'[' { true } else { position.is_in_array && byte != b']' };
                position.is_within_line = true;
            }
            _ => {
                self.state = if byte == b'{' { State::Object } else { State::Other };
                self.line = position.line;
                self.begins_line = !position.is_within_line;
                return false;
            }
        }
        true
    }

    /// Whether the last line is a complete object, which means that the line before it was truncated. In a real
    /// multi-line object, the first line has only the brace.
    fn is_truncated(&self) -> bool {
        let last = &self.bytes[self.last_line..];
        self.last_line > 0
            && last.starts_with(b"{\"")
            && self.bytes.trim_ascii_start().starts_with(b"{\"")
            && serde_json::from_slice::<IgnoredAny>(last).is_ok()
    }
}

#[cfg(test)]
mod tests;
