//! The events of a file, one after the other, each with a message id and its place.

use baton_wire::pb::v1 as pb;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::doubts::Doubts;
use super::names::Names;
use super::progress::Place;
use super::{Import, Row, RowError, Rows};

/// An event and where it stands.
#[derive(Debug, Clone, PartialEq)]
pub struct Imported {
    /// Its line, from 1.
    pub line: u64,
    /// About how many bytes of the file it takes.
    pub bytes: usize,
    /// The event.
    pub event: pb::Event,
}

/// Reads the events of a file.
pub struct Events<'a> {
    import: &'a Import,
    rows: Rows,
    names: Names,
    doubts: Doubts,
    place: Place,
}

impl<'a> Events<'a> {
    pub(super) fn new(import: &'a Import, rows: Rows) -> Self {
        Self { import, rows, names: Names::new(), doubts: Doubts::new(&import.options), place: Place::default() }
    }

    /// How far the file is read.
    pub fn place(&self) -> Place {
        self.place
    }

    /// What looks damaged in the rows that were read, one sentence for each column and kind of damage.
    pub fn doubts(self) -> impl Iterator<Item = String> + use<> {
        self.doubts.told()
    }

    fn event(&mut self, row: Row) -> Result<Imported, RowError> {
        let (line, bytes, earlier) = (row.line, row.bytes, row.earlier);
        let mut event = self.import.event(row)?;
        self.names.name(&mut event, earlier);
        Ok(Imported { line, bytes, event })
    }
}

impl Iterator for Events<'_> {
    type Item = Result<Imported, RowError>;

    fn next(&mut self) -> Option<Self::Item> {
        let row = self.rows.next()?;
        let (line, content) = row.as_ref().map_or_else(|error| (error.line, 0), |row| (row.line, row.content));
        if !row.as_ref().is_err_and(|error| error.ends_file) {
            let content = xxh3_64_with_seed(&content.to_be_bytes(), self.place.content);
            self.place = Place { line, rows: self.place.rows + 1, content };
        }
        Some(row.inspect(|row| self.doubts.add(row)).and_then(|row| self.event(row)))
    }
}
