//! The tree of a template.

use std::sync::Arc;

use baton_model::text_id::TemplateId;

use crate::syntax::condition::Condition;
use crate::syntax::expression::{Expression, Filtered};

/// What is rendered one after the other.
#[derive(Debug, Default)]
pub(crate) struct Body {
    pub(crate) nodes: Vec<Node>,
    /// Whether it can make nothing but white space.
    is_blank: bool,
}

#[derive(Debug)]
pub(crate) enum Node {
    Text {
        /// The byte of the source at which it starts.
        at: usize,
        text: String,
    },
    Output(Filtered),
    Assign(Arc<str>, Filtered),
    Capture(Arc<str>, Body),
    /// The first that holds.
    If(Vec<Branch>),
    Case(Expression, Vec<Arm>),
    For(Box<Loop>),
    Table(Box<Loop>),
    Cycle(Cycle),
    /// `increment` shows its number and then adds 1, `decrement` takes 1 away and then shows it.
    Count {
        name: Arc<str>,
        is_up: bool,
    },
    /// What is inside, unless it is what the last one made.
    Changed(Body),
    Render(Box<Render>),
    Break,
    Continue,
}

#[derive(Debug)]
pub(crate) struct Branch {
    /// None is the last one's.
    pub(crate) condition: Option<Condition>,
    /// Whether the condition has to be true; that of `unless` has to be false.
    pub(crate) is_met_by: bool,
    pub(crate) body: Body,
}

#[derive(Debug)]
pub(crate) struct Arm {
    /// None are those of `else`.
    pub(crate) values: Option<Vec<Expression>>,
    pub(crate) body: Body,
}

#[derive(Debug)]
pub(crate) struct Loop {
    /// The name of the item.
    pub(crate) name: Arc<str>,
    pub(crate) list: Expression,
    /// The name and the list, as they are written; by it `offset: continue` finds the loop before.
    pub(crate) label: Arc<str>,
    pub(crate) limit: Option<Expression>,
    pub(crate) offset: Offset,
    pub(crate) is_reversed: bool,
    /// Of a table.
    pub(crate) columns: Option<Expression>,
    pub(crate) body: Body,
    pub(crate) otherwise: Option<Body>,
}

#[derive(Debug)]
pub(crate) enum Offset {
    None,
    /// Where the last loop of that label ended.
    Continue,
    At(Expression),
}

#[derive(Debug)]
pub(crate) struct Cycle {
    /// Cycles of one group take turns; without one, those of the same values do.
    pub(crate) group: Option<Expression>,
    pub(crate) label: Arc<str>,
    pub(crate) values: Vec<Expression>,
}

/// Another template as a part of this one.
#[derive(Debug)]
pub(crate) struct Render {
    /// The byte of the source at which its name starts.
    pub(crate) at: usize,
    pub(crate) template: TemplateId,
    /// A value under a name, or each item of a list in turn.
    pub(crate) item: Option<(Arc<str>, Expression, IsEach)>,
    pub(crate) arguments: Vec<(Arc<str>, Expression)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct IsEach(pub(crate) bool);

impl Body {
    pub(crate) fn new(nodes: Vec<Node>) -> Self {
        let is_blank = nodes.iter().all(Node::is_blank);
        Self { nodes, is_blank }
    }
}

impl Node {
    fn is_blank(&self) -> bool {
        match self {
            Self::Text { text, .. } => text.trim().is_empty(),
            Self::Assign(..) | Self::Capture(..) => true,
            Self::If(branches) => branches.iter().all(|branch| branch.body.is_blank),
            Self::Case(_, arms) => arms.iter().all(|arm| arm.body.is_blank),
            Self::For(each) => each.body.is_blank && each.otherwise.as_ref().is_none_or(|body| body.is_blank),
            Self::Changed(body) => body.is_blank,
            _ => false,
        }
    }
}

/// Takes the white space out of a block that can make nothing else: it makes nothing, as in Liquid.
pub(crate) fn without_blanks<'a>(bodies: impl Iterator<Item = &'a mut Body>) {
    let mut bodies: Vec<_> = bodies.collect();
    if bodies.iter().all(|body| body.is_blank) {
        for body in &mut bodies {
            body.nodes.retain(|node| !matches!(node, Node::Text { .. }));
        }
    }
}
