//! Renders a syntax tree to a string. The result depends only on the tree and the variables of one message.
//!
//! A missing value can be tested, or replaced with `default`, but not printed. Time and memory are bounded.

use std::sync::Arc;

use baton_model::text_id::TemplateId;

use crate::filters::{VALUE_BYTES_MAX, too_long};
use crate::html;
use crate::order::is_equal;
use crate::output::{BoundedOutput, OutputFullError};
use crate::part::MessagePart;
use crate::render::budget::{RenderBudget, VALUE_BYTES};
use crate::render::scope::{GlobalVariables, RenderScope};
use crate::syntax::expression::LiquidExpression;
use crate::syntax::node::{CaseArm, CycleTag, IfBranch, IsEach, LiquidBody, LiquidNode, RenderTag};
use crate::utm::url_component;
use crate::value::LiquidValue;

pub(crate) mod budget;
mod evaluate;
mod looping;
pub(crate) mod scope;

/// How deep templates may render one another.
pub(crate) const RENDER_DEPTH_MAX: usize = 8;

/// The most missing values that a preview lists for one part. Further ones are only shown in the text.
const MISSING_NAMES_MAX: usize = 100;

/// The most captures whose structure is remembered. An older one is printed as one value.
const CAPTURES_MAX: usize = 4;

/// Why a part does not render.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum RenderPartError {
    /// The variable with this name was printed, but has no value.
    Missing(String),
    TooLong,
    Other(String),
}

impl From<OutputFullError> for RenderPartError {
    fn from(_: OutputFullError) -> Self {
        Self::TooLong
    }
}

impl From<String> for RenderPartError {
    fn from(reason: String) -> Self {
        Self::Other(reason)
    }
}

/// Looks up the corresponding part of another template, for the `render` tag.
pub(crate) type TemplateLookup<'a> = dyn Fn(&TemplateId) -> Option<&'a LiquidBody> + 'a;

/// How a body ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Flow {
    Normal,
    Break,
    Continue,
}

pub(crate) struct LiquidRenderer<'r, 'a> {
    roots: &'r GlobalVariables,
    shared: &'r TemplateLookup<'a>,
    is_html: bool,
    is_url: bool,
    scope: RenderScope,
    budget: RenderBudget,
    /// The latest captured HTML. When it is printed, the template's text in it is still told apart from the values.
    captures: Vec<BoundedOutput>,
    /// The current nesting of `render` tags.
    depth: usize,
    /// Collects the names of missing values in a preview. `None` for a real message.
    missing_names: Option<&'r mut Vec<String>>,
}

impl<'r, 'a> LiquidRenderer<'r, 'a> {
    pub(crate) fn new(
        roots: &'r GlobalVariables,
        shared: &'r TemplateLookup<'a>,
        part: MessagePart,
        missing_names: Option<&'r mut Vec<String>>,
    ) -> Self {
        let is_html = part.is_markup();
        let is_url = matches!(part, MessagePart::FileUrl(_));
        Self {
            roots,
            shared,
            is_html,
            is_url,
            scope: RenderScope::default(),
            budget: RenderBudget::default(),
            captures: Vec::new(),
            depth: 0,
            missing_names,
        }
    }

    pub(crate) fn render(&mut self, body: &LiquidBody, out: &mut BoundedOutput) -> Result<(), RenderPartError> {
        self.body(body, out).map(|_| ())
    }

    fn body(&mut self, body: &LiquidBody, out: &mut BoundedOutput) -> Result<Flow, RenderPartError> {
        for node in &body.nodes {
            self.budget.charge(0)?;
            let flow = match self.node(node, out) {
                Err(RenderPartError::Missing(name)) => self.print_missing(name, out)?,
                flow => flow?,
            };
            if flow != Flow::Normal {
                return Ok(flow);
            }
        }
        Ok(Flow::Normal)
    }

    /// In a preview, records a missing value and prints its name instead.
    fn print_missing(&mut self, name: String, out: &mut BoundedOutput) -> Result<Flow, RenderPartError> {
        let Some(missing_names) = &mut self.missing_names else { return Err(RenderPartError::Missing(name)) };
        let shown = format!("{{{{ {name} }}}}");
        if missing_names.len() < MISSING_NAMES_MAX && !missing_names.contains(&name) {
            missing_names.push(name);
        }
        self.write(&shown, out)?;
        Ok(Flow::Normal)
    }

    fn node(&mut self, node: &LiquidNode, out: &mut BoundedOutput) -> Result<Flow, RenderPartError> {
        match node {
            LiquidNode::Text { text, .. } => self.write_literal(text, out)?,
            // A value inside a URL stays one component of it.
            LiquidNode::Output(value)
                if self.is_url
                    && !out.is_blank()
                    && value.calls.last().is_none_or(|call| call.filter.name != "url_encode") =>
            {
                let value = require_value(self.filtered(value)?)?;
                self.print(LiquidValue::text(url_component(&value.to_text())), out)?;
            }
            LiquidNode::Output(value) => {
                let value = self.filtered(value)?;
                self.print(value, out)?;
            }
            LiquidNode::Assign(name, value) => {
                let value = self.filtered(value)?;
                self.assign(name, value)?;
            }
            LiquidNode::Capture(name, body) => {
                let (text, flow) = self.captured(body)?;
                self.assign(name, LiquidValue::text(text))?;
                return Ok(flow);
            }
            LiquidNode::If(branches) => return self.branch(branches, out),
            LiquidNode::Case(subject, arms) => return self.arms(subject, arms, out),
            LiquidNode::For(each) => return self.for_loop(each, out),
            LiquidNode::Table(each) => self.table(each, out)?,
            LiquidNode::Cycle(cycle) => self.cycle(cycle, out)?,
            LiquidNode::Count { name, is_up } => {
                self.budget.charge(name.len())?;
                let count = self.scope.count(name, *is_up);
                self.write(&count.to_string(), out)?;
            }
            LiquidNode::IfChanged(body) => {
                let (text, flow) = self.captured(body)?;
                if self.scope.record_if_changed(&text) {
                    self.write(&text, out)?;
                }
                return Ok(flow);
            }
            LiquidNode::Render(render) => self.include(render, out)?,
            LiquidNode::Break => return Ok(Flow::Break),
            LiquidNode::Continue => return Ok(Flow::Continue),
        }
        Ok(Flow::Normal)
    }

    fn assign(&mut self, name: &Arc<str>, value: LiquidValue) -> Result<(), RenderPartError> {
        self.budget.charge_each(1, name.len())?;
        if let Some(replaced) = self.scope.assign(name, value) {
            self.budget.release(&replaced);
        }
        Ok(())
    }

    fn print(&self, value: LiquidValue, out: &mut BoundedOutput) -> Result<(), RenderPartError> {
        self.budget.charge(value.weight())?;
        self.write(&require_value(value)?.to_text(), out)
    }

    /// Writes text that may depend on the recipient. All output is charged, because a `capture` holds its text while
    /// those inside it run.
    fn write(&self, text: &str, out: &mut BoundedOutput) -> Result<(), RenderPartError> {
        self.budget.charge_each(1, text.len())?;
        let Some(capture) = self.captures.iter().find(|capture| capture.as_str() == text) else {
            return Ok(out.push_value(text)?);
        };
        for (literal, value) in capture.runs() {
            out.push(literal)?;
            out.push_value(value)?;
        }
        Ok(())
    }

    /// Writes the template's own text.
    fn write_literal(&self, text: &str, out: &mut BoundedOutput) -> Result<(), RenderPartError> {
        self.budget.charge_each(1, text.len())?;
        Ok(out.push(text)?)
    }

    /// Renders a body to a string, subject to the size limit of values.
    fn captured(&mut self, body: &LiquidBody) -> Result<(String, Flow), RenderPartError> {
        let mut text = BoundedOutput::new(VALUE_BYTES_MAX);
        let flow = self.body(body, &mut text).map_err(|failure| match failure {
            RenderPartError::TooLong => RenderPartError::Other(too_long()),
            failure => failure,
        })?;
        if self.is_html {
            self.captures.truncate(CAPTURES_MAX - 1);
            self.captures.insert(0, text.clone());
        }
        Ok((text.finish(), flow))
    }

    fn branch(&mut self, branches: &[IfBranch], out: &mut BoundedOutput) -> Result<Flow, RenderPartError> {
        for branch in branches {
            let is_met = match &branch.condition {
                Some(condition) => self.evaluate_condition(condition)? == branch.expected,
                None => true,
            };
            if is_met {
                return self.body(&branch.body, out);
            }
        }
        Ok(Flow::Normal)
    }

    /// Renders a `case`. As in Liquid, an arm runs once for each of its matching values, and `else` runs if nothing has
    /// matched so far.
    fn arms(
        &mut self,
        subject: &LiquidExpression,
        arms: &[CaseArm],
        out: &mut BoundedOutput,
    ) -> Result<Flow, RenderPartError> {
        let subject = self.expression(subject)?;
        let mut has_fitted = false;
        for arm in arms {
            self.budget.charge(0)?;
            let mut times = usize::from(arm.values.is_none() && !has_fitted);
            for value in arm.values.iter().flatten() {
                let value = self.expression(value)?;
                self.budget.charge(subject.weight() + value.weight())?;
                times += usize::from(is_equal(&subject, &value));
            }
            has_fitted |= arm.values.is_some() && times > 0;
            for _ in 0..times {
                let flow = self.body(&arm.body, out)?;
                if flow != Flow::Normal {
                    return Ok(flow);
                }
            }
        }
        Ok(Flow::Normal)
    }

    fn cycle(&mut self, cycle: &CycleTag, out: &mut BoundedOutput) -> Result<(), RenderPartError> {
        let group = match &cycle.group {
            Some(group) => format!("{}:", self.operand(group)?.to_text()),
            None => cycle.label.to_string(),
        };
        self.budget.charge(group.len())?;
        let turn = self.scope.advance_cycle(group, cycle.values.len());
        let value = self.expression(&cycle.values[turn])?;
        self.print(value, out)
    }

    /// Renders another template, which sees only the global variables and its arguments.
    fn include(&mut self, render: &RenderTag, out: &mut BoundedOutput) -> Result<(), RenderPartError> {
        let RenderTag { template, item, arguments, .. } = render;
        let body = (self.shared)(template).ok_or_else(|| {
            format!("cannot render template `{template}`: it has no matching part (`text`, `html` or `mjml`)")
        })?;
        if self.depth == RENDER_DEPTH_MAX {
            return Err(RenderPartError::Other(format!(
                "`render` tags are nested more than {RENDER_DEPTH_MAX} levels deep"
            )));
        }
        let mut given = Vec::new();
        for (name, value) in arguments {
            given.push((name.clone(), self.expression(value)?));
        }
        let mut each = None;
        if let Some((name, value, IsEach(is_each))) = item {
            let value = self.expression(value)?;
            if *is_each {
                each = Some((name, self.items(&require_value(value)?)?));
            } else {
                given.push((name.clone(), value));
            }
        }
        let name_bytes = given.iter().map(|(name, _)| VALUE_BYTES + name.len()).sum::<usize>();
        self.depth += 1;
        for index in 0..each.as_ref().map_or(1, |(_, items)| items.len()) {
            self.budget.step()?;
            self.budget.charge(name_bytes)?;
            let names = each.iter().flat_map(|(name, items)| items.iteration_variables(name, index));
            let outer = std::mem::replace(&mut self.scope, RenderScope::with(given.iter().cloned().chain(names)));
            self.body(body, out)?;
            self.scope = outer;
        }
        self.depth -= 1;
        Ok(())
    }

    /// Writes HTML that a tag generates, without escaping it.
    fn markup(&self, markup: &str, out: &mut BoundedOutput) -> Result<(), RenderPartError> {
        if self.is_html { self.write_literal(&html::markup(markup), out) } else { self.write_literal(markup, out) }
    }
}

/// Returns the value, or an error if it is missing.
fn require_value(value: LiquidValue) -> Result<LiquidValue, RenderPartError> {
    match value {
        LiquidValue::Missing(name) => Err(RenderPartError::Missing(name.to_string())),
        value => Ok(value),
    }
}
