//! Limits the work of rendering one part of a message, so that no template can stall a node. Work is charged before it
//! is done, and memory before it is allocated.

use std::cell::Cell;
use std::sync::Arc;

use crate::value::LiquidValue;

/// The maximum number of variable lookups and loop iterations in one part, beyond which rendering fails. That takes
/// tens of milliseconds, and is far more than a message needs: a loop over 1,000 rows with 20 fields takes 21,000.
pub(crate) const STEPS_MAX: u32 = 100_000;

/// The most bytes that tags, filters and comparisons of one part may read and write.
const WORK_BYTES_MAX: usize = 64 * 1024 * 1024;

/// What each tag and each new value costs besides its bytes, so that many small ones are bounded, too.
pub(crate) const VALUE_BYTES: usize = 32;

#[derive(Debug)]
pub(crate) struct RenderBudget {
    steps: u32,
    /// `None` once a charge has failed.
    work_bytes_left: Cell<Option<usize>>,
}

impl Default for RenderBudget {
    fn default() -> Self {
        Self::new(WORK_BYTES_MAX)
    }
}

impl RenderBudget {
    pub(crate) fn new(work_bytes: usize) -> Self {
        Self { steps: 0, work_bytes_left: Cell::new(Some(work_bytes)) }
    }

    pub(crate) fn step(&mut self) -> Result<(), String> {
        self.steps += 1;
        if self.steps > STEPS_MAX {
            return Err(format!("rendering takes more than {STEPS_MAX} steps: loop over fewer items"));
        }
        Ok(())
    }

    /// Charges one tag or value of that size.
    pub(crate) fn charge(&self, bytes: usize) -> Result<(), String> {
        self.charge_each(1, bytes.saturating_add(VALUE_BYTES))
    }

    /// Charges `count` times `bytes`.
    pub(crate) fn charge_each(&self, count: usize, bytes: usize) -> Result<(), String> {
        let left = self.work_bytes_left.get().and_then(|left| left.checked_sub(count.checked_mul(bytes)?));
        self.work_bytes_left.set(left);
        left.map(drop).ok_or_else(|| {
            "the template exceeds its work limit: use shorter strings and lists, and move filters out of loops"
                .to_owned()
        })
    }

    /// Takes back the memory that was charged for the items of a list, if this last reference to it is about to be
    /// dropped.
    pub(crate) fn release(&self, value: &LiquidValue) {
        if let LiquidValue::List(items) = value
            && Arc::strong_count(items) == 1
        {
            self.work_bytes_left.set(self.work_bytes_left.get().map(|left| left + items.len() * VALUE_BYTES));
        }
    }

    pub(crate) fn is_exhausted(&self) -> bool {
        self.work_bytes_left.get().is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::BoundedOutput;
    use crate::render::LiquidRenderer;
    use crate::render::scope::GlobalVariables;
    use crate::syntax::parser::LiquidParser;

    /// Whether a tag that runs so many times exhausts 1 MiB. `big` has 10,000 bytes and `list` 1,000 items.
    fn exhausts(iterations: usize, tag: &str) -> bool {
        let values = format!("{{% assign big = '{}' %}}{{% assign list = (1..1000) | reverse %}}", "n".repeat(10_000));
        let source = format!("{values}{{% for i in (1..{iterations}) %}}{tag}{{% endfor %}}");
        let (body, _) = LiquidParser::parse(&source, false).unwrap();
        let roots = GlobalVariables::default();
        let mut renderer = LiquidRenderer {
            budget: RenderBudget::new(1 << 20),
            ..LiquidRenderer::new(&roots, &|_| None, crate::part::MessagePart::Text, None)
        };
        renderer.render(&body, &mut BoundedOutput::new(1 << 20)).is_err() && renderer.budget.is_exhausted()
    }

    #[test]
    fn every_tag_and_filter_pays_for_what_it_reads_and_makes() {
        assert!(!exhausts(200, "{% assign x = 'a' | remove: 'b' %}"));
        let name = "n".repeat(10_000);
        for (iterations, tag) in [
            (1, "{% assign x = (1..40000) | sum %}"),
            (1, "{% assign x = list | uniq: big %}"),
            (1, "{% if list contains big %}{% endif %}"),
            (5, "{% assign x = big | split: '' %}"),
            (40, "{% assign x = list | sort %}"),
            (130, "{% assign x = list | reverse %}"),
            (200, "{% assign x = 'a' | remove: big %}"),
            (200, "{% assign x = list[big] %}"),
            (200, "{% assign x = (1..big) %}"),
            (200, &format!("{{% assign {name} = 1 %}}")),
            (200, &format!("{{% increment {name} %}}")),
            (200, &format!("{{% assign x = list.{name} %}}")),
            (200, &format!("{{% for {name} in nil %}}{{% endfor %}}")),
            (200, &format!("{{% assign x = gone {}%}}", "| abs ".repeat(300))),
            (200, &format!("{{% case 1 %}}{}{{% endcase %}}", "{% else %}".repeat(300))),
            (200, &format!("{{% assign x = 0 | date: '{}' %}}", "%d".repeat(30))),
        ] {
            assert!(exhausts(iterations, tag), "{tag:.80}");
        }
    }
}
