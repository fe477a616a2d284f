//! Errors that are found when a rule is compiled.

use baton_model::diagnostic::DiagnosticCode;

use crate::reference::{ReferenceTarget, RuleReference};

/// A compile error in a rule, with its path.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{path}: {message}")]
pub struct RuleError {
    /// What kind of error it is.
    pub code: DiagnosticCode,
    /// The path within the rule, such as `all[1].did.where`. Empty for the rule itself.
    pub path: String,
    /// What is wrong and what to write instead.
    pub message: String,
}

/// Collects errors and references, and tracks the path that is being compiled.
#[derive(Debug, Default)]
pub(crate) struct RuleErrors {
    path: Vec<String>,
    errors: Vec<RuleError>,
    pub(crate) references: Vec<RuleReference>,
}

impl RuleErrors {
    /// Records an error at the current path.
    pub(crate) fn add(&mut self, message: impl Into<String>) {
        self.add_coded(DiagnosticCode::InvalidValue, message);
    }

    pub(crate) fn add_coded(&mut self, code: DiagnosticCode, message: impl Into<String>) {
        self.errors.push(RuleError { code, path: self.path.join("."), message: message.into() });
    }

    /// Records a reference at the current path.
    pub(crate) fn add_reference(&mut self, referent: ReferenceTarget) {
        self.references.push(RuleReference { path: self.path.join("."), referent });
    }

    /// Records a reference at a field below the current path.
    pub(crate) fn add_reference_at(&mut self, field: &str, referent: ReferenceTarget) {
        self.at(field, |errors| errors.add_reference(referent));
    }

    /// Runs `compile` with `step` appended to the current path.
    pub(crate) fn at<T>(&mut self, step: impl Into<String>, compile: impl FnOnce(&mut Self) -> T) -> T {
        self.path.push(step.into());
        let compiled = compile(self);
        self.path.pop();
        compiled
    }

    /// Returns the compiled value, or the errors if there are any.
    pub(crate) fn finish<T>(self, compiled: Option<T>) -> Result<T, Vec<RuleError>> {
        match compiled {
            Some(compiled) if self.errors.is_empty() => Ok(compiled),
            _ => Err(self.errors),
        }
    }
}
