//! What an import would do, without a node: how each column is understood, the first events, and what looks damaged.

use std::path::Path;
use std::sync::Arc;

use baton_wire::event::CustomerEvent;
use serde_json::Value;

use super::cell::trimmed;
use super::header::TableHeader;
use super::{
    ColumnMapping, CsvTable, FileImport, ImportOpenError, ImportOptions, ImportRowError, ImportedEvent, RawRow,
    RowFormat, Rows, ids,
};

/// How many events, and how many values of each column, are shown.
const SHOWN_MAX: usize = 3;

/// A longer value is cut where it is shown.
const VALUE_CHARS_MAX: usize = 30;

/// How a file would be imported.
#[derive(Debug)]
pub struct ImportPreview {
    /// What the file is, such as `CSV delimited by tabs, with the header on line 1`.
    pub format: String,
    /// Its columns; for JSON the paths that are mapped.
    pub columns: Vec<PreviewColumn>,
    /// The first events.
    pub events: Vec<ImportedEvent>,
    /// The number of rows that a node would accept as events.
    pub valid: u64,
    /// Whether the rows have a customer id, without which they cannot be events.
    pub has_customers: bool,
    /// The number of invalid rows.
    pub invalid: u64,
    /// The errors of the first invalid rows.
    pub problems: Vec<ImportRowError>,
    /// Warnings about values that are readable but look damaged.
    pub warnings: Vec<String>,
}

/// How a column is understood.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PreviewColumn {
    /// Its header.
    pub name: String,
    /// The field that it becomes; empty if it is not imported.
    pub field: String,
    /// How it is read.
    pub cell_type: String,
    /// Its first values.
    pub examples: Vec<String>,
}

impl ImportPreview {
    /// Reads the whole file, and lists at most `problems_max` problems.
    pub fn from_file(path: &Path, options: ImportOptions, problems_max: usize) -> Result<Self, ImportOpenError> {
        let import = FileImport::open_unchecked(path, options)?;
        import.check()?;
        let import = import.with_types()?;
        let mut mappings = import.options.columns.iter().chain(&import.options.constants);
        let has_customers = matches!(import.table, RowFormat::Json) || mappings.any(ColumnMapping::is_customer_id);
        let mut preview = Self {
            format: import.format(),
            columns: import.preview_columns()?,
            events: Vec::new(),
            valid: 0,
            has_customers,
            invalid: 0,
            problems: Vec::new(),
            warnings: import.header().map_or_default(|header| duplicate_column_warnings(header)),
        };
        if !has_customers {
            return Ok(preview);
        }
        let mut events = import.events(|bytes| bytes)?;
        for event in &mut events {
            match event.and_then(validate_event) {
                Ok(event) => {
                    preview.valid += 1;
                    if preview.events.len() < SHOWN_MAX {
                        preview.events.push(event);
                    }
                }
                Err(error) => {
                    preview.invalid += 1;
                    if preview.problems.len() < problems_max {
                        preview.problems.push(error);
                    }
                }
            }
        }
        preview.warnings.extend(events.warnings());
        Ok(preview)
    }
}

/// Validates an event as a node would.
fn validate_event(imported: ImportedEvent) -> Result<ImportedEvent, ImportRowError> {
    match CustomerEvent::try_from(imported.event.clone()) {
        Ok(_) => Ok(imported),
        Err(error) => Err(ImportRowError::new(imported.line, error.to_string())),
    }
}

fn duplicate_column_warnings(header: &TableHeader) -> Vec<String> {
    header.duplicate_names().into_iter().map(|name| format!("two columns are named `{name}`")).collect()
}

impl FileImport {
    fn format(&self) -> String {
        match &self.table {
            RowFormat::Json => "JSON".to_owned(),
            RowFormat::Csv(table) => {
                let separator = match table.separator {
                    b'\t' => "tabs".to_owned(),
                    separator => format!("`{}`", char::from(separator)),
                };
                format!("CSV delimited by {separator}, with the header on line {}", table.header.line)
            }
            RowFormat::Workbook(workbook) => {
                let line = workbook.header.line;
                let sheet = &workbook.sheet;
                format!("Excel workbook, with the header on line {line} of sheet `{sheet}`")
            }
        }
    }

    /// All columns with their first values.
    fn preview_columns(&self) -> Result<Vec<PreviewColumn>, ImportOpenError> {
        let mappings = &self.options.columns;
        let names: Vec<String> = match self.header() {
            Some(header) => header.names.clone(),
            None => mappings.iter().map(|mapping| mapping.source.clone()).collect(),
        };
        let mut examples = vec![Vec::<Value>::new(); names.len()];
        for row in self.first_rows()? {
            for (examples, cell) in examples.iter_mut().zip(self.mapped_cells(row.data)) {
                examples.push(cell);
            }
        }
        let column = |(index, (name, examples)): (usize, (String, Vec<Value>))| {
            // In a table a column may become several fields.
            let is_it = |mapping: usize| {
                self.header().map_or(mapping == index, |header| header.column_indexes[mapping] == index)
            };
            let mapped: Vec<usize> = (0..mappings.len()).filter(|mapping| is_it(*mapping)).collect();
            let fields: Vec<String> = mapped.iter().map(|mapping| mappings[*mapping].field()).collect();
            let readings: Vec<String> = mapped.iter().map(|mapping| self.describe_type(*mapping)).collect();
            let is_converted =
                self.options.file.integer_ids && mapped.iter().any(|mapping| mappings[*mapping].holds_ids());
            let example =
                |cell: &Value| format_cell(ids::integer(cell).filter(|_| is_converted).as_ref().unwrap_or(cell));
            let examples = examples.iter().filter_map(example).collect();
            PreviewColumn { name, field: fields.join(", "), cell_type: readings.join(", "), examples }
        };
        Ok(names.into_iter().zip(examples).enumerate().map(column).collect())
    }

    /// The first rows, with all cells of a table.
    fn first_rows(&self) -> Result<Vec<RawRow>, ImportOpenError> {
        let all = |header: &TableHeader| {
            Arc::new(TableHeader { column_indexes: (0..header.names.len()).collect(), ..header.clone() })
        };
        let rows: Rows = match &self.table {
            RowFormat::Json => self.rows(self.source.rereadable_bytes()?)?,
            RowFormat::Csv(table) => {
                let table = CsvTable { header: all(&table.header), ..table.clone() };
                Box::new(table.rows(self.source.text(self.source.rereadable_bytes()?)?))
            }
            RowFormat::Workbook(workbook) => {
                let mut workbook = workbook.clone();
                workbook.header = all(&workbook.header);
                Box::new(workbook.rows())
            }
        };
        Ok(rows.filter_map(Result::ok).take(SHOWN_MAX).collect())
    }
}

/// A value for a table on a terminal.
fn format_cell(cell: &Value) -> Option<String> {
    let text = match cell {
        Value::Null => return None,
        Value::String(text) => trimmed(text).replace(['\r', '\n', '\t'], " "),
        other => other.to_string(),
    };
    let cut = text.char_indices().nth(VALUE_CHARS_MAX).map(|(end, _)| format!("{}…", &text[..end]));
    Some(cut.unwrap_or(text)).filter(|text| !text.is_empty())
}
