//! Reads rows as catalog items, with an id column and a field for every other column, or as training examples for a
//! classifier.

use std::io;
use std::path::Path;
use std::sync::Arc;

use serde_json::{Map, Value};

use super::row::RowData;
use super::{
    ColumnMapping, FileImport, FileOptions, ImportOpenError, ImportOptions, ImportRowError, RawRow, RowFormat, ids,
};

/// An item and its position in the file.
#[derive(Debug, Clone, PartialEq)]
pub struct ImportedItem {
    /// Its line, from 1.
    pub line: u64,
    /// About how many bytes of the file it takes.
    pub bytes: usize,
    /// Its id.
    pub id: String,
    /// Its fields. An empty cell gives `null`.
    pub fields: Map<String, Value>,
}

impl ImportedItem {
    /// Returns a warning if the id is written as a float.
    pub fn float_id_warning(&self) -> Option<String> {
        let advice = "add --integer-ids to read it without the fraction";
        ids::integer(&self.id.as_str().into()).map(|_| format!("`{}` is written as a float: {advice}", self.id))
    }
}

impl FileImport {
    /// Opens a file of items. Unmapped columns become string fields that are named after their headers: `Unit Price` is
    /// `unit_price`.
    pub fn for_items(path: &Path, id: &str, mut options: ImportOptions) -> Result<Self, ImportOpenError> {
        options.columns.insert(0, ColumnMapping::for_id(id));
        let mut import = Self::open_unchecked(path, options)?;
        import.check()?;
        let header = match &mut import.table {
            RowFormat::Json => return Ok(import),
            RowFormat::Csv(table) => Arc::make_mut(&mut table.header),
            RowFormat::Workbook(workbook) => Arc::make_mut(&mut workbook.header),
        };
        let columns = &mut import.options.columns;
        let named = header.column_indexes.clone();
        for (index, name) in header.names.iter().enumerate().filter(|(index, _)| !named.contains(index)) {
            let words = name.split(|one: char| !one.is_alphanumeric()).filter(|word| !word.is_empty());
            let field = words.collect::<Vec<_>>().join("_").to_lowercase();
            if let Some(other) = columns[1..].iter().find(|known| known.field() == field) {
                let both = format!("the columns `{}` and `{name}` would both become `{field}`", other.source);
                return Err(ImportOpenError::Refused(format!(
                    "{both}: rename one, or give it another field with --map"
                )));
            }
            if !field.is_empty() {
                columns.push(ColumnMapping::for_column(field, name));
                header.column_indexes.push(index);
            }
        }
        Ok(import)
    }

    /// Its items from the beginning.
    pub fn items(&self) -> io::Result<impl Iterator<Item = Result<ImportedItem, ImportRowError>>> {
        Ok(self.rows(self.source.bytes()?)?.map(|row| self.item(row?)))
    }

    /// Opens a file of which only two columns are read: a text and its labels.
    pub fn for_examples(path: &Path, columns: [&str; 2], file: FileOptions) -> Result<Self, ImportOpenError> {
        let columns = ["text", "label"]
            .into_iter()
            .zip(columns)
            .map(|(field, it)| ColumnMapping::for_column(field.to_owned(), it));
        let import =
            Self::open_unchecked(path, ImportOptions { columns: columns.collect(), constants: Vec::new(), file })?;
        import.check()?;
        Ok(import)
    }

    /// The line and the mapped cells of each row. An empty cell is `null`.
    pub fn examples(&self) -> io::Result<impl Iterator<Item = Result<(u64, Vec<Value>), ImportRowError>>> {
        Ok(self.rows(self.source.bytes()?)?.map(|row| row.and_then(|row| Ok((row.line, self.values(row)?.0)))))
    }

    /// The value of each mapped column, and the other fields of a JSON object.
    fn values(
        &self,
        RawRow { line, mut data, .. }: RawRow,
    ) -> Result<(Vec<Value>, Map<String, Value>), ImportRowError> {
        let columns = &self.options.columns;
        if self.options.file.integer_ids {
            ids::make_integers(&mut data, columns);
        }
        let (cells, others) = match data {
            RowData::Cells(cells) => (cells, Map::new()),
            RowData::Object(mut object) => {
                let cells = self.cells(&object);
                object.retain(|name, _| columns.iter().all(|mapping| mapping.source != *name));
                (cells, object)
            }
        };
        let read = |(index, (mapping, cell))| {
            self.read(mapping, cell, &|| self.column_evidence(index))
                .map(Option::unwrap_or_default)
                .map_err(|error| error.to_string())
        };
        let values: Result<_, _> = columns.iter().zip(&cells).enumerate().map(read).collect();
        Ok((values.map_err(|fault| ImportRowError::new(line, fault))?, others))
    }

    fn item(&self, row: RawRow) -> Result<ImportedItem, ImportRowError> {
        let line = row.line;
        let bytes = row.bytes;
        let columns = &self.options.columns;
        let (values, mut fields) = self.values(row)?;
        let mut values = values.into_iter();
        let id = values.next();
        fields.extend(columns[1..].iter().map(ColumnMapping::field).zip(values));
        let Some(Value::String(id)) = id else {
            return Err(ImportRowError::new(
                line,
                format!("`{}` has no valid item ID: expected a string or an integer", columns[0].source),
            ));
        };
        ids::check_decoded(&id).map_err(|error| ImportRowError::new(line, error))?;
        Ok(ImportedItem { line, bytes, id, fields })
    }
}
