//! `baton journey stats`

pub(in crate::verbs) mod experiments;
mod figures;
mod order;

use baton_wire::json;
use baton_wire::pb::v1 as pb;
use baton_wire::spreadsheet::csv;
use serde_json::Value;
use tonic::Code;

use self::order::StepOrder;
use crate::table::filled;
use crate::verbs::length::positive_days;
use crate::verbs::outline::unknown_journey;
use crate::{Answer, Connection, Failure};

const NOTHING: &str = "no statistics were recorded";

/// Show journey statistics.
#[derive(Debug, clap::Args)]
pub struct Stats {
    /// ID of one journey to show, with its experiments [default: all journeys]
    #[arg(default_value = "", hide_default_value = true)]
    journey: String,
    /// Dimensions to group by, separated by commas
    #[arg(long, value_name = "DIMENSION", value_delimiter = ',')]
    by: Vec<By>,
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
enum By {
    Version,
    Step,
    Variant,
    Channel,
    Segment,
    Day,
    Hour,
}

impl Stats {
    /// Without an option it begins with the sums since each journey's first enrolment, which every release has.
    pub(super) async fn run(self, connection: &Connection) -> Result<Answer, Failure> {
        let mut request = self.request();
        let journey = self.journey;
        let mut order = StepOrder::at(request.version);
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
            return Ok(Answer::new(json::from_pb(&stats), text));
        }
        if request != (pb::StatsRequest { journey: journey.clone(), ..Default::default() }) {
            let mut stats: pb::StatsResponse = ask(request).await?;
            let value = json::from_pb(&stats);
            order.sort_details(connection, &mut stats.rows).await;
            return Ok(Answer::new(value, figures::text(&stats).unwrap_or_else(|| NOTHING.to_owned())));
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

                parts.extend(figures::text(&stats).map(|details| format!("detailed statistics:\n\n{details}")));
            }
            Err(status) if matches!(status.code(), Code::Unimplemented | Code::FailedPrecondition | Code::NotFound) => {
            }
            Err(status) => return Err(status.into()),
        }
        if parts.is_empty() {
            parts.push(unknown_journey(connection, &journey).await.unwrap_or_else(|| NOTHING.to_owned()));
        }
        Ok(Answer::new(value, parts.join("\n\n")))
    }

    fn request(&self) -> pb::StatsRequest {
        let dimension = |by: &By| match by {
            By::Version => pb::Dimension::Version,
            By::Step => pb::Dimension::Step,
            By::Variant => pb::Dimension::Variant,
            By::Channel => pb::Dimension::Channel,
            By::Segment => pb::Dimension::Segment,
            By::Day => pb::Dimension::Day,
            By::Hour => pb::Dimension::Hour,
        };
        let [split, variant] = [0, 1].map(|place| self.variant.get(place).cloned().unwrap_or_default());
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

/// The tables that have rows.
fn sums_tables(stats: &pb::GetStatsResponse) -> Vec<String> {
    let row = |step: &pb::StepStats| {
        [step.journey.clone(), step.version.to_string(), step.step.clone(), step.live.to_string()]
    };
    let steps = filled(["JOURNEY", "VERSION", "STEP", "ENROLMENTS"], stats.steps.iter().map(row));
    let row = |version: &pb::VersionStats| {
        let pb::VersionStats { journey, version, entered, sent, exited, .. } = version;
        let numbers = [version, entered, sent, exited].map(u64::to_string);
        let [version, entered, sent, exited] = numbers;
        [journey.clone(), version, entered, sent, exited]
    };
    let versions = filled(["JOURNEY", "VERSION", "ENTERED", "SENT", "EXITED"], stats.versions.iter().map(row));
    versions.into_iter().chain(steps).collect()
}
