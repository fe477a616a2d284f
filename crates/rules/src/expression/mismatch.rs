//! Records missing and mistyped operands, so that an explanation can show their actual and expected types. An
//! evaluation without an explanation skips this work.

use baton_model::explain::OperandMismatch;
use baton_model::value::{EncodedFields, Value};

use super::datum::Datum;
use super::evaluate::ExpressionEvaluator;
use super::kind::ValueKind;
use super::node::ExpressionNode;
use super::operator::BinaryOperator;
use super::path::{PathRoot, VariablePath};
use crate::trace::EvaluationTrace;

/// Records a node's value unless it has the expected type. Only paths are recorded, because other nodes have no name.
pub(super) fn trace_mismatch<T: EvaluationTrace>(
    trace: &mut T,
    node: &ExpressionNode,
    datum: &Datum<'_>,
    expected: ValueKind,
) {
    if T::IS_RECORDING
        && let ExpressionNode::Path(path) = node
        && datum.kind() != expected
        && !(expected == ValueKind::Instant && datum.instant().is_some())
    {
        let mismatch = OperandMismatch::Kind { is: datum.kind(), meant: expected };
        trace.mismatch(&path.text, || datum.clone().into_value(), mismatch);
    }
}

impl<T: EvaluationTrace> ExpressionEvaluator<'_, '_, T> {
    /// Calls [`trace_mismatch`] with the trace of this evaluation.
    pub(super) fn record_mismatch(&mut self, node: &ExpressionNode, datum: &Datum<'_>, expected: ValueKind) {
        trace_mismatch(self.trace, node, datum, expected);
    }

    /// Records the operands of a binary operator whose types do not match.
    pub(super) fn record_operand_mismatches(
        &mut self,
        operator: BinaryOperator,
        left: (&ExpressionNode, &Datum<'_>),
        right: (&ExpressionNode, &Datum<'_>),
    ) {
        if !T::IS_RECORDING {
            return;
        }
        match operator {
            BinaryOperator::In => self.record_membership_mismatch(left, right),
            BinaryOperator::Multiply | BinaryOperator::Divide | BinaryOperator::Remainder => {
                self.record_mismatch(left.0, left.1, ValueKind::Number);
                self.record_mismatch(right.0, right.1, ValueKind::Number);
            }
            _ => {
                self.record_side_mismatch(operator, left, right.1.kind());
                self.record_side_mismatch(operator, right, left.1.kind());
            }
        }
    }

    /// Records an operand whose type differs from `other`, unless that is null. Customer data never has the type of an
    /// instant or a duration, so an operand of those types is never the one to blame.
    fn record_side_mismatch(
        &mut self,
        operator: BinaryOperator,
        side: (&ExpressionNode, &Datum<'_>),
        other: ValueKind,
    ) {
        let is_time = |kind| matches!(kind, ValueKind::Instant | ValueKind::Duration);
        let computes = matches!(operator, BinaryOperator::Add | BinaryOperator::Subtract);
        if other != ValueKind::Null && !is_time(side.1.kind()) && !(computes && is_time(other)) {
            self.record_mismatch(side.0, side.1, other);
        }
    }

    /// For `in`, records a right operand that is not a collection, or a left operand whose type matches none of the
    /// items.
    fn record_membership_mismatch(&mut self, item: (&ExpressionNode, &Datum<'_>), list: (&ExpressionNode, &Datum<'_>)) {
        match list.1.value() {
            Some(Value::List(items)) => {
                if let Some(first) = items.first()
                    && items.iter().all(|other| other.kind() != item.1.kind())
                {
                    self.record_mismatch(item.0, item.1, first.kind());
                }
            }
            Some(Value::Map(_)) => self.record_mismatch(item.0, item.1, ValueKind::Text),
            _ => self.record_mismatch(list.0, list.1, ValueKind::List),
        }
    }

    /// Records a missing path. Also records a name that was probably meant: one that extends the path's first field
    /// with punctuation, such as `utm.source` when `utm` is missing.
    pub(super) fn record_missing(&mut self, path: &VariablePath) {
        if !T::IS_RECORDING {
            return;
        }
        self.trace.mismatch(&path.text, || Value::Null, OperandMismatch::Missing);
        let Some(first) = path.fields.first() else {
            return;
        };
        let from_encoded = |object: &EncodedFields| {
            let name = similar_name(object.names(), first)?;
            Some((name.to_owned(), object.get(name)?))
        };
        let (object, found) = match path.root {
            PathRoot::Traits => {
                let traits = &self.facts.profile.traits;
                let name = similar_name(traits.keys().map(String::as_str), first);
                ("customer.traits", name.and_then(|name| Some((name.to_owned(), traits.get(name)?.clone()))))
            }
            PathRoot::EventProperties => {
                ("event.properties", self.scope.event.and_then(|event| from_encoded(&event.properties)))
            }
            PathRoot::Context => ("context", self.scope.context.and_then(from_encoded)),
            _ => return,
        };
        if let Some((field, value)) = found {
            self.trace.operand(&format!("{object}['{field}']"), || value);
        }
    }
}

/// Returns the first name that consists of `name`, punctuation and more. Returns `None` if `name` itself exists,
/// because the missing field is then below it.
fn similar_name<'n>(names: impl Iterator<Item = &'n str>, name: &str) -> Option<&'n str> {
    let is_sign = |next: char| !next.is_alphanumeric() && next != '_';
    let mut longer = names.filter_map(|known| Some((known, known.strip_prefix(name)?)));
    let begins = |(_, rest): &(&str, &str)| rest.is_empty() || rest.starts_with(is_sign);
    // Names are in order, so the name itself comes first.
    longer.find(begins).filter(|(_, rest)| !rest.is_empty()).map(|(known, _)| known)
}
