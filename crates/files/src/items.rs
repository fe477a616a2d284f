//! Reads rows as catalog items, with an id column and a field for every other column. Lists of ids and training
//! examples are read like items that have only some columns.

use std::io;
use std::path::Path;

use serde_json::{Map, Value};

use super::cell::currency;
use super::names::{field_for, fold};
use super::row::RowData;
use super::{ColumnMapping, FileImport, FileOptions, ImportOpenError, ImportOptions, ImportRowError, RawRow, ids};

/// The field that has an item's id, and the field of another column that would have that name.
const ID: &str = "id";
const OTHER_ID: &str = "other_id";

/// The fields that the blocks of an email show. Each has its other name, and the headers of shops and product feeds.
const SHOWN_FIELDS: [([&str; 2], &[&str]); 3] = [
    (["image", "image_url"], &["imagelink", "imagesrc", "featuredimage", "picture", "photo", "bild", "variantimage"]),
    (["price", "price"], &["variantprice", "regularprice", "unitprice", "preis", "prix", "precio"]),
    (["url", "link"], &["producturl", "productlink", "permalink", "externalurl"]),
];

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

impl FileImport {
    /// Opens a file of items. An unmapped column becomes the field that is named after its header.
    pub fn for_items(path: &Path, id: &str, mut options: ImportOptions) -> Result<Self, ImportOpenError> {
        if options.columns.iter().any(|mapping| mapping.field() == ID) {
            return Err(ImportOpenError::Refused("--map cannot set `id`: name the column of IDs with --id".to_owned()));
        }
        options.columns.insert(0, ColumnMapping::for_id(ID, id));
        let mut import = Self::open_unchecked(path, options)?;
        import.check()?;
        let mut columns = std::mem::take(&mut import.options.columns);
        if let Some(header) = import.header_mut() {
            let named = header.column_indexes.clone();
            for (index, name) in header.names.iter().enumerate().filter(|(index, _)| !named.contains(index)) {
                let field = Some(field_for(name)).filter(|field| field != ID).unwrap_or_else(|| OTHER_ID.to_owned());
                if let Some(other) = columns.iter().find(|known| known.field() == field) {
                    let both = format!("the columns `{}` and `{name}` would both become `{field}`", other.source);
                    let message = format!("{both}: rename one, or give it another field with --map");
                    return Err(ImportOpenError::Refused(message));
                }
                if !field.is_empty() {
                    columns.push(ColumnMapping::for_column(field, name));
                    header.column_indexes.push(index);
                }
            }
            add_shown_fields(&mut columns, &mut header.column_indexes);
        }
        import.options.columns = columns;
        import.with_types()
    }

    /// Its items from the beginning.
    pub fn items(&self) -> io::Result<impl Iterator<Item = Result<ImportedItem, ImportRowError>>> {
        Ok(self.rows(self.source.bytes()?)?.map(|row| self.item(row?)))
    }

    /// Opens a file of which only some columns of ids are read.
    pub fn for_ids(path: &Path, columns: &[&str], file: FileOptions) -> Result<Self, ImportOpenError> {
        Self::for_columns(path, columns.iter().map(|name| ColumnMapping::for_id(ID, name)).collect(), file)
    }

    /// The line and the ids of each row, all of which it must have.
    pub fn ids(&self) -> io::Result<impl Iterator<Item = Result<(u64, Vec<String>), ImportRowError>>> {
        Ok(self.values()?.map(|row| {
            let (line, values) = row?;
            let ids = self.options.columns.iter().zip(values).map(|(mapping, value)| id_from(mapping, value, line));
            Ok((line, ids.collect::<Result<_, _>>()?))
        }))
    }

    /// Opens a file of which only two columns are read: a text and its labels.
    pub fn for_examples(path: &Path, [text, label]: [&str; 2], file: FileOptions) -> Result<Self, ImportOpenError> {
        let column = |field: &str, name| ColumnMapping::for_column(field.to_owned(), name);
        Self::for_columns(path, vec![column("text", text), column("label", label)], file)
    }

    /// The line and the mapped cells of each row. An empty cell is `null`.
    pub fn values(&self) -> io::Result<impl Iterator<Item = Result<(u64, Vec<Value>), ImportRowError>>> {
        Ok(self.rows(self.source.bytes()?)?.map(|row| {
            let RawRow { line, data, .. } = row?;
            Ok((line, self.read_all(line, &self.mapped_cells(data))?))
        }))
    }

    fn for_columns(path: &Path, columns: Vec<ColumnMapping>, file: FileOptions) -> Result<Self, ImportOpenError> {
        let import = Self::open_unchecked(path, ImportOptions { columns, constants: Vec::new(), file })?;
        import.check()?;
        Ok(import)
    }

    fn read_all(&self, line: u64, cells: &[Value]) -> Result<Vec<Value>, ImportRowError> {
        let read = |(index, (mapping, cell))| {
            let value = self.read(mapping, cell, &|| self.column_evidence(index));
            value.map(Option::unwrap_or_default).map_err(|error| ImportRowError::new(line, error))
        };
        self.options.columns.iter().zip(cells).enumerate().map(read).collect()
    }

    fn item(&self, RawRow { line, bytes, mut data, .. }: RawRow) -> Result<ImportedItem, ImportRowError> {
        let columns = &self.options.columns;
        if self.options.file.integer_ids {
            ids::make_integers(&mut data, columns);
        }
        ids::refuse_floats(&mut data, columns).map_err(|error| ImportRowError::new(line, error))?;
        let (cells, mut fields) = match data {
            RowData::Cells(cells) => (cells, Map::new()),
            RowData::Object(mut object) => {
                let cells = self.cells(&object);
                object.retain(|name, _| columns.iter().all(|mapping| mapping.source != *name));
                if let Some(other) = object.remove(ID) {
                    object.entry(OTHER_ID).or_insert(other);
                }
                (cells, object)
            }
        };
        let mut values = self.read_all(line, &cells)?.into_iter();
        let id = id_from(&columns[0], values.next().unwrap_or_default(), line)?;
        fields.extend(columns[1..].iter().map(ColumnMapping::field).zip(values));
        // The number alone would be shown in another currency.
        let is_open =
            fields.get("price").is_some_and(Value::is_number) && fields.get("currency").is_none_or(Value::is_null);
        let price = columns.iter().position(|mapping| mapping.field_name() == "price").filter(|_| is_open);
        fields.extend(
            price.and_then(|index| currency(cells[index].as_str()?)).map(|it| ("currency".to_owned(), it.into())),
        );
        Ok(ImportedItem { line, bytes, id, fields })
    }
}

/// Gives each of [`SHOWN_FIELDS`] that is missing the column with a usual header. That column keeps its own field too.
fn add_shown_fields(columns: &mut Vec<ColumnMapping>, indexes: &mut Vec<usize>) {
    for (fields, headers) in SHOWN_FIELDS {
        if columns.iter().any(|mapping| fields.contains(&mapping.field_name())) {
            continue;
        }
        if let Some(found) = headers.iter().find_map(|header| columns.iter().position(|it| fold(&it.source) == *header))
        {
            let mapping = ColumnMapping::for_column(fields[0].to_owned(), &columns[found].source);
            columns.push(ColumnMapping { cell_type: columns[found].cell_type, ..mapping });
            indexes.push(indexes[found]);
        }
    }
}

fn id_from(mapping: &ColumnMapping, value: Value, line: u64) -> Result<String, ImportRowError> {
    let Value::String(id) = value else {
        let fault =
            if value.is_null() { "it is empty, or a mark such as N/A" } else { "expected a string or an integer" };
        let message = format!("`{}` has no valid ID: {fault}", mapping.source);
        return Err(ImportRowError::new(line, message));
    };
    ids::check_decoded(&id).map_err(|error| ImportRowError::new(line, error))?;
    Ok(id)
}
