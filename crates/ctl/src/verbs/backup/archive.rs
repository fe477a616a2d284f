//! Finds, describes and verifies archives (continuous backups) for the commands.

use baton_backup::archive::{ArchiveInspection, ClusterArchive};
use baton_backup::{StoreDirectory, series};
use futures::{StreamExt, stream};
use indicatif::HumanBytes;
use serde_json::{Value, json};

use super::bar;
use crate::backup::IdentityArgs;
use crate::{CliError, CliExit, CommandOutput};

/// The most damaged files that the text output names.
const DAMAGE_SHOWN_MAX: usize = 20;

/// Finds the archive at or directly in `location`. Never guesses between several, nor between an archive and a backup.
pub(crate) async fn choose(location: &StoreDirectory) -> Result<Option<ClusterArchive>, CliError> {
    let mut archives = ClusterArchive::all_in(location).await?;
    let mut details = Vec::new();
    for archive in &archives {
        details.push(describe(archive).await?.1);
    }
    if !archives.is_empty()
        && let Ok(backup) = series::newest(location.clone()).await
    {
        details.push(format!("{} is the newest backup", backup.location.address()));
    }
    if details.len() <= 1 {
        return Ok(archives.pop());
    }
    let message = format!("{} has more than one archive or backup", location.address());
    Err(CliError {
        details,
        ..CliError::new(CliExit::Refused, message, "run the command again with the path of one of them")
    })
}

/// Describes the newest intact manifest, as JSON and as text.
pub(super) async fn describe(archive: &ClusterArchive) -> Result<(Value, String), CliError> {
    let address = archive.location.address().to_string();
    let numbers = stream::iter((1..=archive.newest_number().await?).rev().take(DAMAGE_SHOWN_MAX));
    let round = numbers
        .filter_map(async |number| archive.round(number).await.ok())
        .boxed_local()
        .next()
        .await
        .unwrap_or_default();
    let text = match round.restorable_time {
        Some(time) => format!("{address} is an archive of cluster {}, up to {time:.3}", round.cluster),
        None => format!("{address} is an incomplete archive"),
    };
    Ok((json!({"place": address, "cluster": round.cluster, "restorable_time": round.restorable_time}), text))
}

pub(crate) async fn inspect(archive: &ClusterArchive, last_round: Option<u64>) -> Result<ArchiveInspection, CliError> {
    let last_round = match last_round {
        Some(round) => round,
        None => archive.newest_number().await?,
    };
    let bar = bar(0, "verifying {bytes} {bytes_per_sec}");
    let inspection = archive.inspect(last_round, &|bytes| bar.inc(bytes)).await;
    bar.finish_and_clear();
    Ok(inspection?)
}

/// The damaged files, and what can be restored without them.
pub(crate) fn findings(ArchiveInspection { plan, damage, .. }: &ArchiveInspection) -> Vec<String> {
    let mut lines: Vec<_> = damage.iter().take(DAMAGE_SHOWN_MAX).cloned().collect();
    lines.extend((damage.len() > lines.len()).then(|| format!("and {} more", damage.len() - lines.len())));
    lines.push(match plan {
        Some(plan) => format!("the newest moment that can be restored is {:.3}", plan.restorable_time),
        None => "nothing can be restored, because there is no complete base".to_owned(),
    });
    lines
}

pub(super) async fn verify(archive: &ClusterArchive, identity: &IdentityArgs) -> Result<CommandOutput, CliError> {
    let inspection = inspect(archive, None).await?;
    let ArchiveInspection { plan, damage, .. } = &inspection;
    let address = archive.location.address().to_string();
    let bytes: u64 = plan.iter().flat_map(baton_backup::archive::RestorePlan::files).map(|file| file.bytes).sum();
    let value = json!({
        "place": address,
        "bytes": bytes,
        "damaged": damage,
        "restorable_time": plan.as_ref().map(|plan| plan.restorable_time),
    });
    let mut lines = findings(&inspection);
    let Some(plan) = plan.as_ref().filter(|_| damage.is_empty()) else {
        lines.extend(
            (!damage.is_empty()).then(|| "If the cluster is running: baton cluster archive --new-base".to_owned()),
        );
        return Ok(CommandOutput { exit: CliExit::Violations, ..CommandOutput::new(value, lines.join("\n")) });
    };
    lines.insert(0, format!("verified {} in {address}: no problems found", HumanBytes(bytes)));
    if identity.is_given() {
        identity.open(&archive.location, plan.samples()).await?;
    } else if !plan.newest.recipients.is_empty() {
        lines.push("the archive is encrypted; add --identity FILE to check that you can decrypt it".to_owned());
    }
    Ok(CommandOutput::new(value, lines.join("\n")))
}
