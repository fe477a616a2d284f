//! What each document names or needs, as its compilers have reported it.
//!
//! Deletion, "used by", warnings about names, and the checks of windows and data formats all read this table.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_model::diagnostic::DiagnosticCode;
pub use baton_rules::Referent;

use crate::document::{Document, DocumentKind};
use crate::error::DocumentError;
use crate::text::path::Path;

/// The kind and the id of a document.
pub type Name = (DocumentKind, String);

/// Reads `Kind/id`.
pub fn parse_name(text: &str) -> Option<Name> {
    let (kind, id) = text.split_once('/')?;
    Some((DocumentKind::from_name(kind)?, id.to_owned()))
}

/// A place in a document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Location {
    /// The field.
    pub path: Path,
    /// The line and the column within the field's text, both from 1.
    pub in_text: Option<(usize, usize)>,
}

impl Location {
    /// An error or a warning about this place.
    pub fn diagnostic(&self, document: &Document, code: DiagnosticCode, message: impl Into<String>) -> DocumentError {
        let of_field = document.diagnostic(code, &self.path, message);
        let exact =
            self.in_text.and_then(|(line, column)| document.place_in_text(&self.path.to_string(), line, column).ok());
        DocumentError { at: exact.unwrap_or(of_field.at), ..of_field }
    }
}

/// The references of a set of documents. Versions share those of their common documents.
#[derive(Debug, Clone, Default)]
pub struct References(BTreeMap<Name, Arc<Vec<(Location, Referent)>>>);

impl References {
    /// Notes one reference of a document.
    pub fn add(&mut self, user: Name, location: Location, referent: Referent) {
        Arc::make_mut(self.0.entry(user).or_default()).push((location, referent));
    }

    /// What a document refers to.
    pub fn of(&self, user: &Name) -> &[(Location, Referent)] {
        self.0.get(user).map_or(&[], |all| all)
    }

    /// The other documents that a document refers to.
    pub fn documents_of<'a>(&'a self, user: &'a Name) -> impl Iterator<Item = (&'a Location, Name)> {
        self.of(user).iter().filter_map(|(location, referent)| match referent {
            Referent::Document(kind, id) if (*kind, id) != (user.0, &user.1) => Some((location, (*kind, id.clone()))),
            _ => None,
        })
    }

    /// The same table in the other direction.
    pub fn users(&self) -> Users {
        let mut users = Users::default();
        for user in self.0.keys() {
            for (location, used) in self.documents_of(user) {
                users.0.entry(used).or_default().entry(user.clone()).or_insert_with(|| location.path.clone());
            }
        }
        users
    }

    pub(crate) fn remove(&mut self, user: &Name) {
        self.0.remove(user);
    }

    pub(crate) fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }
}

/// Which documents refer to each document.
#[derive(Debug, Default)]
pub struct Users(BTreeMap<Name, BTreeMap<Name, Path>>);

impl Users {
    /// The documents that refer to one, each with its first field that does.
    pub fn direct(&self, used: &Name) -> impl Iterator<Item = (&Name, &Path)> + use<'_> {
        self.0.get(used).into_iter().flatten()
    }

    /// A document and all that depend on it, also indirectly. The search ends at journeys, because their users read only
    /// who has been in them.
    pub fn closure(&self, used: &Name) -> BTreeSet<Name> {
        let mut found = BTreeSet::new();
        let mut open = vec![used];
        while let Some(name) = open.pop() {
            if found.insert(name.clone()) && name.0 != DocumentKind::Journey {
                open.extend(self.direct(name).map(|(user, _)| user));
            }
        }
        found
    }
}
