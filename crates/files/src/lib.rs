//! Reads events, contacts and items from the exports of spreadsheets, shops, CRMs and warehouses. Each row is either
//! converted, or refused with its line and advice.
//!
//! The bytes (`input`) are split into rows (`csv_table`, `workbook`, `json_rows`). One reader gives the cells of every
//! upload their types (`column_reader`). For an event, they form one JSON object (`row_to_event`).
//!
//! Every format leads to the same object, so an event means the same in all of them. Rows are streamed; only a workbook
//! is loaded whole.

mod address_list;
mod cell;
mod codes;
mod column_reader;
mod column_summary;
mod columns;
pub mod contacts;
mod csv_records;
mod csv_table;
mod events;
mod file_format;
mod file_options;
mod header;
mod ids;
mod input;
mod input_file;
mod items;
mod json_rows;
mod mapping;
mod message_ids;
mod names;
mod occurrences;
mod preview;
mod progress;
mod row;
mod row_to_event;
mod warnings;
mod workbook;

use std::cell::OnceCell;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;

use cell::ColumnEvidence;
pub use cell::{CellError, DayOrder};
pub use codes::{CodeList, read_codes};
pub use column_summary::{ColumnQuestion, ColumnSummary};
use csv_table::CsvTable;
pub use events::{EventReader, ImportedEvent};
use file_format::FileFormat;
pub use file_options::{FileOptionError, FileOptions};
use input::ByteSource;
pub use input_file::InputFile;
pub use items::ImportedItem;
use json_rows::JsonRows;
pub use mapping::{ColumnMapping, ColumnMappingError};
pub use preview::{ImportPreview, PreviewColumn};
pub use progress::{FilePosition, ImportCounts, ProgressFile, ProgressFileError};
use row::RowData;
pub use row::{ImportRowError, RawRow};
use workbook::Workbook;

const NOT_TEXT: &str = "the file is neither text nor an .xlsx workbook: save it as CSV, JSON or .xlsx. For UTF-16 \
                        text without a byte order mark, pass `--encoding utf-16le` or `--encoding utf-16be`";

/// The user's options for importing a file.
#[derive(Debug, Clone, Default)]
pub struct ImportOptions {
    /// Which column becomes which field.
    pub columns: Vec<ColumnMapping>,
    /// Fields that are the same in every event; the source of each is its value.
    pub constants: Vec<ColumnMapping>,
    /// How the file is read.
    pub file: FileOptions,
}

/// Why a file cannot be imported at all.
#[derive(Debug, thiserror::Error)]
pub enum ImportOpenError {
    /// It cannot be read.
    #[error(transparent)]
    File(#[from] io::Error),
    /// No column is mapped to the customer id.
    #[error("no column is mapped to the customer ID")]
    NoCustomer,
    /// Some of these columns have a question, which the user must answer first.
    #[error("a column is ambiguous")]
    Ambiguous(Vec<ColumnSummary>),
    /// The format is unsupported, or the content does not match the options.
    #[error("{0}")]
    Refused(String),
}

/// An open file, with its format and column mappings.
pub struct FileImport {
    source: ByteSource,
    table: RowFormat,
    options: ImportOptions,
    /// The decimal sign and date order that each mapped column implies. Computed on first use.
    evidence: OnceCell<Vec<ColumnEvidence>>,
    summaries: Vec<ColumnSummary>,
}

/// The detected format, with the state needed to read its rows.
enum RowFormat {
    Json,
    Csv(CsvTable),
    Workbook(Workbook),
}

type Rows = Box<dyn Iterator<Item = Result<RawRow, ImportRowError>>>;

impl FileImport {
    /// Opens a file of events in any supported format; `-` is standard input.
    pub fn open(path: &Path, options: ImportOptions) -> Result<Self, ImportOpenError> {
        let import = Self::open_unchecked(path, options)?;
        let mut mappings = import.options.columns.iter().chain(&import.options.constants);
        if !matches!(import.table, RowFormat::Json) && !mappings.any(ColumnMapping::is_customer_id) {
            return Err(ImportOpenError::NoCustomer);
        }
        import.check()?;
        import.with_types()
    }

    /// Returns how each mapped column is understood.
    pub fn columns(&self) -> &[ColumnSummary] {
        &self.summaries
    }

    /// Infers the types of the columns, and refuses a file that leaves one ambiguous.
    fn with_types(mut self) -> Result<Self, ImportOpenError> {
        self.infer_types()?;
        let is_ambiguous =
            self.summaries.iter().filter_map(|column| column.question).any(|it| it != ColumnQuestion::PartlyNumbers);
        if is_ambiguous { Err(ImportOpenError::Ambiguous(self.summaries)) } else { Ok(self) }
    }

    /// Opens a file, whether or not its rows can be events.
    fn open_unchecked(path: &Path, options: ImportOptions) -> Result<Self, ImportOpenError> {
        Self::from_source(ByteSource::open(path, options.file.encoding)?, options, &[])
    }

    /// `hints` are names by which the header row is recognised, but which it need not have.
    fn from_source(source: ByteSource, options: ImportOptions, hints: &[&str]) -> Result<Self, ImportOpenError> {
        let beginning = source.text_head()?;
        let form = file_format::detect(
            source.head(),
            &beginning,
            &source.extension(),
            !options.columns.is_empty() || !hints.is_empty(),
        );
        let form = form.ok_or_else(|| ImportOpenError::Refused(NOT_TEXT.to_owned()))?;
        let sources: Vec<&str> = options.columns.iter().map(|mapping| mapping.source.as_str()).collect();
        let refused = |error: ImportRowError| ImportOpenError::Refused(error.to_string());
        let table = match form {
            FileFormat::Json => RowFormat::Json,
            FileFormat::Csv => RowFormat::Csv(CsvTable::detect(&beginning, &sources, hints).map_err(refused)?),
            FileFormat::Workbook => {
                let workbook = Workbook::read(source.bytes()?, options.file.sheet.as_deref(), &sources, hints);
                RowFormat::Workbook(workbook.map_err(ImportOpenError::Refused)?)
            }
        };
        Ok(Self::new(source, table, options))
    }

    fn new(source: ByteSource, table: RowFormat, options: ImportOptions) -> Self {
        Self { source, table, options, evidence: OnceCell::new(), summaries: Vec::new() }
    }

    /// Reads the events from the start, which a stream allows only once. `wrap_reader` can observe the raw bytes.
    pub fn events(&self, wrap_reader: impl FnOnce(Box<dyn Read>) -> Box<dyn Read>) -> io::Result<EventReader<'_>> {
        Ok(EventReader::new(self, self.rows(wrap_reader(self.source.bytes()?))?))
    }

    /// Whether it can be read only once.
    pub fn is_stream(&self) -> bool {
        self.source.is_stream()
    }

    /// Parses `bytes` into rows. A workbook's rows are already loaded.
    fn rows(&self, bytes: Box<dyn Read>) -> io::Result<Rows> {
        Ok(match &self.table {
            RowFormat::Json => Box::new(JsonRows::new(self.source.text(bytes)?)),
            RowFormat::Csv(table) => Box::new(table.rows(self.source.text(bytes)?)),
            RowFormat::Workbook(workbook) => Box::new(workbook.rows()),
        })
    }

    /// Returns the header of a table; `None` for JSON.
    fn header(&self) -> Option<&Arc<header::TableHeader>> {
        match &self.table {
            RowFormat::Json => None,
            RowFormat::Csv(table) => Some(&table.header),
            RowFormat::Workbook(workbook) => Some(&workbook.header),
        }
    }

    fn header_mut(&mut self) -> Option<&mut header::TableHeader> {
        match &mut self.table {
            RowFormat::Json => None,
            RowFormat::Csv(table) => Some(Arc::make_mut(&mut table.header)),
            RowFormat::Workbook(workbook) => Some(Arc::make_mut(&mut workbook.header)),
        }
    }
}

#[cfg(test)]
mod tests;
