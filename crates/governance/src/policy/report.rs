//! The errors and references that compiling a policy finds.

use std::fmt::Display;

use baton_model::diagnostic::DiagnosticCode;
use baton_model::document_kind::DocumentKind;
use baton_rules::{Reference, Referent, Referrer, RuleError};

#[derive(Default)]
pub(super) struct Report {
    pub errors: Vec<RuleError>,
    pub references: Vec<Reference>,
}

impl Report {
    pub fn error(&mut self, path: impl Into<String>, message: impl Into<String>) {
        self.errors.push(RuleError { code: DiagnosticCode::InvalidValue, path: path.into(), message: message.into() });
    }

    pub fn refer(&mut self, path: &str, referent: Referent) {
        self.references.push(Reference { path: path.to_owned(), referent });
    }

    /// Notes a reference to a document, which must exist.
    pub fn document(&mut self, path: &str, kind: DocumentKind, id: &impl Display, exists: bool) {
        self.refer(path, Referent::Document(kind, id.to_string()));
        if !exists {
            let kind = kind.name().to_lowercase();
            let message = format!("unknown {kind} `{id}`: publish it in the same set, or correct the name");
            self.errors.push(RuleError { code: DiagnosticCode::UnknownDocument, path: path.to_owned(), message });
        }
    }

    /// Notes the errors or references of the rule or expression at `path`.
    pub fn compiled<T: Referrer>(&mut self, path: &str, result: Result<T, Vec<RuleError>>) -> Option<T> {
        let mut inner = Self::default();
        let compiled = result.map_err(|errors| inner.errors = errors).ok();
        inner.references.extend(compiled.iter().flat_map(T::references));
        self.absorb(inner, |rest| if rest.is_empty() { path.to_owned() } else { format!("{path}.{rest}") });
        compiled
    }

    /// Adds another report, whose paths `outer` translates.
    pub fn absorb(&mut self, inner: Self, outer: impl Fn(&str) -> String) {
        self.errors.extend(inner.errors.into_iter().map(|error| RuleError { path: outer(&error.path), ..error }));
        self.references.extend(inner.references.into_iter().map(|it| Reference { path: outer(&it.path), ..it }));
    }
}
