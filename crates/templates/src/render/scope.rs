//! The variables and the state of tags while a template renders.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::number::LiquidNumber;
use crate::value::LiquidValue;

/// The variables that every template can use.
#[derive(Debug, Default)]
pub(crate) struct GlobalVariables {
    pub(crate) values: BTreeMap<&'static str, LiquidValue>,
    /// When the message goes out.
    pub(crate) now: Option<LiquidValue>,
    /// Whether the template prints the time of day of any value. Midnight UTC is then a time, and not a day.
    pub(crate) prints_times: bool,
}

/// The local variables and tag state of one template.
#[derive(Debug, Default)]
pub(crate) struct RenderScope {
    /// The loop variables, innermost last.
    frames: Vec<(Arc<str>, LiquidValue)>,
    assigned: BTreeMap<Arc<str>, LiquidValue>,
    counters: BTreeMap<Arc<str>, i64>,
    /// The next index of each `cycle` group.
    cycles: BTreeMap<String, usize>,
    /// Where the last loop with each label ended, for `offset: continue`.
    ends: BTreeMap<Arc<str>, usize>,
    /// The output of the last `ifchanged`.
    last: Option<String>,
}

impl RenderScope {
    pub(crate) fn with(names: impl Iterator<Item = (Arc<str>, LiquidValue)>) -> Self {
        Self { assigned: names.collect(), ..Self::default() }
    }

    /// Looks up a name among the loop variables (innermost first), then the assigned variables, then the counters.
    pub(crate) fn find(&self, name: &str) -> Option<LiquidValue> {
        let frame = self.frames.iter().rev().find(|(known, _)| **known == *name).map(|(_, value)| value);
        let value = frame.or_else(|| self.assigned.get(name)).cloned();
        value.or_else(|| self.counters.get(name).map(|count| LiquidValue::Number(LiquidNumber::Integer(*count))))
    }

    pub(crate) fn assign(&mut self, name: &Arc<str>, value: LiquidValue) -> Option<LiquidValue> {
        self.assigned.insert(name.clone(), value)
    }

    /// Pushes variables that shadow existing ones. Returns the depth to pass to `leave`.
    pub(crate) fn enter(&mut self, names: impl IntoIterator<Item = (Arc<str>, LiquidValue)>) -> usize {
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

    /// Advances a cycle with `values` entries, and returns the index to print.
    pub(crate) fn advance_cycle(&mut self, group: String, values: usize) -> usize {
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

    /// Remembers the output of an `ifchanged`, and returns whether it differs from the previous one.
    pub(crate) fn record_if_changed(&mut self, text: &str) -> bool {
        let is_new = self.last.as_deref() != Some(text);
        if is_new {
            self.last = Some(text.to_owned());
        }
        is_new
    }
}
