//! `baton cluster jobs`

use baton_model::plural::counted;
use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;

use crate::display::format_time;
use crate::{CliError, ClusterConnection, CommandOutput, table};

pub(super) async fn run(connection: &ClusterConnection, all: bool) -> Result<CommandOutput, CliError> {
    let call = async |node: baton_client::Node, request| node.cluster().list_jobs(request).await;
    let listed = connection.client().ask(admin::ListJobsRequest {}, call).await?;
    Ok(CommandOutput::new(json::from_pb(&listed), text(&listed, all)))
}

fn text(listed: &admin::ListJobsResponse, all: bool) -> String {
    let mut shown: Vec<_> = listed.jobs.iter().filter(|job| all || !is_routine(job)).collect();
    shown.sort_by_key(|job| (job.failures == 0, is_routine(job), !job.instance.is_empty()));
    let hidden = listed.jobs.len() - shown.len();
    let rows = shown.into_iter().cloned().map(|job| {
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
    if hidden > 0 {
        lines.push(format!("{} without failures: pass `--all` to list every job", counted(hidden, "more job")));
    }
    lines.extend(listed.missing_nodes.iter().map(|node| format!("node {node} did not report its jobs")));
    lines.join("\n")
}

/// Returns whether a job has no failures, and either was never due or is running without a subject such as a shard.
fn is_routine(job: &admin::Job) -> bool {
    job.failures == 0 && (job.last_run_time.is_none() || (job.state == "running" && job.instance.is_empty()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failing_jobs_come_first_and_routine_jobs_only_on_request() {
        let job = |name: &str, state: &str, failures| admin::Job {
            name: name.to_owned(),
            state: state.to_owned(),
            failures,
            last_run_time: Some(baton_wire::instant::to_pb(baton_model::time::from_millis(0))),
            ..Default::default()
        };
        let jobs = vec![
            admin::Job { instance: "shard 1".to_owned(), ..job("archive-base", "running", 0) },
            job("balancer", "running", 0),
            job("daily-review", "waiting", 0),
            admin::Job { last_run_time: None, ..job("rebuild-merges", "waiting", 0) },
            job("topology", "running", 2),
        ];
        let listed = admin::ListJobsResponse { jobs, missing_nodes: Vec::new() };
        for (all, expected) in [
            (false, "JOB topology daily-review archive-base 2"),
            (true, "JOB topology daily-review archive-base balancer rebuild-merges"),
        ] {
            let printed = text(&listed, all);
            let first_words: Vec<_> = printed.lines().filter_map(|line| line.split_whitespace().next()).collect();
            assert_eq!(first_words.join(" "), expected, "{printed}");
        }
    }
}
