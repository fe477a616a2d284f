//! `baton journey stats`

pub(in crate::verbs) mod experiments;
mod order;
mod tables;

use baton_wire::json;
use baton_wire::pb::v1 as pb;
use baton_wire::spreadsheet::csv;
use serde_json::Value;
use tonic::Code;

use self::order::StepOrder;
use crate::table::non_empty_table;
use crate::verbs::duration::positive_days;
use crate::verbs::outline::unknown_journey;
use crate::{CliError, ClusterConnection, CommandOutput};

const NO_STATS: &str = "no statistics were recorded";

/// Show journey statistics.
#[derive(Debug, clap::Args)]
pub struct JourneyStatsArgs {
    /// ID of one journey to show, with its experiments [default: all journeys]
    #[arg(default_value = "", hide_default_value = true)]
    journey: String,
    /// Dimensions to group by, separated by commas
    #[arg(long, value_name = "DIMENSION", value_delimiter = ',')]
    by: Vec<GroupBy>,
    /// Number of days to include, in the cluster's time zone
    #[arg(long, value_name = "COUNT", value_parser = positive_days)]
    days: Option<u32>,
    /// Last day to include, such as 2024-03-31
    #[arg(long, value_name = "DATE")]
    until: Option<String>,
    /// Only the journey as it was at this version of the documents
    #[arg(long, value_name = "VERSION")]
    at_version: Option<u64>,
    /// Only enrolments that this split step assigned to this variant
    #[arg(long, num_args = 2, value_names = ["STEP", "VARIANT"])]
    variant: Vec<String>,
    /// Only customers who were in this segment at entry; the journey must list it under `compare`
    #[arg(long, value_name = "ID")]
    segment: Option<String>,
    /// Only messages on this channel
    #[arg(long, value_name = "ID")]
    channel: Option<String>,
    /// Print the statistics or the experiments as CSV
    #[arg(long, value_name = "TABLE", num_args = 0..=1, require_equals = true, default_missing_value = "statistics")]
    csv: Option<CsvTable>,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum CsvTable {
    Statistics,
    Experiments,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum GroupBy {
    Version,
    Step,
    Variant,
    Channel,
    Segment,
    MailboxProvider,
    Day,
    Hour,
}

impl JourneyStatsArgs {
    /// Shows the statistics. Without options, it starts with each journey's all-time totals, which every release
    /// provides.
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let mut request = self.request();
        let journey = self.journey;
        let mut order = StepOrder::for_version(request.version);
        let ask = async |request| {
            let call = async |node: baton_client::Node, request| node.journeys().stats(request).await;
            connection.client().ask(request, call).await
        };
        if let Some(table) = self.csv {
            let stats: pb::StatsResponse = ask(request).await?;
            let text = match table {
                CsvTable::Statistics => csv(&stats.rows),
                CsvTable::Experiments => experiments::as_csv(&stats.experiments),
            };
            return Ok(CommandOutput::new(json::from_pb(&stats), text));
        }
        if request != (pb::StatsRequest { journey: journey.clone(), ..Default::default() }) {
            let mut stats: pb::StatsResponse = ask(request).await?;
            let value = json::from_pb(&stats);
            order.sort_details(connection, &mut stats.rows).await;
            return Ok(CommandOutput::new(value, tables::text(&stats).unwrap_or_else(|| NO_STATS.to_owned())));
        }
        let call = async |node: baton_client::Node, request| node.journeys().get_stats(request).await;
        let mut sums =
            connection.client().ask(pb::GetStatsRequest { workspace: 0, journey: journey.clone() }, call).await?;
        let mut value = json::from_pb(&sums);
        order.sort_sums(connection, &mut sums.steps).await;
        let mut parts = sums_tables(&sums);
        request.by.extend((!journey.is_empty()).then_some(i32::from(pb::Dimension::Step)));
        match ask(request).await {
            Ok(mut stats) => {
                if let (Value::Object(value), Value::Object(more)) = (&mut value, json::from_pb(&stats)) {
                    value.extend(more);
                }
                order.sort_details(connection, &mut stats.rows).await;

                parts.extend(tables::text(&stats).map(|details| format!("detailed statistics:\n\n{details}")));
            }
            // A journey that is not published has no detailed statistics.
            Err(status) if status.code() == Code::NotFound => {}
            Err(status) => return Err(status.into()),
        }
        if parts.is_empty() {
            parts.push(unknown_journey(connection, &journey).await.unwrap_or_else(|| NO_STATS.to_owned()));
        }
        Ok(CommandOutput::new(value, parts.join("\n\n")))
    }

    fn request(&self) -> pb::StatsRequest {
        let dimension = |by: &GroupBy| match by {
            GroupBy::Version => pb::Dimension::Version,
            GroupBy::Step => pb::Dimension::Step,
            GroupBy::Variant => pb::Dimension::Variant,
            GroupBy::Channel => pb::Dimension::Channel,
            GroupBy::Segment => pb::Dimension::Segment,
            GroupBy::MailboxProvider => pb::Dimension::MailboxProvider,
            GroupBy::Day => pb::Dimension::Day,
            GroupBy::Hour => pb::Dimension::Hour,
        };
        let [split, variant] = [0, 1].map(|index| self.variant.get(index).cloned().unwrap_or_default());
        pb::StatsRequest {
            journey: self.journey.clone(),
            version: self.at_version.unwrap_or_default(),
            split,
            variant,
            days: self.days.unwrap_or_default(),
            last_day: self.until.clone().unwrap_or_default(),
            by: self.by.iter().map(|by| dimension(by).into()).collect(),
            segment: self.segment.clone().unwrap_or_default(),
            channel: self.channel.clone().unwrap_or_default(),
            ..Default::default()
        }
    }
}

/// Formats the all-time totals, and omits empty tables.
fn sums_tables(stats: &pb::GetStatsResponse) -> Vec<String> {
    let row = |step: &pb::StepStats| {
        [step.journey.clone(), step.version.to_string(), step.step.clone(), step.live.to_string()]
    };
    let steps = non_empty_table(["JOURNEY", "VERSION", "STEP", "ENROLMENTS"], stats.steps.iter().map(row));
    let row = |version: &pb::VersionStats| {
        let pb::VersionStats { journey, version, entered, sent, exited, .. } = version;
        let numbers = [version, entered, sent, exited].map(u64::to_string);
        let [version, entered, sent, exited] = numbers;
        [journey.clone(), version, entered, sent, exited]
    };
    let versions = non_empty_table(["JOURNEY", "VERSION", "ENTERED", "SENT", "EXITED"], stats.versions.iter().map(row));
    versions.into_iter().chain(steps).collect()
}
