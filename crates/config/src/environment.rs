//! The environment: `BATON__SECTION__KEY` is the key `section.key`.

use std::ffi::OsString;
use std::sync::Arc;

use super::inline;
use super::written::{Data, Place, Written};

/// What the names of the variables begin with, in any letter case.
const PREFIX: &str = "BATON__";

/// What variables say about the keys that are `heard`.
pub(super) fn read(variables: impl IntoIterator<Item = (OsString, OsString)>, heard: impl Fn(&str) -> bool) -> Written {
    let mut all = Written::nothing();
    for (variable, value) in variables {
        let variable = variable.to_string_lossy();
        let value = value.to_string_lossy();
        if let Some(key) = key(&variable).filter(|key| heard(key)) {
            let place = Place::Environment { variable: Arc::from(&*variable) };
            all.lay_over(Written { place, data: Data::Text(inline::text(&value)) }.at(&key));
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
