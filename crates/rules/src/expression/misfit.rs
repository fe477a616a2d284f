//! Operands with which an expression can do nothing: an explanation names each with what it is and what would do. An evaluation that
//! nobody asks about does not look for them.

use baton_model::explain::OperandMismatch;
use baton_model::value::{EncodedFields, Value};

use super::datum::Datum;
use super::evaluate::Evaluation;
use super::kind::ValueKind;
use super::node::Node;
use super::operator::Operator;
use super::path::{Path, Root};
use crate::trace::Trace;

/// Notes the value of a node unless it is of the kind that is meant. Only what has a name can be told.
pub(super) fn note<T: Trace>(trace: &mut T, node: &Node, datum: &Datum<'_>, meant: ValueKind) {
    if T::KEEPS
        && let Node::Path(path) = node
        && datum.kind() != meant
        && !(meant == ValueKind::Instant && datum.instant().is_some())
    {
        let misfit = OperandMismatch::Kind { is: datum.kind(), meant };
        trace.misfit(&path.text, || datum.clone().into_value(), misfit);
    }
}

impl<T: Trace> Evaluation<'_, '_, T> {
    /// The same, for the trace of this evaluation.
    pub(super) fn note_misfit(&mut self, node: &Node, datum: &Datum<'_>, meant: ValueKind) {
        note(self.trace, node, datum, meant);
    }

    /// Notes the sides of an operator that are not of one kind.
    pub(super) fn note_sides(&mut self, operator: Operator, left: (&Node, &Datum<'_>), right: (&Node, &Datum<'_>)) {
        if !T::KEEPS {
            return;
        }
        match operator {
            Operator::In => self.note_item(left, right),
            Operator::Multiply | Operator::Divide | Operator::Remainder => {
                self.note_misfit(left.0, left.1, ValueKind::Number);
                self.note_misfit(right.0, right.1, ValueKind::Number);
            }
            _ => {
                self.note_beside(operator, left, right.1.kind());
                self.note_beside(operator, right, left.1.kind());
            }
        }
    }

    /// Notes a side that is not of the kind of the other one. Nothing is of the kind of null; instants and durations are never written as
    /// such, so beside one it is the other side that does not fit.
    fn note_beside(&mut self, operator: Operator, side: (&Node, &Datum<'_>), other: ValueKind) {
        let is_time = |kind| matches!(kind, ValueKind::Instant | ValueKind::Duration);
        let computes = matches!(operator, Operator::Add | Operator::Subtract);
        if other != ValueKind::Null && !is_time(side.1.kind()) && !(computes && is_time(other)) {
            self.note_misfit(side.0, side.1, other);
        }
    }

    /// Notes what is no list to look in, and what is of another kind than all items.
    fn note_item(&mut self, item: (&Node, &Datum<'_>), list: (&Node, &Datum<'_>)) {
        match list.1.value() {
            Some(Value::List(items)) => {
                if let Some(first) = items.first()
                    && items.iter().all(|other| other.kind() != item.1.kind())
                {
                    self.note_misfit(item.0, item.1, first.kind());
                }
            }
            Some(Value::Map(_)) => self.note_misfit(item.0, item.1, ValueKind::Text),
            _ => self.note_misfit(list.0, list.1, ValueKind::List),
        }
    }

    /// Notes that there is nothing at a path. If there is a name that begins like its first field and goes on with a sign, such as
    /// `utm.source` where `utm` is missing, that one was probably meant.
    pub(super) fn note_missing(&mut self, path: &Path) {
        if !T::KEEPS {
            return;
        }
        self.trace.misfit(&path.text, || Value::Null, OperandMismatch::Missing);
        let Some(first) = path.fields.first() else {
            return;
        };
        let of_packed = |object: &EncodedFields| {
            let name = alike(object.names(), first)?;
            Some((name.to_owned(), object.get(name)?))
        };
        let (object, found) = match path.root {
            Root::Traits => {
                let traits = &self.facts.profile.traits;
                let name = alike(traits.keys().map(String::as_str), first);
                ("customer.traits", name.and_then(|name| Some((name.to_owned(), traits.get(name)?.clone()))))
            }
            Root::EventProperties => {
                ("event.properties", self.scope.event.and_then(|event| of_packed(&event.properties)))
            }
            Root::Context => ("context", self.scope.context.and_then(of_packed)),
            _ => return,
        };
        if let Some((field, value)) = found {
            self.trace.operand(&format!("{object}['{field}']"), || value);
        }
    }
}

/// The first name that begins with `name` and goes on with a sign; none if `name` itself is there, and what is missing lies below it.
fn alike<'n>(names: impl Iterator<Item = &'n str>, name: &str) -> Option<&'n str> {
    let is_sign = |next: char| !next.is_alphanumeric() && next != '_';
    let mut longer = names.filter_map(|known| Some((known, known.strip_prefix(name)?)));
    let begins = |(_, rest): &(&str, &str)| rest.is_empty() || rest.starts_with(is_sign);
    // Names are in order, so the name itself comes first.
    longer.find(begins).filter(|(_, rest)| !rest.is_empty()).map(|(known, _)| known)
}
