//! Ids that were damaged on their way into a file. pandas stores a column of integers as floats once a cell is empty,
//! and writes `7001.0`.

use baton_model::number::fits_double;
use serde_json::Value;

use super::CellError;
use super::cell::trimmed;
use super::names::is_id_field;
use super::{ColumnMapping, RowData};

/// `"7001"` for the text `"7001.0"`, and `7001` for the number `7001.0`.
pub(super) fn integer(cell: &Value) -> Option<Value> {
    let number = cell.is_f64().then(|| cell.to_string());
    let (whole, fraction) = trimmed(number.as_deref().or(cell.as_str())?).split_once(['.', ','])?;
    let value = whole.parse::<i64>().ok().filter(|value| fits_double(*value))?;
    // `7.000` may be seven thousand.
    let is_grouped = fraction.len() == 3 && value.unsigned_abs() < 1_000;
    let is_zero = !fraction.is_empty() && fraction.bytes().all(|digit| digit == b'0');
    (is_zero && !is_grouped).then(|| if cell.is_f64() { value.into() } else { whole.into() })
}

/// Drops the fraction of each id of a row that is written as a float. `false` if there is none.
pub(super) fn make_integers(data: &mut RowData, columns: &[ColumnMapping]) -> bool {
    let mut is_changed = false;
    each_float(data, columns, &mut |_, cell, integer| (*cell, is_changed) = (integer, true));
    is_changed
}

/// Refuses a row with an id that is written as a float. A number is the same with and without its fraction.
pub(super) fn refuse_floats(data: &mut RowData, columns: &[ColumnMapping]) -> Result<(), CellError> {
    let mut first = None;
    each_float(data, columns, &mut |name, cell, _| {
        if let Some(text) = cell.as_str() {
            first.get_or_insert_with(|| CellError::FloatId { text: trimmed(text).to_owned(), column: name.to_owned() });
        }
    });
    first.map_or(Ok(()), Err)
}

/// A callback that gets the column or path of an id, its cell, and its [`integer`].
type FloatVisitor<'a> = dyn FnMut(&str, &mut Value, Value) + 'a;

/// Visits each id of a row that is written as a float, in JSON at any depth.
fn each_float(data: &mut RowData, columns: &[ColumnMapping], visit: &mut FloatVisitor<'_>) {
    match data {
        RowData::Cells(cells) => {
            for (mapping, cell) in columns.iter().zip(cells) {
                if let Some(integer) = integer(cell).filter(|_| mapping.holds_ids()) {
                    visit(&mapping.source, cell, integer);
                }
            }
        }
        RowData::Object(object) => {
            for (name, value) in object {
                each_float_in("", name, value, columns, visit);
            }
        }
    }
}

/// The same for the field `name`, whose path begins with `prefix`. Where it is mapped, the mapping says whether it is
/// an id.
fn each_float_in(prefix: &str, name: &str, value: &mut Value, columns: &[ColumnMapping], visit: &mut FloatVisitor<'_>) {
    match value {
        Value::Object(object) => {
            let prefix = format!("{prefix}{name}.");
            for (name, value) in object {
                each_float_in(&prefix, name, value, columns, visit);
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| each_float_in(prefix, name, item, columns, visit)),
        _ => {
            let Some(integer) = integer(value) else { return };
            let path = format!("{prefix}{name}");
            let mapped = columns.iter().filter(|mapping| mapping.source == path).map(ColumnMapping::holds_ids).max();
            if mapped.unwrap_or_else(|| is_id_field(name)) {
                visit(&path, value, integer);
            }
        }
    }
}

/// Refuses an id that lost characters in decoding, because different ids could become equal.
pub(super) fn check_decoded(id: &str) -> Result<(), CellError> {
    if id.contains(char::REPLACEMENT_CHARACTER) {
        return Err(CellError::UndecodableId { id: id.to_owned() });
    }
    Ok(())
}
