//! Renders the loops `for`, `tablerow` and `render … for`.

use std::sync::Arc;

use crate::loop_iteration::LoopIteration;
use crate::number::LiquidNumber;
use crate::output::BoundedOutput;
use crate::render::budget::VALUE_BYTES;
use crate::render::{Flow, LiquidRenderer, RenderPartError, require_value};
use crate::syntax::expression::LiquidExpression;
use crate::syntax::node::{LoopOffset, LoopTag};
use crate::value::{LiquidValue, pair, range_length};

/// The items of a loop. A range, given as its start and length, is generated lazily.
pub(super) enum LoopItems {
    List(Arc<Vec<LiquidValue>>),
    Range(i64, usize),
}

impl LoopItems {
    /// Returns the variables for one iteration of `render … for` or `where_exp`: the item, then `forloop`.
    pub(super) fn iteration_variables(&self, name: &Arc<str>, index: usize) -> [(Arc<str>, LiquidValue); 2] {
        let iteration =
            LoopIteration { index, length: self.len(), name: name.clone(), columns: None, parent: LiquidValue::Nil };
        [(name.clone(), self.get(index)), ("forloop".into(), LiquidValue::Iteration(Arc::new(iteration)))]
    }

    pub(super) fn len(&self) -> usize {
        match self {
            Self::List(items) => items.len(),
            Self::Range(_, length) => *length,
        }
    }

    pub(super) fn get(&self, index: usize) -> LiquidValue {
        match self {
            Self::List(items) => items[index].clone(),
            Self::Range(first, _) => LiquidValue::Number(LiquidNumber::Integer(
                first.saturating_add(i64::try_from(index).unwrap_or(i64::MAX)),
            )),
        }
    }
}

/// The items that a loop visits after applying `offset`, `limit` and `reversed`.
struct LoopWindow {
    items: LoopItems,
    from: usize,
    to: usize,
    is_reversed: bool,
}

impl LoopWindow {
    fn len(&self) -> usize {
        self.to - self.from
    }

    fn get(&self, iteration: usize) -> LiquidValue {
        self.items.get(if self.is_reversed { self.to - 1 - iteration } else { self.from + iteration })
    }
}

impl LiquidRenderer<'_, '_> {
    pub(super) fn for_loop(&mut self, each: &LoopTag, out: &mut BoundedOutput) -> Result<Flow, RenderPartError> {
        let window = self.window(each)?;
        let Some(window) = window.filter(|window| window.len() > 0) else {
            return each.otherwise.as_ref().map_or(Ok(Flow::Normal), |body| self.body(body, out));
        };
        for index in 0..window.len() {
            self.budget.step()?;
            let depth = self.enter(each, &window, index, None);
            let flow = self.body(&each.body, out)?;
            self.scope.leave(depth);
            if flow == Flow::Break {
                break;
            }
        }
        Ok(Flow::Normal)
    }

    pub(super) fn table(&mut self, each: &LoopTag, out: &mut BoundedOutput) -> Result<(), RenderPartError> {
        let window = self.window(each)?;
        let length = window.as_ref().map_or(0, LoopWindow::len);
        let columns = self.number(each.columns.as_ref())?.unwrap_or(length).max(1);
        self.markup("<tr class=\"row1\">\n", out)?;
        for index in 0..length {
            let Some(window) = &window else { break };
            self.budget.step()?;
            if index > 0 && index.is_multiple_of(columns) {
                self.markup(&format!("</tr>\n<tr class=\"row{}\">", index / columns + 1), out)?;
            }
            self.markup(&format!("<td class=\"col{}\">", index % columns + 1), out)?;
            let depth = self.enter(each, window, index, Some(columns));
            let flow = self.body(&each.body, out)?;
            self.scope.leave(depth);
            self.markup("</td>", out)?;
            if flow == Flow::Break {
                break;
            }
        }
        self.markup("</tr>\n", out)
    }

    fn enter(&mut self, each: &LoopTag, window: &LoopWindow, index: usize, columns: Option<usize>) -> usize {
        let name = if columns.is_some() { "tablerowloop" } else { "forloop" };
        let parent = self.scope.find("forloop").unwrap_or_default();
        let iteration = LoopIteration { index, length: window.len(), name: each.label.clone(), columns, parent };
        let names =
            [(each.name.clone(), window.get(index)), (name.into(), LiquidValue::Iteration(Arc::new(iteration)))];
        self.scope.enter(names)
    }

    /// Selects the items to visit. A missing list is an error, unless the loop has an `else`.
    fn window(&mut self, each: &LoopTag) -> Result<Option<LoopWindow>, RenderPartError> {
        self.budget.charge(each.label.len())?;
        let list = match self.expression(&each.list)? {
            LiquidValue::Missing(_) if each.otherwise.is_some() => return Ok(None),
            list => require_value(list)?,
        };
        let items = self.items(&list)?;
        let offset = match &each.offset {
            LoopOffset::None => 0,
            LoopOffset::Continue => self.scope.end(&each.label),
            LoopOffset::At(offset) => self.number(Some(offset))?.unwrap_or(0),
        };
        let limit = self.number(each.limit.as_ref())?.unwrap_or(usize::MAX);
        let from = offset.min(items.len());
        let to = from.saturating_add(limit).min(items.len());
        self.scope.set_end(&each.label, to);
        Ok(Some(LoopWindow { items, from, to, is_reversed: each.is_reversed }))
    }

    /// Converts a value to loop items. A string is one item, an object has a name-value pair for each field, and other
    /// scalars have none.
    pub(super) fn items(&self, list: &LiquidValue) -> Result<LoopItems, RenderPartError> {
        Ok(match list {
            LiquidValue::List(items) => LoopItems::List(items.clone()),
            LiquidValue::Map(fields) => {
                self.budget.charge_each(fields.len(), 2 * VALUE_BYTES)?;
                LoopItems::List(Arc::new(fields.iter().map(|(name, value)| pair(name, value)).collect()))
            }
            LiquidValue::Range(first, last) => LoopItems::Range(*first, range_length(*first, *last)),
            LiquidValue::Text(text) if !text.is_empty() => LoopItems::List(Arc::new(vec![list.clone()])),
            _ => LoopItems::List(Arc::default()),
        })
    }

    /// Evaluates an optional numeric argument, such as `limit`.
    fn number(&mut self, number: Option<&LiquidExpression>) -> Result<Option<usize>, RenderPartError> {
        let Some(number) = number else { return Ok(None) };
        let value = require_value(self.operand(number)?)?;
        if value.is_nil() {
            return Ok(None);
        }
        let count = LiquidNumber::integer_from_value(&value)?;
        usize::try_from(count)
            .map(Some)
            .map_err(|_| RenderPartError::Other(format!("invalid count `{count}`: expected 0 or more")))
    }
}
