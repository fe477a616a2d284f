//! `baton backup verify`

use baton_backup::archive::ClusterArchive;
use baton_model::plural::counted;
use futures::{StreamExt, stream};
use indicatif::HumanBytes;
use serde_json::json;

use super::{bar, check_complete};
use crate::backup::{IdentityArgs, S3Args};
use crate::{CliError, CliExit, CommandOutput, ProcessEnv};
use baton_backup::{BackupErrorKind, CompleteBackup, StoreAddress, StoreDirectory, series};

/// How many files are read at a time.
const FILES_AT_ONCE: usize = 4;

/// Verify the checksums of a backup.
#[derive(Debug, clap::Args)]
pub(crate) struct BackupVerifyArgs {
    /// A backup or archive, or a directory or `s3://bucket/path` with several, of which the newest is verified
    #[arg(value_name = "LOCATION")]
    place: StoreAddress,
    #[command(flatten)]
    identity: IdentityArgs,
    #[command(flatten)]
    server: S3Args,
}

impl BackupVerifyArgs {
    pub(super) async fn run(&self, process_env: &ProcessEnv) -> Result<CommandOutput, CliError> {
        let location = StoreDirectory::open(&self.place, &self.server.to_config(process_env)).await?;
        let backup = series::newest(location.clone()).await;
        if backup.as_ref().is_err_and(|error| error.kind == BackupErrorKind::NotFound)
            && let Some(archive) = ClusterArchive::all_in(&location).await?.first()
        {
            return super::archive::verify(archive, &self.identity).await;
        }
        let backup = backup?;
        let supplement = backup.supplement().await?;
        let CompleteBackup { location, manifest } = &backup;
        let address = location.address();
        let bytes = HumanBytes(manifest.bytes());
        check_complete(manifest)?;
        let bar = bar(manifest.bytes(), "verifying {bar:30} {bytes}/{total_bytes} {eta}");
        let files = [&backup]
            .into_iter()
            .chain(&supplement)
            .flat_map(|one| one.manifest.files().map(move |file| (&one.location, file)));
        let read = stream::iter(files)
            .map(async |(location, file)| Ok(location.verify(&file, &|bytes| bar.inc(bytes)).await?));
        let read: Vec<Result<(), CliError>> = read.buffered(FILES_AT_ONCE).collect().await;
        bar.finish_and_clear();
        let mut damaged = Vec::new();
        for failure in read.into_iter().filter_map(Result::err) {
            // A file that could not be fetched may still be intact.
            if failure.exit != CliExit::Refused {
                return Err(failure);
            }
            damaged.push(failure.message);
        }
        let value = json!({"place": address.to_string(), "bytes": manifest.bytes(), "damaged": damaged});
        if damaged.is_empty() {
            let files = counted(manifest.files().count(), "file");
            let mut text = format!("verified {files} ({bytes}) in {address}: no problems found");
            if self.identity.is_given() {
                self.identity.open(location, manifest.sample()).await?;
            } else if !manifest.recipients.is_empty() {
                text += "\nthe backup is encrypted; add --identity FILE to check that you can decrypt it";
            }
            return Ok(CommandOutput::new(value, text));
        }
        Ok(CommandOutput { exit: CliExit::Violations, ..CommandOutput::new(value, damaged.join("\n")) })
    }
}
