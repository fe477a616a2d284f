//! `baton cluster drain`, `maintenance`, `recommission` and `remove`

use baton_model::plural::{agreeing, counted};
use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;
use serde_json::json;

use super::wait::WaitArgs;
use crate::verbs::by::by;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// Transfer all shard leadership away from a node.
#[derive(Debug, clap::Args)]
pub struct ClusterDrainArgs {
    /// Id of the node
    node: u64,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
    #[command(flatten)]
    wait: WaitArgs,
}

impl ClusterDrainArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { node, by, wait } = self;
        let call = async |node: baton_client::Node, request| node.cluster().drain(request).await;
        let drained = connection.client().ask(admin::DrainRequest { node, by }, call).await?;
        let leads = |shard: &admin::Shard| drained.leads.iter().any(|lead| lead.shard == shard.id);
        wait.until(connection, drain_output(node, &drained), |shard| leads(shard) && shard.leader == node).await
    }
}

fn drain_output(node: u64, drained: &admin::DrainResponse) -> CommandOutput {
    let admin::DrainResponse { leads, stay } = drained;
    let mut lines = Vec::new();
    if !leads.is_empty() {
        let shards = counted(leads.len(), "shard");
        lines.push(format!("node {node} will transfer the leadership of {shards} within a few seconds"));
    }
    if !stay.is_empty() {
        let stay: Vec<String> = stay.iter().map(u32::to_string).collect();
        let shards = agreeing(stay.len(), "shard", "shards");
        let ids = stay.join(", ");
        lines.push(format!("node {node} still leads {shards} {ids}: no other node can take over now"));
    }
    if lines.is_empty() {
        lines.push(format!("node {node} leads no shards"));
    }
    let exit = if stay.is_empty() { CliExit::Success } else { CliExit::Incomplete };
    CommandOutput { exit, ..CommandOutput::new(json::from_pb(drained), lines.join("\n")) }
}

/// Start or end maintenance on a node.
#[derive(Debug, clap::Args)]
pub struct ClusterMaintenanceArgs {
    /// Id of the node
    node: u64,
    /// End maintenance, so that the node can lead shards again
    #[arg(long)]
    off: bool,
    /// Reason to record in the audit log
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    reason: String,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
    #[command(flatten)]
    wait: WaitArgs,
}

impl ClusterMaintenanceArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { node, off, reason, by, wait } = self;
        let request = admin::SetMaintenanceRequest { node, on: !off, by, reason };
        let call = async |node: baton_client::Node, request| node.cluster().set_maintenance(request).await;
        connection.client().ask(request, call).await?;
        let text = if off {
            format!("node {node} is no longer in maintenance")
        } else {
            format!(
                "node {node} is transferring its shard leadership; \
                 stop it once `baton cluster status` shows that it leads no shards"
            )
        };
        let output = CommandOutput::new(json!({"node": node, "maintenance": !off}), text);
        // The first replica is that of the preferred leader.
        let returns = |shard: &admin::Shard| shard.replicas.first() == Some(&node) && shard.leader != node;
        wait.until(connection, output, |shard| if off { returns(shard) } else { shard.leader == node }).await
    }
}

/// Cancel the decommissioning of a node.
#[derive(Debug, clap::Args)]
pub struct ClusterRecommissionArgs {
    /// Id of the node
    node: u64,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl ClusterRecommissionArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { node, by } = self;
        let call = async |node: baton_client::Node, request| node.cluster().recommission(request).await;
        connection.client().ask(admin::RecommissionRequest { node, by }, call).await?;
        let text = format!("node {node} accepts replicas again; run `baton cluster plan` to move replicas back");
        Ok(CommandOutput::new(json!({"node": node, "decommissioned": false}), text))
    }
}

/// Remove a node that has no replicas.
#[derive(Debug, clap::Args)]
pub struct ClusterRemoveArgs {
    /// Id of the node
    node: u64,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl ClusterRemoveArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { node, by } = self;
        let call = async |node: baton_client::Node, request| node.cluster().remove_node(request).await;
        connection.client().ask(admin::RemoveNodeRequest { node, by }, call).await?;
        Ok(CommandOutput::new(
            json!({"node": node, "removed": true}),
            format!("removed node {node} from the cluster; stop it, unless another node has replaced it on its host"),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drain_is_incomplete_if_the_node_keeps_shards() {
        let lead = |shard, node| admin::Lead { shard, node, reason: String::new() };
        let check = |leads: &[admin::Lead], stay: &[u32], exit, text| {
            let output = drain_output(1, &admin::DrainResponse { leads: leads.to_vec(), stay: stay.to_vec() });
            assert_eq!((output.exit, output.text.as_str()), (exit, text));
        };
        check(&[], &[], CliExit::Success, "node 1 leads no shards");
        check(
            &[lead(0, 2)],
            &[],
            CliExit::Success,
            "node 1 will transfer the leadership of 1 shard within a few seconds",
        );
        let text = "node 1 will transfer the leadership of 1 shard within a few seconds\n\
                    node 1 still leads shards 1, 4: no other node can take over now";
        check(&[lead(0, 2)], &[1, 4], CliExit::Incomplete, text);
    }
}
