//! Describes and verifies archives (continuous backups) for the commands.

use baton_backup::ArchiveHead;
use baton_backup::archive::{ArchiveInspection, ClusterArchive};
use indicatif::HumanBytes;
use serde_json::json;

use super::bar;
use crate::backup::IdentityArgs;
use crate::{CliError, CliExit, CommandOutput};

/// The most damaged files that the text output names.
const DAMAGE_SHOWN_MAX: usize = 20;

/// Describes an archive in a sentence.
pub(crate) fn describe(ArchiveHead { archive, round, is_expired, .. }: &ArchiveHead) -> String {
    let address = archive.location.address();
    match round.restorable_time {
        Some(_) if round.unreleased_since.is_some() => {
            format!("{address} is an archive of cluster {}, which was waiting for its release", round.cluster)
        }
        Some(time) => format!("{address} is an archive of cluster {}, up to {time:.3}", round.cluster),
        None if *is_expired => format!("{address} is an expired archive"),
        None => format!("{address} is an incomplete archive"),
    }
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
        identity.file().open(&archive.location, plan.samples()).await?;
    } else if !plan.newest.recipients.is_empty() {
        lines.push("the archive is encrypted; add --identity FILE to check that you can decrypt it".to_owned());
    }
    Ok(CommandOutput::new(value, lines.join("\n")))
}
