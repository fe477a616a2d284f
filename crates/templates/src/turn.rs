//! Where a loop is: `forloop` and `tablerowloop`.

use std::sync::Arc;

use crate::value::Value;

#[derive(Debug)]
pub(crate) struct Turn {
    /// From 0.
    pub(crate) index: usize,
    /// The number of turns.
    pub(crate) length: usize,
    /// The loop's variable and what it goes over, as the template writes them.
    pub(crate) name: Arc<str>,
    /// The number of columns of a table.
    pub(crate) columns: Option<usize>,
    /// The loop around this one.
    pub(crate) parent: Value,
}

impl Turn {
    pub(crate) fn field(&self, name: &str) -> Option<Value> {
        let Self { index, length, .. } = *self;
        Some(match name {
            "index" => Value::count(index + 1),
            "index0" => Value::count(index),
            "rindex" => Value::count(length - index),
            "rindex0" => Value::count(length - index - 1),
            "length" => Value::count(length),
            "first" => Value::Bool(index == 0),
            "last" => Value::Bool(index + 1 == length),
            "name" if self.columns.is_none() => Value::Text(self.name.clone()),
            "parentloop" if self.columns.is_none() => self.parent.clone(),
            _ => return self.cell(name),
        })
    }

    fn cell(&self, name: &str) -> Option<Value> {
        let columns = self.columns?;
        let column = self.index % columns;
        Some(match name {
            "col" => Value::count(column + 1),
            "col0" => Value::count(column),
            "col_first" => Value::Bool(column == 0),
            "col_last" => Value::Bool(column + 1 == columns),
            "row" => Value::count(self.index / columns + 1),
            _ => return None,
        })
    }
}
