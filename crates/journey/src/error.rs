//! Errors and warnings about documents, and the types that collect them during parsing and compilation.

use baton_model::diagnostic::DiagnosticCode;
use baton_model::format::DataFormat;
use baton_model::text_id::EventName;
use baton_rules::{HasReferences, ReferenceTarget, RuleError};

use std::fmt;
use std::sync::Arc;

use crate::document::DocumentKind;
use crate::publish::unknown_ids::missing_document_message;
use crate::references::{DocumentLocation, DocumentReferences};
use crate::text::node::YamlNode;
use crate::text::path::DocumentPath;
use crate::text::{SourcePosition, look_alikes};

/// An error or warning about a document, with its position.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub struct DocumentError {
    /// The name of the file.
    pub file: Arc<str>,
    /// The line and column in it.
    pub at: SourcePosition,
    /// The field, from the root of its document; empty for the document itself.
    pub path: DocumentPath,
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

/// Collects up to [`Self::MAX`] errors. If there are more, the first ones give the author enough to fix.
#[derive(Debug, Default)]
pub(crate) struct DocumentErrors {
    errors: Vec<DocumentError>,
    /// What the documents that were compiled so far refer to.
    pub(crate) references: DocumentReferences,
}

impl DocumentErrors {
    /// The maximum number of errors that are reported.
    pub(crate) const MAX: usize = 100;

    /// Records an error.
    pub(crate) fn push(&mut self, mut error: DocumentError) {
        if self.errors.len() < Self::MAX {
            // Source text that the message quotes may look correct, but contain a look-alike character.
            if let Some(advice) = look_alikes::advice(&error.message) {
                error.message = format!("{} ({advice})", error.message);
            }
            self.errors.push(error);
        }
    }

    /// Returns the number of errors.
    pub(crate) fn len(&self) -> usize {
        self.errors.len()
    }

    /// Returns `value` if there are no errors, and otherwise the errors sorted by file and position.
    pub(crate) fn finish<T>(mut self, value: T) -> Result<T, Vec<DocumentError>> {
        if self.errors.is_empty() {
            return Ok(value);
        }
        self.errors.sort();
        self.errors.dedup();
        Err(self.errors)
    }
}

/// Records the errors and references of one document by their field paths.
pub(crate) struct DocumentReporter<'a> {
    pub(crate) file: &'a Arc<str>,
    pub(crate) tree: &'a YamlNode,
    pub(crate) errors: &'a mut DocumentErrors,
}

impl DocumentReporter<'_> {
    /// Records an error about the value at `path`.
    pub(crate) fn add(&mut self, path: &DocumentPath, message: impl Into<String>) {
        self.add_coded(DiagnosticCode::InvalidValue, path, message);
    }

    pub(crate) fn add_coded(&mut self, code: DiagnosticCode, path: &DocumentPath, message: impl Into<String>) {
        let at = self.tree.locate(path);
        self.errors.push(DocumentError {
            code,
            file: self.file.clone(),
            at,
            path: path.clone(),
            message: message.into(),
        });
    }

    /// Records that the value at `path` refers to `referent`.
    pub(crate) fn add_reference(&mut self, path: &DocumentPath, referent: ReferenceTarget) {
        let text = |field| self.tree.get(field).and_then(YamlNode::as_str).unwrap_or_default();
        if let Some(kind) = DocumentKind::from_name(text("kind")) {
            self.errors.references.add(
                (kind, text("id").to_owned()),
                DocumentLocation { path: path.clone(), in_text: None },
                referent,
            );
        }
    }

    /// Lets a publish refuse `ignore_machines: false` below `path`, which stored documents can have.
    pub(crate) fn refuse_machines(&mut self, path: &DocumentPath) {
        let message = "opens and clicks by machines never count: remove this field".to_owned();
        self.add_reference(
            &path.field("ignore_machines"),
            ReferenceTarget::Refusal(DiagnosticCode::InvalidField, message),
        );
    }

    pub(crate) fn add_event_reference(&mut self, path: &DocumentPath, name: &EventName) {
        self.add_reference(path, ReferenceTarget::Event(name.to_string()));
    }

    /// Records a reference to a document, and an error unless `id` is among the `known` ids. Returns whether it is
    /// known.
    pub(crate) fn check_document_reference<'k>(
        &mut self,
        path: &DocumentPath,
        kind: DocumentKind,
        id: &str,
        known: impl Iterator<Item = &'k str> + Clone,
    ) -> bool {
        self.add_reference(path, ReferenceTarget::Document(kind, id.to_owned()));
        let exists = known.clone().any(|known| known == id);
        if !exists {
            self.add_coded(DiagnosticCode::UnknownDocument, path, missing_document_message(kind, id, known));
        }
        exists
    }

    /// Records the errors or the references from compiling the rule, expression or policy at `path`.
    pub(crate) fn record_result<T: HasReferences>(
        &mut self,
        path: &DocumentPath,
        result: Result<T, Vec<RuleError>>,
    ) -> Option<T> {
        match &result {
            Ok(compiled) => {
                for reference in compiled.references() {
                    self.add_reference(&path.join(&reference.path), reference.referent);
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

    /// Records that these fields below `path` need a data format, even if they have no value: a node that does not
    /// know a field rejects the document. For a new kind of document, name the field `kind`.
    pub(crate) fn require_format(&mut self, format: DataFormat, path: &DocumentPath, fields: &[&str]) {
        for path in fields.iter().map(|field| path.join(field)) {
            if self.tree.find(&path).is_some() {
                self.add_reference(&path, ReferenceTarget::Format(format));
            }
        }
    }
}
