//! `baton cluster scrub`

use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;
use tokio::time::{Instant, sleep};

use super::fetch_cluster;
use super::wait::{POLL_INTERVAL, WaitArgs};
use crate::display::format_time;
use crate::verbs::by::by;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// Remove the data of erased customers from the disks of all nodes now.
#[derive(Debug, clap::Args)]
pub struct ClusterScrubArgs {
    /// Show the progress of the latest scrub instead of starting one
    #[arg(long)]
    status: bool,
    #[command(flatten)]
    wait: WaitArgs,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl ClusterScrubArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let mut scrub = if self.status {
            fetch_cluster(connection).await?.scrub.unwrap_or_default()
        } else {
            let call = async |node: baton_client::Node, request| node.cluster().start_scrub(request).await;
            connection.client().ask(admin::StartScrubRequest { by: self.by }, call).await?
        };
        let until = self.wait.max().map(|max| Instant::now() + max);
        while is_running(&scrub) && until.is_some_and(|until| Instant::now() < until) {
            sleep(POLL_INTERVAL).await;
            // The node that responds may not know of this scrub yet.
            scrub = fetch_cluster(connection).await?.scrub.filter(|newer| newer.id >= scrub.id).unwrap_or(scrub);
        }
        let exit = if until.is_some() && is_running(&scrub) { CliExit::Incomplete } else { CliExit::Success };
        Ok(CommandOutput { exit, ..CommandOutput::new(json::from_pb(&scrub), text(&scrub)) })
    }
}

fn is_running(scrub: &admin::Scrub) -> bool {
    scrub.start_time.is_some() && scrub.finish_time.is_none()
}

fn text(scrub: &admin::Scrub) -> String {
    let mut lines = vec![match (scrub.start_time, scrub.finish_time) {
        (None, _) => "no scrub has run yet".to_owned(),
        (start, None) => format!("a scrub has been running since {}", format_time(start)),
        (start, finish) => {
            format!("the scrub that started at {} finished on all nodes at {}", format_time(start), format_time(finish))
        }
    }];
    lines.extend(scrub.waits_for.iter().map(|what| format!("  {what}")));
    if scrub.deadline_time.is_some() {
        let is = if scrub.overdue { "was" } else { "is" };
        lines.push(format!(
            "erased data is still on disk; the earliest deadline {is} {}",
            format_time(scrub.deadline_time)
        ));
    }
    lines.join("\n")
}
