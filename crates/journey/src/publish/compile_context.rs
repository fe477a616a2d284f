//! The context for compiling one journey, with helpers for its rules, values and step targets.

use std::collections::BTreeMap;

use baton_model::text_id::{SegmentId, StepId};
use baton_model::value::Value;
use baton_rules::{Expression, Rule, RuleDocument, RuleSite};

use crate::binding::ValueBinding;
use crate::document::binding::BindingDocument;
use crate::document::journey::JourneyDocument;
use crate::document::{DocumentKind, WORD_BYTES_MAX};
use crate::error::DocumentReporter;
use crate::publish::ReferenceTargets;
use crate::publish::unknown_ids::unknown_id_message;
use crate::step::{StepIndex, StepTarget};
use crate::suggestions::closest_name;
use crate::text::path::DocumentPath;

/// The journey being compiled, the documents that it can refer to, and its error reporter.
pub(crate) struct CompileContext<'a> {
    pub(crate) shared: &'a ReferenceTargets<'a>,
    pub(crate) journey: &'a JourneyDocument,
    pub(crate) steps: BTreeMap<&'a StepId, StepIndex>,
    pub(crate) reporter: DocumentReporter<'a>,
}

/// Compilation failed, and the errors have already been reported.
#[derive(Debug)]
pub(crate) struct ReportedError;

impl<'a> CompileContext<'a> {
    /// Creates the context for a journey.
    pub(crate) fn new(
        shared: &'a ReferenceTargets<'a>,
        journey: &'a JourneyDocument,
        reporter: DocumentReporter<'a>,
    ) -> Self {
        let indices = (0..=u16::MAX).map(StepIndex);
        let steps = journey.steps.iter().map(|step| &step.id).zip(indices).collect();
        Self { shared, journey, steps, reporter }
    }

    /// Reports an error at `path`.
    pub(crate) fn error(&mut self, path: &DocumentPath, message: impl Into<String>) {
        self.reporter.add(path, message);
    }

    /// Returns the number of errors so far, across all documents.
    pub(crate) fn error_count(&self) -> usize {
        self.reporter.errors.len()
    }

    /// Compiles a rule. `site` determines which variables it can use.
    pub(crate) fn rule(&mut self, document: &RuleDocument, site: RuleSite, path: &DocumentPath) -> Option<Rule> {
        let compiled = Rule::compile(document, site, &self.shared.names);
        self.reporter.record_result(path, compiled)
    }

    /// Compiles a rule, if there is one.
    pub(crate) fn optional_rule(
        &mut self,
        document: Option<&RuleDocument>,
        site: RuleSite,
        path: &DocumentPath,
    ) -> Result<Option<Rule>, ReportedError> {
        document.map(|document| self.rule(document, site, path).ok_or(ReportedError)).transpose()
    }

    /// Compiles an expression. `site` determines which variables it can use.
    pub(crate) fn expression(&mut self, source: &str, site: RuleSite, path: &DocumentPath) -> Option<Expression> {
        let compiled = Expression::compile(source, site);
        self.reporter.record_result(path, compiled)
    }

    /// Compiles an expression, if there is one.
    pub(crate) fn optional_expression(
        &mut self,
        source: Option<&str>,
        site: RuleSite,
        path: &DocumentPath,
    ) -> Result<Option<Expression>, ReportedError> {
        source.map(|source| self.expression(source, site, path).ok_or(ReportedError)).transpose()
    }

    /// Compiles a map of literals and expressions.
    pub(crate) fn bindings(
        &mut self,
        documents: &BTreeMap<String, BindingDocument>,
        path: &DocumentPath,
    ) -> Option<BTreeMap<String, ValueBinding>> {
        let compiled: Vec<_> = documents
            .iter()
            .map(|(name, document)| self.binding(document, &path.field(name)).map(|binding| (name.clone(), binding)))
            .collect();
        compiled.into_iter().collect()
    }

    /// Compiles one literal or expression.
    pub(crate) fn binding(&mut self, document: &BindingDocument, path: &DocumentPath) -> Option<ValueBinding> {
        match document {
            BindingDocument::Literal(value) => Some(ValueBinding::Literal(value.clone())),
            BindingDocument::Expression(source) => match Expression::compile(source, RuleSite::STEP) {
                Ok(expression) => self.reporter.record_result(path, Ok(expression)).map(ValueBinding::Expression),
                Err(errors) => {
                    for error in errors {
                        let literal = Value::from(source.as_str());
                        let hint = format!("{} (for a literal string, write `{{value: {literal}}}`)", error.message);
                        self.error(&path.join(&error.path), hint);
                    }
                    None
                }
            },
        }
    }

    /// Resolves a step id, and reports an unknown one.
    pub(crate) fn target(&mut self, id: &StepId, path: &DocumentPath) -> StepTarget {
        if let Some(index) = self.steps.get(id) {
            return StepTarget::Step(*index);
        }
        let message = match closest_name(id.as_str(), &self.step_names()) {
            Some(meant) => format!("unknown step `{id}`: did you mean `{meant}`?"),
            None => format!("unknown step `{id}`: expected the id of a step in this journey"),
        };
        self.error(path, message);
        StepTarget::End
    }

    /// Resolves an optional step id, which defaults to `next`.
    pub(crate) fn target_or(&mut self, id: Option<&StepId>, next: StepTarget, path: &DocumentPath) -> StepTarget {
        id.map_or(next, |id| self.target(id, path))
    }

    /// The ids of the journey's steps.
    fn step_names(&self) -> Vec<&'a str> {
        self.steps.keys().map(|id| id.as_str()).collect()
    }

    /// Returns whether the segment exists, and reports an error if it does not.
    pub(crate) fn check_segment(&mut self, id: &SegmentId, path: &DocumentPath) -> bool {
        self.reporter.check_document_reference(
            path,
            DocumentKind::Segment,
            id.as_str(),
            self.shared.names.segments.iter().map(SegmentId::as_str),
        )
    }

    /// Reports that `id` is not among the `known` ids.
    pub(crate) fn report_unknown<'k>(
        &mut self,
        path: &DocumentPath,
        what: &str,
        id: &str,
        known: impl IntoIterator<Item = &'k str>,
    ) {
        self.error(path, unknown_id_message(what, id, known));
    }

    /// Reports a list that is empty or too long. `what` names its items, in the plural.
    pub(crate) fn check_len(&mut self, path: &DocumentPath, len: usize, what: &str, len_max: usize) {
        if len == 0 {
            self.error(path, format!("no {what} are specified: add at least one"));
        }
        self.check_at_most(path, len, what, len_max);
    }

    /// Reports a list that is too long.
    pub(crate) fn check_at_most(&mut self, path: &DocumentPath, len: usize, what: &str, len_max: usize) {
        if len > len_max {
            self.error(path, format!("too many {what}: found {len}, but the limit is {len_max}"));
        }
    }

    /// Reports a name that is empty, or too long to be copied into every record.
    pub(crate) fn check_word(&mut self, path: &DocumentPath, word: &str) {
        if word.trim().is_empty() {
            self.error(path, "the value must not be empty");
        } else if word.len() > WORD_BYTES_MAX {
            self.error(path, format!("the value has {} bytes, but the limit is {WORD_BYTES_MAX}", word.len()));
        }
    }
}
