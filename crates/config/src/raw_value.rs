//! Configuration values before their types are known, with their origins.
//!
//! A scalar is kept as a string, because only its key determines its type: `0123` is a number for a numeric key, but
//! keeps all its digits as a password.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::sync::Arc;

use super::inline;

/// An untyped value and its origin. `Debug` omits the value, which may be a secret.
#[derive(Clone)]
pub(super) struct RawValue {
    pub(super) origin: ValueOrigin,
    pub(super) data: RawData,
}

/// The contents of a [`RawValue`].
#[derive(Clone)]
pub(super) enum RawData {
    /// Any scalar, including numbers and booleans.
    Text(String),
    List(Vec<RawValue>),
    Table(BTreeMap<String, RawValue>),
}

/// Where a value was written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ValueOrigin {
    /// In the configuration file.
    File {
        /// The file, as it was named.
        path: Arc<Path>,
        /// The line number, starting at 1.
        line: usize,
    },
    /// In a file that holds this secret alone.
    SecretFile {
        /// The file, as it was opened.
        path: Arc<Path>,
    },
    /// In the environment.
    Environment {
        /// The name of the variable.
        variable: Arc<str>,
    },
    /// On the command line.
    Flag,
    /// A built-in default.
    Default,
}

impl RawValue {
    /// Returns an empty table.
    pub(super) fn empty() -> Self {
        Self { origin: ValueOrigin::Default, data: RawData::Table(BTreeMap::new()) }
    }

    /// Converts a value that the program supplies. `null` counts as unset.
    pub(super) fn from_json(value: &serde_json::Value, origin: &ValueOrigin) -> Self {
        let data = match value {
            serde_json::Value::Object(fields) => {
                let fields = fields.iter().filter(|(_, value)| !value.is_null());
                RawData::Table(fields.map(|(name, value)| (name.clone(), Self::from_json(value, origin))).collect())
            }
            serde_json::Value::Array(items) => {
                RawData::List(items.iter().map(|item| Self::from_json(item, origin)).collect())
            }
            serde_json::Value::String(text) => RawData::Text(text.clone()),
            other => RawData::Text(other.to_string()),
        };
        Self { origin: origin.clone(), data }
    }

    /// Wraps this value in the tables of a dotted key such as `node.grpc`.
    pub(super) fn nested_under(self, key: &str) -> Self {
        key.rsplit('.').fold(self, |value, name| Self {
            origin: value.origin.clone(),
            data: RawData::Table(BTreeMap::from([(name.to_owned(), value)])),
        })
    }

    /// Applies a later layer. Tables are merged, and any other value is replaced.
    pub(super) fn merge(&mut self, mut overrides: Self) {
        if matches!(self.data, RawData::Table(_)) || matches!(overrides.data, RawData::Table(_)) {
            inline::expand_table(self);
            inline::expand_table(&mut overrides);
        }
        match (&mut self.data, overrides.data) {
            (RawData::Table(fields), RawData::Table(more)) => {
                for (name, value) in more {
                    let name = match_existing_name(fields, name);
                    match fields.get_mut(&name) {
                        Some(below) => below.merge(value),
                        None => drop(fields.insert(name, value)),
                    }
                }
            }
            (_, data) => *self = Self { origin: overrides.origin, data },
        }
    }

    /// Returns the value of a key such as `node.grpc`, or the value that contains it. `None` if it is unset. Names may
    /// contain dots.
    pub(super) fn find(&self, key: &str) -> Option<&Self> {
        let RawData::Table(fields) = &self.data else { return Some(self) };
        fields.iter().find_map(|(name, value)| match key.strip_prefix(name.as_str())? {
            "" => Some(value),
            rest => value.find(rest.strip_prefix('.')?),
        })
    }

    /// Its fields, if it is a table or a string that is written as one.
    pub(super) fn table(&mut self) -> Option<&mut BTreeMap<String, Self>> {
        inline::expand_table(self);
        if let RawData::Table(fields) = &mut self.data { Some(fields) } else { None }
    }

    /// Calls `action` for each table that may contain a key matching `pattern`, in which `*` matches any name. It gets
    /// the table's fields, the prefix of their full keys, and the last name of the pattern.
    pub(super) fn visit<E>(
        &mut self,
        prefix: &str,
        pattern: &str,
        action: &impl Fn(&mut BTreeMap<String, Self>, &str, &str) -> Result<(), E>,
    ) -> Result<(), E> {
        let Some(fields) = self.table() else { return Ok(()) };
        let Some((first, rest)) = pattern.split_once('.') else { return action(fields, prefix, pattern) };
        let mut matching = fields.iter_mut().filter(|(name, _)| first == "*" || name.as_str() == first);
        matching.try_for_each(|(name, inner)| inner.visit(&format!("{prefix}{name}."), rest, action))
    }

    /// Returns the keys of a table, and nothing for any other value.
    pub(super) fn names(&self) -> impl Iterator<Item = &String> {
        let fields = match &self.data {
            RawData::Table(fields) => Some(fields),
            RawData::Text(_) | RawData::List(_) => None,
        };
        fields.into_iter().flat_map(BTreeMap::keys)
    }
}

/// Returns the existing name that `name` refers to. Environment variables have no lower case or hyphens, so `CRM_MAIL`
/// matches the provider `CRM-mail`.
fn match_existing_name(fields: &BTreeMap<String, RawValue>, name: String) -> String {
    if fields.contains_key(&name) {
        return name;
    }
    let plain = |name: &str| name.to_lowercase().replace('-', "_");
    fields.keys().find(|known| plain(known) == plain(&name)).cloned().unwrap_or(name)
}

impl fmt::Debug for RawValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RawValue").field("origin", &self.origin).finish_non_exhaustive()
    }
}

impl fmt::Display for ValueOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File { path, line } => write!(f, "{}:{line}", path.display()),
            Self::SecretFile { path } => write!(f, "{}", path.display()),
            Self::Environment { variable } => f.write_str(variable),
            Self::Flag => f.write_str("on the command line"),
            Self::Default => f.write_str("by default"),
        }
    }
}
