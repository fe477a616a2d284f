//! Ids that were damaged on their way into a file. pandas stores a column of integers as floats once a cell is empty, and writes `7001.0`.

use serde_json::Value;

use super::reading::trimmed;

/// From here on a float does not have every integer.
const EXACT_END: u64 = 1 << 53;

/// Whether a field of that name holds ids or phone numbers: `id`, `order_id`, `userId`, `phone`.
pub(super) fn is_name_of_id(name: &str) -> bool {
    let lower = name.to_ascii_lowercase();
    ["id", "phone"].contains(&lower.as_str()) || lower.ends_with("_id") || name.ends_with("Id") || name.ends_with("ID")
}

/// `7001` for the text or the number `7001.0`.
pub(super) fn integer(cell: &Value) -> Option<String> {
    let number = cell.is_f64().then(|| cell.to_string());
    let (whole, fraction) = trimmed(number.as_deref().or(cell.as_str())?).split_once(['.', ','])?;
    // `7.000` may be seven thousand.
    let is_exact = ["0", "00"].contains(&fraction) && whole.parse::<i64>().ok()?.unsigned_abs() < EXACT_END;
    is_exact.then(|| whole.to_owned())
}

/// Refuses an id of which decoding has lost characters, since different ids would become one.
pub(super) fn check_decoded(id: &str) -> Result<(), String> {
    if id.contains(char::REPLACEMENT_CHARACTER) {
        return Err(format!(
            "the id `{id}` has lost characters: name the right `--encoding`, or export the file again as UTF-8"
        ));
    }
    Ok(())
}
