//! The table of what each document refers to, as recorded during compilation.
//!
//! Deletion, "used by", warnings about names, and the checks of windows and data formats all read this table.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_model::diagnostic::DiagnosticCode;
pub use baton_rules::ReferenceTarget;

use crate::document::{Document, DocumentKind};
use crate::error::DocumentError;
use crate::text::path::DocumentPath;

/// The kind and the id of a document.
pub type DocumentKey = (DocumentKind, String);

/// Reads `Kind/id`.
pub fn parse_document_key(text: &str) -> Option<DocumentKey> {
    let (kind, id) = text.split_once('/')?;
    Some((DocumentKind::from_name(kind)?, id.to_owned()))
}

/// A field of a document, and optionally a position within its string.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DocumentLocation {
    /// The field.
    pub path: DocumentPath,
    /// The line and the column within the field's text, both from 1.
    pub in_text: Option<(usize, usize)>,
}

impl DocumentLocation {
    /// Creates an error or a warning at this location.
    pub fn diagnostic(&self, document: &Document, code: DiagnosticCode, message: impl Into<String>) -> DocumentError {
        let of_field = document.diagnostic(code, &self.path, message);
        let exact = self
            .in_text
            .and_then(|(line, column)| document.position_in_file(&self.path.to_string(), line, column).ok());
        DocumentError { at: exact.unwrap_or(of_field.at), ..of_field }
    }
}

/// The references of a set of documents. Versions share those of their common documents.
#[derive(Debug, Clone, Default)]
pub struct DocumentReferences(BTreeMap<DocumentKey, Arc<Vec<(DocumentLocation, ReferenceTarget)>>>);

impl DocumentReferences {
    /// Records one reference of a document.
    pub fn add(&mut self, referrer: DocumentKey, location: DocumentLocation, referent: ReferenceTarget) {
        Arc::make_mut(self.0.entry(referrer).or_default()).push((location, referent));
    }

    /// Returns the references that a document contains.
    pub fn for_document(&self, referrer: &DocumentKey) -> &[(DocumentLocation, ReferenceTarget)] {
        self.0.get(referrer).map_or(&[], |all| all)
    }

    /// The other documents that a document refers to.
    pub fn referenced_documents<'a>(
        &'a self,
        referrer: &'a DocumentKey,
    ) -> impl Iterator<Item = (&'a DocumentLocation, DocumentKey)> {
        self.for_document(referrer).iter().filter_map(|(location, referent)| match referent {
            ReferenceTarget::Document(kind, id) if (*kind, id) != (referrer.0, &referrer.1) => {
                Some((location, (*kind, id.clone())))
            }
            _ => None,
        })
    }

    /// Returns the inverse table, which maps each document to those that refer to it.
    pub fn dependents(&self) -> DocumentDependents {
        let mut users = DocumentDependents::default();
        for referrer in self.0.keys() {
            for (location, used) in self.referenced_documents(referrer) {
                users.0.entry(used).or_default().entry(referrer.clone()).or_insert_with(|| location.path.clone());
            }
        }
        users
    }

    pub(crate) fn remove(&mut self, referrer: &DocumentKey) {
        self.0.remove(referrer);
    }

    pub(crate) fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }
}

/// Which documents refer to each document.
#[derive(Debug, Default)]
pub struct DocumentDependents(BTreeMap<DocumentKey, BTreeMap<DocumentKey, DocumentPath>>);

impl DocumentDependents {
    /// The documents that refer to one, each with its first field that does.
    pub fn direct(&self, used: &DocumentKey) -> impl Iterator<Item = (&DocumentKey, &DocumentPath)> + use<'_> {
        self.0.get(used).into_iter().flatten()
    }

    /// Returns a document and its transitive dependents. The search stops at journeys, because their dependents read
    /// only which customers have been enrolled.
    pub fn closure(&self, used: &DocumentKey) -> BTreeSet<DocumentKey> {
        let mut found = BTreeSet::new();
        let mut open = vec![used];
        while let Some(name) = open.pop() {
            if found.insert(name.clone()) && name.0 != DocumentKind::Journey {
                open.extend(self.direct(name).map(|(referrer, _)| referrer));
            }
        }
        found
    }
}
