//! Figures as somebody asks for them: narrowed, and summed over all that they do not tell apart.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::ops::Range;

use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::{ChannelId, CustomerId, JourneyId, SegmentId, StepId};
use jiff::ToSpan;
use jiff::civil::Date;

use crate::figure::{Counts, Figure, Measure, Variant, add_values};
use crate::journal::{Depth, Page};
use crate::period::{Calendar, Grain, Period};

/// Which figures.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Query {
    /// Only those of this journey.
    pub journey: Option<JourneyId>,
    /// Only those of the journey as it has been since this version.
    pub version: Option<DefinitionsVersion>,
    /// Only those of this variant.
    pub variant: Option<Variant>,
    /// Only those of customers who were in this segment at entry.
    pub segment: Option<SegmentId>,
    /// Only those of messages on this channel.
    pub channel: Option<ChannelId>,
    /// Only so many days.
    pub days: Option<NonZeroU32>,
    /// No day after this one; `None` is today.
    pub last_day: Option<Date>,
    /// All journeys are added up.
    pub combined: bool,
    /// What is told apart besides journeys.
    pub by: By,
}

/// What a table tells apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the dimensions are independent of each other")]
pub struct By {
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
    /// Days or hours.
    pub time: Option<Grain>,
}

impl Query {
    /// The pages that tell enough apart.
    pub fn depth(&self) -> Depth {
        if self.by.step || self.by.variant || self.variant.is_some() { Depth::Steps } else { Depth::Journey }
    }

    /// The days or hours that it needs besides the totals; `None` if it is about all time.
    pub fn periods(&self, calendar: &Calendar) -> Option<Range<Period>> {
        let is_bounded = self.days.is_some() || self.last_day.is_some();
        let grain = self.by.time.or(is_bounded.then_some(Grain::Day))?;
        let end = self.last_day.unwrap_or_else(|| calendar.day(calendar.now)).saturating_add(1.day());
        let days = self.days.and_then(|days| jiff::Span::new().try_days(days.get()).ok());
        let first = calendar.first_of(grain, days.map_or(Date::MIN, |days| end.saturating_sub(days)));
        Some(first.max(calendar.oldest(grain))..calendar.first_of(grain, end))
    }
}

/// What names a row of a table. What the query does not tell apart is `None`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Group {
    /// The journey.
    pub journey: Option<JourneyId>,
    /// Its version.
    pub version: Option<DefinitionsVersion>,
    /// The variant; `None` is all enrolments.
    pub variant: Option<Variant>,
    /// The segment; `None` is all enrolments.
    pub segment: Option<SegmentId>,
    /// The channel; `None` is what has none.
    pub channel: Option<ChannelId>,
    /// The step; `None` is what happens at none.
    pub step: Option<StepId>,
    /// The day or the hour.
    pub period: Period,
}

/// A cell of a table.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Sum {
    /// How many.
    pub count: i64,
    /// What they are worth.
    pub value: f64,
    /// Some who were counted lately, in whichever period.
    pub customers: Vec<CustomerId>,
}

impl Sum {
    /// The most customers that one names.
    pub const CUSTOMERS_MAX: usize = 5;

    /// Adds some.
    pub fn add(&mut self, count: i64, value: f64, customers: impl IntoIterator<Item = CustomerId>) {
        (self.count, self.value) = (self.count.saturating_add(count), add_values(self.value, value));
        for customer in customers {
            if self.customers.len() < Self::CUSTOMERS_MAX && !self.customers.contains(&customer) {
                self.customers.push(customer);
            }
        }
    }
}

/// The answer to a query.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Table(pub BTreeMap<Group, BTreeMap<Measure, Sum>>);

impl Table {
    /// Adds the table of other customers.
    pub fn merge(&mut self, other: Self) {
        for (group, sums) in other.0 {
            let row = self.0.entry(group).or_default();
            for (measure, Sum { count, value, customers }) in sums {
                row.entry(measure).or_default().add(count, value, customers);
            }
        }
    }

    /// Adds a page of the query's depth: a total, or one of `periods`.
    pub fn add(&mut self, query: &Query, periods: Option<&Range<Period>>, page: &Page, counts: &Counts) {
        let is_total = page.period == Period::Total;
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
        for (Figure { variant, step, measure, segment, channel, .. }, amount) in counts {
            let has_variant = *variant == query.variant || (query.by.variant && query.variant.is_none());
            let has_segment = *segment == query.segment || (query.by.segment && query.segment.is_none());
            let has_channel = query.channel.is_none() || *channel == query.channel;
            let is_shown = !measure.is_of_experiment() && (query.by.step || !measure.needs_step());
            if !(has_variant && has_segment && has_channel && is_shown) {
                continue;
            }
            let group = Group {
                journey: (!query.combined).then(|| journey.clone()),
                version: query.by.version.then_some(page.subject.version),
                variant: variant.clone(),
                segment: segment.clone(),
                channel: channel.clone().filter(|_| query.by.channel),
                step: step.clone().filter(|_| query.by.step),
                period: if query.by.time.is_some() { page.period } else { Period::Total },
            };
            let sum = self.0.entry(group).or_default().entry(measure.clone()).or_default();
            // Beside days, the totals give what holds now, and the customers.
            let counts = !is_total || periods.is_none() || measure.is_gauge();
            let (count, value) = if counts { (amount.count, amount.value) } else { (0, 0.0) };
            sum.add(count, value, amount.last.clone());
        }
    }
}
