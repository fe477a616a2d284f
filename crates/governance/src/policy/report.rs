//! Collects errors and references while a policy is compiled.

use std::fmt::Display;

use baton_model::diagnostic::DiagnosticCode;
use baton_model::document_kind::DocumentKind;
use baton_rules::{HasReferences, ReferenceTarget, RuleError, RuleReference};

/// A policy's errors, and its references to the documents and events that it depends on. Each has the
/// path of its field.
#[derive(Default)]
pub(super) struct PolicyDiagnostics {
    pub errors: Vec<RuleError>,
    pub references: Vec<RuleReference>,
}

impl PolicyDiagnostics {
    pub fn error(&mut self, path: impl Into<String>, message: impl Into<String>) {
        self.errors.push(RuleError { code: DiagnosticCode::InvalidValue, path: path.into(), message: message.into() });
    }

    pub fn add_reference(&mut self, path: &str, referent: ReferenceTarget) {
        self.references.push(RuleReference { path: path.to_owned(), referent });
    }

    /// Records a reference to a document, and an error unless it `exists`.
    pub fn require_document(&mut self, path: &str, kind: DocumentKind, id: &impl Display, exists: bool) {
        self.add_reference(path, ReferenceTarget::Document(kind, id.to_string()));
        if !exists {
            let kind = kind.name().to_lowercase();
            let message = format!("unknown {kind} `{id}`: publish it in the same set, or correct the name");
            self.errors.push(RuleError { code: DiagnosticCode::UnknownDocument, path: path.to_owned(), message });
        }
    }

    /// Records the errors or references of the rule or expression at `path`, and returns it if it compiled.
    pub fn record_result<T: HasReferences>(&mut self, path: &str, result: Result<T, Vec<RuleError>>) -> Option<T> {
        let mut inner = Self::default();
        let compiled = result.map_err(|errors| inner.errors = errors).ok();
        inner.references.extend(compiled.iter().flat_map(T::references));
        self.merge(inner, |rest| if rest.is_empty() { path.to_owned() } else { format!("{path}.{rest}") });
        compiled
    }

    /// Adds the errors and references of a nested field, and rewrites their paths with `map_path`.
    pub fn merge(&mut self, inner: Self, map_path: impl Fn(&str) -> String) {
        self.errors.extend(inner.errors.into_iter().map(|error| RuleError { path: map_path(&error.path), ..error }));
        self.references.extend(inner.references.into_iter().map(|it| RuleReference { path: map_path(&it.path), ..it }));
    }
}
