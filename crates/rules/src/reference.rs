//! The references of a rule, with their paths. [`RuleReads`](crate::RuleReads) is the coarser summary that decisions
//! use.

use baton_model::diagnostic::DiagnosticCode;
use baton_model::document_kind::DocumentKind;
use baton_model::format::DataFormat;
use baton_model::send::MessageStatus;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{JourneyId, StepId};

/// One reference from a rule or expression.
#[derive(Debug, Clone, PartialEq)]
pub struct RuleReference {
    /// The field that uses it, such as `all[1].did.event`.
    pub path: String,
    /// What is used.
    pub referent: ReferenceTarget,
}

/// Something that a document names or needs.
#[derive(Debug, Clone, PartialEq)]
pub enum ReferenceTarget {
    /// Another document, by kind and id.
    Document(DocumentKind, String),
    /// The events of a name.
    Event(String),
    /// A top-level property of the event that the nearest enclosing map names.
    Property(String),
    /// A top-level trait.
    Trait(String),
    /// A variable of a message.
    Variable(String),
    /// The events of this period.
    EventWindow(CalendarSpan),
    /// The messages of this period.
    MessageWindow(CalendarSpan),
    /// Reports about messages.
    Reports {
        /// The journey whose messages count, if restricted.
        journey: Option<JourneyId>,
        /// The step whose messages count, if restricted.
        step: Option<StepId>,
        /// Any of these statuses counts.
        statuses: Vec<MessageStatus>,
    },
    /// A feature that nodes know from this data format on.
    Format(DataFormat),
    /// The total of the list in a variable of a message.
    SumOfVariable(String),
    /// A sum that a `digest` step keeps.
    DigestSum(String),
    /// Something in the text of a template that a publish refuses, with the reason.
    Refusal(DiagnosticCode, String),
}

/// A compiled rule or expression.
pub trait HasReferences {
    /// Returns the references, with paths relative to this rule or expression.
    fn references(&self) -> Vec<RuleReference>;
}
