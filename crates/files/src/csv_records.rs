//! Splits CSV text into records.
//!
//! Other CSV readers let an unterminated quote run to the next quote or the end of the file, and silently lose the rows
//! in between. This reader rejects only that line, and parses the following lines again.

use std::io::{BufRead, Cursor, ErrorKind, Read};

use super::row::ImportRowError;

/// The largest record, which bounds the memory that an unterminated quote can take. An event has at most 32 KiB.
const RECORD_BYTES_MAX: usize = 1024 * 1024;

/// The cells of one row.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct CsvRecord {
    /// Its first line, from 1.
    pub(super) line: u64,
    text: Vec<u8>,
    ends: Vec<usize>,
}

impl CsvRecord {
    /// How many cells there are.
    pub(super) fn len(&self) -> usize {
        self.ends.len()
    }

    /// Returns the cell at `index`, or an empty one if there is none.
    pub(super) fn cell(&self, index: usize) -> &[u8] {
        let begin = index.checked_sub(1).map_or(Some(0), |before| self.ends.get(before).copied());
        begin.zip(self.ends.get(index)).map_or(&[], |(begin, end)| &self.text[begin..*end])
    }

    /// Returns all cells concatenated.
    pub(super) fn text(&self) -> &[u8] {
        &self.text
    }
}

/// Reads records, and skips empty lines.
pub(super) struct CsvReader<R> {
    reader: R,
    separator: u8,
    /// The lines that an unterminated quote consumed. They are read again before further input.
    pushback: Cursor<Vec<u8>>,
    at: LinePosition,
}

/// How far a file is read.
#[derive(Debug, Clone, Copy)]
struct LinePosition {
    line: u64,
    is_after_return: bool,
}

impl LinePosition {
    fn advance(&mut self, byte: u8) {
        let is_feed = byte == b'\n';
        self.line += u64::from(byte == b'\r' || (is_feed && !self.is_after_return));
        self.is_after_return = byte == b'\r';
    }
}

impl<R: BufRead> CsvReader<R> {
    /// Creates a reader at the start of the input.
    pub(super) fn new(reader: R, separator: u8) -> Self {
        let at = LinePosition { line: 1, is_after_return: false };
        Self { reader, separator, pushback: Cursor::default(), at }
    }

    /// Returns the error for the line with an unterminated quote, and rewinds to the next line.
    fn recover_from_open_quote(&mut self, draft: PartialRecord) -> ImportRowError {
        let message =
            "unterminated quoted field: add the closing quote, or double the quote if it is part of the value";
        let error = ImportRowError::new(draft.quote_line, message);
        if let Some(after) = draft.after_line {
            let mut pushback = draft.after;
            // Reading from memory cannot fail.
            let _ = self.pushback.read_to_end(&mut pushback);
            self.pushback = Cursor::new(pushback);
            self.at = after;
        }
        error
    }
}

impl<R: BufRead> Iterator for CsvReader<R> {
    type Item = Result<CsvRecord, ImportRowError>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut draft = PartialRecord::default();
        loop {
            let has_pushback = self.pushback.fill_buf().is_ok_and(|text| !text.is_empty());
            let text = if has_pushback { self.pushback.fill_buf() } else { self.reader.fill_buf() };
            let text = match text {
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(error) => return Some(Err(ImportRowError::unreadable(self.at.line, &error))),
                Ok([]) => match draft.state {
                    State::Before => return None,
                    State::Quoted => return Some(Err(self.recover_from_open_quote(draft))),
                    _ => return Some(Ok(draft.finish())),
                },
                Ok(text) => text,
            };
            let (used, step) = draft.consume(text, self.separator, &mut self.at);
            if has_pushback {
                self.pushback.consume(used);
            } else {
                self.reader.consume(used);
            }
            match step {
                ParseStep::More if draft.text.len() <= RECORD_BYTES_MAX => {}
                ParseStep::Complete => return Some(Ok(draft.finish())),
                ParseStep::More if draft.state != State::Quoted || draft.after_line.is_none() => {
                    let message = format!("the row is longer than {RECORD_BYTES_MAX} bytes, so this is not a CSV file");
                    return Some(Err(ImportRowError { ends_file: true, ..ImportRowError::new(draft.line, message) }));
                }
                ParseStep::More | ParseStep::Broken => return Some(Err(self.recover_from_open_quote(draft))),
            }
        }
    }
}

/// A record that is being read.
#[derive(Default)]
struct PartialRecord {
    state: State,
    line: u64,
    text: Vec<u8>,
    ends: Vec<usize>,
    /// The line on which the last quoted cell begins.
    quote_line: u64,
    /// The bytes read after that line. `after_line` is the position at which they start.
    after: Vec<u8>,
    after_line: Option<LinePosition>,
}

#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum State {
    /// Before the first byte of the record.
    #[default]
    Before,
    /// At the start of a cell, with at most spaces read.
    Cell,
    /// In a cell without quotes, or after them.
    Plain,
    Quoted,
    /// After a quote in a quoted cell: its end, or the first of two.
    Quote,
}

enum ParseStep {
    More,
    Complete,
    /// Text follows the quote that should have closed a multi-line cell.
    Broken,
}

impl PartialRecord {
    /// Consumes bytes up to the end of the record. Returns their number, and whether the record has ended.
    fn consume(&mut self, text: &[u8], separator: u8, at: &mut LinePosition) -> (usize, ParseStep) {
        for (index, &byte) in text.iter().enumerate() {
            if self.after_line.is_some() {
                self.after.push(byte);
            }
            let step = self.push_byte(byte, separator, at.line);
            at.advance(byte);
            match step {
                ParseStep::More
                    if self.state == State::Quoted && self.after_line.is_none() && b"\r\n".contains(&byte) =>
                {
                    self.after_line = Some(*at);
                }
                ParseStep::More => {}
                step => return (index + 1, step),
            }
        }
        (text.len(), ParseStep::More)
    }

    fn push_byte(&mut self, byte: u8, separator: u8, line: u64) -> ParseStep {
        let is_line_end = byte == b'\n' || byte == b'\r';
        if self.state == State::Before {
            if is_line_end {
                return ParseStep::More;
            }
            self.state = State::Cell;
            self.line = line;
        }
        match self.state {
            State::Quoted if byte == b'"' => self.state = State::Quote,
            State::Quoted => self.text.push(byte),
            State::Quote if byte == b'"' => {
                self.state = State::Quoted;
                self.text.push(byte);
            }
            _ if byte == separator => {
                self.ends.push(self.text.len());
                self.state = State::Cell;
            }
            _ if is_line_end => return ParseStep::Complete,
            State::Cell if byte == b'"' => {
                // Spaces before an opening quote are not part of the cell.
                self.text.truncate(self.ends.last().copied().unwrap_or(0));
                self.state = State::Quoted;
                self.quote_line = line;
                self.after.clear();
                self.after_line = None;
            }
            State::Quote if byte != b' ' && self.after_line.is_some() => return ParseStep::Broken,
            State::Cell if byte == b' ' => self.text.push(byte),
            _ => {
                self.text.push(byte);
                self.state = State::Plain;
            }
        }
        ParseStep::More
    }

    fn finish(mut self) -> CsvRecord {
        self.ends.push(self.text.len());
        CsvRecord { line: self.line, text: self.text, ends: self.ends }
    }
}

#[cfg(test)]
mod tests;
