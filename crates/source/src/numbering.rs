//! The numbers that the entries of `events` have in message ids. An entry keeps its number when a publish moves it.
//!
//! Otherwise a retried request would count twice, and an entry that takes another's place would have its events dropped
//! as duplicates.

use crate::Source;
use crate::event_mapping::{EventMapping, EventNameSpec};

impl Source {
    /// Returns the numbers of this source's entries when it replaces `before`, or `None` if they equal their positions.
    pub fn numbers_after(&self, before: &Self) -> Option<Vec<usize>> {
        let mut unclaimed: Vec<_> = before.mappings.iter().enumerate().collect();
        let mut numbers = vec![None; self.mappings.len()];
        for criterion in [MatchCriterion::Condition, MatchCriterion::Event, MatchCriterion::Position] {
            for ((position, mapping), number) in
                self.mappings.iter().enumerate().zip(&mut numbers).filter(|(_, number)| number.is_none())
            {
                let found = unclaimed.iter().position(|(old_position, old)| match criterion {
                    MatchCriterion::Condition => event(old) == event(mapping) && condition(old) == condition(mapping),
                    MatchCriterion::Event => event(old) == event(mapping),
                    MatchCriterion::Position => *old_position == position,
                });
                *number = found.map(|found| before.number_of(unclaimed.remove(found).0));
            }
        }
        let mut unused = (0..before.mappings.len()).map(|position| before.number_of(position) + 1).max().unwrap_or(0)..;
        let numbers: Vec<_> = numbers.into_iter().filter_map(|number| number.or_else(|| unused.next())).collect();
        numbers.iter().copied().ne(0..numbers.len()).then_some(numbers)
    }

    /// The same source with those numbers.
    #[must_use]
    pub fn with_numbers(&self, numbers: &[usize]) -> Self {
        Self { numbers: numbers.to_vec(), ..self.clone() }
    }

    pub(crate) fn number_of(&self, position: usize) -> usize {
        self.numbers.get(position).copied().unwrap_or(position)
    }
}

/// How a new entry is matched to the old one whose number it inherits, in order of preference.
#[derive(Clone, Copy)]
enum MatchCriterion {
    Condition,
    Event,
    Position,
}

fn event(mapping: &EventMapping) -> Option<&str> {
    Some(match mapping.name.as_ref()? {
        EventNameSpec::Fixed(name) => name.as_str(),
        EventNameSpec::Computed(formula) => formula.source(),
    })
}

fn condition(mapping: &EventMapping) -> Option<&str> {
    Some(mapping.when.as_ref()?.source())
}
