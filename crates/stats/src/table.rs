//! Queries of statistics: counters are filtered, and summed over the dimensions that the query does not group by.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::ops::Range;

use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::{ChannelId, CustomerId, JourneyId, SegmentId, StepId};
use jiff::ToSpan;
use jiff::civil::Date;

use crate::counter::{CounterKey, CounterKind, CounterMap, VariantRef, add_values};
use crate::journal::{StatsDepth, StatsPageKey};
use crate::mailbox::MailboxProvider;
use crate::period::{StatsCalendar, StatsPeriod, TimeGrain};

/// The filters and the grouping of a query.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct StatsQuery {
    /// Selects one journey.
    pub journey: Option<JourneyId>,
    /// Selects one version of the journey, by the publish that created it.
    pub version: Option<DefinitionsVersion>,
    /// Selects one variant.
    pub variant: Option<VariantRef>,
    /// Selects the customers who were in this segment at entry.
    pub segment: Option<SegmentId>,
    /// Selects the messages on this channel.
    pub channel: Option<ChannelId>,
    /// The number of days to include, up to `last_day`.
    pub days: Option<NonZeroU32>,
    /// The last day to include. `None` is today.
    pub last_day: Option<Date>,
    /// Whether all journeys are added up.
    pub combined: bool,
    /// The dimensions to group by, besides the journey.
    pub by: StatsGrouping,
}

/// The dimensions that a table is grouped by.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the dimensions are independent of each other")]
pub struct StatsGrouping {
    /// Versions.
    pub version: bool,
    /// Steps.
    pub step: bool,
    /// Variants.
    pub variant: bool,
    /// Segments.
    pub segment: bool,
    /// Channels.
    pub channel: bool,
    /// Mailbox providers.
    pub mailbox: bool,
    /// Days or hours.
    pub time: Option<TimeGrain>,
}

impl StatsQuery {
    /// Returns the level of detail of the stored pages that the query needs.
    pub fn depth(&self) -> StatsDepth {
        let is_detailed = self.by.step || self.by.variant || self.by.mailbox || self.variant.is_some();
        if is_detailed { StatsDepth::Steps } else { StatsDepth::Journey }
    }

    /// The days or hours that it needs besides the totals; `None` if it is about all time.
    pub fn periods(&self, calendar: &StatsCalendar) -> Option<Range<StatsPeriod>> {
        let is_bounded = self.days.is_some() || self.last_day.is_some();
        let grain = self.by.time.or(is_bounded.then_some(TimeGrain::Day))?;
        let end = self.last_day.unwrap_or_else(|| calendar.day(calendar.now)).saturating_add(1.day());
        let days = self.days.and_then(|days| jiff::Span::new().try_days(days.get()).ok());
        let first = calendar.first_of(grain, days.map_or(Date::MIN, |days| end.saturating_sub(days)));
        Some(first.max(calendar.oldest(grain))..calendar.first_of(grain, end))
    }
}

/// The key of a table row. Dimensions that the query does not group by are `None`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct StatsRowKey {
    /// The journey.
    pub journey: Option<JourneyId>,
    /// Its version.
    pub version: Option<DefinitionsVersion>,
    /// The variant; `None` is all enrolments.
    pub variant: Option<VariantRef>,
    /// The segment; `None` is all enrolments.
    pub segment: Option<SegmentId>,
    /// The channel, or `None` for counts without one.
    pub channel: Option<ChannelId>,
    /// The mailbox provider, or `None` for counts without one.
    pub mailbox: Option<MailboxProvider>,
    /// The step, or `None` for counts that belong to no step.
    pub step: Option<StepId>,
    /// The day or the hour.
    pub period: StatsPeriod,
}

/// A cell of a table.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct StatsCell {
    /// The total count.
    pub count: i64,
    /// The sum of the counted values, such as revenue.
    pub value: f64,
    /// Examples of recently counted customers, regardless of the period.
    pub customers: Vec<CustomerId>,
}

impl StatsCell {
    /// The most example customers in a cell.
    pub const CUSTOMERS_MAX: usize = 5;

    /// Adds a count, its value and example customers.
    pub fn add(&mut self, count: i64, value: f64, customers: impl IntoIterator<Item = CustomerId>) {
        self.count = self.count.saturating_add(count);
        self.value = add_values(self.value, value);
        for customer in customers {
            if self.customers.len() < Self::CUSTOMERS_MAX && !self.customers.contains(&customer) {
                self.customers.push(customer);
            }
        }
    }
}

/// The result of a query.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct StatsTable(pub BTreeMap<StatsRowKey, BTreeMap<CounterKind, StatsCell>>);

impl StatsTable {
    /// Adds the table of other customers.
    pub fn merge(&mut self, other: Self) {
        for (group, sums) in other.0 {
            let row = self.0.entry(group).or_default();
            for (measure, StatsCell { count, value, customers }) in sums {
                row.entry(measure).or_default().add(count, value, customers);
            }
        }
    }

    /// Adds a page of the query's depth: a total, or one of `periods`.
    pub fn add(
        &mut self,
        query: &StatsQuery,
        periods: Option<&Range<StatsPeriod>>,
        page: &StatsPageKey,
        counts: &CounterMap,
    ) {
        let is_total = page.period == StatsPeriod::Total;
        let is_wanted = if is_total {
            query.by.time.is_none()
        } else {
            periods.is_some_and(|wanted| wanted.contains(&page.period))
        };
        let Some(journey) = page.subject.scope.journey().filter(|_| is_wanted) else { return };
        if query.journey.as_ref().is_some_and(|only| only != journey)
            || query.version.is_some_and(|only| only != page.subject.version)
        {
            return;
        }
        for (CounterKey { variant, step, measure, segment, channel, mailbox, .. }, amount) in counts {
            let has_variant = *variant == query.variant || (query.by.variant && query.variant.is_none());
            let has_segment = *segment == query.segment || (query.by.segment && query.segment.is_none());
            let has_channel = query.channel.is_none() || *channel == query.channel;
            let is_shown = !measure.belongs_to_experiment() && (query.by.step || !measure.needs_step());
            if !(has_variant && has_segment && has_channel && is_shown) {
                continue;
            }
            let group = StatsRowKey {
                journey: (!query.combined).then(|| journey.clone()),
                version: query.by.version.then_some(page.subject.version),
                variant: variant.clone(),
                segment: segment.clone(),
                channel: channel.clone().filter(|_| query.by.channel),
                mailbox: mailbox.filter(|_| query.by.mailbox),
                step: step.clone().filter(|_| query.by.step),
                period: if query.by.time.is_some() { page.period } else { StatsPeriod::Total },
            };
            let sum = self.0.entry(group).or_default().entry(measure.clone()).or_default();
            // In a query for a range of periods, the all-time totals supply only gauges and example customers.
            let counts = !is_total || periods.is_none() || measure.is_gauge();
            let (count, value) = if counts { (amount.count, amount.value) } else { (0, 0.0) };
            sum.add(count, value, amount.last_customer.clone());
        }
    }
}
