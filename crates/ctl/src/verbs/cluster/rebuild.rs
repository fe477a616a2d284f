//! `baton cluster rebuild`

use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;

use crate::verbs::by::by;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Rebuild a shard from its surviving replica.
#[derive(Debug, clap::Args)]
pub struct ClusterRebuildArgs {
    /// ID of the shard
    shard: u32,
    /// Confirmation that the command prints without this option
    #[arg(long, value_name = "TEXT")]
    confirm: Option<String>,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl ClusterRebuildArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { shard, confirm, by } = self;
        let request = admin::RebuildShardRequest { shard, confirmation: confirm.unwrap_or_default(), by };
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
