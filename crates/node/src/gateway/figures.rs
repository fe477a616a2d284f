//! The figures of the shards that this node leads.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_figures::{Calendar, Counts, Depth, Measure, Query, Subject, Table};
use baton_model::format::Format;
use baton_model::text_id::JourneyId;
use baton_ports::gateway::{AskError, FiguresView, StepCounts};
use baton_ports::record_store::Records;
use baton_storage::records::{Counting, Figures, ReadError, Whose, counting};
use futures::future::{OptionFuture, try_join_all};

use super::experiments::experiments;
use super::outlines::internal;
use super::{Gateway, read_shard};

/// What one shard has.
struct Part {
    table: Table,
    /// The totals of customers, and those of the journey that is named.
    totals: BTreeMap<Subject, Counts>,
    is_whole: bool,
}

impl Gateway {
    pub(super) async fn led_figures(&self, mut query: Query) -> Result<FiguresView, AskError> {
        self.check_format(Format::FIGURES)?;
        let library = self.definitions.newest();
        let journey =
            OptionFuture::from(query.journey.clone().map(|id| self.journey_at(id, query.version))).await.transpose()?;
        query.version = query.version.and(journey.as_ref().map(|(since, _)| *since));
        let calendar = Calendar { zone: self.decision_settings().fallback_zone, now: self.clock.now() };
        let (led, asked) = (self.led(), Arc::new((query, calendar.clone())));
        let reads = led.iter().map(|served| {
            let asked = Arc::clone(&asked);
            read_shard(served.shard, served, move |records| read(records, &asked.0, &asked.1))
        });
        let (mut table, mut totals, mut is_partial) = (Table::default(), Vec::new(), false);
        for part in try_join_all(reads).await? {
            table.merge(part.table);
            totals.extend(part.totals);
            is_partial |= !part.is_whole;
        }
        let sum = |wanted: &dyn Fn(&Subject, &Measure) -> bool| {
            let all = totals.iter().flat_map(|(subject, counts)| counts.iter().map(move |counted| (subject, counted)));
            all.filter(|(subject, (figure, _))| wanted(subject, &figure.measure))
                .map(|(_, (_, amount))| amount.count)
                .sum()
        };
        let customers = sum(&|_, measure| *measure == Measure::Customers);
        let parked =
            sum(&|subject, measure| *measure == Measure::Parked && subject.version == library.current().version);
        let experiments = self.definitions.blocking(move |library, _| {
            Ok(journey.map(|(since, journey)| experiments(library, &journey, since, &totals)).unwrap_or_default())
        });
        let experiments = experiments.await.map_err(internal)?;
        Ok(FiguresView { table, customers, parked, experiments, is_partial, calendar })
    }
}

fn read(records: &dyn Records, query: &Query, calendar: &Calendar) -> Result<Part, ReadError> {
    let figures = Figures::of(records)?;
    let mut totals = figures.totals(Depth::Journey, Whose::Customers)?;
    if let Some(journey) = &query.journey {
        totals.append(&mut figures.totals(Depth::Steps, Whose::Journey(journey))?);
    }
    Ok(Part {
        table: figures.table(query, calendar)?,
        totals,
        is_whole: counting(records)? == Some(Counting::Everybody),
    })
}

/// Where the enrolments of a shard stand, if its gauges have all customers.
pub(super) fn waiting(records: &dyn Records, journey: Option<&JourneyId>) -> Result<Option<StepCounts>, ReadError> {
    if counting(records)? != Some(Counting::Everybody) {
        return Ok(None);
    }
    let mut steps = StepCounts::new();
    for (Subject { journey, version }, counts) in
        Figures::of(records)?.totals(Depth::Steps, journey.map_or(Whose::All, Whose::Journey))?
    {
        for (figure, amount) in
            counts.into_iter().filter(|(figure, _)| figure.measure == Measure::Waiting && figure.variant.is_none())
        {
            steps.extend(
                journey
                    .clone()
                    .zip(figure.step)
                    .map(|(journey, step)| ((journey, version, step), amount.count.try_into().unwrap_or(0))),
            );
        }
    }
    Ok(Some(steps))
}
