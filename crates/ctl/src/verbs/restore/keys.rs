//! Restores API keys and browser keys. A restore that does not wait for its release brings them only on request,
//! because a key that was revoked after the backup would work again.

use std::collections::BTreeMap;

use baton_wire::pb::admin::v1 as admin;
use futures::TryStreamExt;
use serde_json::json;

use super::pieces::PieceSender;
use crate::{CliError, CliExit, CommandOutput};
use baton_backup::{BackupManifest, BackupPart, CompleteBackup};

/// The name of each restored key in the cluster, by its name in the backup.
type RestoredKeyNames = BTreeMap<String, String>;

/// Which keys to restore.
#[derive(Debug, clap::Args)]
pub(super) struct KeyOptions {
    /// Also restore API keys and browser keys, which is the default for an archive and with `cluster.await_restore`
    ///
    /// A key that was revoked or rotated after the backup becomes valid again, with its old secret.
    #[arg(long, group = "with_keys")]
    keys: bool,
    /// Restore only the API keys and browser keys; the cluster may be in use
    #[arg(long, group = "with_keys")]
    pub(super) only_keys: bool,
    /// Name of an API key to skip; may be repeated
    #[arg(long, value_name = "NAME", requires = "with_keys")]
    except_key: Vec<String>,
}

impl KeyOptions {
    /// The file of keys, if they are to be restored. Fails if they cannot be.
    pub(super) fn part_to_restore<'m>(
        &self,
        manifest: &'m BackupManifest,
        is_default: bool,
    ) -> Result<Option<&'m BackupPart>, CliError> {
        if !(self.keys || self.only_keys || (is_default && manifest.keys.is_some())) {
            return Ok(None);
        }
        if manifest.keys.is_none() {
            let message = "the backup has no API keys: it was taken with --without-keys, or before data format 8";
            return Err(CliError::new(
                CliExit::Refused,
                message,
                "restore it without them, and run `baton key create`",
            ));
        }
        Ok(manifest.keys.as_ref())
    }

    pub(super) async fn restore(
        &self,
        sender: &PieceSender<'_>,
        part: &BackupPart,
    ) -> Result<RestoredKeyNames, CliError> {
        // The checksum is compared at the end of the file, and a restored key works at once.
        let pieces: Vec<_> = sender.from.keys(part).try_collect().await?;
        let mut names = RestoredKeyNames::new();
        for rows in pieces {
            let excluded_keys = self.except_key.clone();
            let request = admin::RestorePieceRequest { rows, keys: true, excluded_keys, ..sender.request(part) };
            names.extend(sender.send(request).await?.keys);
        }
        Ok(names)
    }
}

/// Builds the output of `--only-keys`.
pub(super) fn build_output(backup: &CompleteBackup, names: &RestoredKeyNames) -> CommandOutput {
    let value = json!({"backup": backup.manifest.id, "keys": names, "place": backup.location.address().to_string()});
    CommandOutput::new(value, format_list(names))
}

/// Adds the restored keys to the output of a restore, or advice on how to restore them.
pub(super) fn add_to(
    mut output: CommandOutput,
    backup: &CompleteBackup,
    names: Option<&RestoredKeyNames>,
) -> CommandOutput {
    let line = match names {
        Some(names) => {
            output.value["keys"] = json!(names);
            format_list(names)
        }
        None if backup.manifest.keys.as_ref().is_some_and(BackupPart::has_rows) => {
            let address = backup.location.address();
            format!("the API keys were not restored; to add them: baton restore {address} --only-keys")
        }
        None => return output,
    };
    CommandOutput { text: format!("{}\n{line}", output.text), ..output }
}

fn format_list(names: &RestoredKeyNames) -> String {
    if names.is_empty() {
        return "there are no API keys to restore".to_owned();
    }
    let name = |(old, new): (&String, &String)| if old == new { old.clone() } else { format!("{old} (as {new})") };
    let names = names.iter().map(name).collect::<Vec<_>>().join(", ");
    format!("restored API keys: {names}\nif a key was revoked or rotated after the backup, revoke or rotate it again")
}
