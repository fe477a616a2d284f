//! `baton cluster decommission`

use baton_model::plural::{agreeing, counted};
use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;
use tokio::time::{Instant, sleep};

use super::wait::{POLL_INTERVAL, WaitArgs};
use super::{fetch_cluster, operations};
use crate::verbs::by::by;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// Move all replicas off nodes, and then remove them.
#[derive(Debug, clap::Args)]
pub struct ClusterDecommissionArgs {
    /// Ids of the nodes, or the addresses or host names that `baton cluster status` shows
    #[arg(required = true, value_name = "NODE")]
    nodes: Vec<String>,
    /// Show what would move, or why nothing can, but change nothing
    #[arg(long)]
    dry_run: bool,
    /// Reason to record in the audit log
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    reason: String,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
    #[command(flatten)]
    wait: WaitArgs,
}

impl ClusterDecommissionArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { nodes, dry_run, reason, by, wait } = self;
        let began = Instant::now();
        let cluster = fetch_cluster(connection).await?;
        let nodes = nodes.iter().map(|name| find_node(&cluster, name)).collect::<Result<Vec<_>, _>>()?;
        // The endpoint may be one of the nodes, which stops serving once it is removed.
        connection.client().learn_nodes(&cluster);
        let request = match nodes[..] {
            [node] => admin::DecommissionRequest { node, by, reason, dry_run, ..Default::default() },
            _ => admin::DecommissionRequest { nodes: nodes.clone(), by, reason, dry_run, ..Default::default() },
        };
        let call = async |node: baton_client::Node, request| node.cluster().decommission(request).await;
        let operations = connection.client().ask(request, call).await?;
        if dry_run {
            let open = operations.operations.iter().filter(|operation| !operations::is_finished(operation));
            let text =
                format!("{} would leave {}; nothing was changed", counted(open.count(), "replica"), name(&nodes));
            return Ok(CommandOutput::new(json::from_pb(&operations), text));
        }
        let moved = operations::report_started(connection, &operations, wait).await;
        let (exit, outcome) = match wait.max() {
            None => (CliExit::Success, format!("the cluster removes {} once no replica is left there", name(&nodes))),
            Some(max) => match wait_for_removal(connection, &nodes, began + max).await? {
                left if left.is_empty() => {
                    let them = agreeing(nodes.len(), "it", "them");
                    (CliExit::Success, format!("removed {} from the cluster; you can stop {them}", name(&nodes)))
                }
                left => (
                    CliExit::Incomplete,
                    format!("the cluster still has {} after {max:?}: see `baton cluster status`", name(&left)),
                ),
            },
        };
        // The removal is the outcome, even if the watch has ended early.
        let moved = moved.unwrap_or_else(|_| CommandOutput::new(json::from_pb(&operations), String::new()));
        Ok(CommandOutput {
            exit,
            text: format!("{}\n{outcome}", moved.text).trim_start_matches('\n').to_owned(),
            ..moved
        })
    }
}

/// Finds a node by its id, its address, its host, or the first label of its host.
fn find_node(cluster: &admin::Cluster, name: &str) -> Result<u64, CliError> {
    if let Ok(id) = name.parse() {
        return Ok(id);
    }
    let is_named = |node: &&admin::Node| {
        let host = node.address.rsplit_once(':').map_or("", |(host, _)| host);
        [node.address.as_str(), host, host.split('.').next().unwrap_or_default()].contains(&name)
    };
    let advice = "pass one of the ids that `baton cluster status` shows";
    match cluster.nodes.iter().filter(is_named).collect::<Vec<_>>()[..] {
        [node] => Ok(node.id),
        [] => Err(CliError::new(CliExit::NotFound, format!("no node has the address `{name}`"), advice)),
        _ => Err(CliError::usage(format!("several nodes have the address `{name}`"), advice)),
    }
}

/// Returns the nodes that are still members at the deadline.
async fn wait_for_removal(
    connection: &ClusterConnection,
    nodes: &[u64],
    deadline: Instant,
) -> Result<Vec<u64>, CliError> {
    let mut left = nodes.to_vec();
    loop {
        match fetch_cluster(connection).await {
            Ok(cluster) => left.retain(|id| cluster.nodes.iter().any(|node| node.id == *id)),
            // Only the endpoint can be reached, as over a Unix socket, and it was one of the nodes.
            Err(error) if error.is_from_removed_node() => {
                let advice =
                    "the others are removed too once they are empty: run `baton cluster status` on a node that stays";
                return if left.len() == 1 {
                    Ok(Vec::new())
                } else {
                    Err(CliError { advice: advice.to_owned(), ..error })
                };
            }
            Err(CliError { exit: CliExit::Unavailable, .. }) if Instant::now() < deadline => {}
            Err(error) => return Err(error),
        }
        if left.is_empty() || Instant::now() >= deadline {
            return Ok(left);
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn name(nodes: &[u64]) -> String {
    let ids: Vec<_> = nodes.iter().map(u64::to_string).collect();
    format!("{} {}", agreeing(nodes.len(), "node", "nodes"), ids.join(", "))
}

#[cfg(test)]
mod tests;
