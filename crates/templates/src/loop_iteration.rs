//! The current iteration of a loop, which templates read as `forloop` or `tablerowloop`.

use std::sync::Arc;

use crate::value::LiquidValue;

#[derive(Debug)]
pub(crate) struct LoopIteration {
    /// The 0-based index.
    pub(crate) index: usize,
    /// The total number of iterations.
    pub(crate) length: usize,
    /// The loop's variable and what it goes over, as the template writes them.
    pub(crate) name: Arc<str>,
    /// The number of columns of a table.
    pub(crate) columns: Option<usize>,
    /// The loop around this one.
    pub(crate) parent: LiquidValue,
}

impl LoopIteration {
    pub(crate) fn field(&self, name: &str) -> Option<LiquidValue> {
        let Self { index, length, .. } = *self;
        Some(match name {
            "index" => LiquidValue::count(index + 1),
            "index0" => LiquidValue::count(index),
            "rindex" => LiquidValue::count(length - index),
            "rindex0" => LiquidValue::count(length - index - 1),
            "length" => LiquidValue::count(length),
            "first" => LiquidValue::Bool(index == 0),
            "last" => LiquidValue::Bool(index + 1 == length),
            "name" if self.columns.is_none() => LiquidValue::Text(self.name.clone()),
            "parentloop" if self.columns.is_none() => self.parent.clone(),
            _ => return self.cell(name),
        })
    }

    fn cell(&self, name: &str) -> Option<LiquidValue> {
        let columns = self.columns?;
        let column = self.index % columns;
        Some(match name {
            "col" => LiquidValue::count(column + 1),
            "col0" => LiquidValue::count(column),
            "col_first" => LiquidValue::Bool(column == 0),
            "col_last" => LiquidValue::Bool(column + 1 == columns),
            "row" => LiquidValue::count(self.index / columns + 1),
            _ => return None,
        })
    }
}
