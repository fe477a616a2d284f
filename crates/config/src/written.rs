//! What somebody wrote for a key, before its type is known, and where.
//!
//! A value is kept as its characters, because only its key says what they mean: `0123` is a number where one is wanted, and a password
//! with all its digits where a text is.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::sync::Arc;

use super::inline;

/// A value, and where it was written. It may be a secret, so it never prints.
#[derive(Clone)]
pub(super) struct Written {
    pub(super) place: Place,
    pub(super) data: Data,
}

/// What a value is made of.
#[derive(Clone)]
pub(super) enum Data {
    /// Characters; also those of a number or of a truth value.
    Text(String),
    List(Vec<Written>),
    Table(BTreeMap<String, Written>),
}

/// Where a value was written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Place {
    /// In the configuration file.
    File {
        /// The file, as it was named.
        path: Arc<Path>,
        /// From 1.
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
    /// Nowhere: the program has it from the start.
    Default,
}

impl Written {
    /// No key at all.
    pub(super) fn nothing() -> Self {
        Self { place: Place::Default, data: Data::Table(BTreeMap::new()) }
    }

    /// A value of the program itself; `null` is nothing.
    pub(super) fn from_json(value: &serde_json::Value, place: &Place) -> Self {
        let data = match value {
            serde_json::Value::Object(fields) => {
                let fields = fields.iter().filter(|(_, value)| !value.is_null());
                Data::Table(fields.map(|(name, value)| (name.clone(), Self::from_json(value, place))).collect())
            }
            serde_json::Value::Array(items) => {
                Data::List(items.iter().map(|item| Self::from_json(item, place)).collect())
            }
            serde_json::Value::String(text) => Data::Text(text.clone()),
            other => Data::Text(other.to_string()),
        };
        Self { place: place.clone(), data }
    }

    /// This value as that of a key such as `node.grpc`.
    pub(super) fn at(self, key: &str) -> Self {
        key.rsplit('.').fold(self, |value, name| Self {
            place: value.place.clone(),
            data: Data::Table(BTreeMap::from([(name.to_owned(), value)])),
        })
    }

    /// Takes what `over` says. Tables are merged, anything else is replaced.
    pub(super) fn lay_over(&mut self, mut over: Self) {
        if matches!(self.data, Data::Table(_)) || matches!(over.data, Data::Table(_)) {
            inline::open_table(self);
            inline::open_table(&mut over);
        }
        match (&mut self.data, over.data) {
            (Data::Table(fields), Data::Table(more)) => {
                for (name, value) in more {
                    let name = known_name(fields, name);
                    match fields.get_mut(&name) {
                        Some(below) => below.lay_over(value),
                        None => drop(fields.insert(name, value)),
                    }
                }
            }
            (_, data) => *self = Self { place: over.place, data },
        }
    }

    /// The value of a key such as `node.grpc`, or the one that holds it; `None` if nobody wrote it. Names may have dots.
    pub(super) fn find(&self, key: &str) -> Option<&Self> {
        let Data::Table(fields) = &self.data else { return Some(self) };
        fields.iter().find_map(|(name, value)| match key.strip_prefix(name.as_str())? {
            "" => Some(value),
            rest => value.find(rest.strip_prefix('.')?),
        })
    }

    /// Its fields, if it is a table or a string that is written as one.
    pub(super) fn table(&mut self) -> Option<&mut BTreeMap<String, Self>> {
        inline::open_table(self);
        if let Data::Table(fields) = &mut self.data { Some(fields) } else { None }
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

    /// The names of its keys; none if it is no table.
    pub(super) fn names(&self) -> impl Iterator<Item = &String> {
        let fields = match &self.data {
            Data::Table(fields) => Some(fields),
            Data::Text(_) | Data::List(_) => None,
        };
        fields.into_iter().flat_map(BTreeMap::keys)
    }
}

/// A variable of the environment has neither small letters nor hyphens: it means the provider `CRM-mail` with `CRM_MAIL`.
fn known_name(fields: &BTreeMap<String, Written>, name: String) -> String {
    if fields.contains_key(&name) {
        return name;
    }
    let plain = |name: &str| name.to_lowercase().replace('-', "_");
    fields.keys().find(|known| plain(known) == plain(&name)).cloned().unwrap_or(name)
}

impl fmt::Debug for Written {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Written").field("place", &self.place).finish_non_exhaustive()
    }
}

impl fmt::Display for Place {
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
