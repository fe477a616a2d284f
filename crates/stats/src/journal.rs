//! The facts of one batch, and the pages that they are folded into. Writing an entry needs nothing that was counted before.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use crate::figure::Measure;
use crate::figure::{Counts, Fact, Figure, Scope, Subject};
use crate::period::{Calendar, Grain, Period};

/// The hours of every zone begin at a quarter of an hour.
const QUARTER_SECONDS: i64 = 15 * 60;

/// The most links, or groups of a measure, that a page tells apart. Further ones are counted under [`OTHER_LABELS`].
pub const LABELS_MAX: usize = 50;

/// The label of the links or groups beyond [`LABELS_MAX`].
pub const OTHER_LABELS: &str = "(other)";

/// Facts, summed by subject and by quarter of an hour.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct JournalEntry(pub BTreeMap<(Subject, Option<Timestamp>), Counts>);

impl Extend<Fact> for JournalEntry {
    fn extend<T: IntoIterator<Item = Fact>>(&mut self, facts: T) {
        for fact in facts {
            self.add(fact);
        }
    }
}

impl JournalEntry {
    /// Adds one.
    pub fn add(&mut self, Fact { subject, at, figure, amount }: Fact) {
        let quarter =
            |at: Timestamp| Timestamp::from_second(at.as_second() - at.as_second().rem_euclid(QUARTER_SECONDS));
        let at = at.map(|at| quarter(at).unwrap_or(at));
        self.0.entry((subject, at)).or_default().entry(figure).or_default().add(&amount);
    }

    /// Adds a later entry.
    pub fn merge(&mut self, later: Self) {
        for (place, more) in later.0 {
            let counts = self.0.entry(place).or_default();
            for (figure, amount) in more {
                counts.entry(figure).or_default().add(&amount);
            }
        }
    }

    /// Without what has summed to nothing; `None` if that is all.
    pub fn settled(mut self) -> Option<Self> {
        self.0.retain(|_, counts| {
            counts.retain(|_, amount| !amount.is_nothing());
            !counts.is_empty()
        });
        (!self.0.is_empty()).then_some(self)
    }
}

/// How much a page tells apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Depth {
    /// Neither steps nor variants. Lists of journeys read these, which are a fraction of the others.
    Journey,
    /// Both.
    Steps,
}

/// What names the figures that are stored together.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Page {
    /// How much they tell apart.
    pub depth: Depth,
    /// Of which time.
    pub period: Period,
    /// Whose.
    pub subject: Subject,
}

impl Page {
    /// Adds to its figures. Only totals name customers, and what has summed to nothing is left out.
    pub fn add(&self, counts: &mut Counts, more: &Counts) {
        let is_coarse = self.depth == Depth::Journey || matches!(self.period, Period::Hour(_));
        let mut labels = None;
        for (figure, amount) in more {
            let mut figure = match self.depth {
                _ if is_coarse && self.period != Period::Total && figure.measure.is_of_experiment() => continue,
                Depth::Journey if matches!(figure.measure, Measure::Participants(..)) => continue,
                Depth::Journey if figure.variant.is_some() || figure.measure.needs_step() => continue,
                Depth::Journey => Figure { step: None, ..figure.clone() },
                Depth::Steps => figure.clone(),
            };
            if let Some(label) = figure.measure.label().filter(|label| *label != OTHER_LABELS) {
                let known = labels.get_or_insert_with(|| labels_of(counts));
                if known.len() < LABELS_MAX {
                    known.insert(label.clone());
                } else if !known.contains(label) {
                    OTHER_LABELS.clone_into(label);
                }
            }
            let sum = counts.entry(figure).or_default();
            sum.add(amount);
            sum.last.take_if(|_| self.period != Period::Total);
        }
        counts.retain(|_, amount| !amount.is_nothing());
    }
}

fn labels_of(counts: &Counts) -> BTreeSet<String> {
    let labels = counts.keys().filter_map(|figure| figure.measure.clone().label().map(std::mem::take));
    labels.filter(|label| label != OTHER_LABELS).collect()
}

/// What an entry adds to each page of that depth which is still kept. Measures, segments and policies have only totals and days, in full depth.
pub fn pages(entry: &JournalEntry, depth: Depth, calendar: &Calendar) -> BTreeMap<Page, Counts> {
    let mut pages = BTreeMap::new();
    let kept = [Grain::Day, Grain::Hour].map(|grain| (grain, calendar.oldest(grain)));
    for ((subject, at), counts) in &entry.0 {
        let is_daily = matches!(subject.scope, Scope::Measure(_) | Scope::Segment(_) | Scope::Policy(_));
        if is_daily && depth == Depth::Journey {
            continue;
        }
        let grains = kept.into_iter().filter(|(grain, _)| !is_daily || *grain == Grain::Day);
        let period =
            |(grain, oldest): (Grain, Period)| Some(calendar.period(grain, (*at)?)).filter(|own| *own >= oldest);
        for period in grains.filter_map(period).chain([Period::Total]) {
            let page = Page { depth, period, subject: subject.clone() };
            page.add(pages.entry(page.clone()).or_default(), counts);
        }
    }
    pages.retain(|_, counts| !counts.is_empty());
    pages
}
