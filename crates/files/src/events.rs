//! The events of a file, one after the other, each with a message id and its place.

use baton_wire::pb::v1 as pb;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::doubts::Doubts;
use super::names::Names;
use super::progress::Place;
use super::{Import, Row, RowError, Rows, ids};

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
    /// Names the rows that `--integer-ids` changes as an import without it does.
    names_as_written: Names,
    doubts: Doubts,
    place: Place,
}

impl<'a> Events<'a> {
    pub(super) fn new(import: &'a Import, rows: Rows) -> Self {
        // With `--integer-ids` the same rows are other events, so an import without it is not resumed.
        let place = Place { content: import.options.file.integer_ids.into(), ..Place::default() };
        let doubts = Doubts::new(&import.options);
        Self { import, rows, names: Names::new(), names_as_written: Names::new(), doubts, place }
    }

    /// How far the file is read.
    pub fn place(&self) -> Place {
        self.place
    }

    /// What looks damaged in the rows that were read, one sentence for each column and kind of damage.
    pub fn doubts(self) -> impl Iterator<Item = String> + use<> {
        self.doubts.told()
    }

    /// Those of the doubts that are about ids such as `7001.0`, oldest first.
    pub fn float_ids(&self) -> impl Iterator<Item = &str> {
        self.doubts.floats()
    }

    fn event(&mut self, mut row: Row) -> Result<Imported, RowError> {
        let line = row.line;
        let bytes = row.bytes;
        let earlier = row.earlier;
        let options = &self.import.options;
        let as_written = if options.file.integer_ids {
            let as_written = row.clone();
            ids::make_integers(&mut row.said, &options.columns).then_some(as_written)
        } else {
            self.doubts.add_floats(&mut row, &options.columns);
            None
        };
        let mut event = self.import.event(row)?;
        self.names.name(&mut event, earlier);
        // What an import without `--integer-ids` has sent stays a duplicate.
        if let Some(mut former) = as_written.and_then(|row| self.import.event(row).ok()) {
            self.names_as_written.name(&mut former, None);
            if former.message_id != event.message_id {
                event.former_message_id = former.message_id;
            }
        }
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
