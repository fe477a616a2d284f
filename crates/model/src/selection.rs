//! A selection of the fields of an object, at any depth.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::value::{Fields, Value};

/// Which fields of an object are selected. A value that is not an object is selected whole or not at all.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FieldSelection {
    /// All fields.
    All,
    /// The named fields, each with a selection of its own fields.
    Only(BTreeMap<Arc<str>, FieldSelection>),
}

static NOTHING: FieldSelection = FieldSelection::Only(BTreeMap::new());

impl Default for FieldSelection {
    fn default() -> Self {
        NOTHING.clone()
    }
}

impl FieldSelection {
    /// Also selects the whole value at `path`.
    pub fn add<'p>(&mut self, path: impl IntoIterator<Item = &'p str>) {
        let mut selection = self;
        for name in path {
            let Self::Only(fields) = selection else { return };
            selection = fields.entry(name.into()).or_default();
        }
        *selection = Self::All;
    }

    /// Also selects what `other` selects.
    pub fn merge(&mut self, other: &Self) {
        match (&mut *self, other) {
            (Self::Only(fields), Self::Only(others)) => {
                for (name, other) in others {
                    fields.entry(Arc::clone(name)).or_default().merge(other);
                }
            }
            _ => *self = Self::All,
        }
    }

    /// Returns the selection within the field `name`.
    pub fn field(&self, name: &str) -> &Self {
        match self {
            Self::All => self,
            Self::Only(fields) => fields.get(name).unwrap_or(&NOTHING),
        }
    }

    /// Returns a copy of the selected fields.
    pub fn apply(&self, fields: &Fields) -> Fields {
        let Self::Only(selected) = self else { return fields.clone() };
        let copy = |(name, inner): (&Arc<str>, &Self)| {
            let value = match fields.get(&**name)? {
                Value::Map(fields) => Value::Map(inner.apply(fields)),
                value => value.clone(),
            };
            Some((name.to_string(), value))
        };
        selected.iter().filter_map(copy).collect()
    }
}
