//! Restores API keys and browser keys.

use std::collections::BTreeMap;

use baton_backup::BackupPart;
use baton_wire::pb::admin::v1 as admin;
use bytes::Bytes;

use super::pieces::PieceSender;
use crate::{CliError, CliExit};

/// The name of each restored key in the cluster, by its name in the backup.
pub(super) type RestoredKeyNames = BTreeMap<String, String>;

/// Which keys to restore.
#[derive(Debug, clap::Args)]
pub(super) struct KeyOptions {
    /// Restore only the API keys and browser keys; the cluster may be in use
    #[arg(long)]
    pub(super) only_keys: bool,
    /// Name of an API key to skip, because it was revoked or rotated after the last copy; may be repeated
    #[arg(long, value_name = "NAME")]
    except_key: Vec<String>,
}

impl KeyOptions {
    /// Fails if an option needs keys that the input does not have.
    pub(super) fn check(&self, keys: Option<&Bytes>) -> Result<(), CliError> {
        if keys.is_some() || (!self.only_keys && self.except_key.is_empty()) {
            return Ok(());
        }
        let message = "the backup has no API keys: it was taken with --without-keys, or before data format 8";
        Err(CliError::new(CliExit::Refused, message, "restore it without them, and run `baton key create`"))
    }

    pub(super) async fn restore(
        &self,
        sender: &PieceSender<'_>,
        keys: Option<Bytes>,
    ) -> Result<RestoredKeyNames, CliError> {
        let Some(rows) = keys else { return Ok(RestoredKeyNames::new()) };
        let excluded_keys = self.except_key.clone();
        let request =
            admin::RestorePieceRequest { rows, keys: true, excluded_keys, ..sender.request(&BackupPart::default()) };
        Ok(sender.send(request).await?.keys.into_iter().collect())
    }
}

pub(super) fn describe(names: &RestoredKeyNames) -> String {
    if names.is_empty() {
        return "there are no API keys to restore".to_owned();
    }
    let name = |(old, new): (&String, &String)| if old == new { old.clone() } else { format!("{old} (as {new})") };
    format!("restored API keys: {}", names.iter().map(name).collect::<Vec<_>>().join(", "))
}
