//! `baton cluster release`

use std::collections::BTreeMap;

use baton_backup::StoreDirectory;
use baton_backup::archive::ClusterArchive;
use baton_model::plural::counted;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::{instant, json};
use jiff::Timestamp;
use serde_json::json;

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
    /// Send this journey's messages although they were due earlier, and accept the duplicates that the preview states
    ///
    /// Use it for a broadcast that was being sent. Repeat the option for several journeys.
    #[arg(long = "continue", value_name = "JOURNEY", conflicts_with = "shard")]
    continued: Vec<String>,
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
                "if you have already released it, nothing is left to do; for a rebuilt shard, pass its ID",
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
        let (CommandOutput { mut value, text, .. }, lost_spending) = self.preview(connection).await?;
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
                .map(baton_wire::kill_switch::describe),
        );
        if self.yes {
            let request = admin::ReleaseRestoreRequest {
                by: self.by,
                failure_time: Some(instant::to_pb(failed_at)),
                continued_journeys: self.continued,
                lost_spending,
            };
            connection
                .client()
                .ask(request, async |node, request| node.cluster().release_restore(request).await)
                .await?;
            lines.extend(kill_switch::await_catch_up(connection, true).await);
            lines.push(
                "To see the messages that the old cluster may have sent: baton message list --state unknown".to_owned(),
            );
        } else if !source.rehearsal {
            let continued: Vec<_> = self.continued.iter().map(|journey| format!("--continue {journey} ")).collect();
            let command = format!("baton cluster release --failed-at {failed_at} {}--yes", continued.concat());
            lines.push(format!("Nothing was changed. To release: {command}"));
        }
        value["warning"] = warning.into();
        value["released"] = self.yes.into();
        Ok(CommandOutput::new(value, lines.join("\n")))
    }

    /// Shows what the release would send, and the most duplicates that continuing each journey can cause. Also
    /// returns what the old cluster may have spent on those messages.
    async fn preview(
        &self,
        connection: &ClusterConnection,
    ) -> Result<(CommandOutput, Vec<admin::LostSpending>), CliError> {
        let mut preview = catch_up::preview(connection, self.failed_at, Vec::new()).await?;
        let journeys = DroppedMessages::by_journey(&preview);
        if let Some(unknown) = self.continued.iter().find(|journey| !journeys.contains_key(*journey)) {
            let message = format!("cannot continue `{unknown}`: the release would drop no message of such a journey");
            return Err(CliError::usage(message, "run the command without --continue and --yes to see the journeys"));
        }
        if !self.continued.is_empty() {
            preview = catch_up::preview(connection, self.failed_at, self.continued.clone()).await?;
        }
        let CommandOutput { mut value, text, .. } = catch_up::build_output(&preview);
        let mut lines = vec![text];
        value["duplicates_max"] = json!({});
        let mut lost_spending = Vec::new();
        for (journey, DroppedMessages { count, duplicates_max, spending }) in journeys {
            let sent = format!("the old cluster has sent at most {duplicates_max} of {}", counted(count, "message"));
            lines.push(if self.continued.contains(&journey) {
                format!("{journey} continues: {sent}, which would be duplicates")
            } else {
                format!("{journey}: {sent} that would be dropped. To send them all, add --continue {journey}")
            });
            if !spending.is_empty() {
                let amount: f64 = spending.iter().map(|spent| spent.amount).sum();
                lines.push(format!(
                    "{journey}: the release charges up to {amount:.2} for those to its budget. Messages that then \
                     exceed the budget are deferred, even if they are counted as sent here, so raise it by that much \
                     if all must go out"
                ));
            }
            lost_spending.extend(spending);
            value["duplicates_max"][journey] = duplicates_max.into();
        }
        Ok((CommandOutput::new(value, lines.join("\n")), lost_spending))
    }

    async fn has_grown(&self, source: &admin::RestoreSource, process_env: &ProcessEnv) -> Result<bool, CliError> {
        // A backup has no rounds.
        let Some(address) = source.archive.parse().ok().filter(|_| source.round > 0) else { return Ok(false) };
        let archive =
            ClusterArchive { location: StoreDirectory::open(&address, &self.server.to_config(process_env)).await? };
        Ok(archive.newest_number().await? > source.round)
    }
}

/// The messages of one journey that a release drops unless the journey continues.
#[derive(Default)]
struct DroppedMessages {
    count: u64,
    /// The most of them that the old cluster can have sent.
    duplicates_max: u64,
    /// The most that those have taken from the journey's budget.
    spending: Vec<admin::LostSpending>,
}

impl DroppedMessages {
    fn by_journey(preview: &admin::CatchUpPreview) -> BTreeMap<String, Self> {
        let mut journeys = BTreeMap::<String, Self>::new();
        for step in preview.messages.iter().filter(|step| step.drop > 0) {
            let dropped = journeys.entry(step.journey.clone()).or_default();
            dropped.count += step.drop;
            let allowed =
                step.sendable.values().fold(step.attempted + step.unlimited, |sum, it| sum.saturating_add(*it));
            dropped.duplicates_max += step.drop.min(allowed);
            dropped.spending.extend(step.charged.iter().map(|(period, charged)| admin::LostSpending {
                journey: step.journey.clone(),
                period: period.clone(),
                amount: charged.cost * f64::from(u32::try_from(charged.count.min(allowed)).unwrap_or(u32::MAX)),
            }));
        }
        journeys
    }
}
