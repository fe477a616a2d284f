//! Reads all columns of a file, for imports that find out what they mean.

use std::io;

use serde_json::Value;

use crate::address_list::{self, is_address};
use crate::input::ByteSource;
use crate::names::field_for;
use crate::row::RowData;
use crate::workbook::Workbook;
use crate::{
    ColumnMapping, FileImport, FileOptions, ImportOpenError, ImportOptions, ImportRowError, InputFile, RowFormat,
};

/// A file with more columns is refused. A profile would have no room for them.
pub(crate) const COLUMNS_MAX: usize = 500;

/// A row with a cell for each column.
#[derive(Debug, Clone, Default)]
pub struct RowCells {
    /// Its line, from 1.
    pub line: u64,
    pub(crate) values: Vec<Value>,
    /// Why the row does not fit its table. Its cells may then be in the wrong columns.
    pub(crate) problem: Option<String>,
}

impl From<ImportRowError> for RowCells {
    fn from(error: ImportRowError) -> Self {
        Self {
            line: error.line,
            values: error.cells.into_iter().map(Value::from).collect(),
            problem: Some(error.message),
        }
    }
}

impl FileImport {
    /// Opens a file with a mapping for each column. A column without a header is named by its number.
    pub(crate) fn for_all_columns(
        file: InputFile,
        options: FileOptions,
        hints: &[&str],
    ) -> Result<Self, ImportOpenError> {
        let source = ByteSource::from_file(file, options.encoding)?;
        let options = ImportOptions { file: options, ..ImportOptions::default() };
        let mut import = match address_list::from_text(&source)? {
            Some(list) => Self::new(source, RowFormat::Workbook(Workbook::from_list(list)), options),
            None => Self::from_source(source, options, hints)?,
        };
        if let RowFormat::Workbook(sheet) = &mut import.table
            && let Some(list) = address_list::from_lines(sheet.lines()).filter(|_| sheet.header.line > 0)
        {
            *sheet = Workbook::from_list(list);
        }
        let names = match import.header_mut() {
            Some(header) => {
                if header.names.iter().any(|name| is_address(name)) {
                    header.line = 0;
                }
                for (number, name) in (1..).zip(&mut header.names) {
                    if header.line == 0 || name.is_empty() {
                        *name = format!("column {number}");
                    }
                }
                header.column_indexes = (0..header.names.len()).collect();
                header.names.clone()
            }
            None => import.json_fields()?,
        };
        if names.len() > COLUMNS_MAX {
            return Err(ImportOpenError::Refused(format!("the file has more than {COLUMNS_MAX} columns")));
        }
        import.options.columns = names.iter().map(|name| ColumnMapping::for_column(field_for(name), name)).collect();
        Ok(import)
    }

    pub(crate) fn all_cells(&self) -> io::Result<impl Iterator<Item = Result<RowCells, ImportRowError>>> {
        Ok(self.rows(self.source.bytes()?)?.map(|row| {
            let row = row?;
            Ok(RowCells { line: row.line, values: self.mapped_cells(row.data), problem: None })
        }))
    }

    fn json_fields(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for row in self.rows(self.source.bytes()?)?.flatten() {
            let RowData::Object(object) = row.data else { continue };
            for (name, _) in object {
                if names.len() <= COLUMNS_MAX && !names.contains(&name) {
                    names.push(name);
                }
            }
        }
        Ok(names)
    }
}
