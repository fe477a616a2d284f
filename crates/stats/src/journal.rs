//! The statistics journal: one entry of counter deltas per batch of decisions. Entries are later folded into pages,
//! each with the counters of one subject and period. Writing an entry needs no earlier counts.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use crate::counter::CounterKind;
use crate::counter::{CounterDelta, CounterKey, CounterMap, StatsScope, StatsSubject};
use crate::period::{StatsCalendar, StatsPeriod, TimeGrain};

/// The journal's resolution. In every time zone, hours begin on a UTC quarter of an hour.
const QUARTER_SECONDS: i64 = 15 * 60;

/// The most links that a page distinguishes. Further ones are counted under [`OTHER_LABELS`].
const LINKS_MAX: usize = 50;

/// The same for the groups of a measure. Each shard and day has its own first groups, so the sum for a group is exact
/// only while no page is full. There is room for all countries.
const GROUPS_MAX: usize = 250;

/// The label of the links or groups that are not kept apart.
pub const OTHER_LABELS: &str = "(other)";

/// Counter deltas, summed by subject and by quarter of an hour. Those without a time count only in the totals.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct StatsJournalEntry(pub BTreeMap<(StatsSubject, Option<Timestamp>), CounterMap>);

impl Extend<CounterDelta> for StatsJournalEntry {
    fn extend<T: IntoIterator<Item = CounterDelta>>(&mut self, deltas: T) {
        for delta in deltas {
            self.add(delta);
        }
    }
}

impl StatsJournalEntry {
    /// Adds one delta.
    pub fn add(&mut self, CounterDelta { subject, at, key, amount }: CounterDelta) {
        let quarter =
            |at: Timestamp| Timestamp::from_second(at.as_second() - at.as_second().rem_euclid(QUARTER_SECONDS));
        let at = at.map(|at| quarter(at).unwrap_or(at));
        self.0.entry((subject, at)).or_default().entry(key).or_default().add(&amount);
    }

    /// Adds a later entry.
    pub fn merge(&mut self, later: Self) {
        for (row_key, more) in later.0 {
            let counts = self.0.entry(row_key).or_default();
            for (key, amount) in more {
                counts.entry(key).or_default().add(&amount);
            }
        }
    }

    /// Removes the counters that sum to zero. Returns `None` if none remain.
    pub fn without_zeros(mut self) -> Option<Self> {
        self.0.retain(|_, counts| {
            counts.retain(|_, amount| !amount.is_zero());
            !counts.is_empty()
        });
        (!self.0.is_empty()).then_some(self)
    }
}

/// The level of detail of a page.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StatsDepth {
    /// Summed over steps, variants and mailbox providers. Lists of journeys read these much smaller pages.
    Journey,
    /// Broken down by step, variant and mailbox provider.
    Steps,
}

/// Identifies a page: the counters that are stored together.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct StatsPageKey {
    /// The level of detail.
    pub depth: StatsDepth,
    /// The period that the counters cover.
    pub period: StatsPeriod,
    /// The owner of the counters.
    pub subject: StatsSubject,
}

impl StatsPageKey {
    /// Adds `more` to this page's `counts`, and drops counters that sum to zero. Only all-time totals keep example
    /// customers.
    pub fn add(&self, counts: &mut CounterMap, more: &CounterMap) {
        let is_coarse = self.depth == StatsDepth::Journey || matches!(self.period, StatsPeriod::Hour(_));
        let labels_max = if matches!(self.subject.scope, StatsScope::Measure(_)) { GROUPS_MAX } else { LINKS_MAX };
        let mut labels = None;
        for (key, amount) in more {
            let mut key = match self.depth {
                _ if is_coarse && self.period != StatsPeriod::Total && key.measure.belongs_to_experiment() => continue,
                StatsDepth::Journey if matches!(key.measure, CounterKind::Participants(..)) => continue,
                StatsDepth::Journey if key.variant.is_some() || key.measure.needs_step() => continue,
                StatsDepth::Journey => CounterKey { step: None, mailbox: None, ..key.clone() },
                StatsDepth::Steps => key.clone(),
            };
            if let Some(label) = key.measure.label().filter(|label| *label != OTHER_LABELS) {
                let known = labels.get_or_insert_with(|| labels_of(counts));
                if known.len() < labels_max {
                    known.insert(label.clone());
                } else if !known.contains(label) {
                    OTHER_LABELS.clone_into(label);
                }
            }
            let sum = counts.entry(key).or_default();
            sum.add(amount);
            sum.last_customer.take_if(|_| self.period != StatsPeriod::Total);
        }
        counts.retain(|_, amount| !amount.is_zero());
    }
}

fn labels_of(counts: &CounterMap) -> BTreeSet<String> {
    let labels = counts.keys().filter_map(|key| key.measure.clone().label().map(std::mem::take));
    labels.filter(|label| label != OTHER_LABELS).collect()
}

/// Returns what an entry adds to each page of `depth` that is within retention. Only journeys and customers have
/// hours and the lesser depth.
pub fn pages(
    entry: &StatsJournalEntry,
    depth: StatsDepth,
    calendar: &StatsCalendar,
) -> BTreeMap<StatsPageKey, CounterMap> {
    let mut pages = BTreeMap::new();
    let kept = [TimeGrain::Day, TimeGrain::Hour].map(|grain| (grain, calendar.oldest(grain)));
    for ((subject, at), counts) in &entry.0 {
        let is_daily = !matches!(subject.scope, StatsScope::Customers | StatsScope::Journey(_));
        if is_daily && depth == StatsDepth::Journey {
            continue;
        }
        let grains = kept.into_iter().filter(|(grain, _)| !is_daily || *grain == TimeGrain::Day);
        let period = |(grain, oldest): (TimeGrain, StatsPeriod)| {
            Some(calendar.period(grain, (*at)?)).filter(|own| *own >= oldest)
        };
        for period in grains.filter_map(period).chain([StatsPeriod::Total]) {
            let page = StatsPageKey { depth, period, subject: subject.clone() };
            page.add(pages.entry(page.clone()).or_default(), counts);
        }
    }
    pages.retain(|_, counts| !counts.is_empty());
    pages
}
