//! The environment: `BATON__SECTION__KEY` is the key `section.key`.

use std::ffi::OsString;
use std::sync::Arc;

use super::inline;
use super::raw_value::{RawData, RawValue, ValueOrigin};

/// The prefix of the variables' names, ignoring case.
const PREFIX: &str = "BATON__";

/// Reads the variables whose keys the filter accepts.
pub(super) fn read(
    variables: impl IntoIterator<Item = (OsString, OsString)>,
    accepts_key: impl Fn(&str) -> bool,
) -> RawValue {
    let mut all = RawValue::empty();
    for (variable, value) in variables {
        let variable = variable.to_string_lossy();
        let value = value.to_string_lossy();
        if let Some(key) = key(&variable).filter(|key| accepts_key(key)) {
            let origin = ValueOrigin::Environment { variable: Arc::from(&*variable) };
            all.merge(RawValue { origin, data: RawData::Text(inline::unquote(&value)) }.nested_under(&key));
        }
    }
    all
}

/// The key that a variable sets, if it sets one.
fn key(variable: &str) -> Option<String> {
    let prefix = variable.get(..PREFIX.len())?;
    let key = variable[prefix.len()..].replace("__", ".").to_ascii_lowercase();
    (prefix.eq_ignore_ascii_case(PREFIX) && key.split('.').all(|name| !name.is_empty())).then_some(key)
}
