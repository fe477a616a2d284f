//! `for`, `tablerow` and `render … for`.

use std::sync::Arc;

use crate::number::Number;
use crate::output::Output;
use crate::render::budget::VALUE_BYTES;
use crate::render::{Failure, Flow, Renderer, there};
use crate::syntax::expression::Expression;
use crate::syntax::node::{Loop, Offset};
use crate::turn::Turn;
use crate::value::{Value, pair, range_length};

/// What a loop goes over. Items of ranges are made when their turn comes.
pub(super) enum Items {
    List(Arc<Vec<Value>>),
    Range(i64, usize),
}

impl Items {
    /// The names of one turn of `render … for` or `where_exp`: the item, then `forloop`.
    pub(super) fn turn(&self, name: &Arc<str>, index: usize) -> [(Arc<str>, Value); 2] {
        let turn = Turn { index, length: self.len(), name: name.clone(), columns: None, parent: Value::Nil };
        [(name.clone(), self.get(index)), ("forloop".into(), Value::Turn(Arc::new(turn)))]
    }

    pub(super) fn len(&self) -> usize {
        match self {
            Self::List(items) => items.len(),
            Self::Range(_, length) => *length,
        }
    }

    pub(super) fn get(&self, index: usize) -> Value {
        match self {
            Self::List(items) => items[index].clone(),
            Self::Range(first, _) => {
                Value::Number(Number::Whole(first.saturating_add(i64::try_from(index).unwrap_or(i64::MAX))))
            }
        }
    }
}

/// The items of a loop that come, in their order.
struct Window {
    items: Items,
    from: usize,
    to: usize,
    is_reversed: bool,
}

impl Window {
    fn len(&self) -> usize {
        self.to - self.from
    }

    fn get(&self, turn: usize) -> Value {
        self.items.get(if self.is_reversed { self.to - 1 - turn } else { self.from + turn })
    }
}

impl Renderer<'_, '_> {
    pub(super) fn each(&mut self, each: &Loop, out: &mut Output) -> Result<Flow, Failure> {
        let window = self.window(each)?;
        let Some(window) = window.filter(|window| window.len() > 0) else {
            return each.otherwise.as_ref().map_or(Ok(Flow::On), |body| self.body(body, out));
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
        Ok(Flow::On)
    }

    pub(super) fn table(&mut self, each: &Loop, out: &mut Output) -> Result<(), Failure> {
        let window = self.window(each)?;
        let length = window.as_ref().map_or(0, Window::len);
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

    fn enter(&mut self, each: &Loop, window: &Window, index: usize, columns: Option<usize>) -> usize {
        let name = if columns.is_some() { "tablerowloop" } else { "forloop" };
        let parent = self.scope.find("forloop").unwrap_or_default();
        let turn = Turn { index, length: window.len(), name: each.label.clone(), columns, parent };
        let names = [(each.name.clone(), window.get(index)), (name.into(), Value::Turn(Arc::new(turn)))];
        self.scope.enter(names)
    }

    /// A list that is missing is an error that names it, unless there is an `else` for it.
    fn window(&mut self, each: &Loop) -> Result<Option<Window>, Failure> {
        self.budget.work(each.label.len())?;
        let list = match self.expression(&each.list)? {
            Value::Missing(_) if each.otherwise.is_some() => return Ok(None),
            list => there(list)?,
        };
        let items = self.items(&list)?;
        let offset = match &each.offset {
            Offset::None => 0,
            Offset::Continue => self.scope.end(&each.label),
            Offset::At(offset) => self.number(Some(offset))?.unwrap_or(0),
        };
        let limit = self.number(each.limit.as_ref())?.unwrap_or(usize::MAX);
        let from = offset.min(items.len());
        let to = from.saturating_add(limit).min(items.len());
        self.scope.set_end(&each.label, to);
        Ok(Some(Window { items, from, to, is_reversed: each.is_reversed }))
    }

    /// Of a text there is one item, of an object a name and a value for each field, of what has no items none.
    pub(super) fn items(&self, list: &Value) -> Result<Items, Failure> {
        Ok(match list {
            Value::List(items) => Items::List(items.clone()),
            Value::Map(fields) => {
                self.budget.each(fields.len(), 2 * VALUE_BYTES)?;
                Items::List(Arc::new(fields.iter().map(pair).collect()))
            }
            Value::Range(first, last) => Items::Range(*first, range_length(*first, *last)),
            Value::Text(text) if !text.is_empty() => Items::List(Arc::new(vec![list.clone()])),
            _ => Items::List(Arc::default()),
        })
    }

    /// A count that an argument gives.
    fn number(&mut self, number: Option<&Expression>) -> Result<Option<usize>, Failure> {
        let Some(number) = number else { return Ok(None) };
        let value = there(self.operand(number)?)?;
        if value.is_nil() {
            return Ok(None);
        }
        let count = Number::whole(&value)?;
        usize::try_from(count)
            .map(Some)
            .map_err(|_| Failure::Other(format!("invalid count `{count}`: expected 0 or more")))
    }
}
