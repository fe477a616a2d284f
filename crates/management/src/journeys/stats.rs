//! `JourneyService.Stats`: each node reports on the shards that it leads. The node that received the call adds the
//! reports up and evaluates the experiments.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;
use std::ops::Range;
use std::sync::Arc;

use baton_api::not_found::check_segment;
use baton_jobs::results::participants::{AwaitedEvents, ParticipantCounts, selection};
use baton_jobs::results::{experiments, verdicts};
use baton_model::conversation::AGENT_REPLY_ID;
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::{ChannelId, JourneyId, SegmentId, StepId};
use baton_ports::errors::QueryError;
use baton_ports::record_store::Records;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::request::{RequestError, check_workspace, invalid_field, parse_optional_id};
use baton_rpc::status::RpcError;
use baton_stats::DaySelection;
use baton_stats::{
    CounterKind, CounterMap, StatsCalendar, StatsDepth, StatsGrouping, StatsQuery, StatsScope, StatsSubject,
    StatsTable, TimeGrain, VariantRef,
};
use baton_storage::records::{GaugeCoverage, ReadRowError, StatsReader, SubjectFilter, gauge_coverage, has_customer};
use baton_wire::instant;
use baton_wire::limits::RESPONSE_BYTES_MAX;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::journey_service_client::JourneyServiceClient;
use futures::future::{OptionFuture, try_join_all};
use jiff::Timestamp;
use jiff::civil::Date;

use super::{JourneyService, rows};

/// The most rows of a response, because gRPC clients accept only 4 MiB by default.
const ROWS_MAX: usize = 10_000;

/// The statistics of one shard.
struct ShardStatsPart {
    table: StatsTable,
    /// The totals of customers.
    totals: BTreeMap<StatsSubject, CounterMap>,
    /// The experiment participants of the journey that the query names.
    participants: ParticipantCounts,
    /// The pending sign-ups, which those totals include.
    sign_ups: usize,
    is_complete: bool,
}

impl JourneyService {
    pub(crate) async fn stats_across_shards(
        &self,
        deadline: CallDeadline,
        request: &pb::StatsRequest,
    ) -> Result<pb::StatsResponse, RpcError> {
        let mut stats = self.sum_of_nodes(deadline, request).await?;

        if stats.experiments.iter().any(verdicts::weighs_costs) {
            let by = vec![pb::Dimension::Day.into(), pb::Dimension::Version.into()];

            let daily = pb::StatsRequest { journey: request.journey.clone(), by, ..Default::default() };
            let rows = self.sum_of_nodes(deadline, &daily).await?.rows;
            let calendar = self.customers.calendar();
            let requested = parse(request)?.periods(&calendar).filter(|_| request.limit_experiments);
            let period = requested.and_then(|range| Some(calendar.start(range.start)?..calendar.start(range.end)?));
            let period = period.unwrap_or(Timestamp::MIN..Timestamp::MAX);
            for experiment in &mut stats.experiments {
                verdicts::check_tracking(experiment, &rows, &period, calendar.now);
            }
        }
        Ok(stats)
    }

    async fn sum_of_nodes(
        &self,
        deadline: CallDeadline,
        request: &pb::StatsRequest,
    ) -> Result<pb::StatsResponse, RpcError> {
        let here = self.stats_here(parse(request)?, request);
        let there = |channel, request| async move {
            JourneyServiceClient::new(channel).max_decoding_message_size(RESPONSE_BYTES_MAX).stats(request).await
        };
        let merge = |parts| Ok(sum(parts));
        let sum = self.forwarder.query_all_leaders(deadline, request, here, there, merge).await?;
        check_size(sum.rows.len())?;
        Ok(sum)
    }

    async fn stats_here(
        &self,
        mut query: StatsQuery,
        request: &pb::StatsRequest,
    ) -> Result<pb::StatsResponse, RpcError> {
        let limit_experiments = request.limit_experiments;
        let library = self.definitions.newest();
        // Agents' replies are counted like a journey, but have no document.
        let published = query.journey.clone().filter(|id| id.as_str() != AGENT_REPLY_ID);
        let journey = OptionFuture::from(published.map(|id| self.journey_at(id, query.version))).await.transpose()?;
        query.version = query.version.map(|version| journey.as_ref().map_or(version, |(since, _)| *since));
        if let Some(segment) = &query.segment {
            check_segment(&library, segment)?;
        }
        let calendar = self.customers.calendar();
        let days = days_of(&query, &calendar).filter(|_| limit_experiments);
        let awaited = if request.await_refunds { AwaitedEvents::OrdersAndRefunds } else { AwaitedEvents::Orders };
        let selection = selection(journey.as_ref().map(|(_, journey)| &**journey), days, awaited, &calendar);
        let led = self.customers.led();
        let inputs = Arc::new((query.clone(), calendar.clone(), selection));
        let reads = led.iter().map(|served| {
            let inputs = Arc::clone(&inputs);
            served.read(move |records| read(records, &inputs.0, &inputs.1, &inputs.2))
        });
        let mut table = StatsTable::default();
        let mut totals = Vec::new();
        let mut is_partial = false;
        let mut sign_ups = 0;
        let mut participants = ParticipantCounts::default();
        for part in try_join_all(reads).await? {
            participants.add(part.participants);
            table.merge(part.table);
            totals.extend(part.totals);
            sign_ups += i64::try_from(part.sign_ups).unwrap_or_default();
            is_partial |= !part.is_complete;
        }
        check_size(table.0.len())?;
        let sum = |wanted: &dyn Fn(&StatsSubject, &CounterKind) -> bool| {
            let all = totals.iter().flat_map(|(subject, counts)| counts.iter().map(move |counted| (subject, counted)));
            all.filter(|(subject, (counter, _))| wanted(subject, &counter.measure))
                .map(|(_, (_, amount))| amount.count)
                .sum::<i64>()
        };
        let customers = sum(&|_, measure| *measure == CounterKind::Customers) - sign_ups;
        let parked =
            sum(&|subject, measure| *measure == CounterKind::Parked && subject.version == library.current().version);
        let experiments = self.definitions.run_blocking(move |library, _| {
            let Some((since, journey)) = journey else { return Ok(Vec::new()) };
            let mut all = experiments::experiments(library, since, &journey, &query, &participants);
            all.iter_mut().for_each(experiments::total);
            Ok(all)
        });
        Ok(pb::StatsResponse {
            experiments: experiments.await.map_err(QueryError::internal)?,
            rows: table.0.into_iter().map(|(group, sums)| rows::to_pb(group, sums, &calendar)).collect(),
            customers: customers.try_into().unwrap_or(0),
            parked: parked.try_into().unwrap_or(0),
            is_partial,
            zone: calendar.zone.iana_name().unwrap_or("UTC").to_owned(),
            time: Some(instant::to_pb(calendar.now)),
        })
    }
}

fn read(
    records: &dyn Records,
    query: &StatsQuery,
    calendar: &StatsCalendar,
    selection: &DaySelection,
) -> Result<ShardStatsPart, ReadRowError> {
    let reader = StatsReader::new(records)?;
    let totals = reader.totals(StatsDepth::Journey, SubjectFilter::Only(&StatsScope::Customers))?;

    let of_journey = |id| ParticipantCounts::read(&reader, &StatsScope::Journey(id), selection, calendar);
    let participants = query.journey.clone().map(of_journey).transpose()?.unwrap_or_default();
    let mut table = reader.table(query, calendar)?;
    omit_erased(records, &mut table)?;
    Ok(ShardStatsPart {
        table,
        totals,
        participants,
        sign_ups: baton_storage::records::erasures::count_sign_ups(records)?,
        is_complete: gauge_coverage(records)? == Some(GaugeCoverage::Complete),
    })
}

/// The days of a query, unless it is about all time.
fn days_of(query: &StatsQuery, calendar: &StatsCalendar) -> Option<Range<Date>> {
    let Range { start, end } = query.periods(calendar)?;
    Some(calendar.day(calendar.start(start)?)..calendar.day(calendar.start(end)?))
}

/// Removes the examples that the shard has no customer for.
fn omit_erased(records: &dyn Records, table: &mut StatsTable) -> Result<(), ReadRowError> {
    let named = table.0.values().flat_map(BTreeMap::values).flat_map(|sum| &sum.customers);
    let mut erased = BTreeSet::new();
    for customer in named.collect::<BTreeSet<_>>() {
        if !has_customer(records, customer)? {
            erased.insert(customer.clone());
        }
    }
    for sum in table.0.values_mut().flat_map(BTreeMap::values_mut) {
        sum.customers.retain(|customer| !erased.contains(customer));
    }
    Ok(())
}

pub(crate) fn check_size(rows: usize) -> Result<(), RequestError> {
    if rows > ROWS_MAX {
        Err(invalid_field(
            "by",
            format!("the result would have more than {ROWS_MAX} rows: specify a journey, or fewer `days`"),
        ))
    } else {
        Ok(())
    }
}

fn parse(request: &pb::StatsRequest) -> Result<StatsQuery, RequestError> {
    check_workspace(request.workspace)?;
    let journey = parse_optional_id("journey", &request.journey, JourneyId::new)?;
    let version = (request.version != 0).then_some(DefinitionsVersion(request.version));
    let variant = match (parse_optional_id("split", &request.split, StepId::new)?, request.variant.clone()) {
        (None, id) if id.is_empty() => None,
        (Some(split), id) if !id.is_empty() => Some(VariantRef { split, id }),
        _ => {
            return Err(invalid_field(
                "variant",
                "must be used together with `split`: specify both the step and its variant, or neither",
            ));
        }
    };
    if journey.is_none() && (version.is_some() || variant.is_some()) {
        return Err(invalid_field("journey", "is required when a version or a variant is specified"));
    }
    let mut by = StatsGrouping::default();
    for dimension in &request.by {
        match pb::Dimension::try_from(*dimension) {
            Ok(pb::Dimension::Version) => by.version = true,
            Ok(pb::Dimension::Step) => by.step = true,
            Ok(pb::Dimension::Variant) => by.variant = true,
            Ok(pb::Dimension::Channel) => by.channel = true,
            Ok(pb::Dimension::Segment) => by.segment = true,
            Ok(pb::Dimension::MailboxProvider) => by.mailbox = true,
            Ok(pb::Dimension::Day) if by.time != Some(TimeGrain::Hour) => by.time = Some(TimeGrain::Day),
            Ok(pb::Dimension::Hour) if by.time != Some(TimeGrain::Day) => by.time = Some(TimeGrain::Hour),
            _ => {
                return Err(invalid_field(
                    "by",
                    "is invalid: expected any of version, step, variant, channel, segment and mailbox provider, and at \
                     most one of day and hour",
                ));
            }
        }
    }
    let segment = parse_optional_id("segment", &request.segment, SegmentId::new)?;
    let channel = parse_optional_id("channel", &request.channel, ChannelId::new)?;
    if (segment.is_some() || by.segment) && (variant.is_some() || by.variant) {
        let message =
            "cannot be combined with a variant: the experiments in the response compare variants within a segment";
        return Err(invalid_field("segment", message));
    }
    let period = parse_period(request.days, &request.last_day)?;
    Ok(StatsQuery { journey, version, variant, segment, channel, combined: request.combine_journeys, by, ..period })
}

/// Builds a query that has only a period.
pub(crate) fn parse_period(days: u32, last_day: &str) -> Result<StatsQuery, RequestError> {
    let no_day =
        |_| invalid_field("last_day", format!("`{last_day}` is not a valid date: expected a date such as 2024-03-31"));
    let last_day = Some(last_day).filter(|day| !day.is_empty()).map(|day| day.parse().map_err(no_day)).transpose()?;
    Ok(StatsQuery { days: NonZeroU32::new(days), last_day, ..StatsQuery::default() })
}

fn sum(parts: Vec<pb::StatsResponse>) -> pb::StatsResponse {
    let mut parts = parts.into_iter();
    let mut sum = parts.next().unwrap_or_default();
    for part in parts {
        sum.rows.extend(part.rows);
        sum.customers += part.customers;
        sum.parked += part.parked;
        sum.is_partial |= part.is_partial;
        part.experiments.into_iter().for_each(|more| experiments::add(&mut sum.experiments, more));
    }
    sum.rows = rows::sum(sum.rows.into_iter());
    sum.rows.iter_mut().for_each(rows::without_negative_counts);
    sum.experiments.iter_mut().for_each(experiments::judge);
    sum
}
