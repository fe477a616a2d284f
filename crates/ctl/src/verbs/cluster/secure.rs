//! `baton cluster secure`

use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;

use crate::display::format_time;
use crate::verbs::by::by;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput, table};

/// Require TLS and an API key.
#[derive(Debug, clap::Args)]
pub struct ClusterSecureArgs {
    /// Show what prevents securing the cluster and which clients still call without an API key, but change nothing
    #[arg(long)]
    dry_run: bool,
    /// Proceed even if clients called without an API key or TLS in the last minute, which cuts them off
    #[arg(long)]
    force: bool,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl ClusterSecureArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { dry_run, force, by } = self;
        let call = async |node: baton_client::Node, request| node.access().close_cluster(request).await;
        let closing = connection.client().ask(admin::CloseClusterRequest { by, dry_run, force }, call).await?;
        let (exit, verdict) = match (closing.closed, closing.obstacles.as_slice()) {
            (true, _) => (CliExit::Success, "the cluster is secured: calls require TLS and an API key".to_owned()),
            (false, []) => (CliExit::Success, "the cluster can be secured; nothing was changed".to_owned()),
            (false, obstacles) => {
                (CliExit::Refused, format!("the cluster remains unsecured:\n  {}", obstacles.join("\n  ")))
            }
        };
        let row = |caller: &admin::OpenCaller| {
            let lacks = if caller.has_key { "TLS" } else { "API key" };
            [
                caller.address.clone(),
                lacks.to_owned(),
                caller.method.clone(),
                caller.node.to_string(),
                format_time(caller.last_time),
            ]
        };
        let callers = table(["CALLER", "MISSING", "METHOD", "NODE", "LAST CALL"], closing.callers.iter().map(row));
        let text = if closing.callers.is_empty() { verdict } else { format!("{callers}\n\n{verdict}") };
        Ok(CommandOutput { exit, ..CommandOutput::new(json::from_pb(&closing), text) })
    }
}
