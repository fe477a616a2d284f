//! Repeats the erasures that are newer than a backup, so that restoring it brings no erased customer back.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use baton_backup::archive::Contents;
use baton_model::erasure::ErasureId;
use baton_model::format::DataFormat;
use baton_model::plural::counted;
use baton_wire::limits::LIST_ENTRIES_MAX;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use futures::TryStreamExt;
use futures::future::try_join_all;
use serde::Deserialize;
use tokio::time::{sleep, timeout};

use super::pieces::Sender;
use super::{DECIDE_WAIT_MAX, LOOK_EVERY};
use crate::backup::IdentityOption;
use crate::verbs::erasure;
use crate::{Answer, Connection, Exit, Failure};
use baton_backup::series::{self, Member};
use baton_backup::{Address, Manifest, Place, Server, Whole};

/// The most bytes of records in one request.
const REQUEST_BYTES_MAX: usize = 2 << 20;

/// Where to find erasures besides the backups.
#[derive(Debug, clap::Args)]
pub(super) struct ErasureOptions {
    /// File from `baton erasure export`, or a backup, with further erasures to repeat; may be repeated
    ///
    /// The erasures in the same cluster's newest backup next to the restored one are always repeated.
    #[arg(long = "erasures", value_name = "FILE")]
    further: Vec<Address>,
    /// Continue if the erasures of a backup cannot be read; the customers that only it names then come back
    #[arg(long)]
    skip_unreadable_erasures: bool,
}

/// One line of an export.
#[derive(Deserialize)]
struct Line {
    id: String,
    erase_time: jiff::Timestamp,
    /// `None` if it is from the restored archive itself.
    secret_id: Option<String>,
    record: String,
}

/// The erasures to repeat.
#[derive(Default)]
pub(super) struct Erasures {
    /// Each with its position in `sources`.
    all: Vec<(ErasureId, Line, usize)>,
    /// The files and backups that were read.
    sources: Vec<String>,
    /// The restored customers that they erase.
    customers: u64,
    warnings: Vec<String>,
}

impl ErasureOptions {
    /// Reads what the operator named, and the newest erasures of the backup's cluster. Those of other clusters in the same location may be
    /// from a copy that was restored for testing, so they are only mentioned.
    pub(super) async fn read(
        &self,
        restored: &Whole,
        identity: &IdentityOption,
        server: &Server,
    ) -> Result<Erasures, Failure> {
        let mut erasures = Erasures::default();
        for address in &self.further {
            match address {
                Address::Folder(file) if !file.is_dir() => erasures.add_file(file)?,
                _ => {
                    let backup = series::newest(Place::open(address, server).await?).await?;
                    erasures.add_backup(&backup, identity).await?;
                }
            }
        }
        let mut newer = Vec::new();
        let mut others = BTreeSet::new();
        for backup in newer_backups(restored, server).await.unwrap_or_else(|failure| vec![Err(failure)]) {
            match backup {
                Ok(backup) if backup.manifest.erasures.is_none() && matches!(backup.supplement().await, Ok(None)) => {}
                Ok(backup) if backup.manifest.cluster == restored.manifest.cluster => newer.push(backup),
                Ok(Whole { place, manifest }) => {
                    let address = place.address().to_string();
                    if others.insert(manifest.cluster) && !erasures.sources.contains(&address) {
                        erasures.warnings.push(format!(
                            "did not repeat the erasures in {address}, which is a backup of another cluster"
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
                return Err(Failure::new(failure.exit, message, advice));
            }
            erasures.warnings.push(format!("skipped the erasures of a backup: {}", failure.message));
        }
        Ok(erasures)
    }
}

/// The backups next to this one that were taken after it, newest first.
async fn newer_backups(than: &Whole, server: &Server) -> Result<Vec<Result<Whole, Failure>>, Failure> {
    let Some(parent) = series::parent(than.place.address()) else { return Ok(Vec::new()) };
    let place = Place::open(&parent, server).await?;
    let whole = |Member { name, manifest }| {
        manifest.map(|it| Some(Whole { place: place.within(&name), manifest: it? })).map_err(Failure::from).transpose()
    };
    let is_newer =
        |backup: &Result<Whole, Failure>| !backup.as_ref().is_ok_and(|backup| backup.manifest.id == than.manifest.id);
    Ok(series::members(&place).await?.into_iter().filter_map(whole).take_while(is_newer).collect())
}

impl Erasures {
    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub(super) async fn add_archive(&mut self, contents: &Contents, address: String) -> Result<(), Failure> {
        for (tombstone, record) in contents.erasures().await? {
            let line = Line { id: tombstone.id.to_string(), erase_time: tombstone.erased_at, secret_id: None, record };
            self.all.push((tombstone.id, line, self.sources.len()));
        }
        self.sources.push(address);
        Ok(())
    }

    /// Refuses a cluster that cannot repeat them.
    pub(super) fn check_format(&self, cluster: &admin::Cluster) -> Result<(), Failure> {
        if self.is_empty() || cluster.format >= DataFormat::ERASURES.0 {
            return Ok(());
        }
        let message =
            format!("customers were erased since the backup, which data format {} cannot repeat", cluster.format);
        Err(Failure::new(Exit::Refused, message, "upgrade every node and remove `cluster.format_max`"))
    }

    /// Sends them to their shards. They must have been made with the secret of the backup.
    pub(super) async fn restore(
        &mut self,
        connection: &Connection,
        manifest: &Manifest,
        shard_count: u32,
        secret_id: &str,
    ) -> Result<(), Failure> {
        if let Some((.., source)) =
            self.all.iter().find(|(_, line, _)| line.secret_id.as_ref().is_some_and(|id| id != secret_id))
        {
            let message = format!("{} has the erasures of an unrelated cluster", self.sources[*source]);
            let advice = "run the command again without it, or with the backup in a location of its own";
            return Err(Failure::new(Exit::Refused, message, advice));
        }
        // A request that has a newer erasure makes its shard search all customers, so those are kept together.
        self.all.sort_by_key(|(_, line, _)| line.erase_time);
        let as_of = Some(Sender::as_of(manifest.parts.iter()));
        let mut requests = BTreeMap::<u32, Vec<(usize, Vec<String>)>>::new();
        for (id, Line { record, .. }, _) in &self.all {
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
            Ok::<_, Failure>(customers)
        };
        self.customers = try_join_all(requests.into_iter().map(restore_shard)).await?.into_iter().sum();
        Ok(())
    }

    /// Waits until the shards have deleted the customers, and adds that to the answer of the restore.
    pub(super) async fn finish(self, connection: &Connection, mut answer: Answer) -> Answer {
        let mut lines = vec![answer.text];
        if self.customers > 0 {
            let request = pb::ListErasuresRequest { in_progress: true, ..Default::default() };
            let done = async {
                while !erasure::all(connection, request.clone()).await.is_ok_and(|pending| pending.is_empty()) {
                    sleep(LOOK_EVERY).await;
                }
            };
            let rest = timeout(DECIDE_WAIT_MAX, done)
                .await
                .map_or("; see `baton erasure list --in-progress` for the last ones", |()| "");
            lines.push(format!(
                "repeated the erasure of {} that the backup still had{rest}",
                counted(self.customers, "customer")
            ));
            answer.value["erased"] = self.customers.into();
        }
        lines.push(if self.sources.is_empty() {
            "found no erasures: if customers were erased after this backup, erase them again".to_owned()
        } else {
            format!(
                "read the erasures in {}: if customers were erased later, erase them again",
                self.sources.join(" and ")
            )
        });
        lines.extend(self.warnings);
        Answer { text: lines.join("\n"), ..answer }
    }

    fn add_file(&mut self, file: &Path) -> Result<(), Failure> {
        let text = std::fs::read_to_string(file).map_err(|error| Failure::file(file, &error))?;
        let lines = (1..).zip(text.trim_start_matches('\u{feff}').lines());
        for (number, line) in lines.filter(|(_, line)| !line.trim().is_empty()) {
            let Some((id, line)) = parse(line.as_bytes()) else {
                let message = format!("line {number} of {} is not an erasure", file.display());
                return Err(Failure::new(Exit::Refused, message, "pass a file from `baton erasure export`"));
            };
            self.all.push((id, line, self.sources.len()));
        }
        self.sources.push(file.display().to_string());
        Ok(())
    }

    async fn add_backup(&mut self, backup: &Whole, identity: &IdentityOption) -> Result<(), Failure> {
        let supplement = backup.supplement().await?;
        let backup = supplement.as_ref().unwrap_or(backup);
        let Some(part) = &backup.manifest.erasures else { return Ok(()) };
        let identities = identity.open(&backup.place, backup.manifest.sample()).await?;
        // The checksum is compared at the end of the file.
        let mut file = backup.place.pieces(part.files(), &identities);
        let mut read = Vec::new();
        while let Some(line) = file.try_next().await? {
            let damaged = || Failure::new(Exit::Refused, format!("{} is damaged", backup.place.address()), "");
            read.push(parse(&line).map(|(id, line)| (id, line, self.sources.len())).ok_or_else(damaged)?);
        }
        self.all.extend(read);
        self.sources.push(backup.place.address().to_string());
        Ok(())
    }
}

fn parse(line: &[u8]) -> Option<(ErasureId, Line)> {
    let line: Line = serde_json::from_slice(line).ok()?;
    Some((line.id.parse().ok().filter(|_| line.secret_id.is_some())?, line))
}

/// Returns how many customers the shard found.
async fn send(connection: &Connection, mut request: admin::RestoreErasuresRequest) -> Result<u64, Failure> {
    let mut customers = 0;
    loop {
        let call = async |node: baton_client::Node, request| node.backups().restore_erasures(request).await;
        let response = connection.client().ask(request.clone(), call).await?;
        customers += response.customers;
        request.page_token = response.next_page_token;
        if request.page_token.is_empty() {
            return Ok(customers);
        }
    }
}
