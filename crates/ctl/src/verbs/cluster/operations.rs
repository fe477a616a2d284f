//! `baton cluster operations`, `watch` and `cancel`

use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use baton_model::plural::counted;
use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;
use indicatif::{HumanBytes, HumanDuration};
use tokio::time::{Instant, timeout};

use super::wait::WaitArgs;
use crate::verbs::by::by;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput, table};

/// How often the watched operations are fetched.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// How long a watch outlasts a cluster that has become unavailable. Its operations continue after an election.
const UNAVAILABLE_MAX: Duration = Duration::from_mins(1);

pub(super) async fn list(connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
    let operations = fetch_operations(connection).await?;
    let text = if operations.operations.is_empty() { "no operations".to_owned() } else { text(&operations.operations) };
    Ok(CommandOutput::new(json::from_pb(&operations), text))
}

/// Watch replica moves and splits until they finish.
#[derive(Debug, clap::Args)]
pub struct ClusterWatchArgs {
    /// Ids of the operations [default: all that are in progress]
    operations: Vec<u64>,
}

impl ClusterWatchArgs {
    /// Polls until the operations finish, and returns the last table. On a terminal, redraws the table after each poll.
    pub(super) async fn run(mut self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let mut drawn = 0;
        let mut seen_at: Option<Instant> = None;
        loop {
            let mut seen = match fetch_operations(connection).await {
                Err(error @ CliError { exit: CliExit::Unavailable, .. })
                    if !error.is_from_removed_node() && seen_at.is_some_and(|at| at.elapsed() < UNAVAILABLE_MAX) =>
                {
                    tokio::time::sleep(POLL_INTERVAL).await;
                    continue;
                }
                seen => seen?,
            };
            seen_at = Some(Instant::now());
            if self.operations.is_empty() {
                let open = seen.operations.iter().filter(|operation| !is_finished(operation));
                self.operations = open.map(|operation| operation.id).collect();
            }
            seen.operations.retain(|operation| self.operations.contains(&operation.id));
            let text = if seen.operations.is_empty() {
                "no operation is in progress".to_owned()
            } else {
                text(&seen.operations)
            };
            if drawn > 0 {
                // Moves the cursor to the start of the previous table, and clears it. A failure is harmless.
                let _ = write!(io::stderr(), "\x1b[{drawn}A\x1b[J");
            }
            if seen.operations.iter().all(is_finished) {
                let done = seen.operations.iter().all(|operation| operation.state == "done");
                let exit = if done { CliExit::Success } else { CliExit::Incomplete };
                return Ok(CommandOutput { exit, ..CommandOutput::new(json::from_pb(&seen), text) });
            }
            if io::stderr().is_terminal() {
                drawn = text.lines().count();
                let _ = writeln!(io::stderr(), "{text}");
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

/// Cancel a replica move or a split.
#[derive(Debug, clap::Args)]
pub struct ClusterCancelArgs {
    /// Id of the operation
    operation: u64,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl ClusterCancelArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let request = admin::CancelOperationRequest { id: self.operation, by: self.by };
        let call = async |node: baton_client::Node, request| node.cluster().cancel_operation(request).await;
        let operation = connection.client().ask(request, call).await?;
        Ok(CommandOutput::new(json::from_pb(&operation), text(&[operation])))
    }
}

/// Lists the operations that were started or, with `--wait`, waits for them and reports how they ended.
pub(super) async fn report_started(
    connection: &ClusterConnection,
    operations: &admin::Operations,
    wait: WaitArgs,
) -> Result<CommandOutput, CliError> {
    let rows = |operations: &admin::Operations| text(&operations.operations);
    let text = match operations.operations.len() {
        0 => "no replicas need to move".to_owned(),
        _ if operations.operations.iter().all(is_finished) => {
            format!("{}\n\nan earlier request has done this", rows(operations))
        }
        count => {
            let started = counted(count, "operation");
            format!("{}\n\nstarted {started}; follow the progress with `baton cluster watch`", rows(operations))
        }
    };
    let Some(max) = wait.max().filter(|_| !operations.operations.is_empty()) else {
        return Ok(CommandOutput::new(json::from_pb(operations), text));
    };
    let ids: Vec<u64> = operations.operations.iter().map(|operation| operation.id).collect();
    if let Ok(watched) = timeout(max, ClusterWatchArgs { operations: ids.clone() }.run(connection)).await {
        return watched;
    }
    let mut seen = fetch_operations(connection).await?;
    seen.operations.retain(|operation| ids.contains(&operation.id));
    let text = format!("{}\n\nnot done after {max:?}; follow the progress with `baton cluster watch`", rows(&seen));
    Ok(CommandOutput { exit: CliExit::Incomplete, ..CommandOutput::new(json::from_pb(&seen), text) })
}

pub(super) async fn fetch_operations(connection: &ClusterConnection) -> Result<admin::Operations, CliError> {
    let call = async |node: baton_client::Node, request| node.cluster().list_operations(request).await;
    Ok(connection.client().ask(admin::ListOperationsRequest {}, call).await?)
}

pub(super) fn is_finished(operation: &admin::Operation) -> bool {
    matches!(operation.state.as_str(), "done" | "failed" | "cancelled")
}

fn text(operations: &[admin::Operation]) -> String {
    let row = |operation: &admin::Operation| {
        let admin::Operation { id, shard, from, state, cancelling, waits_for, by, transfer, .. } = operation;
        let from = if *from == 0 { "-".to_owned() } else { from.to_string() };
        let state = state.replace('_', " ");
        let state = if *cancelling { format!("{state}, being cancelled") } else { state };
        let waits_for = super::status::or_dash(waits_for.clone());
        let data = transfer.as_ref().map_or_else(|| "-".to_owned(), progress);
        [id.to_string(), shard.to_string(), from, target(operation), state, data, waits_for, by.clone()]
    };
    table(["OPERATION", "SHARD", "FROM", "TO", "STATE", "DATA", "WAITING FOR", "BY"], operations.iter().map(row))
}

/// The node of a move, or the children of a split.
pub(super) fn target(operation: &admin::Operation) -> String {
    match operation.children[..] {
        [first, second] => format!("shards {first}, {second}"),
        _ => operation.to.to_string(),
    }
}

/// How much of the data has arrived, how fast it comes, and how long the rest takes.
fn progress(transfer: &admin::Transfer) -> String {
    let admin::Transfer { sent_bytes, total_bytes, bytes_per_second } = *transfer;
    let rate = HumanBytes(bytes_per_second);
    let percent = sent_bytes.saturating_mul(100).checked_div(total_bytes).unwrap_or(0);
    let left = total_bytes.saturating_sub(sent_bytes);
    match left.checked_div(bytes_per_second) {
        Some(seconds) if left > 0 => {
            let rest = HumanDuration(Duration::from_secs(seconds.max(1)));
            format!("{percent} %, {} left at {rate}/s: {rest}", HumanBytes(left))
        }
        _ => format!("{} at {rate}/s", HumanBytes(sent_bytes)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operation_says_what_it_waits_for() {
        let operation = admin::Operation {
            id: 7,
            shard: 3,
            from: 1,
            to: 4,
            state: "catching_up".to_owned(),
            cancelling: true,
            waits_for: "node 4 lacks 120 entries".to_owned(),
            by: "ada".to_owned(),
            ..Default::default()
        };
        let last = |operation: &admin::Operation| {
            let text = text(std::slice::from_ref(operation));
            text.lines().last().unwrap().split_whitespace().collect::<Vec<_>>().join(" ")
        };
        assert_eq!(last(&operation), "7 3 1 4 catching up, being cancelled - node 4 lacks 120 entries ada");
        let transfer = admin::Transfer { sent_bytes: 3 << 20, total_bytes: 12 << 20, bytes_per_second: 1 << 20 };
        let sending = admin::Operation { transfer: Some(transfer), ..operation };
        assert!(last(&sending).contains("25 %, 9.00 MiB left at 1.00 MiB/s: 9 seconds"), "{}", last(&sending));
    }
}
