//! The union of the erasures that a restore repeats, so that no erased customer comes back.

use std::collections::BTreeSet;
use std::path::Path;

use baton_model::erasure::{ErasureId, ExportedTombstone, Tombstone};
use baton_model::format::DataFormat;
use baton_storage::records::erasures;
use futures::TryStreamExt;
use jiff::Timestamp;
use serde::Deserialize;

use super::DataCopy;
use crate::{BackupError, BackupErrorKind};

/// The erasures of some backups, archives and files.
#[derive(Default)]
pub struct ErasureSet {
    records: BTreeSet<ErasureRecord>,
    /// The id of the secret that keys the hashes in each backup and file, with its address.
    secrets: BTreeSet<(String, String)>,
    /// The keys that the addresses and push tokens of the erased customers have in the suppression list.
    pub(super) list_keys: BTreeSet<u128>,
}

/// One erasure. They are ordered by time.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct ErasureRecord {
    erased_at: Timestamp,
    /// Stands in for the customer id.
    pub id: ErasureId,
    /// The tombstone, as `RestoreErasures` takes it.
    pub record: String,
}

/// A line of `baton erasure export`.
#[derive(Deserialize)]
struct ExportedErasure {
    secret_id: String,
    record: String,
}

impl ErasureSet {
    /// The erasures, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &ErasureRecord> {
        self.records.iter()
    }

    /// Fails unless all hashes were made with this secret.
    pub fn check_secret(&self, secret_id: &str) -> Result<(), BackupError> {
        let Some((_, source)) = self.secrets.iter().find(|(id, _)| id != secret_id) else { return Ok(()) };
        let message = format!("{source} has the erasures of an unrelated cluster");
        Err(BackupError::new(BackupErrorKind::Refused, message, "run the command again without it"))
    }

    /// Fails if a cluster with this format cannot store one of the erasures.
    pub(super) fn add_file(&mut self, file: &Path, format: DataFormat) -> Result<(), BackupError> {
        let text = baton_text::read_file(file).map_err(|error| BackupError::file(file, &error))?;
        let source = file.display().to_string();
        for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty()) {
            let exported = self.add_line(line.as_bytes(), &source).ok_or_else(|| {
                let message = format!("line {number} of {source} is not an erasure");
                BackupError::new(BackupErrorKind::Refused, message, "pass a file from `baton erasure export`")
            })?;
            let needed = exported.format();
            if needed > format {
                let message = format!("{source} needs data format {needed}, but the cluster uses data format {format}");
                let advice = "finish upgrading the cluster first; `baton cluster status` shows its data format";
                return Err(BackupError::new(BackupErrorKind::Refused, message, advice));
            }
        }
        Ok(())
    }

    /// The base's shards are restored with their erasures, so those need not be read twice.
    pub(super) async fn add_copy(&mut self, copy: &DataCopy, is_base: bool) -> Result<(), BackupError> {
        if let Some(contents) = &copy.archive {
            for (tombstone, record) in contents.erasures(!is_base).await? {
                self.add(&tombstone, record);
            }
        }
        let Some(part) = &copy.manifest().erasures else { return Ok(()) };
        // The checksum is compared at the end of the file, and a damaged record must not erase anybody.
        let lines: Vec<_> = copy.pieces(part).try_collect().await?;
        let source = copy.address();
        let is_valid = lines.iter().all(|line| self.add_line(line, &source).is_some());
        if is_valid { Ok(()) } else { Err(copy.backup.location.damage_error(&part.file, "a line is not an erasure")) }
    }

    fn add_line(&mut self, line: &[u8], source: &str) -> Option<ExportedTombstone> {
        let ExportedErasure { secret_id, record } = serde_json::from_slice(line).ok()?;
        let exported = erasures::decode_exported(&hex::decode(&record).ok()?).ok()?;
        self.secrets.insert((secret_id, source.to_owned()));
        self.add(&exported.tombstone, record);
        Some(exported)
    }

    fn add(&mut self, tombstone: &Tombstone, record: String) {
        self.list_keys.extend(tombstone.addresses.iter().map(|address| address.key));
        self.list_keys.extend(&tombstone.tokens);
        self.records.insert(ErasureRecord { erased_at: tombstone.erased_at, id: tombstone.id, record });
    }
}
