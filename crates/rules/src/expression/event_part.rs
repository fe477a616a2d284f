//! The operands of `&&` that read nothing but the event.

use baton_model::value::Value;

use super::Expression;
use super::node::ExpressionNode;
use super::operator::BinaryOperator;
use super::path::PathRoot;

impl Expression {
    /// The conjuncts that read only the event. They keep the source text of the whole expression, which is false if
    /// they are.
    pub(crate) fn event_part(&self) -> Option<Self> {
        let conjuncts = self.node.conjuncts().into_iter().filter(|node| node.reads_only_event()).cloned();
        let mut part = self.clone();
        part.node = conjuncts.reduce(|left, right| ExpressionNode::And(Box::new(left), Box::new(right)))?;
        Some(part)
    }

    /// Whether its value is the same for every customer and at every time.
    pub(crate) fn reads_only_event(&self) -> bool {
        self.node.reads_only_event()
    }

    /// The path and the string of the first conjunct of the form `event.properties.path == 'string'`.
    pub(crate) fn required_property(&self) -> Option<(&[String], &str)> {
        self.node.conjuncts().into_iter().find_map(|node| {
            let ExpressionNode::Binary { operator: BinaryOperator::Equal, left, right } = node else { return None };
            match (&**left, &**right) {
                (ExpressionNode::Path(path), ExpressionNode::Literal(Value::String(text)))
                | (ExpressionNode::Literal(Value::String(text)), ExpressionNode::Path(path))
                    if path.root == PathRoot::EventProperties && !path.fields.is_empty() =>
                {
                    Some((path.fields.as_slice(), text.as_str()))
                }
                _ => None,
            }
        })
    }
}

impl ExpressionNode {
    fn conjuncts(&self) -> Vec<&Self> {
        match self {
            Self::And(left, right) => [left.conjuncts(), right.conjuncts()].concat(),
            _ => vec![self],
        }
    }

    fn reads_only_event(&self) -> bool {
        let all = |nodes: &[&Self]| nodes.iter().all(|node| node.reads_only_event());
        match self {
            Self::Literal(_) | Self::Instant(_) | Self::Duration(_) => true,
            Self::Path(path) | Self::Has(path) => matches!(
                path.root,
                PathRoot::EventName
                    | PathRoot::EventTimestamp
                    | PathRoot::EventProperties
                    | PathRoot::EventContext
                    | PathRoot::Item(_)
            ),
            Self::Field { operand, .. }
            | Self::HasField { operand, .. }
            | Self::Not(operand)
            | Self::Negate(operand)
            | Self::Matches { text: operand, .. } => operand.reads_only_event(),
            Self::Index { operand: left, index: right }
            | Self::And(left, right)
            | Self::Or(left, right)
            | Self::Binary { left, right, .. } => all(&[left, right]),
            Self::Conditional { condition, then, otherwise } => all(&[condition, then, otherwise]),
            Self::Now(_) => false,
            Self::Call { arguments: nodes, .. } | Self::List(nodes) => nodes.iter().all(Self::reads_only_event),
            Self::Map(entries) => entries.iter().all(|(name, value)| all(&[name, value])),
            Self::Loop(each) => all(&[&each.range, &each.body]) && each.filter.iter().all(Self::reads_only_event),
        }
    }
}
