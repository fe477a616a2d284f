//! Why a rule had the value it had: the rule as a tree with every operand that was seen.
//!
//! The same tree is stored with decisions and segment transitions and shown to whoever asks.

use std::fmt;

use jiff::Timestamp;

use crate::text_id::MessageId;
use crate::value::{Kind, Value};

/// One node of an evaluated rule.
#[derive(Debug, Clone, PartialEq)]
pub struct Explain {
    /// The rule as its author would recognise it, such as `did: Order Completed within 60d`.
    pub rule: String,
    /// What it came to.
    pub value: bool,
    /// What it looked at.
    pub operands: Vec<Operand>,
    /// The newest events that contributed, at most [`Explain::EVENTS_MAX`].
    pub events: Vec<MessageId>,
    /// When this part can change without new input.
    pub next_flip: Option<Timestamp>,
    /// The parts it was made of. A part that did not have to be looked at is not there.
    pub parts: Vec<Explain>,
}

/// Something a rule looked at.
#[derive(Debug, Clone, PartialEq)]
pub struct Operand {
    /// Its name, such as `customer.traits.plan`.
    pub name: String,
    /// Its value; null if it is missing.
    pub value: Value,
    /// Why the rule could do nothing with it.
    pub misfit: Option<Misfit>,
}

/// Why a rule can do nothing with an operand.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Misfit {
    /// There is none.
    Missing,
    /// It is of another kind than it is compared or computed with.
    Kind {
        /// The kind of its value.
        is: Kind,
        /// The kind that would do.
        meant: Kind,
    },
}

impl Explain {
    /// The most events named by one node: enough to recognise the cause, few enough to store with every decision.
    pub const EVENTS_MAX: usize = 10;

    /// A leaf with nothing but its value.
    pub fn leaf(rule: impl Into<String>, value: bool) -> Self {
        Self { rule: rule.into(), value, operands: Vec::new(), events: Vec::new(), next_flip: None, parts: Vec::new() }
    }
}

impl Operand {
    /// An operand that the rule could work with.
    pub fn new(name: impl Into<String>, value: impl Into<Value>) -> Self {
        Self { name: name.into(), value: value.into(), misfit: None }
    }

    /// What it is instead of what would do, to be read behind its name: `is the string "90000", not a number`.
    pub fn misfit_text(&self) -> Option<String> {
        let Misfit::Kind { is, meant } = self.misfit? else {
            return Some("is missing".to_owned());
        };
        Some(match (is, &self.value) {
            (Kind::Text, Value::String(_)) => format!("is the string {}, not {meant}", self.value),
            (Kind::Number, Value::Int(_) | Value::Double(_)) => format!("is the number {}, not {meant}", self.value),
            (Kind::Bool, Value::Bool(value)) => format!("is {value}, not {meant}"),
            _ => format!("is {is}, not {meant}"),
        })
    }
}

impl Misfit {
    /// What a misfit of that text is: the counterpart of its `Display`.
    pub fn named(text: &str) -> Option<Self> {
        if text == "missing" {
            return Some(Self::Missing);
        }
        let (is, meant) = text.split_once(", not ")?;
        Some(Self::Kind { is: Kind::from_stored_name(is)?, meant: Kind::from_stored_name(meant)? })
    }
}

/// The form that decision records store. It must not change; users read [`Operand::misfit_text`] instead.
impl fmt::Display for Misfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing => f.write_str("missing"),
            Self::Kind { is, meant } => write!(f, "{}, not {}", is.stored_name(), meant.stored_name()),
        }
    }
}
