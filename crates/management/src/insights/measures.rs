//! The results of `Measure` documents.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_customer::histogram_bounds;
use baton_jobs::unknown_id_error;
use baton_journey::measure::{EventMeasure, MeasuredQuantity};
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::MeasureId;
use baton_ports::record_store::Records;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::request::{invalid_field, parse_optional_id};
use baton_rpc::status::RpcError;
use baton_stats::StatsSubject;
use baton_stats::{
    CounterKind, CounterMap, OTHER_LABELS, StatsCalendar, StatsDepth, StatsPeriod, StatsQuery, StatsScope, TimeGrain,
};
use baton_storage::records::{ReadRowError, StatsReader, SubjectFilter};
use baton_wire::instant;
use baton_wire::limits::RESPONSE_BYTES_MAX;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::insight_service_client::InsightServiceClient;

use super::InsightService;
use crate::journeys::rows::{add_buckets, bucket};
use crate::journeys::stats::{check_size, parse_period};

/// The most groups that a response names, which keeps the results by day within its size limit.
const NAMED_GROUPS_MAX: usize = 50;

impl InsightService {
    pub(super) async fn measures(
        &self,
        deadline: CallDeadline,
        request: &pb::GetMeasuresRequest,
    ) -> Result<pb::GetMeasuresResponse, RpcError> {
        let only = parse_optional_id("measure", &request.measure, MeasureId::new)?;
        let mut query = parse_period(request.days, &request.last_day)?;
        if request.by_day && only.is_none() {
            return Err(invalid_field("measure", "is required for results by day").into());
        }
        query.by.time = request.by_day.then_some(TimeGrain::Day);
        let there = |channel, request| async move {
            InsightServiceClient::new(channel).max_decoding_message_size(RESPONSE_BYTES_MAX).get_measures(request).await
        };
        let merge = |parts: Vec<pb::GetMeasuresResponse>| {
            let zone = parts[0].zone.clone();
            let rows = sum_parts(parts.into_iter().map(|part| part.rows));
            let has_incomplete_groups = rows.iter().any(is_other);
            let mut rows = sum(limit_groups(rows));
            rows.iter_mut().for_each(complete);
            rows.retain(|row| row.group.is_none() || row.count > 0);
            let library = self.0.definitions.newest();
            for row in rows.iter_mut().filter(|row| row.mean.is_some()) {
                let measure = library.current().measures.get(row.measure.as_str());
                row.median = median(&row.buckets, measure.map_or(&[], |measure| histogram_bounds(measure)));
            }
            check_size(rows.len())?;
            Ok(pb::GetMeasuresResponse { rows, zone, has_incomplete_groups })
        };
        self.0.forwarder.query_all_leaders(deadline, request, self.measures_here(only, query), there, merge).await
    }

    async fn measures_here(
        &self,
        only: Option<MeasureId>,
        query: StatsQuery,
    ) -> Result<pb::GetMeasuresResponse, RpcError> {
        let library = self.0.definitions.newest();
        let calendar = self.0.customers.calendar();
        let all = &library.current().measures;
        let wanted = all.values().filter(|measure| only.as_ref().is_none_or(|only| *only == measure.id));
        let measures: Vec<_> = wanted.map(|it| (Arc::clone(it), library.current().edition_of(it))).collect();
        if let Some(only) = only.as_ref().filter(|_| measures.is_empty()) {
            return Err(unknown_id_error(
                "measure",
                only.as_str(),
                &all.keys().map(MeasureId::as_str).collect::<Vec<_>>(),
            )
            .into());
        }
        let empty = measures.iter().filter(|_| query.by.time.is_none()).map(|(measure, _)| empty_row(measure));
        let mut parts = vec![empty.collect()];
        for served in self.0.customers.led() {
            let measures = measures.clone();
            let query = query.clone();
            let calendar = calendar.clone();
            let has_groups = only.is_some();
            parts.push(served.read(move |records| read(records, &measures, &query, &calendar, has_groups)).await?);
        }
        let zone = calendar.zone.iana_name().unwrap_or("UTC").to_owned();
        Ok(pb::GetMeasuresResponse { rows: sum_parts(parts), zone, ..Default::default() })
    }
}

fn read(
    records: &dyn Records,
    measures: &[(Arc<EventMeasure>, DefinitionsVersion)],
    query: &StatsQuery,
    calendar: &StatsCalendar,
    has_groups: bool,
) -> Result<Vec<pb::MeasureResult>, ReadRowError> {
    let reader = StatsReader::new(records)?;
    let mut parts = Vec::new();
    for (measure, edition) in measures {
        let scope = StatsScope::Measure(measure.id.clone());
        let totals = reader.totals(StatsDepth::Steps, SubjectFilter::Only(&scope))?;
        // Results without an edition count until the measure is edited.
        let is_unedited = *edition == measure.edition && totals.keys().all(|it| [0, edition.0].contains(&it.version.0));
        let counts = |it: &StatsSubject| it.version == *edition || is_unedited;
        let pages: Vec<(StatsPeriod, CounterMap)> = match query.periods(calendar) {
            Some(days) => reader
                .days(&scope, &days, calendar)?
                .into_iter()
                .filter(|(page, _)| counts(&page.subject))
                .map(|(page, it)| (page.period, it))
                .collect(),
            None => totals
                .into_iter()
                .filter(|(subject, _)| counts(subject))
                .map(|(_, it)| (StatsPeriod::Total, it))
                .collect(),
        };
        for (period, counts) in pages {
            let start_time = calendar.start(period).filter(|_| query.by.time.is_some()).map(instant::to_pb);
            let empty = pb::MeasureResult { start_time, ..empty_row(measure) };
            let mut all = empty.clone();
            let mut rows = Vec::new();
            let mut completed = 0;
            for (counter, amount) in counts {
                // After a merge, something can be counted in one shard and taken back in another. So a part may be
                // negative, and wraps until all are added.
                let count = amount.count.cast_unsigned();
                match counter.measure {
                    CounterKind::Started => all.started = count,
                    CounterKind::Completed => completed = count,
                    CounterKind::Observed { group, up_to } => {
                        let buckets = vec![bucket(up_to, count, amount.value)];
                        all.buckets.extend(&buckets);
                        if has_groups && measure.by.is_some() {
                            rows.push(pb::MeasureResult { group: Some(group), buckets, ..empty.clone() });
                        }
                    }
                    _ => {}
                }
            }
            rows.push(pb::MeasureResult { not_arrived: all.started.wrapping_sub(completed), ..all });
            parts.push(rows);
        }
    }
    Ok(sum_parts(parts))
}

fn empty_row(measure: &EventMeasure) -> pb::MeasureResult {
    let unit = match measure.quantity {
        MeasuredQuantity::Count => "count",
        MeasuredQuantity::Value(_) => "value",
        MeasuredQuantity::Duration { .. } => "seconds",
    };
    pb::MeasureResult { measure: measure.id.to_string(), unit: unit.to_owned(), ..Default::default() }
}

/// Adds up the rows of pages, shards or nodes. If a part has had more groups than it keeps apart, it may have counted
/// any group that it does not name as other. All of such a group is therefore shown as other.
fn sum_parts(parts: impl IntoIterator<Item = Vec<pb::MeasureResult>>) -> Vec<pb::MeasureResult> {
    let day = |row: &pb::MeasureResult| row.start_time.map(|start| start.seconds);
    let mut complete = BTreeMap::<_, BTreeSet<String>>::new();
    let mut rows = Vec::new();
    for part in parts {
        for overflowed in part.iter().filter(|row| is_other(row)).map(day).collect::<BTreeSet<_>>() {
            let named = part.iter().filter(|row| day(row) == overflowed).filter_map(|row| row.group.clone());
            let named: BTreeSet<_> = named.collect();
            complete.entry(overflowed).and_modify(|known| known.retain(|it| named.contains(it))).or_insert(named);
        }
        rows.extend(part);
    }
    for row in &mut rows {
        if let Some((known, group)) = complete.get(&day(row)).zip(row.group.as_mut())
            && !known.contains(group)
        {
            OTHER_LABELS.clone_into(group);
        }
    }
    sum(rows)
}

/// One row for each measure, day and group, in order.
fn sum(rows: impl IntoIterator<Item = pb::MeasureResult>) -> Vec<pb::MeasureResult> {
    let mut sums = BTreeMap::new();
    for pb::MeasureResult { measure, start_time, group, unit, started, not_arrived, buckets, .. } in rows {
        let key = (measure.clone(), start_time.map(|start| start.seconds), group.clone());
        let row =
            sums.entry(key).or_insert(pb::MeasureResult { measure, start_time, group, unit, ..Default::default() });
        row.started = row.started.wrapping_add(started);
        row.not_arrived = row.not_arrived.wrapping_add(not_arrived);
        add_buckets(&mut row.buckets, buckets);
    }
    for row in sums.values_mut() {
        row.count = row.buckets.last().map_or(0, |last| last.cumulative_count);
    }
    sums.into_values().collect()
}

/// Fills in what follows from the buckets of all parts. A count is negative only if a part is missing.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
fn complete(row: &mut pb::MeasureResult) {
    let buckets = std::mem::take(&mut row.buckets);
    add_buckets(&mut row.buckets, buckets.into_iter().filter(|bucket| bucket.count.cast_signed() > 0));
    row.count = row.buckets.last().map_or(0, |last| last.cumulative_count);
    row.sum = row.buckets.iter().fold(0.0, |sum, bucket| sum + bucket.sum);
    row.mean = (row.count > 0 && row.unit != "count").then(|| row.sum / row.count as f64);
    row.started = row.started.cast_signed().max(0).cast_unsigned();
    if row.not_arrived > row.started {
        row.not_arrived = 0;
    }
}

/// Estimates the median. The values of its bucket are taken to be spread evenly around their mean, as widely as the
/// `bounds` allow. That is exact for a single value, and for values that all equal the upper bound, as on a scale.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
fn median(buckets: &[pb::Bucket], bounds: &[f64]) -> Option<f64> {
    let total = buckets.last()?.cumulative_count;
    let middle = buckets.iter().find(|bucket| bucket.count > 0 && 2 * bucket.cumulative_count >= total)?;
    let count = middle.count as f64;
    let mean = middle.sum / count;
    let lower = bounds.iter().copied().rfind(|bound| *bound < mean).unwrap_or(mean.min(0.0));
    let half_width = (mean - lower).min(middle.up_to.map_or(f64::MAX, |upper| upper - mean));
    let rank = (total as f64 / 2.0 - (middle.cumulative_count - middle.count) as f64).clamp(0.5, count - 0.5);
    Some(mean + half_width * (2.0 * rank / count - 1.0))
}

fn is_other(row: &pb::MeasureResult) -> bool {
    row.group.as_deref() == Some(OTHER_LABELS)
}

/// Renames all groups but the most frequent ones.
fn limit_groups(mut rows: Vec<pb::MeasureResult>) -> Vec<pb::MeasureResult> {
    let mut counts = BTreeMap::<String, i64>::new();
    for (group, count) in
        rows.iter().filter_map(|row| Some((row.group.clone().filter(|it| it != OTHER_LABELS)?, row.count)))
    {
        *counts.entry(group).or_default() += count.cast_signed();
    }
    let mut groups: Vec<_> = counts.into_iter().collect();
    groups.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    groups.truncate(NAMED_GROUPS_MAX);
    for row in &mut rows {
        if let Some(group) = row.group.as_mut().filter(|group| groups.iter().all(|(kept, _)| kept != *group)) {
            OTHER_LABELS.clone_into(group);
        }
    }
    rows
}
