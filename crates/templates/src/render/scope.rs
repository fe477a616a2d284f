//! What names stand for while a template renders.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::number::Number;
use crate::value::Value;

/// What every template may refer to.
#[derive(Debug, Default)]
pub(crate) struct Roots {
    pub(crate) values: BTreeMap<&'static str, Value>,
    /// When the message goes out.
    pub(crate) now: Option<Value>,
}

/// What a template has made so far.
#[derive(Debug, Default)]
pub(crate) struct Scope {
    /// Of loops, the innermost last.
    frames: Vec<(Arc<str>, Value)>,
    assigned: BTreeMap<Arc<str>, Value>,
    counters: BTreeMap<Arc<str>, i64>,
    /// The next turn of each cycle.
    cycles: BTreeMap<String, usize>,
    /// Where the last loop of each label ended.
    ends: BTreeMap<Arc<str>, usize>,
    /// What the last `ifchanged` made.
    last: Option<String>,
}

impl Scope {
    pub(crate) fn with(names: impl Iterator<Item = (Arc<str>, Value)>) -> Self {
        Self { assigned: names.collect(), ..Self::default() }
    }

    /// The innermost value of that name. One that counts is found last.
    pub(crate) fn find(&self, name: &str) -> Option<Value> {
        let frame = self.frames.iter().rev().find(|(known, _)| **known == *name).map(|(_, value)| value);
        let value = frame.or_else(|| self.assigned.get(name)).cloned();
        value.or_else(|| self.counters.get(name).map(|count| Value::Number(Number::Whole(*count))))
    }

    pub(crate) fn assign(&mut self, name: &Arc<str>, value: Value) -> Option<Value> {
        self.assigned.insert(name.clone(), value)
    }

    /// Takes names over those that are known; gives how to leave them again.
    pub(crate) fn enter(&mut self, names: impl IntoIterator<Item = (Arc<str>, Value)>) -> usize {
        let depth = self.frames.len();
        self.frames.extend(names);
        depth
    }

    pub(crate) fn leave(&mut self, depth: usize) {
        self.frames.truncate(depth);
    }

    pub(crate) fn count(&mut self, name: &Arc<str>, is_up: bool) -> i64 {
        let count = self.counters.entry(name.clone()).or_default();
        if is_up {
            *count += 1;
            return *count - 1;
        }
        *count -= 1;
        *count
    }

    /// Which of so many values a cycle shows now.
    pub(crate) fn turn(&mut self, group: String, values: usize) -> usize {
        let next = self.cycles.entry(group).or_default();
        let turn = if *next < values { *next } else { 0 };
        *next = (turn + 1) % values;
        turn
    }

    pub(crate) fn end(&self, label: &str) -> usize {
        self.ends.get(label).copied().unwrap_or(0)
    }

    pub(crate) fn set_end(&mut self, label: &Arc<str>, end: usize) {
        self.ends.insert(label.clone(), end);
    }

    /// Whether a text differs from the one before it.
    pub(crate) fn changes(&mut self, text: &str) -> bool {
        let is_new = self.last.as_deref() != Some(text);
        if is_new {
            self.last = Some(text.to_owned());
        }
        is_new
    }
}
