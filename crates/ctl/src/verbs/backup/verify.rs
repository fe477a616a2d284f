//! `baton backup verify`

use baton_model::plural::counted;
use futures::{StreamExt, stream};
use indicatif::HumanBytes;
use serde_json::json;

use super::{bar, check_complete};
use crate::backup::{IdentityArgs, S3Args};
use crate::{CliError, CliExit, CommandOutput, ProcessEnv};
use baton_backup::{CompleteBackup, Inventory, StoreAddress, StoreDirectory};

/// How many files are read at a time.
const FILES_AT_ONCE: usize = 4;

/// Verify the checksums of a backup.
#[derive(Debug, clap::Args)]
pub(crate) struct BackupVerifyArgs {
    /// A backup or archive, or a directory or `s3://bucket/path` whose newest backup and current archive are verified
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
        let inventory = Inventory::read(location).await?;
        let archive = inventory.current_archives().first().map(|head| &head.archive);
        let mut outputs = Vec::new();
        let of_backup = async {
            let Some(backup) = inventory.current_backups(|_| true)?.into_iter().next() else { return Ok(None) };
            self.verify_backup(&backup).await.map(Some)
        };
        match of_backup.await {
            // A damaged manifest says nothing about the archive beside it.
            Err(CliError { exit: CliExit::Refused, message, .. }) if archive.is_some() => {
                let value = json!({"place": self.place.to_string(), "bytes": 0, "damaged": [message]});
                outputs.push(CommandOutput { exit: CliExit::Violations, ..CommandOutput::new(value, message) });
            }
            output => outputs.extend(output?),
        }
        if let Some(archive) = archive {
            outputs.push(super::archive::verify(archive, &self.identity).await?);
        }
        let text = outputs.iter().map(|output| output.text.as_str()).collect::<Vec<_>>().join("\n");
        let results = outputs.iter().map(|output| output.value.clone()).collect();
        let worst = outputs.into_iter().min_by_key(|output| output.exit == CliExit::Success);
        let mut output = CommandOutput { text, ..worst.ok_or_else(|| inventory.empty_error())? };
        output.value["results"] = results;
        Ok(output)
    }

    async fn verify_backup(&self, backup: &CompleteBackup) -> Result<CommandOutput, CliError> {
        let supplement = backup.supplement().await?;
        let CompleteBackup { location, manifest } = backup;
        let address = location.address();
        let bytes = HumanBytes(manifest.bytes());
        check_complete(manifest)?;
        let bar = bar(manifest.bytes(), "verifying {bar:30} {bytes}/{total_bytes} {eta}");
        let files = [backup]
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
                self.identity.file().open(location, manifest.sample()).await?;
            } else if !manifest.recipients.is_empty() {
                text += "\nthe backup is encrypted; add --identity FILE to check that you can decrypt it";
            }
            return Ok(CommandOutput::new(value, text));
        }
        Ok(CommandOutput { exit: CliExit::Violations, ..CommandOutput::new(value, damaged.join("\n")) })
    }
}
