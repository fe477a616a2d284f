//! `baton segment`

mod export;

use baton_wire::json;
use baton_wire::pb::v1 as pb;
use baton_wire::spreadsheet::csv;

use super::duration::positive_days;
use super::paging::{LimitArgs, PAGE_SIZE, Pages, list};
use crate::{CliError, ClusterConnection, CommandOutput, table};

/// List segments and their members.
#[derive(Debug, clap::Subcommand)]
pub enum SegmentVerb {
    /// List segments with their member counts
    List,
    /// List the customers in a segment
    Members(SegmentMembersArgs),
    /// Write the members of a segment and their traits to a CSV or JSON Lines file
    Export(export::ExportSegmentArgs),
    /// Show the size of a segment on each day
    History(SegmentHistoryArgs),
}

/// Show the size of a segment on each day.
#[derive(Debug, clap::Args)]
pub struct SegmentHistoryArgs {
    /// ID of the segment
    segment: String,
    /// Number of days to show, ending with today
    #[arg(long, value_name = "COUNT", default_value = "30", value_parser = positive_days)]
    days: u32,
    /// Print the sizes as CSV
    #[arg(long)]
    csv: bool,
}

/// List the customers in a segment.
#[derive(Debug, clap::Args)]
pub struct SegmentMembersArgs {
    /// ID of the segment
    segment: String,
    #[command(flatten)]
    limit: LimitArgs,
}

impl SegmentVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        match self {
            Self::List => segments(connection).await,
            Self::Members(verb) => verb.run(connection).await,
            Self::Export(verb) => verb.run(connection).await,
            Self::History(verb) => verb.run(connection).await,
        }
    }
}

async fn sizes(connection: &ClusterConnection) -> Result<pb::ListSegmentsResponse, CliError> {
    let call = async |node: baton_client::Node, request| node.customers().list_segments(request).await;
    Ok(connection.client().ask(pb::ListSegmentsRequest::default(), call).await?)
}

async fn segments(connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
    let found = sizes(connection).await?;
    let row = |segment: &pb::SegmentSize| {
        let more = if segment.building { " (still building)" } else { "" };
        [segment.id.clone(), format!("{}{more}", segment.members)]
    };
    let text = table(["SEGMENT", "MEMBERS"], found.segments.iter().map(row));
    Ok(CommandOutput::new(json::from_pb(&found), text))
}

impl SegmentMembersArgs {
    async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { segment, limit } = self;
        let request = pb::ListMembersRequest { segment, page_size: PAGE_SIZE, ..pb::ListMembersRequest::default() };
        let (members, is_truncated) = Pages::new(connection, request).collect(&limit, |page| page.members).await?;
        let text = table(["CUSTOMER"], members.iter().map(|member| [member.customer_id.clone()]));
        let text = text + &limit.note(is_truncated, "members");
        Ok(CommandOutput::new(list("members", members.iter().map(json::from_pb), is_truncated), text))
    }
}

impl SegmentHistoryArgs {
    async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let request = pb::GetSegmentHistoryRequest { workspace: 0, segment: self.segment, days: self.days };
        let call = async |node: baton_client::Node, request| node.insights().get_segment_history(request).await;
        let history = connection.client().ask(request, call).await?;
        let row = |day: &pb::SegmentDay| {
            [day.day.clone(), day.members.to_string(), day.entered.to_string(), day.left.to_string()]
        };
        let text = if self.csv {
            csv(&history.days)
        } else {
            table(["DAY", "MEMBERS", "ENTERED", "LEFT"], history.days.iter().map(row))
        };
        Ok(CommandOutput::new(json::from_pb(&history), text))
    }
}
