//! `baton broadcast`

mod report;

use baton_wire::json;
use baton_wire::pb::v1 as pb;
use baton_wire::rates::{RateKind, open_rate};

use super::amounts::money;
use super::by::by;
use crate::display::format_time;
use crate::{CliError, ClusterConnection, CommandOutput, table};

/// Show and control broadcasts.
#[derive(Debug, clap::Subcommand)]
pub enum BroadcastVerb {
    /// List broadcasts with their state, progress and results
    List {
        /// Show only this broadcast, even if it is deleted
        id: Option<String>,
    },
    /// Show how a broadcast did, compared with earlier ones
    Report {
        /// ID of the broadcast's journey
        id: String,
        /// Only customers whom this split step assigned to this variant
        #[arg(long, num_args = 2, value_names = ["STEP", "VARIANT"])]
        variant: Vec<String>,
    },
    /// Pause a broadcast until you resume it
    Pause {
        #[command(flatten)]
        target: BroadcastTarget,
        /// Reason for the pause, which is shown with its waiting messages
        #[arg(long)]
        reason: String,
    },
    /// Resume a paused broadcast, or restart a cancelled one for the customers who have not had it
    Resume(BroadcastTarget),
    /// Cancel a broadcast and its waiting messages
    ///
    /// Publishing it again with the same time sends nothing.
    Cancel(BroadcastTarget),
}

/// The broadcast to change.
#[derive(Debug, clap::Args)]
pub struct BroadcastTarget {
    /// ID of the broadcast's journey
    id: String,
    /// Your name, for the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl BroadcastVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let client = connection.client();
        let change = |BroadcastTarget { id, by }, reason| pb::ChangeBroadcastRequest { workspace: 0, id, by, reason };
        let broadcast = match self {
            Self::List { id } => {
                let request = pb::ListBroadcastsRequest { workspace: 0, id: id.unwrap_or_default() };
                let list = client.ask(request, async |node, request| node.broadcasts().list(request).await).await?;
                return Ok(CommandOutput::new(json::from_pb(&list), text(&list.broadcasts)));
            }
            Self::Report { id, variant } => {
                let [split, variant] = [0, 1].map(|index| variant.get(index).cloned().unwrap_or_default());
                let request = pb::GetBroadcastReportRequest { workspace: 0, id, split, variant };
                let report =
                    client.ask(request, async |node, request| node.broadcasts().get_report(request).await).await?;
                return Ok(CommandOutput::new(json::from_pb(&report), report::text(&report)));
            }
            Self::Pause { target, reason } => {
                client.ask(change(target, reason), async |node, request| node.broadcasts().pause(request).await).await?
            }
            Self::Resume(target) => {
                client
                    .ask(change(target, String::new()), async |node, request| node.broadcasts().resume(request).await)
                    .await?
            }
            Self::Cancel(target) => {
                client
                    .ask(change(target, String::new()), async |node, request| node.broadcasts().cancel(request).await)
                    .await?
            }
        };
        Ok(CommandOutput::new(json::from_pb(&broadcast), text(&[broadcast])))
    }
}

fn text(broadcasts: &[pb::Broadcast]) -> String {
    let row = |broadcast: &pb::Broadcast| {
        let count = |of: fn(pb::BroadcastProgress) -> u64| {
            broadcast.progress.map_or_else(|| "?".to_owned(), |progress| of(progress).to_string())
        };
        let revenue = RateKind::Revenue.find(&broadcast.rates).and_then(|rate| rate.amount);
        [
            broadcast.id.clone(),
            broadcast.state.clone(),
            count(|it| it.sent),
            count(|it| it.waiting),
            count(|it| it.not_sent),
            count(|it| it.unknown),
            format_time(broadcast.start_time),
            format_time(broadcast.end_time),
            report::cell(open_rate(&broadcast.rates)),
            report::cell(RateKind::Clicked.find(&broadcast.rates)),
            revenue.map_or_else(|| "-".to_owned(), money),
        ]
    };
    table(
        [
            "BROADCAST",
            "STATE",
            "SENT",
            "WAITING",
            "NOT SENT",
            "UNKNOWN",
            "FIRST ENTRY",
            "LAST ENTRY",
            "OPENED",
            "CLICKED",
            "REVENUE",
        ],
        broadcasts.iter().map(row),
    )
}
