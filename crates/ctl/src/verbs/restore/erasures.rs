//! Repeats the erasures that are newer than a backup, so that restoring it brings no erased customer back.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use baton_backup::archive::ArchiveContents;
use baton_model::erasure::ErasureId;
use baton_model::plural::counted;
use baton_wire::limits::LIST_ENTRIES_MAX;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use futures::TryStreamExt;
use futures::future::try_join_all;
use serde::Deserialize;
use tokio::time::{sleep, timeout};

use super::newer::newer_backups;
use super::pieces::PieceSender;
use super::{ACTIVE_WAIT_MAX, POLL_INTERVAL};
use crate::backup::IdentityArgs;
use crate::verbs::erasure;
use crate::verbs::paging::Pages;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};
use baton_backup::series;
use baton_backup::{ArchiveHead, BackupManifest, CompleteBackup, S3Config, StoreAddress, StoreDirectory};

/// The most bytes of records in one request.
const REQUEST_BYTES_MAX: usize = 2 << 20;

/// Where to find erasures besides the backups.
#[derive(Debug, clap::Args)]
pub(super) struct ErasureOptions {
    /// Backup, archive or file from `baton erasure export` with further erasures; may be repeated
    ///
    /// The erasures in the same cluster's newest backup or archive next to the restored backup are always repeated. A
    /// newer backup or archive that you name also supplies the opt-outs and the keys.
    #[arg(long = "erasures", value_name = "FILE")]
    further: Vec<StoreAddress>,
    /// Continue if the erasures of a backup cannot be read; the customers that only it names then come back
    #[arg(long)]
    skip_unreadable_erasures: bool,
}

/// One line of an export.
#[derive(Deserialize)]
struct ErasureLine {
    id: String,
    erase_time: jiff::Timestamp,
    /// `None` if it is from an archive that is known to be related.
    secret_id: Option<String>,
    record: String,
}

/// The erasures to repeat.
#[derive(Default)]
pub(super) struct ErasuresToRepeat {
    /// Each erasure, with the index of its origin in `sources`.
    all: Vec<(ErasureId, ErasureLine, usize)>,
    /// The files and backups that were read.
    sources: Vec<String>,
    /// The number of restored customers that are erased again.
    customers: u64,
    pub warnings: Vec<String>,
}

impl ErasureOptions {
    /// Reads what the operator named, and the newest erasures of the backup's cluster. Those of other clusters in the
    /// same location may be from a copy that was restored for testing, so they are only mentioned.
    pub(super) async fn read(
        &self,
        restored: &CompleteBackup,
        identity: &IdentityArgs,
        server: &S3Config,
    ) -> Result<ErasuresToRepeat, CliError> {
        let mut erasures = ErasuresToRepeat::default();
        for file in self.further.iter().filter_map(as_file) {
            erasures.add_file(file)?;
        }
        for backup in self.named_sources(server).await?.0 {
            erasures.add_backup(&backup, identity).await?;
        }
        let mut newer = Vec::new();
        let mut others = BTreeSet::new();
        for backup in newer_backups(restored, server).await.unwrap_or_else(|failure| vec![Err(failure)]) {
            match backup {
                Ok(backup) if backup.manifest.cluster == restored.manifest.cluster => {
                    if backup.manifest.erasures.is_some() || !matches!(backup.supplement().await, Ok(None)) {
                        newer.push(backup);
                    }
                }
                Ok(backup) if backup.manifest.is_blank() && backup.manifest.erasures.is_none() => {}
                Ok(CompleteBackup { location, manifest }) => {
                    let address = location.address().to_string();
                    if others.insert(manifest.cluster) && !erasures.sources.contains(&address) {
                        erasures.warnings.push(format!(
                            "did not repeat the erasures, opt-outs and revocations of keys in {address}, which is a \
                             backup of another cluster: if that replaced this one, restore again with --erasures {address}"
                        ));
                    }
                }
                Err(failure) => {
                    erasures.warnings.push(format!("could not look for newer erasures: {}", failure.message));
                }
            }
        }
        for backup in newer.iter().chain([restored]) {
            let Err(failure) = erasures.add_backup(backup, identity).await else { break };
            if !self.skip_unreadable_erasures {
                let message = format!("cannot read the erasures that are newer than the backup: {}", failure.message);
                let advice = "add --skip-unreadable-erasures, and repeat those erasures after the restore";
                return Err(CliError::new(failure.exit, message, advice));
            }
            erasures.warnings.push(format!("skipped the erasures of a backup: {}", failure.message));
        }
        Ok(erasures)
    }

    /// Returns the backups and the archives that the operator named.
    pub(super) async fn named_sources(
        &self,
        server: &S3Config,
    ) -> Result<(Vec<CompleteBackup>, Vec<ArchiveHead>), CliError> {
        let mut backups = Vec::new();
        let mut archives = Vec::new();
        for address in self.further.iter().filter(|address| as_file(address).is_none()) {
            let location = StoreDirectory::open(address, server).await?;
            let found = ArchiveHead::all_in(&location).await?;
            let has_backups =
                location.manifest().await?.is_some() || !series::list_entries(&location).await?.is_empty();
            if has_backups || found.is_empty() {
                backups.push(series::newest(location).await?);
            }
            archives.extend(found);
        }
        Ok((backups, archives))
    }
}

fn as_file(address: &StoreAddress) -> Option<&Path> {
    match address {
        StoreAddress::Directory(file) if !file.is_dir() => Some(file),
        _ => None,
    }
}

impl ErasuresToRepeat {
    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub(super) async fn add_archive(&mut self, contents: &ArchiveContents, address: String) -> Result<(), CliError> {
        for (tombstone, record) in contents.erasures().await? {
            let line =
                ErasureLine { id: tombstone.id.to_string(), erase_time: tombstone.erased_at, secret_id: None, record };
            self.all.push((tombstone.id, line, self.sources.len()));
        }
        self.sources.push(address);
        Ok(())
    }

    /// Sends the erasures to their shards. Their ids must have been hashed with the backup's secret.
    pub(super) async fn restore(
        &mut self,
        connection: &ClusterConnection,
        manifest: &BackupManifest,
        shard_count: u32,
        secret_id: &str,
    ) -> Result<(), CliError> {
        if let Some((.., source)) =
            self.all.iter().find(|(_, line, _)| line.secret_id.as_ref().is_some_and(|id| id != secret_id))
        {
            let message = format!("{} has the erasures of an unrelated cluster", self.sources[*source]);
            let advice = "run the command again without it, or with the backup in a location of its own";
            return Err(CliError::new(CliExit::Refused, message, advice));
        }
        // A request that has a newer erasure makes its shard search all customers, so those are kept together.
        self.all.sort_by_key(|(_, line, _)| line.erase_time);
        let as_of = Some(PieceSender::as_of(manifest.parts.iter()));
        let mut requests = BTreeMap::<u32, Vec<(usize, Vec<String>)>>::new();
        for (id, ErasureLine { record, .. }, _) in &self.all {
            let of_shard = requests.entry(id.slot.initial_shard(shard_count).0).or_default();
            match of_shard
                .last_mut()
                .filter(|(bytes, records)| *bytes < REQUEST_BYTES_MAX && records.len() < LIST_ENTRIES_MAX)
            {
                Some((bytes, records)) => {
                    *bytes += record.len();
                    records.push(record.clone());
                }
                None => of_shard.push((record.len(), vec![record.clone()])),
            }
        }
        let restore_shard = async |(shard, requests): (u32, Vec<(usize, Vec<String>)>)| {
            let mut customers = 0;
            for (_, records) in requests {
                let backup = manifest.id.clone();
                let secret_id = secret_id.to_owned();
                let request = admin::RestoreErasuresRequest {
                    backup,
                    shard,
                    as_of,
                    secret_id,
                    records,
                    page_token: String::new(),
                };
                customers += send(connection, request).await?;
            }
            Ok::<_, CliError>(customers)
        };
        self.customers = try_join_all(requests.into_iter().map(restore_shard)).await?.into_iter().sum();
        Ok(())
    }

    /// Waits until the shards have deleted the customers, and adds the result to the restore's output.
    pub(super) async fn finish(self, connection: &ClusterConnection, mut output: CommandOutput) -> CommandOutput {
        let mut lines = vec![output.text];
        if self.customers > 0 {
            let request = pb::ListErasuresRequest { in_progress: true, ..Default::default() };
            let done = async {
                while !erasure::fetch_all(connection, request.clone()).await.is_ok_and(|pending| pending.is_empty()) {
                    sleep(POLL_INTERVAL).await;
                }
            };
            let rest = timeout(ACTIVE_WAIT_MAX, done)
                .await
                .map_or("; see `baton erasure list --in-progress` for the last ones", |()| "");
            lines.push(format!(
                "repeated the erasure of {} that the backup still had{rest}",
                counted(self.customers, "customer")
            ));
            output.value["erased"] = self.customers.into();
        }
        lines.push(if self.sources.is_empty() {
            "found no erasures: if customers were erased after this backup, erase them again".to_owned()
        } else {
            format!(
                "read the erasures in {}: if customers were erased later, erase them again",
                self.sources.join(" and ")
            )
        });
        if !self.warnings.is_empty() {
            output.value["warnings"] = self.warnings.clone().into();
        }
        lines.extend(self.warnings);
        CommandOutput { text: lines.join("\n"), ..output }
    }

    fn add_file(&mut self, file: &Path) -> Result<(), CliError> {
        let text = baton_text::read_file(file).map_err(|error| CliError::file(file, &error))?;
        for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty()) {
            let Some((id, line)) = parse(line.as_bytes()) else {
                let message = format!("line {number} of {} is not an erasure", file.display());
                return Err(CliError::new(CliExit::Refused, message, "pass a file from `baton erasure export`"));
            };
            self.all.push((id, line, self.sources.len()));
        }
        self.sources.push(file.display().to_string());
        Ok(())
    }

    async fn add_backup(&mut self, backup: &CompleteBackup, identity: &IdentityArgs) -> Result<(), CliError> {
        let supplement = backup.supplement().await?;
        let backup = supplement.as_ref().unwrap_or(backup);
        let Some(part) = &backup.manifest.erasures else { return Ok(()) };
        let identities = identity.open(&backup.location, backup.manifest.sample()).await?;
        // The checksum is compared at the end of the file.
        let mut file = backup.location.pieces(part.files(), &identities);
        let mut read = Vec::new();
        while let Some(line) = file.try_next().await? {
            let damaged = || CliError::new(CliExit::Refused, format!("{} is damaged", backup.location.address()), "");
            read.push(parse(&line).map(|(id, line)| (id, line, self.sources.len())).ok_or_else(damaged)?);
        }
        self.all.extend(read);
        self.sources.push(backup.location.address().to_string());
        Ok(())
    }
}

fn parse(line: &[u8]) -> Option<(ErasureId, ErasureLine)> {
    let line: ErasureLine = serde_json::from_slice(line).ok()?;
    Some((line.id.parse().ok().filter(|_| line.secret_id.is_some())?, line))
}

/// Returns how many customers the shard found.
async fn send(connection: &ClusterConnection, request: admin::RestoreErasuresRequest) -> Result<u64, CliError> {
    let mut customers = 0;
    let mut pages = Pages::new(connection, request);
    while let Some(page) = pages.try_next().await? {
        customers += page.customers;
    }
    Ok(customers)
}
