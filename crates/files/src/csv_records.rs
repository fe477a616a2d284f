//! Records of CSV text: cells between separators, in quotes where they hold a separator, a quote or a line break.
//!
//! Every CSV reader takes a quote that is never closed for a cell that goes on to the next quote or the end of the file, and the
//! rows between are gone without a word. Here it costs its own line, and the lines after it are rows again.

use std::io::{BufRead, Cursor, ErrorKind, Read};

use super::row::RowError;

/// No record is longer, so that an open quote holds no more in memory. An event has at most 32 KiB.
const RECORD_BYTES_MAX: usize = 1024 * 1024;

/// The cells of one row.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Record {
    /// Its first line, from 1.
    pub(super) line: u64,
    /// One more than the line feeds before it, without those of empty lines; in a file of Windows the last one is missing too.
    pub(super) feeds: u64,
    text: Vec<u8>,
    ends: Vec<usize>,
}

impl Record {
    /// How many cells there are.
    pub(super) fn len(&self) -> usize {
        self.ends.len()
    }

    /// The cell at that place; empty if there is none.
    pub(super) fn cell(&self, place: usize) -> &[u8] {
        let begin = place.checked_sub(1).map_or(Some(0), |before| self.ends.get(before).copied());
        begin.zip(self.ends.get(place)).map_or(&[], |(begin, end)| &self.text[begin..*end])
    }

    /// All cells, one after the other.
    pub(super) fn text(&self) -> &[u8] {
        &self.text
    }
}

/// Reads records. Empty lines are none.
pub(super) struct Records<R> {
    reader: R,
    separator: u8,
    /// Lines that an open quote had taken: they come again before the rest.
    again: Cursor<Vec<u8>>,
    at: Place,
    feeds: u64,
}

/// How far a file is read.
#[derive(Debug, Clone, Copy)]
struct Place {
    line: u64,
    feeds: u64,
    is_after_return: bool,
}

impl Place {
    fn pass(&mut self, byte: u8) {
        let is_feed = byte == b'\n';
        self.line += u64::from(byte == b'\r' || (is_feed && !self.is_after_return));
        self.feeds += u64::from(is_feed);
        self.is_after_return = byte == b'\r';
    }
}

impl<R: BufRead> Records<R> {
    /// Reads from the beginning of a text.
    pub(super) fn new(reader: R, separator: u8) -> Self {
        let at = Place { line: 1, feeds: 0, is_after_return: false };
        Self { reader, separator, again: Cursor::default(), at, feeds: 1 }
    }

    /// The line of an open quote is given up, and what follows it is read again.
    fn give_up(&mut self, draft: Draft) -> RowError {
        let message =
            "unterminated quoted field: add the closing quote, or double the quote if it is part of the value";
        let error = RowError::new(draft.quote_line, message);
        if let Some(after) = draft.after_line {
            let mut again = draft.after;
            // Reading from memory cannot fail.
            let _ = self.again.read_to_end(&mut again);
            self.again = Cursor::new(again);
            self.at = after;
        }
        error
    }
}

impl<R: BufRead> Iterator for Records<R> {
    type Item = Result<Record, RowError>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut draft = Draft { feeds: self.feeds, ..Draft::default() };
        loop {
            let is_again = self.again.fill_buf().is_ok_and(|text| !text.is_empty());
            let text = if is_again { self.again.fill_buf() } else { self.reader.fill_buf() };
            let text = match text {
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(error) => return Some(Err(RowError::unreadable(self.at.line, &error))),
                Ok([]) => match draft.state {
                    State::Before => return None,
                    State::Quoted => return Some(Err(self.give_up(draft))),
                    _ => return Some(Ok(draft.finished())),
                },
                Ok(text) => text,
            };
            let (used, step) = draft.take(text, self.separator, &mut self.at);
            if is_again {
                self.again.consume(used);
            } else {
                self.reader.consume(used);
            }
            match step {
                Step::More if draft.text.len() <= RECORD_BYTES_MAX => {}
                Step::Whole => {
                    self.feeds = self.at.feeds + 1;
                    return Some(Ok(draft.finished()));
                }
                Step::More if draft.state != State::Quoted || draft.after_line.is_none() => {
                    let message = format!("the row is longer than {RECORD_BYTES_MAX} bytes, so this is not a CSV file");
                    return Some(Err(RowError { ends_file: true, ..RowError::new(draft.line, message) }));
                }
                Step::More | Step::Broken => return Some(Err(self.give_up(draft))),
            }
        }
    }
}

/// A record that is being read.
#[derive(Default)]
struct Draft {
    state: State,
    line: u64,
    feeds: u64,
    text: Vec<u8>,
    ends: Vec<usize>,
    /// Where the last quoted cell begins.
    quote_line: u64,
    /// What follows that line, and its place.
    after: Vec<u8>,
    after_line: Option<Place>,
}

#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum State {
    /// Nothing of the record has come.
    #[default]
    Before,
    /// Nothing but spaces of a cell has come.
    Cell,
    /// In a cell without quotes, or after them.
    Plain,
    Quoted,
    /// After a quote in a quoted cell: its end, or the first of two.
    Quote,
}

enum Step {
    More,
    Whole,
    /// Text goes on after the quote that should have closed a cell of several lines.
    Broken,
}

impl Draft {
    /// Takes bytes up to the end of the record, and says how many.
    fn take(&mut self, text: &[u8], separator: u8, at: &mut Place) -> (usize, Step) {
        for (index, &byte) in text.iter().enumerate() {
            if self.after_line.is_some() {
                self.after.push(byte);
            }
            let step = self.byte(byte, separator, at.line);
            at.pass(byte);
            match step {
                Step::More if self.state == State::Quoted && self.after_line.is_none() && b"\r\n".contains(&byte) => {
                    self.after_line = Some(*at);
                }
                Step::More => {}
                step => return (index + 1, step),
            }
        }
        (text.len(), Step::More)
    }

    fn byte(&mut self, byte: u8, separator: u8, line: u64) -> Step {
        let is_line_end = byte == b'\n' || byte == b'\r';
        if self.state == State::Before {
            if is_line_end {
                return Step::More;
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
            _ if is_line_end => return Step::Whole,
            State::Cell if byte == b'"' => {
                // The spaces before a quote are none of the cell's.
                self.text.truncate(self.ends.last().copied().unwrap_or(0));
                self.state = State::Quoted;
                self.quote_line = line;
                self.after.clear();
                self.after_line = None;
            }
            State::Quote if byte != b' ' && self.after_line.is_some() => return Step::Broken,
            State::Cell if byte == b' ' => self.text.push(byte),
            _ => {
                self.text.push(byte);
                self.state = State::Plain;
            }
        }
        Step::More
    }

    fn finished(mut self) -> Record {
        self.ends.push(self.text.len());
        Record { line: self.line, feeds: self.feeds, text: self.text, ends: self.ends }
    }
}

#[cfg(test)]
mod tests;
