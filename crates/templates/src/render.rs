//! A tree to text: a function of the tree and of what is known of one message.
//!
//! What has no value can be asked about and replaced with `default`, but not printed. Time and memory are bounded.

use std::sync::Arc;

use baton_model::text_id::TemplateId;

use crate::filters::{VALUE_BYTES_MAX, too_long};
use crate::html;
use crate::order::is_equal;
use crate::output::{Full, Output};
use crate::part::Part;
use crate::render::budget::{Budget, VALUE_BYTES};
use crate::render::scope::{Roots, Scope};
use crate::syntax::expression::Expression;
use crate::syntax::node::{Arm, Body, Branch, Cycle, IsEach, Node, Render};
use crate::utm::url_component;
use crate::value::Value;

pub(crate) mod budget;
mod evaluate;
mod looping;
pub(crate) mod scope;

/// How deep templates may render one another.
pub(crate) const RENDERS_MAX: usize = 8;

/// The most missing values that a preview lists for one part. Further ones are only shown in the text.
const HOLES_MAX: usize = 100;

/// Why a part does not render.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    /// Something to be printed has no value: its name.
    Missing(String),
    TooLong,
    Other(String),
}

impl From<Full> for Failure {
    fn from(_: Full) -> Self {
        Self::TooLong
    }
}

impl From<String> for Failure {
    fn from(reason: String) -> Self {
        Self::Other(reason)
    }
}

/// The tree of the same part of another template, if it has one.
pub(crate) type Shared<'a> = dyn Fn(&TemplateId) -> Option<&'a Body> + 'a;

/// How a body ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Flow {
    On,
    Break,
    Continue,
}

pub(crate) struct Renderer<'r, 'a> {
    roots: &'r Roots,
    shared: &'r Shared<'a>,
    is_html: bool,
    is_url: bool,
    scope: Scope,
    budget: Budget,
    /// How many templates are rendering one another.
    renders: usize,
    /// What is missing, in a preview.
    holes: Option<&'r mut Vec<String>>,
}

impl<'r, 'a> Renderer<'r, 'a> {
    pub(crate) fn new(
        roots: &'r Roots,
        shared: &'r Shared<'a>,
        part: Part,
        holes: Option<&'r mut Vec<String>>,
    ) -> Self {
        let is_html = part.is_markup();
        let is_url = matches!(part, Part::FileUrl(_));
        Self { roots, shared, is_html, is_url, scope: Scope::default(), budget: Budget::default(), renders: 0, holes }
    }

    pub(crate) fn render(&mut self, body: &Body, out: &mut Output) -> Result<(), Failure> {
        self.body(body, out).map(|_| ())
    }

    fn body(&mut self, body: &Body, out: &mut Output) -> Result<Flow, Failure> {
        for node in &body.nodes {
            self.budget.work(0)?;
            let flow = match self.node(node, out) {
                Err(Failure::Missing(name)) => self.hole(name, out)?,
                flow => flow?,
            };
            if flow != Flow::On {
                return Ok(flow);
            }
        }
        Ok(Flow::On)
    }

    /// In a preview, what is missing is noted, and shown in its place as the template names it.
    fn hole(&mut self, name: String, out: &mut Output) -> Result<Flow, Failure> {
        let Some(holes) = &mut self.holes else { return Err(Failure::Missing(name)) };
        let shown = format!("{{{{ {name} }}}}");
        if holes.len() < HOLES_MAX && !holes.contains(&name) {
            holes.push(name);
        }
        self.write(&shown, out)?;
        Ok(Flow::On)
    }

    fn node(&mut self, node: &Node, out: &mut Output) -> Result<Flow, Failure> {
        match node {
            Node::Text { text, .. } => self.write(text, out)?,
            // A value inside a URL stays one component of it.
            Node::Output(value)
                if self.is_url
                    && !out.is_blank()
                    && value.calls.last().is_none_or(|call| call.filter.name != "url_encode") =>
            {
                let value = there(self.filtered(value)?)?;
                self.print(Value::text(url_component(&value.to_text())), out)?;
            }
            Node::Output(value) => {
                let value = self.filtered(value)?;
                self.print(value, out)?;
            }
            Node::Assign(name, value) => {
                let value = self.filtered(value)?;
                self.assign(name, value)?;
            }
            Node::Capture(name, body) => {
                let (text, flow) = self.captured(body)?;
                self.assign(name, Value::text(text))?;
                return Ok(flow);
            }
            Node::If(branches) => return self.branch(branches, out),
            Node::Case(subject, arms) => return self.arms(subject, arms, out),
            Node::For(each) => return self.each(each, out),
            Node::Table(each) => self.table(each, out)?,
            Node::Cycle(cycle) => self.cycle(cycle, out)?,
            Node::Count { name, is_up } => {
                self.budget.work(name.len())?;
                let count = self.scope.count(name, *is_up);
                self.write(&count.to_string(), out)?;
            }
            Node::Changed(body) => {
                let (text, flow) = self.captured(body)?;
                if self.scope.changes(&text) {
                    self.write(&text, out)?;
                }
                return Ok(flow);
            }
            Node::Render(render) => self.other(render, out)?,
            Node::Break => return Ok(Flow::Break),
            Node::Continue => return Ok(Flow::Continue),
        }
        Ok(Flow::On)
    }

    fn assign(&mut self, name: &Arc<str>, value: Value) -> Result<(), Failure> {
        self.budget.each(1, name.len())?;
        if let Some(replaced) = self.scope.assign(name, value) {
            self.budget.release(&replaced);
        }
        Ok(())
    }

    fn print(&self, value: Value, out: &mut Output) -> Result<(), Failure> {
        self.budget.work(value.weight())?;
        self.write(&there(value)?.to_text(), out)
    }

    /// All output goes through here, because a `capture` holds its text while those inside it run.
    fn write(&self, text: &str, out: &mut Output) -> Result<(), Failure> {
        self.budget.each(1, text.len())?;
        Ok(out.push(text)?)
    }

    /// What a body makes, within the bound of a value.
    fn captured(&mut self, body: &Body) -> Result<(String, Flow), Failure> {
        let mut text = Output::new(VALUE_BYTES_MAX);
        let flow = self.body(body, &mut text).map_err(|failure| match failure {
            Failure::TooLong => Failure::Other(too_long()),
            failure => failure,
        })?;
        Ok((text.finish(), flow))
    }

    fn branch(&mut self, branches: &[Branch], out: &mut Output) -> Result<Flow, Failure> {
        for branch in branches {
            let is_met = match &branch.condition {
                Some(condition) => self.holds(condition)? == branch.is_met_by,
                None => true,
            };
            if is_met {
                return self.body(&branch.body, out);
            }
        }
        Ok(Flow::On)
    }

    /// As in Liquid, an arm comes once for each of its values that fits, and `else` if none has fitted so far.
    fn arms(&mut self, subject: &Expression, arms: &[Arm], out: &mut Output) -> Result<Flow, Failure> {
        let subject = self.expression(subject)?;
        let mut has_fitted = false;
        for arm in arms {
            self.budget.work(0)?;
            let mut times = usize::from(arm.values.is_none() && !has_fitted);
            for value in arm.values.iter().flatten() {
                let value = self.expression(value)?;
                self.budget.work(subject.weight() + value.weight())?;
                times += usize::from(is_equal(&subject, &value));
            }
            has_fitted |= arm.values.is_some() && times > 0;
            for _ in 0..times {
                let flow = self.body(&arm.body, out)?;
                if flow != Flow::On {
                    return Ok(flow);
                }
            }
        }
        Ok(Flow::On)
    }

    fn cycle(&mut self, cycle: &Cycle, out: &mut Output) -> Result<(), Failure> {
        let group = match &cycle.group {
            Some(group) => format!("{}:", self.operand(group)?.to_text()),
            None => cycle.label.to_string(),
        };
        self.budget.work(group.len())?;
        let turn = self.scope.turn(group, cycle.values.len());
        let value = self.expression(&cycle.values[turn])?;
        self.print(value, out)
    }

    /// Another template. It sees what every template sees, and what it is given.
    fn other(&mut self, render: &Render, out: &mut Output) -> Result<(), Failure> {
        let Render { template, item, arguments, .. } = render;
        let body = (self.shared)(template).ok_or_else(|| {
            format!("cannot render template `{template}`: it has no matching part (`text`, `html` or `mjml`)")
        })?;
        if self.renders == RENDERS_MAX {
            return Err(Failure::Other(format!("`render` tags are nested more than {RENDERS_MAX} levels deep")));
        }
        let mut given = Vec::new();
        for (name, value) in arguments {
            given.push((name.clone(), self.expression(value)?));
        }
        let mut each = None;
        if let Some((name, value, IsEach(is_each))) = item {
            let value = self.expression(value)?;
            if *is_each { each = Some((name, self.items(&there(value)?)?)) } else { given.push((name.clone(), value)) }
        }
        let name_bytes = given.iter().map(|(name, _)| VALUE_BYTES + name.len()).sum::<usize>();
        self.renders += 1;
        for index in 0..each.as_ref().map_or(1, |(_, items)| items.len()) {
            self.budget.step()?;
            self.budget.work(name_bytes)?;
            let names = each.iter().flat_map(|(name, items)| items.turn(name, index));
            let outer = std::mem::replace(&mut self.scope, Scope::with(given.iter().cloned().chain(names)));
            self.body(body, out)?;
            self.scope = outer;
        }
        self.renders -= 1;
        Ok(())
    }

    /// Markup that a tag makes.
    fn markup(&self, markup: &str, out: &mut Output) -> Result<(), Failure> {
        if self.is_html { self.write(&html::markup(markup), out) } else { self.write(markup, out) }
    }
}

/// A value, unless it is missing.
fn there(value: Value) -> Result<Value, Failure> {
    match value {
        Value::Missing(name) => Err(Failure::Missing(name.to_string())),
        value => Ok(value),
    }
}
