//! `baton cluster split`

use baton_model::plural::counted;
use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::admin::v1::split_shards_request::Target;
use indicatif::HumanBytes;

use super::operations;
use crate::verbs::by::by;

use super::wait::WaitArgs;
use crate::table::table;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Split shards while they keep working.
#[derive(Debug, clap::Args)]
pub struct ClusterSplitArgs {
    /// Id of the shard to split in two
    #[arg(required_unless_present = "to_count")]
    shard: Option<u32>,
    /// Split the shards with the most slots until the cluster has this many
    #[arg(long, value_name = "COUNT", conflicts_with = "shard")]
    to_count: Option<u32>,
    /// Only check the request, and show what would be copied
    #[arg(long, conflicts_with = "wait")]
    dry_run: bool,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
    #[command(flatten)]
    wait: WaitArgs,
}

impl ClusterSplitArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { shard, to_count, dry_run, by, wait } = self;
        let request = admin::SplitShardsRequest {
            target: shard.map(Target::Shard).or(to_count.map(Target::ShardCount)),
            dry_run,
            by,
        };
        let call = async |node: baton_client::Node, request| node.cluster().split_shards(request).await;
        let splits = connection.client().ask(request, call).await?;
        let text = match &splits.operations[..] {
            [] => "the cluster already has that many shards".to_owned(),
            planned if dry_run => preview(planned),
            _ => return operations::report_started(connection, &splits, wait).await,
        };
        Ok(CommandOutput::new(json::from_pb(&splits), text))
    }
}

fn preview(splits: &[admin::Operation]) -> String {
    let bytes = |split: &admin::Operation| split.transfer.unwrap_or_default().total_bytes;
    let row = |split: &admin::Operation| {
        [split.shard.to_string(), operations::target(split), HumanBytes(bytes(split)).to_string()]
    };
    format!(
        "{}\n\n{} would copy {}; nothing was started",
        table(["SHARD", "INTO", "SIZE"], splits.iter().map(row)),
        counted(splits.len(), "split"),
        HumanBytes(splits.iter().map(bytes).sum())
    )
}
