//! `suppress_while`: messages keep silent while a rule holds, such as an open ticket, and a cool-down after it. `require_before`:
//! they keep silent until one holds, such as a first order.

use baton_model::span::CalendarSpan;
use baton_rules::{Rule, RuleDocument};
use serde::Deserialize;

use super::exempt::Exempt;
use crate::message::OnRefusal;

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
    pub(crate) action: Option<OnRefusal>,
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
    pub(crate) action: Option<OnRefusal>,
}

impl RequireBeforeDocument {
    /// Silence while the rule does not hold.
    pub(crate) fn as_suppression(&self) -> SuppressWhileDocument {
        let Self { rule, exempt, action } = self.clone();
        SuppressWhileDocument { when: RuleDocument::Not(Box::new(rule)), exempt, action, resume: None }
    }
}

/// Which of the two a suppression is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Silence {
    /// `suppress_while`.
    While,
    /// `require_before`.
    Before,
}

impl Silence {
    /// The name of the check.
    pub fn name(self) -> &'static str {
        match self {
            Self::While => "suppress_while",
            Self::Before => "require_before",
        }
    }
}

/// A suppression.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct SuppressWhile {
    pub silence: Silence,
    pub when: Rule,
    pub exempt: Exempt,
    pub action: Option<OnRefusal>,
    pub resume: Option<CalendarSpan>,
}
