//! `baton cluster release`

use baton_backup::StoreDirectory;
use baton_backup::archive::ClusterArchive;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::{instant, json};
use jiff::Timestamp;

use super::{catch_up, fetch_cluster, kill_switch};
use crate::backup::S3Args;
use crate::verbs::by::by;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput, ProcessEnv};

/// Finish the catch-up of a restored cluster or a rebuilt shard.
#[derive(Debug, clap::Args)]
pub struct ClusterReleaseArgs {
    /// ID of the rebuilt shard; omit it after a restore
    shard: Option<u32>,
    /// Time of the failure (RFC 3339); messages that were due earlier are not sent, and become `unknown`
    #[arg(long, visible_alias = "drop-before", value_name = "TIME", required_unless_present = "shard")]
    failed_at: Option<Timestamp>,
    /// Release the restored cluster, instead of only showing what that would send
    #[arg(long)]
    yes: bool,
    /// Release it even if its archive has grown since the restore, or cannot be read
    #[arg(long, requires = "yes")]
    force: bool,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
    #[command(flatten)]
    server: S3Args,
}

impl ClusterReleaseArgs {
    pub(super) async fn run(
        self,
        connection: &ClusterConnection,
        process_env: &ProcessEnv,
    ) -> Result<CommandOutput, CliError> {
        let Some(shard) = self.shard else { return self.release_restore(connection, process_env).await };
        let request =
            admin::ReleaseShardRequest { shard, drop_before: self.failed_at.map(instant::to_pb), by: self.by };
        let released =
            connection.client().ask(request, async |node, request| node.cluster().release_shard(request).await).await?;
        let text = format!("shard {shard} is released: it applies its stored events, and then sends messages again");
        Ok(CommandOutput::new(json::from_pb(&released), text))
    }

    async fn release_restore(
        self,
        connection: &ClusterConnection,
        process_env: &ProcessEnv,
    ) -> Result<CommandOutput, CliError> {
        let cluster = fetch_cluster(connection).await?;
        let Some(restored_at) = cluster.catch_up.and_then(|catch_up| instant::from_pb(catch_up.backup_time?).ok())
        else {
            return Err(CliError::new(
                CliExit::Refused,
                "the cluster is not waiting for a release",
                "for a rebuilt shard, pass its ID",
            ));
        };
        let Some(failed_at) = self.failed_at.filter(|time| *time > restored_at) else {
            return Err(CliError::usage(
                format!("the old cluster was still running at {restored_at}"),
                "pass a later time as --failed-at",
            ));
        };
        let source = cluster.restore_source.unwrap_or_default();
        let warning = match self.has_grown(&source, process_env).await {
            Ok(false) => None,
            Ok(true) => Some(format!(
                "{} has grown since the restore: the old cluster may still be sending, and may have newer opt-outs",
                source.archive
            )),
            Err(failure) => {
                Some(format!("cannot check whether the old cluster is still archiving: {}", failure.message))
            }
        };
        if let Some(message) = warning.as_ref().filter(|_| self.yes && !self.force && !source.rehearsal) {
            let advice = "make sure that the old nodes are stopped; then restore again on empty disks, or add --force";
            return Err(CliError::new(CliExit::Refused, message, advice));
        }
        let CommandOutput { mut value, text, .. } = catch_up::preview(connection, self.failed_at).await?;
        let mut lines = vec![text];
        lines.extend(warning.iter().map(|warning| format!("warning: {warning}")));
        if let Some(start) = cluster
            .catch_up
            .and_then(|catch_up| instant::from_pb(catch_up.start_time?).ok())
            .filter(|start| *start < failed_at)
        {
            lines.push(format!(
                "warning: --failed-at is after the restore at {start}, so messages for newer events are dropped too"
            ));
        }
        // The release leaves these kill switches on.
        lines.extend(
            cluster
                .kill_switches
                .iter()
                .filter(|switch| !source.archive.is_empty() || switch.scope != "everything")
                .map(kill_switch::format_switch),
        );
        if self.yes {
            let request = admin::ReleaseRestoreRequest { by: self.by, failure_time: Some(instant::to_pb(failed_at)) };
            connection
                .client()
                .ask(request, async |node, request| node.cluster().release_restore(request).await)
                .await?;
            lines.extend(kill_switch::await_catch_up(connection, true).await);
            lines.push(
                "To see the messages that the old cluster may have sent: baton message list --state unknown".to_owned(),
            );
        } else if !source.rehearsal {
            lines.push(format!("Nothing was changed. To release: baton cluster release --failed-at {failed_at} --yes"));
        }
        value["warning"] = warning.into();
        value["released"] = self.yes.into();
        Ok(CommandOutput::new(value, lines.join("\n")))
    }

    async fn has_grown(&self, source: &admin::RestoreSource, process_env: &ProcessEnv) -> Result<bool, CliError> {
        // The address is empty if the cluster was restored from a backup.
        let Ok(address) = source.archive.parse() else { return Ok(false) };
        let archive =
            ClusterArchive { location: StoreDirectory::open(&address, &self.server.to_config(process_env)).await? };
        Ok(archive.newest_number().await? > source.round)
    }
}
