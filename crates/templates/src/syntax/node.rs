//! The syntax tree of a Liquid template.

use std::sync::Arc;

use baton_model::text_id::TemplateId;

use crate::syntax::condition::LiquidCondition;
use crate::syntax::expression::{FilteredExpression, LiquidExpression};

/// A sequence of nodes that are rendered in order.
#[derive(Debug, Default)]
pub(crate) struct LiquidBody {
    pub(crate) nodes: Vec<LiquidNode>,
    /// Whether the body can output only white space.
    is_blank: bool,
}

#[derive(Debug)]
pub(crate) enum LiquidNode {
    Text {
        /// The byte of the source at which it starts.
        at: usize,
        text: String,
    },
    Output(FilteredExpression),
    Assign(Arc<str>, FilteredExpression),
    Capture(Arc<str>, LiquidBody),
    /// Renders the first branch whose condition is met.
    If(Vec<IfBranch>),
    Case(LiquidExpression, Vec<CaseArm>),
    For(Box<LoopTag>),
    Table(Box<LoopTag>),
    Cycle(CycleTag),
    /// `increment` shows its number and then adds 1, `decrement` takes 1 away and then shows it.
    Count {
        name: Arc<str>,
        is_up: bool,
    },
    /// Renders its body, unless the output equals that of the previous `ifchanged`.
    IfChanged(LiquidBody),
    Render(Box<RenderTag>),
    Break,
    Continue,
}

#[derive(Debug)]
pub(crate) struct IfBranch {
    /// `None` for `else`.
    pub(crate) condition: Option<LiquidCondition>,
    /// The result that selects this branch: false for `unless`, and true otherwise.
    pub(crate) expected: bool,
    pub(crate) body: LiquidBody,
}

#[derive(Debug)]
pub(crate) struct CaseArm {
    /// `None` for `else`.
    pub(crate) values: Option<Vec<LiquidExpression>>,
    pub(crate) body: LiquidBody,
}

#[derive(Debug)]
pub(crate) struct LoopTag {
    /// The name of the item.
    pub(crate) name: Arc<str>,
    pub(crate) list: LiquidExpression,
    /// The item name and the list as written. `offset: continue` uses it to find the previous loop.
    pub(crate) label: Arc<str>,
    pub(crate) limit: Option<LiquidExpression>,
    pub(crate) offset: LoopOffset,
    pub(crate) is_reversed: bool,
    /// The number of columns of a `tablerow`.
    pub(crate) columns: Option<LiquidExpression>,
    pub(crate) body: LiquidBody,
    pub(crate) otherwise: Option<LiquidBody>,
}

#[derive(Debug)]
pub(crate) enum LoopOffset {
    None,
    /// Where the last loop of that label ended.
    Continue,
    At(LiquidExpression),
}

#[derive(Debug)]
pub(crate) struct CycleTag {
    /// Cycles in the same group share their position. Without a group, cycles with the same values do.
    pub(crate) group: Option<LiquidExpression>,
    pub(crate) label: Arc<str>,
    pub(crate) values: Vec<LiquidExpression>,
}

/// A `render` tag, which includes another template.
#[derive(Debug)]
pub(crate) struct RenderTag {
    /// The byte of the source at which its name starts.
    pub(crate) at: usize,
    pub(crate) template: TemplateId,
    /// The variable name and the value of a `with` or `for` clause.
    pub(crate) item: Option<(Arc<str>, LiquidExpression, IsEach)>,
    pub(crate) arguments: Vec<(Arc<str>, LiquidExpression)>,
}

/// True for `render … for`, which renders once per item, and false for `render … with`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct IsEach(pub(crate) bool);

impl LiquidBody {
    pub(crate) fn new(mut nodes: Vec<LiquidNode>) -> Self {
        super::utc_labels::apply(&mut nodes);
        let is_blank = nodes.iter().all(LiquidNode::is_blank);
        Self { nodes, is_blank }
    }
}

impl LiquidNode {
    fn is_blank(&self) -> bool {
        match self {
            Self::Text { text, .. } => text.trim().is_empty(),
            Self::Assign(..) | Self::Capture(..) => true,
            Self::If(branches) => branches.iter().all(|branch| branch.body.is_blank),
            Self::Case(_, arms) => arms.iter().all(|arm| arm.body.is_blank),
            Self::For(each) => each.body.is_blank && each.otherwise.as_ref().is_none_or(|body| body.is_blank),
            Self::IfChanged(body) => body.is_blank,
            _ => false,
        }
    }
}

/// Removes the white space from a block that can output nothing else, as Liquid does.
pub(crate) fn strip_blank_bodies<'a>(bodies: impl Iterator<Item = &'a mut LiquidBody>) {
    let mut bodies: Vec<_> = bodies.collect();
    if bodies.iter().all(|body| body.is_blank) {
        for body in &mut bodies {
            body.nodes.retain(|node| !matches!(node, LiquidNode::Text { .. }));
        }
    }
}
