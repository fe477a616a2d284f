//! Evaluating and explaining a rule share their code, which reports what it reads to a trace. A plain evaluation uses
//! [`NoopTrace`], which costs nothing.

use baton_model::explain::{OperandMismatch, RuleExplanation, RuleOperand};
use baton_model::text_id::MessageId;
use baton_model::value::Value;

use crate::outcome::RuleOutcome;

/// Receives the operands and events that an evaluation reads.
pub(crate) trait EvaluationTrace {
    /// Whether the trace records anything. If not, callers skip work that only serves the explanation.
    const IS_RECORDING: bool;

    /// Records a named operand. Only a recording trace calls `value`.
    fn operand(&mut self, name: &str, value: impl FnOnce() -> Value);

    /// Records that an operand is missing or mistyped. The operand may have been recorded before.
    fn mismatch(&mut self, name: &str, value: impl FnOnce() -> Value, mismatch: OperandMismatch);

    /// An event that contributed. Called from the newest to the oldest.
    fn event(&mut self, id: &MessageId);

    /// A part of the rule, evaluated by `evaluate` under a name.
    fn part(&mut self, name: impl FnOnce() -> String, evaluate: impl FnOnce(&mut Self) -> RuleOutcome) -> RuleOutcome;
}

/// Keeps nothing.
pub(crate) struct NoopTrace;

impl EvaluationTrace for NoopTrace {
    const IS_RECORDING: bool = false;

    fn operand(&mut self, _name: &str, _value: impl FnOnce() -> Value) {}

    fn mismatch(&mut self, _name: &str, _value: impl FnOnce() -> Value, _misfit: OperandMismatch) {}

    fn event(&mut self, _id: &MessageId) {}

    fn part(&mut self, _name: impl FnOnce() -> String, evaluate: impl FnOnce(&mut Self) -> RuleOutcome) -> RuleOutcome {
        evaluate(self)
    }
}

/// Builds the tree that is stored with decisions.
pub(crate) struct RecordingTrace {
    node: RuleExplanation,
}

impl RecordingTrace {
    /// The maximum number of operands recorded per node. A loop over a long list reads thousands, and the first ones
    /// are representative.
    const OPERANDS_MAX: usize = 32;
    /// The most bytes of an operand that is kept whole; of a longer one only its size is kept.
    const OPERAND_BYTES_MAX: usize = 256;

    /// The maximum length of a recorded rule name. An expression may be long, and its beginning identifies it.
    const NAME_CHARS_MAX: usize = 200;

    /// The explanation of a rule called `name` that `evaluate` evaluates.
    pub(crate) fn record(mut name: String, evaluate: impl FnOnce(&mut Self) -> RuleOutcome) -> RuleExplanation {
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

    /// Returns the named operand, and adds it if it is new. Returns `None` if there are too many.
    fn get_or_add_operand(&mut self, name: &str, value: impl FnOnce() -> Value) -> Option<&mut RuleOperand> {
        let operands = &mut self.node.operands;
        if let Some(position) = operands.iter().position(|known| known.name == name) {
            return operands.get_mut(position);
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

impl EvaluationTrace for RecordingTrace {
    const IS_RECORDING: bool = true;

    fn operand(&mut self, name: &str, value: impl FnOnce() -> Value) {
        self.get_or_add_operand(name, value);
    }

    fn mismatch(&mut self, name: &str, value: impl FnOnce() -> Value, mismatch: OperandMismatch) {
        if let Some(operand) = self.get_or_add_operand(name, value) {
            operand.misfit.get_or_insert(mismatch);
        }
    }

    fn event(&mut self, id: &MessageId) {
        if self.node.events.len() < RuleExplanation::EVENTS_MAX {
            self.node.events.push(id.clone());
        }
    }

    fn part(&mut self, name: impl FnOnce() -> String, evaluate: impl FnOnce(&mut Self) -> RuleOutcome) -> RuleOutcome {
        let part = Self::record(name(), evaluate);
        let outcome = RuleOutcome { value: part.value, next_flip: part.next_flip };
        self.node.parts.push(part);
        outcome
    }
}
