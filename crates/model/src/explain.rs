//! Explanations of rule results: the rule as a tree, with every operand that its evaluation read.
//!
//! The same tree is stored with decisions and changes of segment membership, and shown to users.

use std::fmt;

use jiff::Timestamp;

use crate::text_id::MessageId;
use crate::value::{Value, ValueKind};

/// One node of an evaluated rule.
#[derive(Debug, Clone, PartialEq)]
pub struct RuleExplanation {
    /// The rule as its author would recognise it, such as `did: Order Completed within 60d`.
    pub rule: String,
    /// The result of this node.
    pub value: bool,
    /// The values that this node read.
    pub operands: Vec<RuleOperand>,
    /// The newest events that contributed, at most [`Self::EVENTS_MAX`].
    pub events: Vec<MessageId>,
    /// When the passing of time alone can next change the result.
    pub next_flip: Option<Timestamp>,
    /// The sub-rules, without those that short-circuit evaluation skipped.
    pub parts: Vec<RuleExplanation>,
}

/// A value that a rule read.
#[derive(Debug, Clone, PartialEq)]
pub struct RuleOperand {
    /// Its name, such as `customer.traits.plan`.
    pub name: String,
    /// Its value; null if it is missing.
    pub value: Value,
    /// Why the rule could not use the value, if it could not.
    pub misfit: Option<OperandMismatch>,
}

/// Why a rule cannot use an operand.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OperandMismatch {
    /// The operand has no value.
    Missing,
    /// The operand has the wrong type for the comparison or computation.
    Kind {
        /// The actual type.
        is: ValueKind,
        /// The expected type.
        meant: ValueKind,
    },
}

impl RuleExplanation {
    /// The most events named by one node: enough to recognise the cause, few enough to store with every decision.
    pub const EVENTS_MAX: usize = 10;

    /// Creates a node without operands or sub-rules.
    pub fn leaf(rule: impl Into<String>, value: bool) -> Self {
        Self { rule: rule.into(), value, operands: Vec::new(), events: Vec::new(), next_flip: None, parts: Vec::new() }
    }
}

impl RuleOperand {
    /// Creates an operand without a mismatch.
    pub fn new(name: impl Into<String>, value: impl Into<Value>) -> Self {
        Self { name: name.into(), value: value.into(), misfit: None }
    }

    /// Describes the mismatch in a phrase that follows the operand's name: `is the string "90000", not a number`.
    pub fn describe_mismatch(&self) -> Option<String> {
        let OperandMismatch::Kind { is, meant } = self.misfit? else {
            return Some("is missing".to_owned());
        };
        Some(match (is, &self.value) {
            (ValueKind::Text, Value::String(_)) => format!("is the string {}, not {meant}", self.value),
            (ValueKind::Number, Value::Int(_) | Value::Double(_)) => {
                format!("is the number {}, not {meant}", self.value)
            }
            (ValueKind::Bool, Value::Bool(value)) => format!("is {value}, not {meant}"),
            _ => format!("is {is}, not {meant}"),
        })
    }
}

impl OperandMismatch {
    /// Parses the output of `Display`.
    pub fn from_stored(text: &str) -> Option<Self> {
        if text == "missing" {
            return Some(Self::Missing);
        }
        let (is, meant) = text.split_once(", not ")?;
        Some(Self::Kind { is: ValueKind::from_stored_name(is)?, meant: ValueKind::from_stored_name(meant)? })
    }
}

/// The form that decision records store. It must not change; users read [`RuleOperand::describe_mismatch`] instead.
impl fmt::Display for OperandMismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing => f.write_str("missing"),
            Self::Kind { is, meant } => write!(f, "{}, not {}", is.stored_name(), meant.stored_name()),
        }
    }
}
