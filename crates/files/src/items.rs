//! The rows of a file as the items of a catalog: one column is the id, and every other one a field. Or as the examples of a
//! classifier.

use std::io;
use std::path::Path;
use std::sync::Arc;

use serde_json::{Map, Value};

use super::row::Said;
use super::{FileOptions, Import, Mapping, OpenError, Options, Row, RowError, Table, ids};

/// An item and where it stands.
#[derive(Debug, Clone, PartialEq)]
pub struct ImportedItem {
    /// Its line, from 1.
    pub line: u64,
    /// About how many bytes of the file it takes.
    pub bytes: usize,
    /// Its id.
    pub id: String,
    /// That of an empty cell is `null`.
    pub fields: Map<String, Value>,
}

impl ImportedItem {
    /// What to tell the user if its id is written as a float.
    pub fn float_id(&self) -> Option<String> {
        let advice = "add --integer-ids to read it without the fraction";
        ids::integer(&self.id.as_str().into()).map(|_| format!("`{}` is written as a float: {advice}", self.id))
    }
}

impl Import {
    /// Opens a file of items. Columns that `options` do not name become texts, each named as its heading: `Unit Price` is `unit_price`.
    pub fn of_items(path: &Path, id: &str, mut options: Options) -> Result<Self, OpenError> {
        options.columns.insert(0, Mapping::of_id(id));
        let mut import = Self::look(path, options)?;
        import.check()?;
        let heading = match &mut import.table {
            Table::Json => return Ok(import),
            Table::Csv(table) => Arc::make_mut(&mut table.heading),
            Table::Workbook(workbook) => Arc::make_mut(&mut workbook.heading),
        };
        let columns = &mut import.options.columns;
        let named = heading.places.clone();
        for (place, name) in heading.names.iter().enumerate().filter(|(place, _)| !named.contains(place)) {
            let words = name.split(|one: char| !one.is_alphanumeric()).filter(|word| !word.is_empty());
            let field = words.collect::<Vec<_>>().join("_").to_lowercase();
            if let Some(other) = columns[1..].iter().find(|known| known.field() == field) {
                let both = format!("the columns `{}` and `{name}` would both become `{field}`", other.source);
                return Err(OpenError::Refused(format!("{both}: rename one, or give it another field with --map")));
            }
            if !field.is_empty() {
                columns.push(Mapping::of_column(field, name));
                heading.places.push(place);
            }
        }
        Ok(import)
    }

    /// Its items from the beginning.
    pub fn items(&self) -> io::Result<impl Iterator<Item = Result<ImportedItem, RowError>>> {
        Ok(self.rows(self.source.bytes()?).map(|row| self.item(row?)))
    }

    /// Opens a file of which only two columns are read: a text and its labels.
    pub fn of_examples(path: &Path, columns: [&str; 2], file: FileOptions) -> Result<Self, OpenError> {
        let columns =
            ["text", "label"].into_iter().zip(columns).map(|(field, it)| Mapping::of_column(field.to_owned(), it));
        let import = Self::look(path, Options { columns: columns.collect(), constants: Vec::new(), file })?;
        import.check()?;
        Ok(import)
    }

    /// The line and the mapped cells of each row. An empty cell is `null`.
    pub fn examples(&self) -> io::Result<impl Iterator<Item = Result<(u64, Vec<Value>), RowError>>> {
        Ok(self.rows(self.source.bytes()?).map(|row| row.and_then(|row| Ok((row.line, self.values(row)?.0)))))
    }

    /// The value of each mapped column, and the other fields of a JSON object.
    fn values(&self, Row { line, mut said, .. }: Row) -> Result<(Vec<Value>, Map<String, Value>), RowError> {
        let columns = &self.options.columns;
        if self.options.file.integer_ids {
            ids::make_integers(&mut said, columns);
        }
        let (cells, others) = match said {
            Said::Cells(cells) => (cells, Map::new()),
            Said::Object(mut object) => {
                let cells = self.cells(&object);
                object.retain(|name, _| columns.iter().all(|mapping| mapping.source != *name));
                (cells, object)
            }
        };
        let read =
            |(place, (mapping, cell))| self.read(mapping, cell, &|| self.proofs(place)).map(Option::unwrap_or_default);
        let values: Result<_, _> = columns.iter().zip(&cells).enumerate().map(read).collect();
        Ok((values.map_err(|fault| RowError::new(line, fault))?, others))
    }

    fn item(&self, row: Row) -> Result<ImportedItem, RowError> {
        let line = row.line;
        let bytes = row.bytes;
        let columns = &self.options.columns;
        let (values, mut fields) = self.values(row)?;
        let mut values = values.into_iter();
        let id = values.next();
        fields.extend(columns[1..].iter().map(Mapping::field).zip(values));
        let Some(Value::String(id)) = id else {
            return Err(RowError::new(
                line,
                format!("`{}` has no valid item ID: expected a string or an integer", columns[0].source),
            ));
        };
        ids::check_decoded(&id).map_err(|message| RowError::new(line, message))?;
        Ok(ImportedItem { line, bytes, id, fields })
    }
}
