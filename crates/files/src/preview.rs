//! What an import would do, without a node: how each column is understood, the first events, and what looks damaged.

use std::path::Path;
use std::sync::Arc;

use baton_wire::event::CustomerEvent;
use serde_json::Value;

use super::heading::Heading;
use super::reading::trimmed;
use super::{CsvTable, Import, Imported, Mapping, OpenError, Options, Row, RowError, Rows, Said, Table, ids};

/// So many events are shown, and so many values of each column.
const SHOWN_MAX: usize = 3;

/// A longer value is cut where it is shown.
const VALUE_CHARS_MAX: usize = 30;

/// What is known of a file.
#[derive(Debug)]
pub struct Preview {
    /// What the file is, such as `CSV delimited by tabs, with the header on line 1`.
    pub form: String,
    /// Its columns; for JSON the paths that are mapped.
    pub columns: Vec<PreviewColumn>,
    /// The first events.
    pub events: Vec<Imported>,
    /// How many rows are events that a node would take.
    pub good: u64,
    /// Whether rows could be events at all: a column says whose they are.
    pub has_customers: bool,
    /// The other rows.
    pub bad: u64,
    /// The first of those.
    pub problems: Vec<RowError>,
    /// What can be read, and looks damaged all the same.
    pub doubts: Vec<String>,
}

/// How a column is understood.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PreviewColumn {
    /// Its heading.
    pub name: String,
    /// The field that it becomes; empty if it is not imported.
    pub field: String,
    /// How it is read.
    pub reading: String,
    /// Its first values.
    pub examples: Vec<String>,
}

impl Preview {
    /// Reads a file to its end. At most `problems_max` problems are told one by one.
    pub fn of(path: &Path, options: Options, problems_max: usize) -> Result<Self, OpenError> {
        let import = Import::look(path, options)?;
        import.check()?;
        let mut mappings = import.options.columns.iter().chain(&import.options.constants);
        let has_customers = matches!(import.table, Table::Json) || mappings.any(Mapping::is_of_customer);
        let mut preview = Self {
            form: import.form(),
            columns: import.columns()?,
            events: Vec::new(),
            good: 0,
            has_customers,
            bad: 0,
            problems: Vec::new(),
            doubts: import.heading().map(|heading| doubles(heading)).unwrap_or_default(),
        };
        if !has_customers {
            return Ok(preview);
        }
        let mut events = import.events(|bytes| bytes)?;
        for event in &mut events {
            match event.and_then(checked) {
                Ok(event) => {
                    preview.good += 1;
                    if preview.events.len() < SHOWN_MAX {
                        preview.events.push(event);
                    }
                }
                Err(error) => {
                    preview.bad += 1;
                    if preview.problems.len() < problems_max {
                        preview.problems.push(error);
                    }
                }
            }
        }
        preview.doubts.extend(events.doubts());
        Ok(preview)
    }
}

/// What a node would say of the event.
fn checked(imported: Imported) -> Result<Imported, RowError> {
    match CustomerEvent::try_from(imported.event.clone()) {
        Ok(_) => Ok(imported),
        Err(error) => Err(RowError::new(imported.line, error.to_string())),
    }
}

fn doubles(heading: &Heading) -> Vec<String> {
    heading.doubles().into_iter().map(|name| format!("two columns are named `{name}`")).collect()
}

impl Import {
    fn form(&self) -> String {
        match &self.table {
            Table::Json => "JSON".to_owned(),
            Table::Csv(table) => {
                let separator = match table.separator {
                    b'\t' => "tabs".to_owned(),
                    separator => format!("`{}`", char::from(separator)),
                };
                format!("CSV delimited by {separator}, with the header on line {}", table.heading.line)
            }
            Table::Workbook(workbook) => {
                let line = workbook.heading.line;
                let sheet = &workbook.sheet;
                format!("Excel workbook, with the header on line {line} of sheet `{sheet}`")
            }
        }
    }

    /// All columns with their first values.
    fn columns(&self) -> Result<Vec<PreviewColumn>, OpenError> {
        let mappings = &self.options.columns;
        let names: Vec<String> = match self.heading() {
            Some(heading) => heading.names.clone(),
            None => mappings.iter().map(|mapping| mapping.source.clone()).collect(),
        };
        let mut examples = vec![Vec::<Value>::new(); names.len()];
        for row in self.first_rows()? {
            let cells = match row.said {
                Said::Cells(cells) => cells,
                Said::Object(object) => self.cells(&object),
            };
            for (examples, cell) in examples.iter_mut().zip(cells) {
                examples.push(cell);
            }
        }
        let column = |(place, (name, examples)): (usize, (String, Vec<Value>))| {
            // In a table a column may become several fields.
            let is_it =
                |mapping: usize| self.heading().map_or(mapping == place, |heading| heading.places[mapping] == place);
            let mapped: Vec<usize> = (0..mappings.len()).filter(|mapping| is_it(*mapping)).collect();
            let fields: Vec<String> = mapped.iter().map(|mapping| mappings[*mapping].field()).collect();
            let readings: Vec<String> = mapped.iter().map(|mapping| self.reading_of(*mapping)).collect();
            let is_converted =
                self.options.file.integer_ids && mapped.iter().any(|mapping| mappings[*mapping].holds_ids());
            let example = |cell: &Value| shown(ids::integer(cell).filter(|_| is_converted).as_ref().unwrap_or(cell));
            let examples = examples.iter().filter_map(example).collect();
            PreviewColumn { name, field: fields.join(", "), reading: readings.join(", "), examples }
        };
        Ok(names.into_iter().zip(examples).enumerate().map(column).collect())
    }

    /// The first rows, with all cells of a table.
    fn first_rows(&self) -> Result<Vec<Row>, OpenError> {
        let all =
            |heading: &Heading| Arc::new(Heading { places: (0..heading.names.len()).collect(), ..heading.clone() });
        let rows: Rows = match &self.table {
            Table::Json => self.rows(self.source.again()?),
            Table::Csv(table) => {
                let table = CsvTable { heading: all(&table.heading), ..table.clone() };
                Box::new(table.rows(self.source.text(self.source.again()?)))
            }
            Table::Workbook(workbook) => {
                let mut workbook = workbook.clone();
                workbook.heading = all(&workbook.heading);
                Box::new(workbook.rows())
            }
        };
        Ok(rows.filter_map(Result::ok).take(SHOWN_MAX).collect())
    }
}

/// A value for a table on a terminal.
fn shown(cell: &Value) -> Option<String> {
    let text = match cell {
        Value::Null => return None,
        Value::String(text) => trimmed(text).replace(['\r', '\n', '\t'], " "),
        other => other.to_string(),
    };
    let cut = text.char_indices().nth(VALUE_CHARS_MAX).map(|(end, _)| format!("{}…", &text[..end]));
    Some(cut.unwrap_or(text)).filter(|text| !text.is_empty())
}
