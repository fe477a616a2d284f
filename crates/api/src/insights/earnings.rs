//! What journeys and channels are credited with and cost, beside what hold-outs show that the journeys caused.

use baton_rpc::deadline::Deadline;
use baton_rpc::request::wrong;
use baton_rpc::status::Failure;
use baton_wire::pb::v1 as pb;

use super::InsightService;

impl InsightService {
    /// What a journey earns in the period and segment of `request`. Costs come at once and conversions later, so only the participants
    /// whose window has ended can show that it does not pay.
    pub(crate) async fn insight(
        &self,
        deadline: Deadline,
        request: &pb::StatsRequest,
        (row, experiments): (&pb::Figures, &[pb::Experiment]),
        attribution: pb::Attribution,
    ) -> Result<pb::JourneyInsight, Failure> {
        let mut insight = journey_insight(row, experiments, attribution);
        if insight.finding == "does_not_pay" {
            let journey = row.journey.clone();
            let closed =
                pb::StatsRequest { journey, limit_experiments: true, closed_windows_only: true, ..request.clone() };
            let experiments = self.0.stats_of_all(deadline, &closed).await?.experiments;
            insight.finding = journey_insight(row, &experiments, attribution).finding;
        }
        Ok(insight)
    }

    pub(super) async fn earnings(
        &self,
        deadline: Deadline,
        request: &pb::GetInsightsRequest,
    ) -> Result<pb::Insights, Failure> {
        let unknown = |_| {
            wrong(
                "attribution",
                format!("{} is not a value that this release supports: expected 0 to 3", request.attribution),
            )
        };
        let attribution = pb::Attribution::try_from(request.attribution).map_err(unknown)?;
        let base = pb::StatsRequest { days: request.days, segment: request.segment.clone(), ..Default::default() };
        let combined = async |by: pb::Dimension| {
            let request = pb::StatsRequest { by: vec![by.into()], combine_journeys: true, ..base.clone() };
            self.0.stats_of_all(deadline, &request).await.map(|stats| stats.rows.into_iter())
        };
        let pb::StatsResponse { rows, zone, time, .. } = self.0.stats_of_all(deadline, &base).await?;

        let (library, mut journeys) = (self.0.definitions.newest(), Vec::new());
        for row in rows.iter().filter(|row| row.entered > 0 || row.sent > 0 || row.last_touch.is_some()) {
            let mut experiments = Vec::new();
            if library.current().journeys.get(row.journey.as_str()).is_none_or(|journey| journey.holdout.share > 0.0) {
                let request =
                    pb::StatsRequest { journey: row.journey.clone(), limit_experiments: true, ..base.clone() };
                experiments = self.0.stats_of_all(deadline, &request).await?.experiments;
            }
            journeys.push(self.insight(deadline, &base, (row, &experiments), attribution).await?);
        }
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
        let days = combined(pb::Dimension::Day).await?.filter_map(day).collect();
        Ok(pb::Insights { journeys, channels, days, zone, time, budgets: self.budgets(&rows).await? })
    }
}

fn credit(row: &pb::Figures, attribution: pb::Attribution) -> Option<pb::Credit> {
    match attribution {
        pb::Attribution::Unspecified | pb::Attribution::LastTouch => row.last_touch,
        pb::Attribution::FirstTouch => row.first_touch,
        pb::Attribution::EqualShares => row.equal_shares,
    }
}

/// What a journey earns, from its row of statistics and its experiments.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub(crate) fn journey_insight(
    row: &pb::Figures,
    experiments: &[pb::Experiment],
    attribution: pb::Attribution,
) -> pb::JourneyInsight {
    let holdout = experiments.iter().find(|experiment| experiment.split.is_empty());
    let entered = holdout.and_then(|holdout| holdout.arms.get(1)).cloned().unwrap_or_default();
    // In a limited period, the participants include earlier entries, whose cost is not counted.
    let units = entered.units.min(row.entered) as f64;
    let caused = |lift: Option<f64>, margin: Option<f64>| {
        let (estimate, margin) = (lift? * units, margin? * units);
        Some(pb::Estimate { estimate, low: estimate - margin, high: estimate + margin })
    };
    let (caused_value, cost) = (caused(entered.value_lift, entered.value_margin), row.sending_cost + row.step_cost);
    // The hold-out measures each customer's first entry only, while the cost is that of all entries.
    let entries = (row.entered as f64 / units).max(1.0);
    let finding = match caused_value {
        Some(caused) if caused.low > cost => "pays_off",
        Some(caused) if caused.high * entries < cost => "does_not_pay",
        Some(_) => "unclear",
        None if holdout.is_none() => "no_holdout",
        None => &entered.finding,
    };
    pb::JourneyInsight {
        journey: row.journey.clone(),
        sent: row.sent,
        credited: Some(credit(row, attribution).unwrap_or_default()),
        caused_goals: caused(entered.lift, entered.margin),
        caused_value,
        sending_cost: row.sending_cost,
        step_cost: row.step_cost,
        finding: finding.to_owned(),
    }
}
