//! `baton cluster rebuild`

use std::num::ParseIntError;

use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;

use crate::verbs::by::by;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Rebuild a Raft group from a surviving replica.
#[derive(Debug, clap::Args)]
pub struct ClusterRebuildArgs {
    /// ID of the shard, or `system` for the system group and the suppression list
    #[arg(value_name = "SHARD", value_parser = parse_target)]
    target: RebuildTarget,
    /// Confirmation that the command prints without this option
    #[arg(long, value_name = "TEXT")]
    confirm: Option<String>,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

#[derive(Debug, Clone, Copy)]
enum RebuildTarget {
    System,
    Shard(u32),
}

fn parse_target(text: &str) -> Result<RebuildTarget, ParseIntError> {
    if text == "system" { Ok(RebuildTarget::System) } else { text.parse().map(RebuildTarget::Shard) }
}

impl ClusterRebuildArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { target, confirm, by } = self;
        let confirmation = confirm.unwrap_or_default();
        let RebuildTarget::Shard(shard) = target else {
            return rebuild_system(connection, admin::RebuildSystemRequest { confirmation, by }).await;
        };
        let request = admin::RebuildShardRequest { shard, confirmation, by };
        let call = async |node: baton_client::Node, request| node.cluster().rebuild_shard(request).await;
        let rebuild = connection.client().ask(request, call).await?;
        let next = if rebuild.started {
            format!(
                "Shard {shard} is being rebuilt. It stores events, but sends no messages. Send the lost events again, preview \
                 the result with `baton cluster catch-up`, then run `baton cluster release {shard}`."
            )
        } else {
            let lost: Vec<_> = rebuild.lost_nodes.iter().map(|node| format!("node {node}")).collect();
            format!(
                "Nothing was changed. First make sure that no process runs as {}: their replicas are deleted if they return.\n\
                 To rebuild: baton cluster rebuild {shard} --confirm {}",
                lost.join(" or "),
                rebuild.confirmation
            )
        };
        Ok(CommandOutput::new(json::from_pb(&rebuild), format!("{}\n{next}", rebuild.warning)))
    }
}

async fn rebuild_system(
    connection: &ClusterConnection,
    request: admin::RebuildSystemRequest,
) -> Result<CommandOutput, CliError> {
    let call = async |node: baton_client::Node, request| node.cluster().rebuild_system(request).await;
    let rebuild = connection.client().ask_for_long(request, call).await?;
    let next = if rebuild.started {
        "The cluster is rebuilt. It sends no messages until you have repeated what is missing, and run \
         `baton cluster release --yes`. `baton cluster health` names the shards that need a rebuild too."
            .to_owned()
    } else {
        let lost: Vec<_> = rebuild.lost_nodes.iter().map(|node| format!("node {node}")).collect();
        format!(
            "Nothing was changed. First make sure that no process runs as {}: the rebuild removes them permanently.\n\
             To rebuild: baton cluster rebuild system --confirm {}",
            lost.join(" or "),
            rebuild.confirmation
        )
    };
    Ok(CommandOutput::new(json::from_pb(&rebuild), format!("{}\n{next}", rebuild.warning)))
}
