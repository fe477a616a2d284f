//! The `suppress_while` and `require_before` policy checks, which block marketing messages depending on a rule.

use baton_model::span::CalendarSpan;
use baton_rules::{Rule, RuleDocument};
use serde::Deserialize;

use super::exempt::Exempt;
use crate::message::RefusalAction;

/// Blocks marketing messages while a rule is true, for example while a support ticket is open.
#[derive(Debug, Clone, PartialEq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "SuppressWhile")]
pub struct SuppressWhileDocument {
    /// The rule that blocks messages while it is true.
    pub(crate) when: RuleDocument,
    /// Messages that this check does not apply to.
    #[serde(default)]
    pub(crate) exempt: Exempt,
    /// What happens to a blocked message. Defaults to its step's `on_suppressed`.
    #[serde(default)]
    pub(crate) action: Option<RefusalAction>,
    /// How long messages stay blocked after the rule was last true. Only one check in a policy can set it.
    #[serde(default)]
    pub(crate) resume: Option<CalendarSpan>,
}

/// Blocks marketing messages unless a rule is true, for example until the first order.
#[derive(Debug, Clone, PartialEq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "RequireBefore")]
pub struct RequireBeforeDocument {
    /// The rule that must be true for messages to be sent.
    pub(crate) rule: RuleDocument,
    /// Messages that this check does not apply to.
    #[serde(default)]
    pub(crate) exempt: Exempt,
    /// What happens to a blocked message. Defaults to its step's `on_suppressed`.
    #[serde(default)]
    pub(crate) action: Option<RefusalAction>,
}

impl RequireBeforeDocument {
    /// Returns the equivalent `suppress_while` check, which has the negated rule.
    pub(crate) fn to_suppress_while(&self) -> SuppressWhileDocument {
        let Self { rule, exempt, action } = self.clone();
        SuppressWhileDocument { when: RuleDocument::Not(Box::new(rule)), exempt, action, resume: None }
    }
}

/// Which of the two checks the author wrote.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SuppressionCheckKind {
    SuppressWhile,
    RequireBefore,
}

impl SuppressionCheckKind {
    /// Returns the check's name in documents and decision records.
    pub fn name(self) -> &'static str {
        match self {
            Self::SuppressWhile => "suppress_while",
            Self::RequireBefore => "require_before",
        }
    }
}

/// A compiled `suppress_while` or `require_before` check. The fields have the same meaning as in
/// [`SuppressWhileDocument`].
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct SuppressWhile {
    pub kind: SuppressionCheckKind,
    pub when: Rule,
    pub exempt: Exempt,
    pub action: Option<RefusalAction>,
    pub resume: Option<CalendarSpan>,
}
