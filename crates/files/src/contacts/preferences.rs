//! Gives each choice in a JSON object of preferences a column of its own, which is named by its path. Customer.io
//! exports all topics in one such object. So does whatever looks like permission in any other object.

use serde_json::Value;

use super::permission::{PermissionHint, PermissionValue, answers_topic, is_about_preferences};
use crate::cell::{boolean, text};
use crate::columns::COLUMNS_MAX;
use crate::{ColumnMapping, FileImport, ImportOpenError, names};

/// The search ends if so many rows have no object, unless a column is named as preferences.
const ROWS_WITHOUT_OBJECT_MAX: usize = 1_000;

/// How deep an object is searched, which also bounds objects that are written as strings in each other.
const DEPTH_MAX: usize = 8;

/// A column that is a part of another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NestedColumn {
    /// The index of the column that has the object.
    pub(super) parent: usize,
    path: Vec<String>,
}

/// Finds the nested columns of a file, and appends a mapping for each.
pub(super) fn add_nested_columns(
    import: &mut FileImport,
    topics: &[String],
) -> Result<Vec<NestedColumn>, ImportOpenError> {
    let columns = &import.options.columns;
    let takes_all: Vec<_> = columns.iter().map(|column| is_about_preferences(&column.source)).collect();
    let mut has_objects = takes_all.contains(&true);
    let mut nested = Vec::new();
    for (index, row) in import.all_cells()?.flatten().enumerate() {
        if index == ROWS_WITHOUT_OBJECT_MAX && !has_objects {
            break;
        }
        for (parent, cell) in row.values.iter().enumerate().take(columns.len()) {
            let mut paths = Vec::new();
            visit_values(&object_in(cell), &mut Vec::new(), &mut |path, value| {
                has_objects = true;
                let is_wanted = takes_all[parent] || looks_like_permission(&path.join("."), value, topics);
                paths.extend(is_wanted.then(|| path.to_vec()));
            });
            for column in paths.into_iter().map(|path| NestedColumn { parent, path }) {
                if !nested.contains(&column) {
                    nested.push(column);
                }
                if columns.len() + nested.len() > COLUMNS_MAX {
                    let name = &columns[parent].source;
                    let message = format!("with the choices in `{name}`, the file has more than {COLUMNS_MAX} columns");
                    return Err(ImportOpenError::Refused(message));
                }
            }
        }
    }
    nested.sort_by_key(|column| column.parent);
    let name = |column: &NestedColumn| format!("{}.{}", columns[column.parent].source, column.path.join("."));
    let mappings: Vec<_> =
        nested.iter().map(name).map(|it| ColumnMapping::for_column(names::field_for(&it), &it)).collect();
    import.options.columns.extend(mappings);
    Ok(nested)
}

/// Appends the cells of the nested columns to those of a row. If an object cannot be read, they get its text, so that
/// it is reported as an unknown answer.
pub(super) fn add_nested_cells(nested: &[NestedColumn], cells: &mut Vec<Value>) {
    for same in nested.chunk_by(|one, other| one.parent == other.parent) {
        let cell = cells[same[0].parent].clone();
        let object = object_in(&cell);
        for NestedColumn { path, .. } in same {
            let value = path.iter().fold(None, |value, name| {
                Some(value.as_ref().map_or_else(|| object[name].clone(), |value| object_in(value)[name].clone()))
            });
            cells.push(value.filter(|_| !object.is_null()).unwrap_or_else(|| cell.clone()));
        }
    }
}

/// Returns the object that a cell has, or else `null`.
fn object_in(cell: &Value) -> Value {
    match cell {
        Value::String(text) if text.trim_start().starts_with('{') => serde_json::from_str(text).unwrap_or_default(),
        Value::Object(_) => cell.clone(),
        _ => Value::Null,
    }
}

/// Visits each value in an object with its path. A string that has an object counts as that object.
fn visit_values(object: &Value, path: &mut Vec<String>, visit: &mut dyn FnMut(&[String], &Value)) {
    for (name, value) in object.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null()) {
        path.push(name.clone());
        match object_in(value) {
            inner if inner.is_object() && path.len() < DEPTH_MAX => visit_values(&inner, path, visit),
            _ => visit(path, value),
        }
        path.pop();
    }
}

fn looks_like_permission(name: &str, value: &Value, topics: &[String]) -> bool {
    let value = text(value);
    let kind = match boolean::parse(&value) {
        Some(answer) => PermissionValue::Answer(answer),
        None if value.contains('@') => PermissionValue::Address,
        None if value.starts_with(|sign: char| sign.is_ascii_digit()) => PermissionValue::Number,
        None => PermissionValue::Other,
    };
    !value.is_empty() && (PermissionHint::of(name, &[kind]).is_some() || answers_topic(name, &[kind], topics))
}
