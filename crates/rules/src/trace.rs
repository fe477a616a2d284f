//! Evaluating and explaining are one walk: the walk reports what it sees to a trace, and the trace of an evaluation that
//! nobody asks about is [`Silent`] and costs nothing.

use baton_model::explain::{OperandMismatch, RuleExplanation, RuleOperand};
use baton_model::text_id::MessageId;
use baton_model::value::Value;

use crate::outcome::Outcome;

/// Takes note of what an evaluation sees.
pub(crate) trait Trace {
    /// Whether it keeps anything. What is looked at for the trace alone is not looked at without one.
    const KEEPS: bool;

    /// An operand by name. `value` is only computed by a trace that keeps it.
    fn operand(&mut self, name: &str, value: impl FnOnce() -> Value);

    /// An operand, seen already or not, with which the rule can do nothing.
    fn misfit(&mut self, name: &str, value: impl FnOnce() -> Value, misfit: OperandMismatch);

    /// An event that contributed. Called from the newest to the oldest.
    fn event(&mut self, id: &MessageId);

    /// A part of the rule, evaluated by `evaluate` under a name.
    fn part(&mut self, name: impl FnOnce() -> String, evaluate: impl FnOnce(&mut Self) -> Outcome) -> Outcome;
}

/// Keeps nothing.
pub(crate) struct Silent;

impl Trace for Silent {
    const KEEPS: bool = false;

    fn operand(&mut self, _name: &str, _value: impl FnOnce() -> Value) {}

    fn misfit(&mut self, _name: &str, _value: impl FnOnce() -> Value, _misfit: OperandMismatch) {}

    fn event(&mut self, _id: &MessageId) {}

    fn part(&mut self, _name: impl FnOnce() -> String, evaluate: impl FnOnce(&mut Self) -> Outcome) -> Outcome {
        evaluate(self)
    }
}

/// Builds the tree that is stored with decisions.
pub(crate) struct Recording {
    node: RuleExplanation,
}

impl Recording {
    /// The most operands kept of one node: a loop over a long list sees thousands, and the first ones tell what it is.
    const OPERANDS_MAX: usize = 32;
    /// The most bytes of an operand that is kept whole; of a longer one only its size is kept.
    const OPERAND_BYTES_MAX: usize = 256;

    /// The most characters kept of a rule's name: an expression may be long, and its beginning tells which one it is.
    const NAME_CHARS_MAX: usize = 200;

    /// The explanation of a rule called `name` that `evaluate` evaluates.
    pub(crate) fn record(mut name: String, evaluate: impl FnOnce(&mut Self) -> Outcome) -> RuleExplanation {
        if let Some((end, _)) = name.char_indices().nth(Self::NAME_CHARS_MAX) {
            name.truncate(end);
            name.push('…');
        }
        let mut recording = Self { node: RuleExplanation::leaf(name, false) };
        let outcome = evaluate(&mut recording);
        recording.node.value = outcome.value;
        recording.node.next_flip = outcome.next_flip;
        recording.node
    }

    /// The operand of that name; `None` if there are too many.
    fn seen(&mut self, name: &str, value: impl FnOnce() -> Value) -> Option<&mut RuleOperand> {
        let operands = &mut self.node.operands;
        if let Some(place) = operands.iter().position(|known| known.name == name) {
            return operands.get_mut(place);
        }
        if operands.len() >= Self::OPERANDS_MAX {
            return None;
        }
        let value = value();
        let weight = value.weight();
        let shown = if weight > Self::OPERAND_BYTES_MAX { Value::String(format!("({weight} bytes)")) } else { value };
        operands.push(RuleOperand::new(name, shown));
        operands.last_mut()
    }
}

impl Trace for Recording {
    const KEEPS: bool = true;

    fn operand(&mut self, name: &str, value: impl FnOnce() -> Value) {
        self.seen(name, value);
    }

    fn misfit(&mut self, name: &str, value: impl FnOnce() -> Value, misfit: OperandMismatch) {
        if let Some(operand) = self.seen(name, value) {
            operand.misfit.get_or_insert(misfit);
        }
    }

    fn event(&mut self, id: &MessageId) {
        if self.node.events.len() < RuleExplanation::EVENTS_MAX {
            self.node.events.push(id.clone());
        }
    }

    fn part(&mut self, name: impl FnOnce() -> String, evaluate: impl FnOnce(&mut Self) -> Outcome) -> Outcome {
        let part = Self::record(name(), evaluate);
        let outcome = Outcome { value: part.value, next_flip: part.next_flip };
        self.node.parts.push(part);
        outcome
    }
}
