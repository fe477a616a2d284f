//! `baton cluster move`, `transfer` and `pin`

use baton_wire::pb::admin::v1 as admin;
use serde_json::json;

use super::operations;
use super::wait::WaitArgs;
use crate::verbs::by::by;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Move one replica of a shard to another node.
#[derive(Debug, clap::Args)]
pub struct ClusterMoveArgs {
    /// Id of the shard
    shard: u32,
    /// Node to move the replica from; omit it to add one to a shard that has fewer than three
    #[arg(long, value_name = "NODE", default_value_t = 0, hide_default_value = true)]
    from: u64,
    /// Node to move the replica to
    #[arg(long, value_name = "NODE")]
    to: u64,
    /// Move it even if the shard then has two replicas in one failure zone
    #[arg(long)]
    force: bool,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
    #[command(flatten)]
    wait: WaitArgs,
}

impl ClusterMoveArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { shard, from, to, force, by, wait } = self;
        let request = admin::MoveReplicaRequest { shard, from, to, by, force };
        let call = async |node: baton_client::Node, request| node.cluster().move_replica(request).await;
        let operation = connection.client().ask(request, call).await?;
        operations::report_started(connection, &admin::Operations { operations: vec![operation] }, wait).await
    }
}

/// Transfer the leadership of a shard.
#[derive(Debug, clap::Args)]
pub struct ClusterTransferArgs {
    /// Id of the shard
    shard: u32,
    /// Node that becomes the leader; it must have a replica of the shard
    #[arg(long, value_name = "NODE")]
    to: u64,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
    #[command(flatten)]
    wait: WaitArgs,
}

impl ClusterTransferArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { shard, to, by, wait } = self;
        let request = admin::TransferLeaderRequest { shard, to, by };
        let call = async |node: baton_client::Node, request| node.cluster().transfer_leader(request).await;
        connection.client().ask(request, call).await?;
        let text = format!("node {to} will take over shard {shard} within a few seconds, and lead it while it can");
        let output = CommandOutput::new(json!({"shard": shard, "leader": to}), text);
        wait.until(connection, output, |known| known.id == shard && known.leader != to).await
    }
}

/// Pin the leadership of a shard to a node, or unpin it.
#[derive(Debug, clap::Args)]
pub struct ClusterPinArgs {
    /// Id of the shard
    shard: u32,
    /// Node that becomes the leader; it must have a replica of the shard
    #[arg(long, value_name = "NODE", required_unless_present = "off")]
    to: Option<u64>,
    /// Unpin the shard, so that the balancer chooses its leader again
    #[arg(long, conflicts_with = "to")]
    off: bool,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
    #[command(flatten)]
    wait: WaitArgs,
}

impl ClusterPinArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { shard, to, off: _, by, wait } = self;
        let request = admin::PinLeaderRequest { shard, to: to.unwrap_or(0), by };
        let call = async |node: baton_client::Node, request| node.cluster().pin_leader(request).await;
        connection.client().ask(request, call).await?;
        let text = to.map_or_else(
            || format!("shard {shard} is unpinned: the balancer chooses its leader again"),
            |to| {
                format!(
                    "node {to} will take over shard {shard} within a few seconds, and lead it while it can; \
                     unpin it with `baton cluster pin {shard} --off`"
                )
            },
        );
        let output = CommandOutput::new(json!({"shard": shard, "leader": to, "pinned": to.is_some()}), text);
        wait.until(connection, output, |known| known.id == shard && to.is_some_and(|to| known.leader != to)).await
    }
}
