//! Configuration keys that have two names.
//!
//! Each layer is converted to the standard names before the layers are merged, so a later layer overrides an earlier
//! one whichever name it uses. Serialisation keeps the old names, because programs read `baton config dump`.

use super::error::NodeConfigError;
use super::raw_value::RawValue;

/// The table (`*` matches any name), the old name of a key in it, and its standard name.
pub(super) const ALIASES: [(&str, &str, &str); 3] = [
    ("cluster", "fallback_zone", "fallback_time_zone"),
    ("sources.connections.*", "authority", "ca"),
    ("tls", "authority", "ca"),
];

/// Replaces the old names in one layer with the standard ones. A layer may not use both names of a key.
pub(super) fn resolve(mut layer: RawValue) -> Result<RawValue, NodeConfigError> {
    for (table, old, standard) in ALIASES {
        layer.visit("", &format!("{table}.{old}"), &|fields, prefix, _| {
            let Some(value) = fields.remove(old) else { return Ok(()) };
            let origin = value.origin.clone();
            let Some(other) = fields.insert(standard.to_owned(), value) else { return Ok(()) };
            let message = format!("is an alias of `{standard}`, which is also set ({}): remove one", other.origin);
            Err(NodeConfigError::new(format!("{prefix}{old}"), message).with_origin(origin))
        })?;
    }
    Ok(layer)
}

/// The standard spelling of a serialised key, if it ends in an old name.
pub(super) fn standard_name(key: &str) -> Option<String> {
    ALIASES.into_iter().find_map(|(_, old, standard)| Some(format!("{}{standard}", key.strip_suffix(old)?)))
}
