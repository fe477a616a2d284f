//! What is wrong with documents, for the people who write them.

use baton_model::diagnostic::DiagnosticCode;
use baton_model::format::DataFormat;
use baton_model::text_id::EventName;
use baton_rules::{Referent, Referrer, RuleError};

use std::fmt;
use std::sync::Arc;

use crate::document::DocumentKind;
use crate::publish::known::absent;
use crate::references::{Location, References};
use crate::text::node::Node;
use crate::text::path::Path;
use crate::text::{Position, look_alikes};

/// One error or warning, with its place and what to write instead.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub struct DocumentError {
    /// The file, as it was named.
    pub file: Arc<str>,
    /// The line and column in it.
    pub at: Position,
    /// The field, from the root of its document; empty for the document itself.
    pub path: Path,
    /// What is wrong and what to write instead.
    pub message: String,
    /// What kind of error or warning it is.
    pub code: DiagnosticCode,
}

impl fmt::Display for DocumentError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: ", self.file, self.at)?;
        if !self.path.is_root() {
            write!(f, "{}: ", self.path)?;
        }
        f.write_str(&self.message)
    }
}

/// The faults found so far, at most [`Faults::MAX`]; a set with more is so wrong that the first ones say enough.
#[derive(Debug, Default)]
pub(crate) struct Faults {
    errors: Vec<DocumentError>,
    /// What the documents that were compiled so far refer to.
    pub(crate) references: References,
}

impl Faults {
    /// The most faults that are told.
    pub(crate) const MAX: usize = 100;

    /// Notes a fault.
    pub(crate) fn push(&mut self, mut error: DocumentError) {
        if self.errors.len() < Self::MAX {
            // What an error repeats may look right, and not be.
            if let Some(advice) = look_alikes::advice(&error.message) {
                error.message = format!("{} ({advice})", error.message);
            }
            self.errors.push(error);
        }
    }

    /// How many there are.
    pub(crate) fn len(&self) -> usize {
        self.errors.len()
    }

    /// `value`, if there is no fault; else all of them, by file and place.
    pub(crate) fn finish<T>(mut self, value: T) -> Result<T, Vec<DocumentError>> {
        if self.errors.is_empty() {
            return Ok(value);
        }
        self.errors.sort();
        self.errors.dedup();
        Err(self.errors)
    }
}

/// Notes the faults and references of one document by their paths.
pub(crate) struct Reporter<'a> {
    pub(crate) file: &'a Arc<str>,
    pub(crate) tree: &'a Node,
    pub(crate) faults: &'a mut Faults,
}

impl Reporter<'_> {
    /// Notes a fault of the value at `path`.
    pub(crate) fn add(&mut self, path: &Path, message: impl Into<String>) {
        self.add_coded(DiagnosticCode::InvalidValue, path, message);
    }

    pub(crate) fn add_coded(&mut self, code: DiagnosticCode, path: &Path, message: impl Into<String>) {
        let at = self.tree.locate(path);
        self.faults.push(DocumentError {
            code,
            file: self.file.clone(),
            at,
            path: path.clone(),
            message: message.into(),
        });
    }

    /// Notes something that the value at `path` uses.
    pub(crate) fn refer(&mut self, path: &Path, referent: Referent) {
        let text = |field| self.tree.get(field).and_then(Node::as_str).unwrap_or_default();
        if let Some(kind) = DocumentKind::from_name(text("kind")) {
            self.faults.references.add(
                (kind, text("id").to_owned()),
                Location { path: path.clone(), in_text: None },
                referent,
            );
        }
    }

    pub(crate) fn event(&mut self, path: &Path, name: &EventName) {
        self.refer(path, Referent::Event(name.to_string()));
    }

    /// Notes a reference to a document, and a fault unless it is one of the `known` ones. Returns whether it is.
    pub(crate) fn document<'k>(
        &mut self,
        path: &Path,
        kind: DocumentKind,
        id: &str,
        known: impl Iterator<Item = &'k str> + Clone,
    ) -> bool {
        self.refer(path, Referent::Document(kind, id.to_owned()));
        let exists = known.clone().any(|known| known == id);
        if !exists {
            self.add_coded(DiagnosticCode::UnknownDocument, path, absent(kind, id, known));
        }
        exists
    }

    /// Notes the faults or references of the rule, expression or policy at `path`.
    pub(crate) fn compiled<T: Referrer>(&mut self, path: &Path, result: Result<T, Vec<RuleError>>) -> Option<T> {
        match &result {
            Ok(compiled) => {
                for reference in compiled.references() {
                    self.refer(&path.join(&reference.path), reference.referent);
                }
            }
            Err(errors) => {
                for error in errors {
                    self.add_coded(error.code, &path.join(&error.path), &error.message);
                }
            }
        }
        result.ok()
    }

    /// Notes that these fields below `path` need a data format. Earlier releases reject them even without a value.
    pub(crate) fn require(&mut self, format: DataFormat, path: &Path, fields: &[&str]) {
        for path in fields.iter().map(|field| path.join(field)) {
            if self.tree.find(&path).is_some() {
                self.refer(&path, Referent::Format(format));
            }
        }
    }
}
