//! `baton cluster release`

mod broadcasts;
mod old_archives;

use std::time::Duration;

use baton_wire::pb::admin::v1 as admin;
use baton_wire::{instant, json};
use jiff::Timestamp;
use serde_json::json;

use self::broadcasts::ReleasePlan;
use self::old_archives::OldArchives;
use super::fetch_cluster;
use crate::backup::S3Args;
use crate::verbs::by::by;
use crate::verbs::polling::poll_until;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput, ProcessEnv};

/// How long the command waits for the shards to apply their stored events.
const CATCH_UP_WAIT_MAX: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Finish the catch-up of a restored cluster or a rebuilt shard, or stop waiting for an unreachable archive.
#[derive(Debug, clap::Args)]
pub struct ClusterReleaseArgs {
    /// ID of the rebuilt shard; omit it after a restore, or a rebuild of the system group
    shard: Option<u32>,
    /// Time of the failure (RFC 3339); messages that were due earlier are not sent, and become `unknown`
    #[arg(long, visible_alias = "drop-before", value_name = "TIME")]
    failed_at: Option<Timestamp>,
    /// Send this journey's messages although they were due earlier, and accept the duplicates that the preview states
    ///
    /// A broadcast continues by itself if fewer than half of its messages can be duplicates. Repeat the option for
    /// several journeys.
    #[arg(long = "continue", value_name = "JOURNEY", conflicts_with = "shard")]
    continued: Vec<String>,
    /// Release the cluster, instead of only showing what that would send
    #[arg(long)]
    yes: bool,
    /// Release it even if the old cluster is still archiving, or its archive has grown or cannot be reached
    ///
    /// This stops the old cluster for good.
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
        if let Some(finding) = baton_wire::catch_up::of_system_rebuild(&cluster).filter(|_| self.failed_at.is_none()) {
            return self.release_system_rebuild(connection, &finding.text).await;
        }
        let Some(catch_up) = cluster.catch_up else { return self.stop_waiting_for_archive(connection, &cluster).await };
        let [restored_at, began_at] = [catch_up.backup_time, catch_up.start_time]
            .map(|time| time.and_then(|time| instant::from_pb(time).ok()).unwrap_or_default());
        let Some(failed_at) = self.failed_at.filter(|time| *time > restored_at) else {
            return Err(CliError::usage(
                format!("the old cluster was still running at {restored_at}"),
                "pass the later time at which it failed as --failed-at",
            ));
        };
        let is_rehearsal = cluster.restore_source.as_ref().is_some_and(|source| source.rehearsal);
        let ReleasePlan { output, continued_journeys, lost_spending } =
            ReleasePlan::preview(connection, failed_at, &self.continued).await?;
        let failure_time = Some(instant::to_pb(failed_at));
        let request = admin::ReleaseRestoreRequest {
            by: self.by,
            failure_time,
            continued_journeys,
            lost_spending,
            dry_run: false,
        };
        let old = OldArchives::new(&cluster, began_at, self.server.to_config(process_env));
        if self.yes {
            // A mark stops the old cluster for good, so nothing else may refuse the release afterwards.
            release(connection, admin::ReleaseRestoreRequest { dry_run: true, ..request.clone() }).await?;
        }
        let mut warnings = old.check(self.yes && !self.force, process_env.now).await;
        if self.yes {
            if let Some(message) = warnings.first().filter(|_| !self.force) {
                let advice = "if this is a drill, delete this cluster. Otherwise stop the other cluster, and restore its \
                              data on empty disks. --force releases this one without the later opt-outs, and marks the \
                              archive, which stops the cluster that writes it";
                return Err(CliError::new(CliExit::Refused, message, advice));
            }
            warnings.extend(old.supersede(self.force).await?);
        }
        let CommandOutput { mut value, text, .. } = output;
        value["warning"] = (!warnings.is_empty()).then(|| warnings.join("; ")).into();
        value["released"] = self.yes.into();
        if began_at < failed_at {
            warnings.push(format!(
                "--failed-at is after the restore at {began_at}, so messages for newer events are dropped too"
            ));
        }
        let mut lines = vec![text];
        lines.extend(warnings.iter().map(|warning| format!("warning: {warning}")));
        // The release leaves the kill switches on.
        lines.extend(cluster.kill_switches.iter().map(baton_wire::kill_switch::describe));
        if self.yes {
            release(connection, request).await?;
            lines.extend(await_catch_up(connection).await);
            lines.push(
                "To see the messages that the old cluster may have sent: baton message list --state unknown".to_owned(),
            );
        } else if !is_rehearsal {
            let continued: Vec<_> = self.continued.iter().map(|journey| format!("--continue {journey} ")).collect();
            let command = format!("baton cluster release --failed-at {failed_at} {}--yes", continued.concat());
            lines.push(format!("Nothing was changed. To release: {command}"));
        }
        Ok(CommandOutput::new(value, lines.join("\n")))
    }

    async fn release_system_rebuild(
        self,
        connection: &ClusterConnection,
        finding: &str,
    ) -> Result<CommandOutput, CliError> {
        let text = if self.yes {
            release(connection, admin::ReleaseRestoreRequest { by: self.by, ..Default::default() }).await?;
            "the rebuild no longer holds messages".to_owned()
        } else {
            format!("{finding}\nNothing was changed.")
        };
        Ok(CommandOutput::new(json!({"released": self.yes}), text))
    }

    async fn stop_waiting_for_archive(
        self,
        connection: &ClusterConnection,
        cluster: &admin::Cluster,
    ) -> Result<CommandOutput, CliError> {
        let finding = baton_wire::catch_up::of_restore_wait(cluster).map(|finding| finding.text);
        let text = match finding {
            Some(_) if cluster.awaits_archive && self.yes => {
                release(connection, admin::ReleaseRestoreRequest { by: self.by, ..Default::default() }).await?;
                "the cluster sends messages again, although it has not checked its archive".to_owned()
            }
            Some(finding) if cluster.awaits_archive => format!("{finding}\nNothing was changed."),
            Some(finding) => return Err(CliError::new(CliExit::Refused, finding, "")),
            None => {
                return Err(CliError::new(
                    CliExit::Refused,
                    "the cluster is not waiting for a release",
                    "if you have already released it, nothing is left to do; for a rebuilt shard, pass its ID",
                ));
            }
        };
        Ok(CommandOutput::new(json!({"released": self.yes}), text))
    }
}

async fn release(connection: &ClusterConnection, request: admin::ReleaseRestoreRequest) -> Result<(), CliError> {
    connection.client().ask(request, async |node, request| node.cluster().release_restore(request).await).await?;
    Ok(())
}

/// Waits for the shards to apply their stored events. Returns a status line, or `None` if the status is unavailable.
async fn await_catch_up(connection: &ClusterConnection) -> Option<String> {
    let fetch =
        || async { Ok(baton_wire::catch_up::finding(&fetch_cluster(connection).await?).map(|finding| finding.text)) };
    let status = poll_until(CATCH_UP_WAIT_MAX, POLL_INTERVAL, fetch, Option::is_none).await.ok()?;
    Some(status.unwrap_or_else(|| "the catch-up is finished".to_owned()))
}
