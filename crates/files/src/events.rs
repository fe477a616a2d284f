//! Reads the events of a file, each with a message id and its position.

use baton_wire::pb::v1 as pb;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::message_ids::MessageIdGenerator;
use super::progress::FilePosition;
use super::warnings::DataWarnings;
use super::{FileImport, ImportRowError, RawRow, RowData, Rows, ids};

/// An event and its position in the file.
#[derive(Debug, Clone, PartialEq)]
pub struct ImportedEvent {
    /// Its line, from 1.
    pub line: u64,
    /// About how many bytes of the file it takes.
    pub bytes: usize,
    /// The event.
    pub event: pb::Event,
}

/// Reads the events of a file.
pub struct EventReader<'a> {
    import: &'a FileImport,
    rows: Rows,
    message_ids: MessageIdGenerator,
    /// For rows that `--integer-ids` changes, generates the ids that they would get without it.
    message_ids_as_written: MessageIdGenerator,
    warnings: DataWarnings,
    position: FilePosition,
}

impl<'a> EventReader<'a> {
    pub(super) fn new(import: &'a FileImport, rows: Rows) -> Self {
        // With `--integer-ids` the same rows are other events, so an import without it is not resumed.
        let position = FilePosition { content_hash: import.options.file.integer_ids.into(), ..FilePosition::default() };
        let warnings = DataWarnings::new(&import.options);
        Self {
            import,
            rows,
            message_ids: MessageIdGenerator::new(),
            message_ids_as_written: MessageIdGenerator::new(),
            warnings,
            position,
        }
    }

    /// How far the file is read.
    pub fn position(&self) -> FilePosition {
        self.position
    }

    /// Returns warnings about the rows read so far, one for each column and kind of damage.
    pub fn warnings(self) -> impl Iterator<Item = String> + use<> {
        self.warnings.into_messages()
    }

    fn event(&mut self, mut row: RawRow) -> Result<ImportedEvent, ImportRowError> {
        let line = row.line;
        let bytes = row.bytes;
        let options = &self.import.options;
        let as_written = if options.file.integer_ids {
            let as_written = row.clone();
            ids::make_integers(&mut row.data, &options.columns).then_some(as_written)
        } else {
            ids::refuse_floats(&mut row.data, &options.columns).map_err(|error| ImportRowError::new(line, error))?;
            None
        };
        let mut event = self.event_with_id(row)?;
        // An event that was imported without `--integer-ids` must still be recognised as a duplicate.
        if let Some(mut former) = as_written.and_then(|row| self.import.event(row, FileImport::read_as_written).ok()) {
            self.message_ids_as_written.assign(&mut former);
            if former.message_id != event.message_id {
                event.former_message_id = former.message_id;
            }
        }
        Ok(ImportedEvent { line, bytes, event })
    }

    /// Converts a row. Its message id follows from the cells as they are written, because the inferred types depend on
    /// the other rows, and a repeated import must give the same id.
    fn event_with_id(&mut self, row: RawRow) -> Result<pb::Event, ImportRowError> {
        let import = self.import;
        let columns = &import.options.columns;
        let may_be_guarded = match &row.data {
            RowData::Cells(cells) => columns.iter().zip(cells).any(|(it, cell)| import.unguarded(it, cell).is_some()),
            RowData::Object(_) => !columns.is_empty(),
        };
        let has_types = columns.iter().any(|mapping| mapping.inferred_type.is_some());
        let copy = (may_be_guarded || has_types).then(|| row.clone());
        let mut event = import.event(row, FileImport::read)?;
        let copy = copy.filter(|_| may_be_guarded || event.message_id.is_empty());
        let Some(mut as_written) = copy.and_then(|row| import.event(row, FileImport::read_as_written).ok()) else {
            self.message_ids.assign(&mut event);
            return Ok(event);
        };
        self.message_ids.assign(&mut as_written);
        if event.message_id.is_empty() {
            event.message_id = as_written.message_id;
        } else if event.message_id != as_written.message_id {
            event.former_message_id = as_written.message_id;
        }
        Ok(event)
    }
}

impl Iterator for EventReader<'_> {
    type Item = Result<ImportedEvent, ImportRowError>;

    fn next(&mut self) -> Option<Self::Item> {
        let row = self.rows.next()?;
        let (line, content) = row.as_ref().map_or_else(|error| (error.line, 0), |row| (row.line, row.content_hash));
        if !row.as_ref().is_err_and(|error| error.ends_file) {
            let content = xxh3_64_with_seed(&content.to_be_bytes(), self.position.content_hash);
            self.position = FilePosition { line, rows: self.position.rows + 1, content_hash: content };
        }
        Some(row.inspect(|row| self.warnings.add(row)).and_then(|row| self.event(row)))
    }
}
