//! Traverses a template's syntax tree, for static checks.

use std::sync::Arc;

use crate::syntax::condition::{LiquidComparison, LiquidCondition};
use crate::syntax::expression::{FilterCall, FilteredExpression, LiquidExpression, LiquidPath, PathStep};
use crate::syntax::node::{LiquidBody, LiquidNode, LoopOffset, LoopTag, RenderTag};

/// An element of the tree that is passed to the visitor.
#[derive(Debug, Clone, Copy)]
pub(crate) enum SyntaxItem<'a> {
    /// A name to which the template gives a value.
    Assigned(&'a Arc<str>),
    /// An `assign` tag, after its name.
    Assignment(&'a str, &'a FilteredExpression),
    /// A loop, after the name of its item.
    Loop(&'a LoopTag),
    Path(&'a LiquidPath),
    Filtered(&'a FilteredExpression),
    Comparison(&'a LiquidComparison),
    Render(&'a RenderTag),
}

type Visitor<'s, 'a> = &'s mut dyn FnMut(SyntaxItem<'a>);

pub(crate) fn walk<'a>(body: &'a LiquidBody, visit: Visitor<'_, 'a>) {
    for node in &body.nodes {
        self::node(node, visit);
    }
}

fn node<'a>(node: &'a LiquidNode, visit: Visitor<'_, 'a>) {
    match node {
        LiquidNode::Text { .. } | LiquidNode::Break | LiquidNode::Continue => {}
        LiquidNode::Output(value) => filtered(value, visit),
        LiquidNode::Assign(name, value) => {
            visit(SyntaxItem::Assigned(name));
            visit(SyntaxItem::Assignment(name, value));
            filtered(value, visit);
        }
        LiquidNode::Capture(name, body) => {
            visit(SyntaxItem::Assigned(name));
            walk(body, visit);
        }
        LiquidNode::If(branches) => {
            for branch in branches {
                branch.condition.iter().for_each(|predicate| condition(predicate, visit));
                walk(&branch.body, visit);
            }
        }
        LiquidNode::Case(subject, arms) => {
            expression(subject, visit);
            for arm in arms {
                arm.values.iter().flatten().for_each(|value| expression(value, visit));
                walk(&arm.body, visit);
            }
        }
        LiquidNode::For(each) | LiquidNode::Table(each) => looping(each, visit),
        LiquidNode::Cycle(cycle) => cycle.group.iter().chain(&cycle.values).for_each(|value| expression(value, visit)),
        LiquidNode::Count { name, .. } => visit(SyntaxItem::Assigned(name)),
        LiquidNode::IfChanged(body) => walk(body, visit),
        LiquidNode::Render(render) => {
            visit(SyntaxItem::Render(render));
            let item = render.item.iter().map(|(_, value, _)| value);
            item.chain(render.arguments.iter().map(|(_, value)| value)).for_each(|value| expression(value, visit));
        }
    }
}

fn looping<'a>(each: &'a LoopTag, visit: Visitor<'_, 'a>) {
    visit(SyntaxItem::Assigned(&each.name));
    visit(SyntaxItem::Loop(each));
    let offset = if let LoopOffset::At(offset) = &each.offset { Some(offset) } else { None };
    let values = [Some(&each.list), each.limit.as_ref(), offset, each.columns.as_ref()];
    values.into_iter().flatten().for_each(|value| expression(value, visit));
    walk(&each.body, visit);
    each.otherwise.iter().for_each(|body| walk(body, visit));
}

fn filtered<'a>(value: &'a FilteredExpression, visit: Visitor<'_, 'a>) {
    visit(SyntaxItem::Filtered(value));
    expression(&value.value, visit);
    value.calls.iter().for_each(|filter| call(filter, visit));
}

fn call<'a>(call: &'a FilterCall, visit: Visitor<'_, 'a>) {
    call.arguments.iter().chain(&call.allow_false).for_each(|argument| expression(argument, visit));
    if let Some((item, predicate)) = &call.condition {
        visit(SyntaxItem::Assigned(item));
        condition(predicate, visit);
    }
}

fn condition<'a>(condition: &'a LiquidCondition, visit: Visitor<'_, 'a>) {
    for (_, comparison) in &condition.comparisons {
        visit(SyntaxItem::Comparison(comparison));
        expression(&comparison.left, visit);
        comparison.right.iter().for_each(|(_, right)| expression(right, visit));
    }
}

fn expression<'a>(value: &'a LiquidExpression, visit: Visitor<'_, 'a>) {
    match value {
        LiquidExpression::Literal(_) => {}
        LiquidExpression::Path(path) => {
            visit(SyntaxItem::Path(path));
            for step in std::iter::once(&path.root).chain(&path.steps) {
                if let PathStep::Key(key) = step {
                    expression(key, visit);
                }
            }
        }
        LiquidExpression::Range(ends) => {
            expression(&ends.0, visit);
            expression(&ends.1, visit);
        }
    }
}
