//! `baton insights`

use baton_wire::json;
use baton_wire::pb::v1 as pb;
use baton_wire::spreadsheet::csv;
use baton_wire::summary::insight_notes;

use super::amounts::money;
use super::duration::positive_days;
use crate::table::non_empty_table;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Show what journeys and channels earn and cost.
#[derive(Debug, clap::Args)]
pub struct InsightsArgs {
    /// Number of days to include, ending with today or --until [default: all time]
    #[arg(long, value_name = "COUNT", value_parser = positive_days)]
    days: Option<u32>,
    /// First day to include, such as 2024-03-01
    #[arg(long, value_name = "DATE", conflicts_with = "days")]
    from: Option<String>,
    /// Last day to include [default: today]
    #[arg(long, value_name = "DATE")]
    until: Option<String>,
    /// Calendar month to include, such as 2024-03
    #[arg(long, value_name = "MONTH", conflicts_with_all = ["days", "from", "until"])]
    month: Option<String>,
    /// How a conversion is divided among the messages before it
    #[arg(long, value_name = "MODEL", default_value = "last-touch")]
    attribution: Attribution,
    /// Only customers who were in this segment at entry, in the journeys that list it under `compare`
    #[arg(long, value_name = "ID")]
    segment: Option<String>,
    /// Print one table as CSV
    #[arg(long, value_name = "TABLE", num_args = 0..=1, default_missing_value = "journeys")]
    csv: Option<CsvTable>,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum Attribution {
    FirstTouch,
    LastTouch,
    EqualShares,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum CsvTable {
    Journeys,
    Channels,
    Days,
    Months,
    Budgets,
}

impl InsightsArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let attribution = match self.attribution {
            Attribution::FirstTouch => pb::Attribution::FirstTouch,
            Attribution::LastTouch => pb::Attribution::LastTouch,
            Attribution::EqualShares => pb::Attribution::EqualShares,
        };
        let request = pb::GetInsightsRequest {
            workspace: 0,
            days: self.days.unwrap_or_default(),
            attribution: attribution.into(),
            segment: self.segment.unwrap_or_default(),
            first_day: self.from.unwrap_or_default(),
            last_day: self.until.unwrap_or_default(),
            month: self.month.unwrap_or_default(),
        };
        let insights =
            connection.client().ask(request, async |node, request| node.insights().get_insights(request).await).await?;
        let text = match self.csv {
            None => text(&insights),
            Some(CsvTable::Journeys) => csv(&insights.journeys),
            Some(CsvTable::Channels) => csv(&insights.channels),
            Some(CsvTable::Days) => csv(&insights.days),
            Some(CsvTable::Months) => csv(&insights.months),
            Some(CsvTable::Budgets) => csv(&insights.budgets),
        };
        Ok(CommandOutput::new(json::from_pb(&insights), text))
    }
}

fn text(insights: &pb::Insights) -> String {
    let channels = insights.channels.iter().map(|one| {
        let credited = one.credited.unwrap_or_default();
        [one.channel.clone(), one.sent.to_string(), goals(credited), money(credited.value), money(one.cost)]
    });
    let budgets = insights.budgets.iter().map(|one| {
        [one.journey.clone(), one.period.clone(), money(one.amount), money(one.used), one.waiting.to_string()]
    });
    let months = insights.months.iter().map(|one| {
        let credited = one.credited.unwrap_or_default();
        [one.month.clone(), goals(credited), money(credited.value)]
    });
    let parts = [
        (!insights.currency.is_empty()).then(|| format!("Values, costs and budgets are in {}.", insights.currency)),
        earnings(&[insights.shared_holdouts.as_slice(), &insights.journeys].concat())
            .or_else(|| Some("no customer entered a journey in this period".to_owned())),
        non_empty_table(["CHANNEL", "SENT", "CREDITED GOALS", "CREDITED VALUE", "COST"], channels),
        non_empty_table(["MONTH", "CREDITED GOALS", "CREDITED VALUE"], months),
        non_empty_table(["JOURNEY", "PERIOD", "BUDGET", "USED", "WAITING"], budgets),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join("\n\n")
}

/// The table of journeys with its legend, unless there are none.
pub(super) fn earnings(journeys: &[pb::JourneyInsight]) -> Option<String> {
    let caused = |caused: Option<pb::Estimate>, digits: usize| {
        caused.map_or_else(
            || "-".to_owned(),
            |it| format!("{:.digits$} ({:.digits$} to {:.digits$})", it.estimate, it.low, it.high),
        )
    };
    let rows = journeys.iter().map(|one| {
        let credited = one.credited.unwrap_or_default();
        [
            one.journey.clone(),
            one.sent.to_string(),
            goals(credited),
            caused(one.caused_goals, 0),
            money(credited.value),
            caused(one.caused_value, 2),
            money(one.sending_cost + one.step_cost),
            caused(one.net_value, 2),
            one.finding.replace("holdout", "hold-out").replace('_', " "),
        ]
    });
    let heading = [
        "JOURNEY",
        "SENT",
        "CREDITED GOALS",
        "CAUSED GOALS",
        "CREDITED VALUE",
        "CAUSED VALUE",
        "COST",
        "NET VALUE",
        "FINDING",
    ];
    let legend = "Credited goals followed a message. Caused goals are the lift over a hold-out in each customer's \
        first window, with its 95% interval.";
    let notes =
        journeys.iter().flat_map(|one| insight_notes(one).into_iter().map(|note| format!("{}: {note}", one.journey)));
    Some([non_empty_table(heading, rows)?, legend.to_owned()].into_iter().chain(notes).collect::<Vec<_>>().join("\n"))
}

fn goals(credit: pb::Credit) -> String {
    ((credit.goals * 10.0).round() / 10.0).to_string()
}
