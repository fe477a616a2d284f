//! Static type inference, sufficient to reject `now > 3` at publish. The types of traits and properties are known only
//! at runtime.

use super::function::SIGNATURES;
use super::node::{ExpressionNode, LoopKind};
use super::operator::BinaryOperator;
use super::path::PathRoot;

pub(crate) use baton_model::value::ValueKind;

impl ExpressionNode {
    /// Returns the type of the node's value, or `None` if it is known only at runtime.
    pub(super) fn kind(&self) -> Option<ValueKind> {
        match self {
            Self::Literal(value) => Some(value.kind()),
            Self::Instant(_) => Some(ValueKind::Instant),
            Self::Duration(_) => Some(ValueKind::Duration),
            Self::Path(path) if path.fields.is_empty() => path.root.kind(),
            Self::Has(_)
            | Self::HasField { .. }
            | Self::Not(_)
            | Self::And(..)
            | Self::Or(..)
            | Self::Now(_)
            | Self::Matches { .. } => Some(ValueKind::Bool),
            Self::Negate(_) => Some(ValueKind::Number),
            Self::Conditional { then, otherwise, .. } => then.kind().filter(|kind| otherwise.kind() == Some(*kind)),
            Self::Binary { operator, left, right } => operator.result_kind(left.kind(), right.kind()),
            Self::Call { function, .. } => {
                SIGNATURES.iter().find(|signature| signature.function == *function).map(|signature| signature.result)
            }
            Self::List(_) => Some(ValueKind::List),
            Self::Map(_) => Some(ValueKind::Map),
            Self::Loop(each) => match each.kind {
                LoopKind::Map | LoopKind::Filter => Some(ValueKind::List),
                LoopKind::All | LoopKind::Exists | LoopKind::ExistsOne => Some(ValueKind::Bool),
            },
            Self::Path(_) | Self::Field { .. } | Self::Index { .. } => None,
        }
    }
}

impl PathRoot {
    fn kind(self) -> Option<ValueKind> {
        match self {
            Self::Now | Self::EventTimestamp => Some(ValueKind::Instant),
            Self::Id | Self::EventName | Self::Timezone => Some(ValueKind::Text),
            Self::Segments => Some(ValueKind::List),
            Self::Traits | Self::Consents | Self::EventProperties | Self::EventContext | Self::Context | Self::Vars => {
                Some(ValueKind::Map)
            }
            Self::Item(_) => None,
        }
    }
}

impl BinaryOperator {
    /// Returns the type of the result for these operand types.
    fn result_kind(self, left: Option<ValueKind>, right: Option<ValueKind>) -> Option<ValueKind> {
        match (self, left, right) {
            (Self::Multiply | Self::Divide | Self::Remainder, ..) => Some(ValueKind::Number),
            (Self::Add, Some(ValueKind::Duration), Some(ValueKind::Instant))
            | (Self::Add | Self::Subtract, Some(ValueKind::Instant), Some(ValueKind::Duration)) => {
                Some(ValueKind::Instant)
            }
            (Self::Subtract, Some(ValueKind::Instant), Some(ValueKind::Instant)) => Some(ValueKind::Duration),
            (Self::Add | Self::Subtract, Some(left), Some(right)) => (left == right).then_some(left),
            (Self::Add | Self::Subtract, ..) => None,
            _ => Some(ValueKind::Bool),
        }
    }

    /// Checks that the operator accepts these operand types, as far as they are known.
    pub(super) fn check(self, left: Option<ValueKind>, right: Option<ValueKind>) -> Result<(), String> {
        use ValueKind::{Bool, Duration, Instant, List, Map, Number, Text};
        let (Some(left), Some(right)) = (left, right) else {
            return Ok(());
        };
        let takes = match self {
            Self::Equal | Self::NotEqual => {
                left == right
                    || left == ValueKind::Null
                    || right == ValueKind::Null
                    || is_instant(left) && is_instant(right)
            }
            Self::In => matches!(right, List | Map),
            Self::Multiply | Self::Divide | Self::Remainder => left == Number && right == Number,
            Self::Add => match (left, right) {
                (Number, Number) | (Text, Text) | (List, List) | (Duration, Duration) => true,
                (Duration, other) | (other, Duration) => is_instant(other),
                _ => false,
            },
            Self::Subtract => match (left, right) {
                (Number, Number) | (Duration, Duration) => true,
                (left, Duration) => is_instant(left),
                (left, right) => is_instant(left) && is_instant(right) && (left == Instant || right == Instant),
            },
            _ => match (left, right) {
                (Number, Number) | (Text, Text) | (Bool, Bool) | (Duration, Duration) => true,
                (left, right) => is_instant(left) && is_instant(right),
            },
        };
        if takes {
            return Ok(());
        }
        Err(format!("`{}` cannot be applied to {} and {}", self.symbol(), left, right))
    }
}

/// Whether a value of this type is an instant, or may parse as one.
fn is_instant(kind: ValueKind) -> bool {
    matches!(kind, ValueKind::Instant | ValueKind::Text)
}
