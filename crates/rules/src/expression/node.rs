//! A compiled expression as a tree.

use baton_model::selection::FieldSelection;
use baton_model::value::Value;
use jiff::{SignedDuration, Timestamp};
use regex::Regex;

use super::Expression;
use super::function::CelFunction;
use super::now::NowComparison;
use super::operator::BinaryOperator;
use super::path::{PathRoot, VariablePath};

/// One node. Everything is resolved: names, functions, constant instants and patterns.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum ExpressionNode {
    /// A constant of JSON.
    Literal(Value),
    /// A constant `timestamp('..')`.
    Instant(Timestamp),
    /// A constant `duration('..')`.
    Duration(SignedDuration),
    /// A variable or one of its fields.
    Path(VariablePath),
    /// Whether the field of that path is there.
    Has(VariablePath),
    /// A field of something computed.
    Field { operand: Box<ExpressionNode>, field: String },
    /// Whether something computed has that field.
    HasField { operand: Box<ExpressionNode>, field: String },
    /// `operand[index]`.
    Index { operand: Box<ExpressionNode>, index: Box<ExpressionNode> },
    /// `!operand`.
    Not(Box<ExpressionNode>),
    /// `-operand`.
    Negate(Box<ExpressionNode>),
    /// `left && right`, in any order: false if either is, whatever the other.
    And(Box<ExpressionNode>, Box<ExpressionNode>),
    /// `left || right`, in any order: true if either is, whatever the other.
    Or(Box<ExpressionNode>, Box<ExpressionNode>),
    /// `condition ? then : otherwise`.
    Conditional { condition: Box<ExpressionNode>, then: Box<ExpressionNode>, otherwise: Box<ExpressionNode> },
    /// A comparison or computation of two values.
    Binary { operator: BinaryOperator, left: Box<ExpressionNode>, right: Box<ExpressionNode> },
    /// `now` against an instant, which knows when it changes.
    Now(Box<NowComparison>),
    /// A function of its arguments; of a method, the receiver is the first.
    Call { function: CelFunction, arguments: Vec<ExpressionNode> },
    /// `text.matches('pattern')`.
    Matches { text: Box<ExpressionNode>, pattern: RegexPattern },
    /// `[a, b]`.
    List(Vec<ExpressionNode>),
    /// `{a: b}`.
    Map(Vec<(ExpressionNode, ExpressionNode)>),
    /// A loop over a list, or over the names of an object's fields.
    Loop(Box<Comprehension>),
}

/// A loop such as `range.all(item, body)`.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Comprehension {
    /// The kind of result.
    pub(crate) kind: LoopKind,
    /// The list or object to iterate over.
    pub(crate) range: ExpressionNode,
    /// Selects the items, in a `map` with three arguments.
    pub(crate) filter: Option<ExpressionNode>,
    /// The expression that is evaluated for each item.
    pub(crate) body: ExpressionNode,
}

/// The result that a loop computes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LoopKind {
    /// Whether the body is true for every item.
    All,
    /// Whether the body is true for some item.
    Exists,
    /// Whether the body is true for exactly one item.
    ExistsOne,
    /// The body's values.
    Map,
    /// The items for which the body is true.
    Filter,
}

/// A constant regular expression.
#[derive(Debug, Clone)]
pub(crate) struct RegexPattern {
    pub(crate) regex: Regex,
    /// The most bytes that it takes compiled. The worst cost of a search is proportional to it.
    pub(crate) size: usize,
}

impl PartialEq for RegexPattern {
    fn eq(&self, other: &Self) -> bool {
        self.regex.as_str() == other.regex.as_str()
    }
}

impl Expression {
    /// Calls `each` for every path below `event.context` (true) or `event.properties` (false), with its first field if
    /// it has one.
    pub(crate) fn event_fields(&self, each: &mut dyn FnMut(bool, Option<&str>)) {
        self.paths(&mut |path| {
            if matches!(path.root, PathRoot::EventProperties | PathRoot::EventContext) {
                each(path.root == PathRoot::EventContext, path.fields.first().map(String::as_str));
            }
        });
    }

    /// Adds the fields of `context` that it may read to a selection.
    pub fn select_context(&self, selection: &mut FieldSelection) {
        self.paths(&mut |path| {
            if path.root == PathRoot::Context {
                selection.add(path.fields.first().map(String::as_str));
            }
        });
    }

    fn paths(&self, each: &mut dyn FnMut(&VariablePath)) {
        self.node.walk(&mut |node| {
            if let ExpressionNode::Path(path) | ExpressionNode::Has(path) = node {
                each(path);
            }
        });
    }
}

impl ExpressionNode {
    /// Calls `each` for this node and all below it.
    pub(super) fn walk(&self, each: &mut dyn FnMut(&Self)) {
        let mut nodes = vec![self];
        while let Some(node) = nodes.pop() {
            each(node);
            match node {
                Self::Literal(_) | Self::Instant(_) | Self::Duration(_) | Self::Path(_) | Self::Has(_) => {}
                Self::Field { operand, .. }
                | Self::HasField { operand, .. }
                | Self::Not(operand)
                | Self::Negate(operand)
                | Self::Matches { text: operand, .. } => nodes.push(operand),
                Self::Index { operand: left, index: right }
                | Self::And(left, right)
                | Self::Or(left, right)
                | Self::Binary { left, right, .. } => nodes.extend([&**left, right]),
                Self::Conditional { condition, then, otherwise } => nodes.extend([&**condition, then, otherwise]),
                Self::Now(comparison) => nodes.extend(comparison.offset.iter().chain([&comparison.bound])),
                Self::Call { arguments: items, .. } | Self::List(items) => nodes.extend(items),
                Self::Map(entries) => nodes.extend(entries.iter().flat_map(|(name, value)| [name, value])),
                Self::Loop(turns) => nodes.extend(turns.filter.iter().chain([&turns.range, &turns.body])),
            }
        }
    }
}
