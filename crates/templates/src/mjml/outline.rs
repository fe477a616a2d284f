//! What a template's MJML is without a customer: its own texts on one way through its Liquid, and those of the templates that it renders.
//!
//! Values print nothing, a loop turns once, and an `if` without `else` holds. Blocks that follow each other take their branches in step,
//! so a tag that one `if` opens and a later one closes is whole.

use std::collections::BTreeMap;

use crate::fault::Fault;
use crate::html;
use crate::render::budget::Budget;
use crate::render::{RENDERS_MAX, Shared};
use crate::syntax::node::{Body, Node, Render};
use crate::template::BODY_BYTES_MAX;

/// The most ways through one template that are looked at. A fault on another way fails the message that takes it.
const WAYS_MAX: usize = 32;

#[derive(Debug, Default)]
pub(super) struct Outline<'a> {
    pub(super) mjml: String,
    /// Where each text comes from, by the byte of `mjml` at which it starts.
    origins: BTreeMap<usize, Origin<'a>>,
    /// The tags `render` that are being followed, the template's own first.
    renders: Vec<&'a Render>,
    budget: Budget,
}

#[derive(Debug, Clone, Copy)]
enum Origin<'a> {
    /// The byte of the source.
    Own(usize),
    Other(&'a Render),
}

impl<'a> Outline<'a> {
    /// Outlines that have every branch among them. They end at one that is too much work, which is left to those who render.
    pub(super) fn all<'s: 'a>(body: &'a Body, shared: &'a Shared<'s>) -> impl Iterator<Item = Self> {
        let mut budget = Budget::default();
        (0..ways(body).min(WAYS_MAX)).map_while(move |way| {
            let mut outline = Self { budget: std::mem::take(&mut budget), ..Self::default() };
            outline.body(body, way, shared)?;
            budget = std::mem::take(&mut outline.budget);
            Some(outline)
        })
    }

    /// A fault of `mjml` at its place in the source.
    pub(super) fn in_source(&self, Fault { at, reason }: Fault) -> Fault {
        match self.origins.range(..=at).next_back() {
            Some((start, Origin::Own(origin))) => Fault::new(origin + at - start, reason),
            Some((_, Origin::Other(render))) => {
                Fault::new(render.at, format!("in template `{}`: {reason}", render.template))
            }
            None => Fault::new(0, reason),
        }
    }

    fn body<'s: 'a>(&mut self, body: &'a Body, way: usize, shared: &Shared<'s>) -> Option<()> {
        for node in &body.nodes {
            self.budget.work(0).ok()?;
            match node {
                Node::Text { at, text } => self.text(*at, text)?,
                Node::Render(render) => self.other(render, shared)?,
                node => {
                    let branches = branches(node);
                    self.budget.each(branches.len(), size_of::<&Body>()).ok()?;
                    if let Some((branch, way)) = taken(&branches, way) {
                        self.body(branch, way, shared)?;
                    }
                }
            }
        }
        Some(())
    }

    fn text(&mut self, at: usize, text: &str) -> Option<()> {
        let origin = self.renders.first().map_or(Origin::Own(at), |render| Origin::Other(render));
        self.origins.insert(self.mjml.len(), origin);
        self.mjml.push_str(&html::plain(text));
        (self.mjml.len() <= BODY_BYTES_MAX).then_some(())
    }

    /// The first way through another template: its other ones are looked at with itself.
    fn other<'s: 'a>(&mut self, render: &'a Render, shared: &Shared<'s>) -> Option<()> {
        let body = shared(&render.template).filter(|_| self.renders.len() < RENDERS_MAX)?;
        self.renders.push(render);
        self.body(body, 0, shared)?;
        self.renders.pop().map(drop)
    }
}

/// How many ways it takes to see every branch.
fn ways(body: &Body) -> usize {
    let of_node = |node| branches(node).into_iter().map(ways).sum::<usize>();
    body.nodes.iter().map(of_node).fold(1, usize::max)
}

/// The branch that a way takes, and the way through that. Ways beyond those of the block take its last branch.
fn taken<'a>(branches: &[&'a Body], mut way: usize) -> Option<(&'a Body, usize)> {
    let (last, others) = branches.split_last()?;
    for branch in others {
        match way.checked_sub(if way == 0 { 1 } else { ways(branch) }) {
            Some(later) => way = later,
            None => return Some((branch, way)),
        }
    }
    Some((last, way))
}

/// The bodies of which a node prints one. What is captured may be printed anywhere, or nowhere.
fn branches(node: &Node) -> Vec<&Body> {
    match node {
        Node::If(branches) => branches.iter().map(|branch| &branch.body).collect(),
        Node::Case(_, arms) => arms.iter().map(|arm| &arm.body).collect(),
        Node::For(each) | Node::Table(each) => [&each.body].into_iter().chain(&each.otherwise).collect(),
        Node::Changed(body) => vec![body],
        _ => Vec::new(),
    }
}
