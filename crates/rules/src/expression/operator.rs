//! Binary comparisons and arithmetic.
//!
//! JSON has few types, so some combinations that CEL rejects are coerced: an integer with a float becomes a float, and
//! a string with an instant is parsed as an instant.

use std::cmp::Ordering;

use baton_model::value::Value;

use super::datum::{Datum, EvaluationError, EvaluationResult};
use super::evaluate::ExpressionEvaluator;
use super::node::ExpressionNode;
use super::path::PathRoot;
use crate::number::RuleNumber;
use crate::trace::EvaluationTrace;

/// An operator with two operands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BinaryOperator {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    In,
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
}

impl BinaryOperator {
    /// The operator of that name in CEL's syntax tree.
    pub(super) fn from_cel_name(name: &str) -> Option<Self> {
        Some(match name {
            "_==_" => Self::Equal,
            "_!=_" => Self::NotEqual,
            "_<_" => Self::Less,
            "_<=_" => Self::LessOrEqual,
            "_>_" => Self::Greater,
            "_>=_" => Self::GreaterOrEqual,
            "@in" => Self::In,
            "_+_" => Self::Add,
            "_-_" => Self::Subtract,
            "_*_" => Self::Multiply,
            "_/_" => Self::Divide,
            "_%_" => Self::Remainder,
            _ => return None,
        })
    }

    /// Returns the operator as it is written in an expression.
    pub(super) fn symbol(self) -> &'static str {
        match self {
            Self::Equal => "==",
            Self::NotEqual => "!=",
            Self::Less => "<",
            Self::LessOrEqual => "<=",
            Self::Greater => ">",
            Self::GreaterOrEqual => ">=",
            Self::In => "in",
            Self::Add => "+",
            Self::Subtract => "-",
            Self::Multiply => "*",
            Self::Divide => "/",
            Self::Remainder => "%",
        }
    }

    /// Whether it is one of `<`, `<=`, `>`, `>=`.
    pub(super) fn is_order(self) -> bool {
        matches!(self, Self::Less | Self::LessOrEqual | Self::Greater | Self::GreaterOrEqual)
    }

    /// Whether it is one of the six comparisons.
    pub(super) fn is_comparison(self) -> bool {
        self.is_order() || matches!(self, Self::Equal | Self::NotEqual)
    }

    /// The comparison that holds of `b, a` when this one holds of `a, b`.
    pub(super) fn flipped(self) -> Self {
        match self {
            Self::Less => Self::Greater,
            Self::LessOrEqual => Self::GreaterOrEqual,
            Self::Greater => Self::Less,
            Self::GreaterOrEqual => Self::LessOrEqual,
            other => other,
        }
    }
}

impl<'a, T: EvaluationTrace> ExpressionEvaluator<'a, '_, T> {
    /// The value of `left operator right`.
    pub(super) fn binary(
        &mut self,
        operator: BinaryOperator,
        left: &'a ExpressionNode,
        right: &'a ExpressionNode,
    ) -> EvaluationResult<'a> {
        if !self.facts.undecided.is_empty()
            && let (BinaryOperator::In, ExpressionNode::Literal(Value::String(id)), ExpressionNode::Path(path)) =
                (operator, left, right)
            && path.root == PathRoot::Segments
            && !self.facts.undecided.iter().any(|undecided| undecided.as_str() == id)
        {
            // `customer.segments` as a whole has no value, but this one membership is known.
            self.charge(self.facts.segments.len() as u64)?;
            return Ok(Datum::owned(self.facts.segments.keys().any(|member| member.as_str() == id)));
        }
        let mut one = self.node(left)?;
        let mut other = self.node(right)?;
        self.charge(one.steps().saturating_add(other.steps()))?;
        if !matches!((&one, &other), (Datum::Value(_), Datum::Value(_))) {
            one = one.resolve_instant(self.facts.zone);
            other = other.resolve_instant(self.facts.zone);
        }
        self.record_operand_mismatches(operator, (left, &one), (right, &other));
        match operator {
            BinaryOperator::Equal => Ok(Datum::owned(equal(&one, &other))),
            BinaryOperator::NotEqual => Ok(Datum::owned(!equal(&one, &other))),
            BinaryOperator::In => contains(&other, &one).map(Datum::owned),
            BinaryOperator::Add => add(&one, &other),
            BinaryOperator::Subtract => subtract(&one, &other),
            BinaryOperator::Multiply | BinaryOperator::Divide | BinaryOperator::Remainder => {
                compute(operator, &one, &other)
            }
            _ => ordered(operator, &one, &other).map(Datum::owned),
        }
    }
}

/// Whether two values are the same; values of different kinds are not.
fn equal(left: &Datum<'_>, right: &Datum<'_>) -> bool {
    match (left, right) {
        (Datum::Value(left), Datum::Value(right)) => equal_values(left, right),
        (Datum::Duration(left), Datum::Duration(right)) => left == right,
        (Datum::Duration(_), _) | (_, Datum::Duration(_)) => false,
        (left, right) => left.instant().is_some() && left.instant() == right.instant(),
    }
}

/// Whether two values of JSON are the same, where `1` is `1.0`.
pub(crate) fn equal_values(left: &Value, right: &Value) -> bool {
    match (left, right) {
        (Value::Int(_) | Value::Double(_), Value::Int(_) | Value::Double(_)) => {
            order_numbers(left, right) == Some(Ordering::Equal)
        }
        (Value::List(left), Value::List(right)) => {
            left.len() == right.len() && left.iter().zip(right).all(|(left, right)| equal_values(left, right))
        }
        (Value::Map(left), Value::Map(right)) => {
            let same = |(name, value)| right.get(name).is_some_and(|other| equal_values(value, other));
            left.len() == right.len() && left.iter().all(same)
        }
        (left, right) => left == right,
    }
}

/// Whether `item` is an item of a list, or the name of an object's field.
fn contains<'a>(container: &Datum<'_>, item: &Datum<'_>) -> Result<bool, EvaluationError<'a>> {
    match (container.value(), item.value()) {
        (Some(Value::List(items)), Some(item)) => Ok(items.iter().any(|other| equal_values(other, item))),
        (Some(Value::Map(fields)), Some(item)) => Ok(item.as_str().is_some_and(|name| fields.contains_key(name))),
        (Some(Value::List(items)), None) => {
            let instant = item.instant();
            Ok(instant.is_some() && items.iter().any(|other| Datum::borrowed(other).instant() == instant))
        }
        _ => Err(type_mismatch(BinaryOperator::In, item, container)),
    }
}

/// Evaluates an ordering comparison of two values of the same type. Any comparison with NaN is false.
fn ordered<'a>(operator: BinaryOperator, left: &Datum<'_>, right: &Datum<'_>) -> Result<bool, EvaluationError<'a>> {
    let order = match (left, right) {
        (Datum::Duration(left), Datum::Duration(right)) => Some(left.cmp(right)),
        (Datum::Value(one), Datum::Value(other)) => match (one.as_ref(), other.as_ref()) {
            (Value::Int(_) | Value::Double(_), Value::Int(_) | Value::Double(_)) => order_numbers(one, other),
            (Value::String(one), Value::String(other)) => Some(one.cmp(other)),
            (Value::Bool(one), Value::Bool(other)) => Some(one.cmp(other)),
            _ => return Err(type_mismatch(operator, left, right)),
        },
        _ => match (left.instant(), right.instant()) {
            (Some(left), Some(right)) => Some(left.cmp(&right)),
            _ => return Err(type_mismatch(operator, left, right)),
        },
    };
    Ok(order.is_some_and(|order| operator.accepts(order)))
}

/// The order of two numbers.
fn order_numbers(left: &Value, right: &Value) -> Option<Ordering> {
    RuleNumber::from_value(left)?.partial_cmp(&RuleNumber::from_value(right)?)
}

/// Adds numbers, durations, or an instant and a duration. Concatenates strings and lists.
pub(super) fn add<'a>(left: &Datum<'a>, right: &Datum<'a>) -> EvaluationResult<'a> {
    match (left, right) {
        (Datum::Duration(one), Datum::Duration(other)) => {
            one.checked_add(*other).map(Datum::Duration).ok_or_else(|| overflow(BinaryOperator::Add))
        }
        (Datum::Duration(duration), instant) | (instant, Datum::Duration(duration)) => match instant.instant() {
            Some(instant) => {
                instant.checked_add(*duration).map(Datum::Instant).map_err(|_| overflow(BinaryOperator::Add))
            }
            None => Err(type_mismatch(BinaryOperator::Add, left, right)),
        },
        (Datum::Value(one), Datum::Value(other)) => match (one.as_ref(), other.as_ref()) {
            (Value::String(one), Value::String(other)) => Ok(Datum::owned(Value::String(format!("{one}{other}")))),
            (Value::List(one), Value::List(other)) => {
                Ok(Datum::owned(Value::List(one.iter().chain(other).cloned().collect())))
            }
            _ => compute(BinaryOperator::Add, left, right),
        },
        _ => Err(type_mismatch(BinaryOperator::Add, left, right)),
    }
}

/// The difference of numbers, durations, instants, or an instant and a duration.
fn subtract<'a>(left: &Datum<'a>, right: &Datum<'a>) -> EvaluationResult<'a> {
    match (left, right) {
        (Datum::Duration(one), Datum::Duration(other)) => {
            one.checked_sub(*other).map(Datum::Duration).ok_or_else(|| overflow(BinaryOperator::Subtract))
        }
        (instant, Datum::Duration(duration)) => match instant.instant() {
            Some(instant) => {
                instant.checked_sub(*duration).map(Datum::Instant).map_err(|_| overflow(BinaryOperator::Subtract))
            }
            None => Err(type_mismatch(BinaryOperator::Subtract, left, right)),
        },
        (Datum::Value(_), Datum::Value(_)) => compute(BinaryOperator::Subtract, left, right),
        _ => match (left.instant(), right.instant()) {
            (Some(one), Some(other)) => Ok(Datum::Duration(one.duration_since(other))),
            _ => Err(type_mismatch(BinaryOperator::Subtract, left, right)),
        },
    }
}

/// Performs arithmetic. With two integers it is exact or fails, and otherwise it uses floating point.
fn compute<'a>(operator: BinaryOperator, left: &Datum<'a>, right: &Datum<'a>) -> EvaluationResult<'a> {
    let (Some(one), Some(other)) = (left.value(), right.value()) else {
        return Err(type_mismatch(operator, left, right));
    };
    if let (Value::Int(one), Value::Int(other)) = (one, other) {
        let result = match operator {
            BinaryOperator::Add => one.checked_add(*other),
            BinaryOperator::Subtract => one.checked_sub(*other),
            BinaryOperator::Multiply => one.checked_mul(*other),
            BinaryOperator::Divide => one.checked_div(*other),
            _ => one.checked_rem(*other),
        };
        return result.map(Datum::owned).ok_or_else(|| overflow(operator));
    }
    let (Some(one), Some(other)) = (one.as_number(), other.as_number()) else {
        return Err(type_mismatch(operator, left, right));
    };
    match operator {
        BinaryOperator::Add => Ok(Datum::owned(one + other)),
        BinaryOperator::Subtract => Ok(Datum::owned(one - other)),
        BinaryOperator::Multiply => Ok(Datum::owned(one * other)),
        BinaryOperator::Divide => Ok(Datum::owned(one / other)),
        _ => Err(EvaluationError::InvalidOperand("`%` requires whole numbers".to_owned())),
    }
}

/// Creates the error for operand types that the operator does not accept.
fn type_mismatch<'a>(operator: BinaryOperator, left: &Datum<'_>, right: &Datum<'_>) -> EvaluationError<'a> {
    EvaluationError::InvalidOperand(format!(
        "`{}` cannot be applied to {} and {}",
        operator.symbol(),
        left.kind(),
        right.kind()
    ))
}

/// Creates the error for an overflow or a division by zero.
fn overflow<'a>(operator: BinaryOperator) -> EvaluationError<'a> {
    EvaluationError::InvalidOperand(format!("`{}` divides by zero or overflows", operator.symbol()))
}
