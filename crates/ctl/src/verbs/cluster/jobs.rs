//! `baton cluster jobs`

use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;

use crate::display::format_time;
use crate::{CliError, ClusterConnection, CommandOutput, table};

pub(super) async fn run(connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
    let call = async |node: baton_client::Node, request| node.cluster().list_jobs(request).await;
    let listed = connection.client().ask(admin::ListJobsRequest {}, call).await?;
    let rows = listed.jobs.iter().cloned().map(|job| {
        let name = if job.instance.is_empty() { job.name } else { format!("{} ({})", job.name, job.instance) };
        [
            name,
            job.node.to_string(),
            job.scope,
            job.state,
            format_time(job.last_run_time),
            job.failures.to_string(),
            job.error,
        ]
    });
    let mut lines = vec![table(["JOB", "NODE", "SCOPE", "STATE", "LAST RUN", "FAILURES", "ERROR"], rows)];
    lines.extend(listed.missing_nodes.iter().map(|node| format!("node {node} did not report its jobs")));
    Ok(CommandOutput::new(json::from_pb(&listed), lines.join("\n")))
}
