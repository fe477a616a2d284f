//! Reports the revenue attributed to journeys and channels and their cost, next to the effect that hold-outs measure.

use std::collections::BTreeMap;

use baton_jobs::results::earnings::{
    credit, holdout, incremental_effect, journey_insight, shared_with, with_earlier_results,
};
use baton_rpc::deadline::CallDeadline;
use baton_rpc::request::invalid_field;
use baton_rpc::status::RpcError;
use baton_stats::StatsCalendar;
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;

use super::InsightService;
use super::period::days_of;
use crate::journeys::rows::add_credit;

impl InsightService {
    pub(super) async fn earnings(
        &self,
        deadline: CallDeadline,
        request: &pb::GetInsightsRequest,
    ) -> Result<pb::Insights, RpcError> {
        let unknown = |_| {
            invalid_field(
                "attribution",
                format!("{} is not a value that this release supports: expected 0 to 3", request.attribution),
            )
        };
        let attribution = pb::Attribution::try_from(request.attribution).map_err(unknown)?;
        let calendar = self.0.customers.calendar();
        let (days, last_day) = days_of(request, calendar.day(calendar.now))?;
        let base = pb::StatsRequest { days, last_day, segment: request.segment.clone(), ..Default::default() };
        let combined = async |by: pb::Dimension| {
            let request = pb::StatsRequest { by: vec![by.into()], combine_journeys: true, ..base.clone() };
            self.0.stats_across_shards(deadline, &request).await.map(|stats| stats.rows.into_iter())
        };
        let pb::StatsResponse { rows, zone, time, .. } = self.0.stats_across_shards(deadline, &base).await?;

        let library = self.0.definitions.newest();
        let currency = baton_jobs::string_or_empty(library.current().revenue.as_ref().map(|revenue| &revenue.currency));
        let mut journeys = Vec::new();
        let mut holdouts = Vec::new();
        for row in rows.iter().filter(|row| row.entered > 0 || row.sent > 0 || row.last_touch.is_some()) {
            let mut experiments = Vec::new();
            if library.current().journeys.get(row.journey.as_str()).is_none_or(|journey| journey.holdout.share > 0.0) {
                experiments = self.experiments(deadline, &base, &row.journey).await?;
            }
            journeys.push(pb::JourneyInsight {
                currency: currency.clone(),
                ..with_earlier_results(journey_insight(row, &experiments, attribution), &experiments, row.entered)
            });
            holdouts.extend(holdout(&experiments).filter(|it| !shared_with(it).is_empty()).map(|it| (row, it.clone())));
        }
        let shared_holdouts = shared_holdout_rows(holdouts, &journeys);
        let rank = |journey: &pb::JourneyInsight| {
            (
                journey.caused_value.map_or(f64::MIN, |caused| caused.estimate),
                journey.credited.unwrap_or_default().value,
            )
        };
        journeys
            .sort_by(|one, other| rank(other).0.total_cmp(&rank(one).0).then(rank(other).1.total_cmp(&rank(one).1)));

        let channel = |row: pb::Figures| pb::ChannelInsight {
            sent: row.sent,
            credited: Some(credit(&row, attribution).unwrap_or_default()),
            cost: row.sending_cost + row.step_cost,
            channel: row.channel,
        };
        let channels = combined(pb::Dimension::Channel).await?.filter(|row| !row.channel.is_empty());
        let mut channels: Vec<_> = channels.map(channel).collect();
        channels.sort_by(|one, other| {
            other.credited.unwrap_or_default().value.total_cmp(&one.credited.unwrap_or_default().value)
        });
        let day = |row: pb::Figures| {
            Some(pb::CreditedDay { start_time: row.start_time, credited: Some(credit(&row, attribution)?) })
        };
        let days: Vec<_> = combined(pb::Dimension::Day).await?.filter_map(day).collect();
        let months = months(&days, &calendar);
        let budgets = self.budgets(&rows).await?;
        Ok(pb::Insights { journeys, channels, days, zone, time, budgets, currency, shared_holdouts, months })
    }

    /// The experiments of a journey as it was at the end of the period.
    async fn experiments(
        &self,
        deadline: CallDeadline,
        base: &pb::StatsRequest,
        journey: &str,
    ) -> Result<Vec<pb::Experiment>, RpcError> {
        let by = vec![pb::Dimension::Version.into()];
        let request = pb::StatsRequest { journey: journey.to_owned(), by, limit_experiments: true, ..base.clone() };
        let stats = self.0.stats_across_shards(deadline, &request).await?;
        let present = holdout(&stats.experiments).and_then(|it| it.basis.as_ref()).map(|basis| basis.since_version);
        match stats.rows.iter().filter(|row| row.entered > 0).map(|row| row.version).max() {
            Some(version) if !base.last_day.is_empty() && Some(version) < present => {
                Ok(self.0.stats_across_shards(deadline, &pb::StatsRequest { version, ..request }).await?.experiments)
            }
            _ => Ok(stats.experiments),
        }
    }
}

/// One row for each shared hold-out. Each of its journeys measures their joint effect, and the one with the most
/// participants is taken.
fn shared_holdout_rows(
    mut holdouts: Vec<(&pb::Figures, pb::Experiment)>,
    journeys: &[pb::JourneyInsight],
) -> Vec<pb::JourneyInsight> {
    holdouts
        .sort_by_key(|(_, it)| it.arms.iter().flat_map(|arm| &arm.verdict).map(|verdict| verdict.units).sum::<u64>());
    let largest: BTreeMap<_, _> = holdouts.iter().map(|(row, holdout)| (&holdout.seed, (row, holdout))).collect();
    let group = |(row, holdout): (&&pb::Figures, &pb::Experiment)| {
        let mut ids = [shared_with(holdout), std::slice::from_ref(&row.journey)].concat();
        ids.sort();
        let members = || journeys.iter().filter(|member| ids.contains(&member.journey));
        let cost = members().map(|member| member.sending_cost + member.step_cost).sum();
        let mut group = pb::JourneyInsight {
            journey: ids.join(" + "),
            ..for_whole_cost(incremental_effect(holdout, row.entered), cost)
        };
        for member in members() {
            group.sent += member.sent;
            group.sending_cost += member.sending_cost;
            group.step_cost += member.step_cost;
            add_credit(&mut group.credited, member.credited);
        }
        group
    };
    largest.into_values().map(group).collect()
}

/// Weakens a shared hold-out's finding if it does not hold for the `cost` of all its journeys. The other journeys may
/// reach customers that the largest does not, and whose cost is then not measured.
fn for_whole_cost(measured: pb::JourneyInsight, cost: f64) -> pb::JourneyInsight {
    let Some((net, covered)) = measured.net_value.zip(measured.measured_cost) else { return measured };
    if covered < cost / 2.0 {
        pb::JourneyInsight { finding: "shared_holdout".to_owned(), currency: measured.currency, ..Default::default() }
    } else if measured.finding == "pays_off" && net.low < cost - covered {
        pb::JourneyInsight { finding: "unclear".to_owned(), ..measured }
    } else {
        measured
    }
}

fn months(days: &[pb::CreditedDay], calendar: &StatsCalendar) -> Vec<pb::CreditedMonth> {
    let mut months = BTreeMap::new();
    for day in days {
        let start = Timestamp::from_second(day.start_time.unwrap_or_default().seconds).unwrap_or_default();
        add_credit(months.entry(calendar.day(start).strftime("%Y-%m").to_string()).or_default(), day.credited);
    }
    months.into_iter().map(|(month, credited)| pb::CreditedMonth { month, credited }).collect()
}
