//! `baton measure`

use baton_wire::pb::v1 as pb;
use baton_wire::spreadsheet::csv;
use baton_wire::{instant, json};
use jiff::tz::TimeZone;

use super::amounts::duration;
use super::duration::positive_days;
use crate::table::non_empty_table;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Show the results of measures.
#[derive(Debug, clap::Args)]
pub struct MeasureArgs {
    /// ID of one measure to show, with its groups and histogram [default: all measures]
    #[arg(value_name = "MEASURE", default_value = "", hide_default_value = true)]
    id: String,
    /// Show each day separately
    #[arg(long)]
    by_day: bool,
    /// Number of days to include, in the cluster's time zone
    #[arg(long, value_name = "COUNT", value_parser = positive_days)]
    days: Option<u32>,
    /// Last day to include, such as 2024-03-31
    #[arg(long, value_name = "DATE")]
    until: Option<String>,
    /// Print the results as CSV
    #[arg(long)]
    csv: bool,
}

impl MeasureArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { id: measure, by_day, days, until, csv: as_csv } = self;
        let has_histogram = !measure.is_empty() && !by_day;
        let days = days.unwrap_or_default();
        let last_day = until.unwrap_or_default();
        let request = pb::GetMeasuresRequest { workspace: 0, measure, days, last_day, by_day };
        let found =
            connection.client().ask(request, async |node, request| node.insights().get_measures(request).await).await?;
        let text = if as_csv { csv(&found.rows) } else { text(&found, has_histogram) };
        Ok(CommandOutput::new(json::from_pb(&found), text))
    }
}

fn text(found: &pb::GetMeasuresResponse, has_histogram: bool) -> String {
    let zone = baton_model::time::zone(&found.zone).unwrap_or(TimeZone::UTC);
    let rows = found.rows.iter().map(|row| {
        let day = row.start_time.and_then(|start| instant::from_pb(start).ok());
        let day = day.map(|start| zone.to_datetime(start).date().to_string());
        let group = row.group.as_deref().map(|group| if group.is_empty() { "(none)" } else { group }.to_owned());
        let name = [Some(row.measure.clone()), day, group].into_iter().flatten().collect::<Vec<_>>().join(" ");
        let [mean, median] =
            [row.mean, row.median].map(|value| value.map_or_else(|| "-".to_owned(), |value| format_value(row, value)));
        let waiting = if row.started == 0 { "-".to_owned() } else { format!("{} of {}", row.not_arrived, row.started) };
        [name, row.count.to_string(), mean, median, waiting]
    });
    let Some(results) = non_empty_table(["MEASURE", "COUNT", "MEAN", "MEDIAN", "NOT ARRIVED"], rows) else {
        return "nothing was measured: publish a document with `kind: Measure`, and send its event".to_owned();
    };
    let all = found.rows.first().filter(|all| has_histogram && all.unit != "count");
    let buckets = all.into_iter().flat_map(|all| {
        all.buckets.iter().map(|bucket| {
            let bound = bucket.up_to.map_or_else(|| "more".to_owned(), |bound| format_value(all, bound));
            [bound, bucket.count.to_string(), bucket.cumulative_count.to_string()]
        })
    });
    [Some(results), non_empty_table(["UP TO", "COUNT", "CUMULATIVE"], buckets)]
        .into_iter()
        .flatten()
        .collect::<Vec<_>>()
        .join("\n\n")
}

fn format_value(row: &pb::MeasureResult, value: f64) -> String {
    if row.unit == "seconds" { duration(value) } else { ((value * 1e3).round() / 1e3).to_string() }
}
