//! Everything that a template names, for those who check it.

use std::sync::Arc;

use crate::syntax::condition::{Comparison, Condition};
use crate::syntax::expression::{Call, Expression, Filtered, Path, Step};
use crate::syntax::node::{Body, Loop, Node, Offset, Render};

/// One thing that is there.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Seen<'a> {
    /// A name to which the template gives a value.
    Made(&'a Arc<str>),
    Path(&'a Path),
    Filtered(&'a Filtered),
    Comparison(&'a Comparison),
    Render(&'a Render),
}

type See<'s, 'a> = &'s mut dyn FnMut(Seen<'a>);

pub(crate) fn walk<'a>(body: &'a Body, see: See<'_, 'a>) {
    for node in &body.nodes {
        self::node(node, see);
    }
}

fn node<'a>(node: &'a Node, see: See<'_, 'a>) {
    match node {
        Node::Text { .. } | Node::Break | Node::Continue => {}
        Node::Output(value) => filtered(value, see),
        Node::Assign(name, value) => {
            see(Seen::Made(name));
            filtered(value, see);
        }
        Node::Capture(name, body) => {
            see(Seen::Made(name));
            walk(body, see);
        }
        Node::If(branches) => {
            for branch in branches {
                branch.condition.iter().for_each(|asked| condition(asked, see));
                walk(&branch.body, see);
            }
        }
        Node::Case(subject, arms) => {
            expression(subject, see);
            for arm in arms {
                arm.values.iter().flatten().for_each(|value| expression(value, see));
                walk(&arm.body, see);
            }
        }
        Node::For(each) | Node::Table(each) => looping(each, see),
        Node::Cycle(cycle) => cycle.group.iter().chain(&cycle.values).for_each(|value| expression(value, see)),
        Node::Count { name, .. } => see(Seen::Made(name)),
        Node::Changed(body) => walk(body, see),
        Node::Render(render) => {
            see(Seen::Render(render));
            let item = render.item.iter().map(|(_, value, _)| value);
            item.chain(render.arguments.iter().map(|(_, value)| value)).for_each(|value| expression(value, see));
        }
    }
}

fn looping<'a>(each: &'a Loop, see: See<'_, 'a>) {
    see(Seen::Made(&each.name));
    let offset = if let Offset::At(offset) = &each.offset { Some(offset) } else { None };
    let values = [Some(&each.list), each.limit.as_ref(), offset, each.columns.as_ref()];
    values.into_iter().flatten().for_each(|value| expression(value, see));
    walk(&each.body, see);
    each.otherwise.iter().for_each(|body| walk(body, see));
}

fn filtered<'a>(value: &'a Filtered, see: See<'_, 'a>) {
    see(Seen::Filtered(value));
    expression(&value.value, see);
    value.calls.iter().for_each(|filter| call(filter, see));
}

fn call<'a>(call: &'a Call, see: See<'_, 'a>) {
    call.arguments.iter().chain(&call.allow_false).for_each(|argument| expression(argument, see));
    if let Some((item, asked)) = &call.condition {
        see(Seen::Made(item));
        condition(asked, see);
    }
}

fn condition<'a>(condition: &'a Condition, see: See<'_, 'a>) {
    for (_, comparison) in &condition.comparisons {
        see(Seen::Comparison(comparison));
        expression(&comparison.left, see);
        comparison.right.iter().for_each(|(_, right)| expression(right, see));
    }
}

fn expression<'a>(value: &'a Expression, see: See<'_, 'a>) {
    match value {
        Expression::Literal(_) => {}
        Expression::Path(path) => {
            see(Seen::Path(path));
            for step in std::iter::once(&path.root).chain(&path.steps) {
                if let Step::Key(key) = step {
                    expression(key, see);
                }
            }
        }
        Expression::Range(ends) => {
            expression(&ends.0, see);
            expression(&ends.1, see);
        }
    }
}
