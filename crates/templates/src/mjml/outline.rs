//! An *outline* approximates a template's MJML without a customer, for validation. It is the literal text along one
//! path through the Liquid, including the templates that it renders.
//!
//! Values print nothing, a loop runs once, and an `if` without `else` is taken. Consecutive blocks take corresponding
//! branches, so a tag that one `if` opens and a later one closes stays balanced.

use std::collections::BTreeMap;

use crate::compiled_part::BODY_BYTES_MAX;
use crate::error::LiquidError;
use crate::html;
use crate::render::budget::RenderBudget;
use crate::render::{RENDER_DEPTH_MAX, TemplateLookup};
use crate::syntax::node::{LiquidBody, LiquidNode, RenderTag};

/// The maximum number of paths that are checked per template. An error on another path fails the message that takes it.
const PATHS_MAX: usize = 32;

#[derive(Debug, Default)]
pub(super) struct MjmlOutline<'a> {
    pub(super) mjml: String,
    /// Where each text comes from, by the byte of `mjml` at which it starts.
    origins: BTreeMap<usize, TextOrigin<'a>>,
    /// The stack of `render` tags being followed, outermost first.
    renders: Vec<&'a RenderTag>,
    budget: RenderBudget,
}

#[derive(Debug, Clone, Copy)]
enum TextOrigin<'a> {
    /// A byte offset in the template's own source.
    Own(usize),
    Included(&'a RenderTag),
}

impl<'a> MjmlOutline<'a> {
    /// Returns outlines that together cover every branch. Stops at the first one that exceeds the budget, and leaves
    /// its errors to rendering.
    pub(super) fn all<'s: 'a>(body: &'a LiquidBody, shared: &'a TemplateLookup<'s>) -> impl Iterator<Item = Self> {
        let mut budget = RenderBudget::default();
        (0..path_count(body).min(PATHS_MAX)).map_while(move |path| {
            let mut outline = Self { budget: std::mem::take(&mut budget), ..Self::default() };
            outline.body(body, path, shared)?;
            budget = std::mem::take(&mut outline.budget);
            Some(outline)
        })
    }

    /// Maps the position of an error in `mjml` to the template's source.
    pub(super) fn in_source(&self, LiquidError { at, reason }: LiquidError) -> LiquidError {
        match self.origins.range(..=at).next_back() {
            Some((start, TextOrigin::Own(origin))) => LiquidError::new(origin + at - start, reason),
            Some((_, TextOrigin::Included(render))) => {
                LiquidError::new(render.at, format!("in template `{}`: {reason}", render.template))
            }
            None => LiquidError::new(0, reason),
        }
    }

    fn body<'s: 'a>(&mut self, body: &'a LiquidBody, path: usize, shared: &TemplateLookup<'s>) -> Option<()> {
        for node in &body.nodes {
            self.budget.charge(0).ok()?;
            match node {
                LiquidNode::Text { at, text } => self.text(*at, text)?,
                LiquidNode::Render(render) => self.include(render, shared)?,
                node => {
                    let branches = branches(node);
                    self.budget.charge_each(branches.len(), size_of::<&LiquidBody>()).ok()?;
                    if let Some((branch, path)) = branch_for_path(&branches, path) {
                        self.body(branch, path, shared)?;
                    }
                }
            }
        }
        Some(())
    }

    fn text(&mut self, at: usize, text: &str) -> Option<()> {
        let origin = self.renders.first().map_or(TextOrigin::Own(at), |render| TextOrigin::Included(render));
        self.origins.insert(self.mjml.len(), origin);
        self.mjml.push_str(&html::plain(text));
        (self.mjml.len() <= BODY_BYTES_MAX).then_some(())
    }

    /// Appends the first path through a rendered template. Its other paths are checked with that template itself.
    fn include<'s: 'a>(&mut self, render: &'a RenderTag, shared: &TemplateLookup<'s>) -> Option<()> {
        let body = shared(&render.template).filter(|_| self.renders.len() < RENDER_DEPTH_MAX)?;
        self.renders.push(render);
        self.body(body, 0, shared)?;
        self.renders.pop().map(drop)
    }
}

/// Returns the number of paths needed to cover every branch.
fn path_count(body: &LiquidBody) -> usize {
    let of_node = |node| branches(node).into_iter().map(path_count).sum::<usize>();
    body.nodes.iter().map(of_node).fold(1, usize::max)
}

/// Returns the branch that a path number selects, and the path number within that branch. Excess numbers select the
/// last branch.
fn branch_for_path<'a>(branches: &[&'a LiquidBody], mut path: usize) -> Option<(&'a LiquidBody, usize)> {
    let (last, others) = branches.split_last()?;
    for branch in others {
        match path.checked_sub(if path == 0 { 1 } else { path_count(branch) }) {
            Some(later) => path = later,
            None => return Some((branch, path)),
        }
    }
    Some((last, path))
}

/// Returns the alternative bodies that a node can print. A `capture` has none, because its content may be printed
/// anywhere or not at all.
fn branches(node: &LiquidNode) -> Vec<&LiquidBody> {
    match node {
        LiquidNode::If(branches) => branches.iter().map(|branch| &branch.body).collect(),
        LiquidNode::Case(_, arms) => arms.iter().map(|arm| &arm.body).collect(),
        LiquidNode::For(each) | LiquidNode::Table(each) => [&each.body].into_iter().chain(&each.otherwise).collect(),
        LiquidNode::IfChanged(body) => vec![body],
        _ => Vec::new(),
    }
}
