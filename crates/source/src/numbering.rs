//! The numbers that the entries of `events` have in message ids. An entry keeps its number when a publish moves it.
//!
//! Otherwise a retried request would count twice, and an entry that takes another's place would have its events dropped as duplicates.

use crate::Source;
use crate::line::{Line, Name};

impl Source {
    /// The numbers of its entries if it replaces `before`. `None` if each is the entry's position.
    pub fn numbers_after(&self, before: &Self) -> Option<Vec<usize>> {
        let mut unclaimed: Vec<_> = before.lines.iter().enumerate().collect();
        let mut numbers = vec![None; self.lines.len()];
        for likeness in [Likeness::Condition, Likeness::Event, Likeness::Position] {
            for ((position, line), number) in
                self.lines.iter().enumerate().zip(&mut numbers).filter(|(_, number)| number.is_none())
            {
                let found = unclaimed.iter().position(|(old_position, old)| match likeness {
                    Likeness::Condition => event(old) == event(line) && condition(old) == condition(line),
                    Likeness::Event => event(old) == event(line),
                    Likeness::Position => *old_position == position,
                });
                *number = found.map(|found| before.number_of(unclaimed.remove(found).0));
            }
        }
        let mut unused = (0..before.lines.len()).map(|position| before.number_of(position) + 1).max().unwrap_or(0)..;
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

/// What an entry shares with the one whose number it takes, best first.
#[derive(Clone, Copy)]
enum Likeness {
    Condition,
    Event,
    Position,
}

fn event(line: &Line) -> Option<&str> {
    Some(match line.name.as_ref()? {
        Name::Fixed(name) => name.as_str(),
        Name::Computed(formula) => formula.source(),
    })
}

fn condition(line: &Line) -> Option<&str> {
    Some(line.when.as_ref()?.source())
}
